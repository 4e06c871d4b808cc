/**
 * Chooses a node for a WaitForFirstConsumer claim that no pod uses, and so would never be bound.
 */

import { allowsNode } from '../../../../../agents/cluster/common/provisioners.ts';
import { usersOf } from '../../../../../agents/cluster/common/volume-index.ts';
import {
  freeBytesAmong,
  needOf,
  whyNoRoom,
} from '../../../../../agents/cluster/common/volume-room.ts';
import { isNodeReady } from '../../../../../agents/common/host-state.ts';
import type {
  Node,
  PersistentVolumeClaim,
  StatefulSet,
} from '../../../../../agents/common/kinds.ts';
import { firstUntolerated } from '../../../../../agents/common/taints.ts';
import { isDelayed } from '../../../../../agents/common/volume-matching.ts';
import type { Client } from '../../../../client/types.ts';
import { SELECTED_NODE, storageClassOf } from '../../../../resources/core/volumes/storage.ts';

/**
 * Whether a pod uses the claim. `later` means that a StatefulSet will create such a pod once its
 * earlier pods are ready.
 */
export function consumerOf(client: Client, claim: PersistentVolumeClaim): 'pod' | 'later' | 'none' {
  const { namespace, name } = claim.metadata;
  if (usersOf(client.informer('Pod'), claim).length > 0) return 'pod';
  const sets = client.informer('StatefulSet').scan(namespace);
  return sets.some((set) => willUse(set, name)) ? 'later' : 'none';
}

/**
 * Chooses the node for the claim's volume; undefined if the claim needs no node, or none fits.
 *
 * A pod may later mount the claim together with the claim named `original`, or with other claims of
 * the namespace. So the nodes of those claims are preferred, in that order.
 */
export function nodeForClaim(
  client: Client,
  claim: PersistentVolumeClaim,
  original: string | undefined,
): string | undefined {
  const storageClass = client.informer('StorageClass').get({ name: storageClassOf(claim) ?? '' });
  if (!storageClass || !isDelayed(storageClass) || selectedFor(claim)) return undefined;
  const need = needOf(claim, storageClass);
  const fit = client
    .informer('Node')
    .list()
    .filter((node) => isOpen(node) && allowsNode(storageClass, node, () => false))
    .filter((node) => need === undefined || whyNoRoom(need, node) === undefined);
  const freeBytesOf = freeBytesAmong(fit);
  const names = fit.sort((a, b) => freeBytesOf(b) - freeBytesOf(a)).map((n) => n.metadata.name);
  const others = client.informer('PersistentVolumeClaim').list(claim.metadata.namespace);
  const preferred = [...others.filter(({ metadata }) => metadata.name === original), ...others];
  return preferred.map(selectedFor).find((name) => names.includes(name)) ?? names[0];
}

const selectedFor = ({ metadata }: PersistentVolumeClaim): string =>
  metadata.annotations?.[SELECTED_NODE] ?? '';

const isOpen = (node: Node): boolean =>
  isNodeReady(node) &&
  !node.spec.unschedulable &&
  !firstUntolerated(node.spec.taints ?? [], [], ['NoSchedule', 'NoExecute']);

function willUse({ metadata, spec }: StatefulSet, claim: string): boolean {
  const [, prefix, ordinal] = /^(.+)-(\d+)$/.exec(claim) ?? [];
  const position = Number(ordinal) - (spec.ordinals?.start ?? 0);
  const { replicas = 1, volumeClaimTemplates: templates = [] } = spec;
  const isOfSet = templates.some((one) => `${one.metadata?.name}-${metadata.name}` === prefix);
  return isOfSet && position >= 0 && position < replicas;
}
