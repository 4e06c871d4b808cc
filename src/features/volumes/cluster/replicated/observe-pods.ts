/** Turns the pods of a volume into facts: what keeps each on its node, and where it could run. */

import { isPodFinished } from '../../../../../agents/cluster/common/pods.ts';
import { allUsersOf } from '../../../../../agents/cluster/common/volume-index.ts';
import type {
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  Taint,
} from '../../../../../agents/common/kinds.ts';
import { admitsNode } from '../../../../../agents/common/node-selectors.ts';
import { controllerOf } from '../../../../../agents/common/owners.ts';
import { isForOneNode } from '../../../../../agents/common/single-writer.ts';
import {
  firstUntolerated,
  TAINT_UNREACHABLE,
  toleratedSeconds,
} from '../../../../../agents/common/taints.ts';
import { reaches } from '../../../../../agents/common/volume-matching.ts';
import { keyOf } from '../../../../client/keys.ts';
import type { Client } from '../../../../client/types.ts';
import type { Steps } from '../../../../lib/event-loop/time-budget.ts';
import { claimsOf } from '../../../../resources/common/protection.ts';
import { leaseOf, nodeInstance } from '../../../../resources/core/pod/fencing-lease.ts';
import {
  copiesInSync,
  copyOn,
  type ReplicatedVolume,
} from '../../../../resources/storage/replicated/replicated-volume.ts';
import { isFailed } from '../../../../resources/storage/replicated/summary.ts';
import { isFencedFrom, type NodeFacts, type PodFacts } from './facts.ts';
import { boundVolumeOf, type Context, claimsOfVolume, volumeNameOf, volumesOf } from './objects.ts';
import { ageMs, isNamedNodeReady } from './observe-nodes.ts';

export type User = { readonly pod: Pod; readonly facts: PodFacts };

/** One claim of a pod. */
export type Storage = {
  readonly claim: PersistentVolumeClaim;
  readonly handle: PersistentVolume | undefined;
  readonly volume: ReplicatedVolume | undefined;
};

const UNREACHABLE: Taint = { key: TAINT_UNREACHABLE, effect: 'NoExecute' };

/** The pods that use the volume `name` and are not finished. */
export function* observePods(context: Context, name: string): Steps<readonly User[]> {
  const { client } = context;
  const users: User[] = [];
  for (const claim of claimsOfVolume(client, name)) {
    for (const pod of allUsersOf(client.informer('Pod'), claim)) {
      if (isPodFinished(pod)) break;
      users.push({ pod, facts: factsOf(context, pod, name) });
      yield;
    }
  }
  return users;
}

/** The existing claims of a pod, with their volumes. */
export function storageOf(client: Client, pod: Pod): readonly Storage[] {
  const { namespace } = pod.metadata;
  return claimsOf(pod).flatMap((name) => {
    const claim = client.informer('PersistentVolumeClaim').get({ namespace, name });
    if (claim === undefined) return [];
    const volume = volumesOf(client).get({ name: volumeNameOf(client, claim) ?? '' });
    return { claim, handle: boundVolumeOf(client, claim), volume };
  });
}

/** What `pod` adds to a node's facts for the volume `name`. */
export function preferencesOf(
  client: Client,
  pod: Pod,
  name: string,
): (node: Node) => Partial<NodeFacts> {
  const storage = storageOf(client, pod);
  const siblings = storage.filter(({ volume }) => volume?.metadata.name !== name);
  return (node) => ({
    repelsPod: !couldRunOn(pod, storage, node),
    hasSibling: siblings.some(({ volume }) => copyOn(volume?.status, node.metadata.name)),
  });
}

/** True if the pod's selectors, tolerations and other volumes allow the node. */
export function couldRunOn({ spec }: Pod, storage: readonly Storage[], node: Node): boolean {
  const effects = ['NoSchedule', 'NoExecute'];
  if (firstUntolerated(node.spec.taints ?? [], spec.tolerations ?? [], effects)) return false;
  return admitsNode(spec, node) && storage.every(({ handle }) => !handle || reaches(handle, node));
}

function factsOf(context: Context, pod: Pod, volumeName: string): PodFacts {
  const { client, clock, defaultTolerationSeconds } = context;
  const { metadata, spec, status } = pod;
  const facts = {
    name: keyOf(pod),
    node: spec.nodeName || undefined,
    ageMs: ageMs(pod, metadata.creationTimestamp, clock.nowMs()),
    hasStarted: status?.phase === 'Running' || !!status?.initContainerStatuses?.[0]?.containerID,
    isTerminating: metadata.deletionTimestamp !== undefined,
  };
  const node = client.informer('Node').get({ name: spec.nodeName ?? '' });
  if (node === undefined) return facts;
  const seconds = toleratedSeconds(pod, UNREACHABLE, defaultTolerationSeconds) ?? Infinity;
  const others = storageOf(client, pod).filter(
    ({ volume }) => volume?.metadata.name !== volumeName,
  );
  const fixed = others.find((one) => !canMove(context, pod, one))?.claim.metadata.name;
  const hasLease = leaseOf(pod)?.instance === nodeInstance(node);
  return {
    ...facts,
    toleratesMs: seconds === defaultTolerationSeconds ? undefined : seconds * 1000,
    heldBy: hasLease
      ? 'its fencing lease has not expired'
      : fixed && `the volume of its claim ${fixed} cannot move`,
    writesElsewhere: others.some(
      ({ volume }) => volume?.status && !isFencedFrom(volume.status, node.metadata.name),
    ),
  };
}

/** True if, as far as this claim is concerned, the pod's replacement could run on another node. */
function canMove({ client, clusterId }: Context, pod: Pod, { claim, volume }: Storage): boolean {
  // A claim that the pod controls is ephemeral, so the replacement pod gets a new volume.
  if (volume === undefined)
    return !isForOneNode(claim) || controllerOf(claim)?.uid === pod.metadata.uid;
  if (volume.status?.cluster !== clusterId) return false;
  return copiesInSync(volume.status).some(
    (copy) =>
      copy.node !== pod.spec.nodeName && !isFailed(copy) && isNamedNodeReady(client, copy.node),
  );
}
