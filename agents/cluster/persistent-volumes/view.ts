/** The cluster state for decisions on claims and volumes, read from the informers on demand. */

import type { Client } from '../../../src/client/types.ts';
import { isDefaultClass } from '../../../src/resources/core/volumes/storage.ts';
import { isNodeReady } from '../../common/host-state.ts';
import type { Node, StorageClass } from '../../common/kinds.ts';
import { firstUntolerated } from '../../common/taints.ts';
import { allowsNode, type ProvisionerOptions, provisionerOf } from '../common/provisioners.ts';
import { openClaimsOn, usersOf, volumesFor, volumesOn } from '../common/volume-index.ts';
import { freeBytesAmong, whyNoRoom } from '../common/volume-room.ts';
import type { ClaimView } from './claims.ts';

/** The view over the informers of `client`. */
export function viewOf(
  client: Client,
  cloudVolumes: ProvisionerOptions['cloudVolumes'],
): ClaimView {
  const volumes = client.informer('PersistentVolume');
  const claims = client.informer('PersistentVolumeClaim');
  const classes = client.informer('StorageClass');
  const isInstalled = (name: string) => client.informer('CSIDriver').get({ name }) !== undefined;
  const load = ({ metadata: { name } }: Node) =>
    volumesOn(volumes, name).length + openClaimsOn(claims, name).length;
  return {
    volume: (name) => volumes.get({ name }),
    volumesFor: (claim) => volumesFor(volumes, claim),
    storageClass: (name) => classes.get({ name }),
    defaultClass: () => newest(classes.list().filter(isDefaultClass))?.metadata.name,
    provisioner: (storageClass) => provisionerOf(storageClass, { cloudVolumes, isInstalled }),
    waitingPods: (claim) =>
      usersOf(client.informer('Pod'), claim).filter(({ spec }) => !spec.nodeName),
    isWell(name) {
      const node = client.informer('Node').get({ name });
      return node !== undefined && isNodeReady(node);
    },
    nodeFor(storageClass, need) {
      const fit = client
        .informer('Node')
        .list()
        .filter((node) => isOpen(node) && allowsNode(storageClass, node, isInstalled))
        .filter((node) => need === undefined || whyNoRoom(need, node) === undefined);
      const freeBytesOf = freeBytesAmong(fit);
      // Divide free space by the number of volumes. A directory takes up space only later, so by
      // free space alone all volumes would go to one node.
      const shares = fit.map((node) => ({
        name: node.metadata.name,
        bytes: Math.max(1, freeBytesOf(node)) / (load(node) + 1),
      }));
      return shares.sort((a, b) => b.bytes - a.bytes || (a.name < b.name ? -1 : 1))[0]?.name;
    },
    whyNowhere(need) {
      if (need.bytes === 0) return undefined;
      const counts = new Map<string, number>();
      for (const node of client.informer('Node').list().filter(isNodeReady)) {
        const reason = whyNoRoom(need, node);
        if (reason === undefined) return undefined;
        counts.set(reason, (counts.get(reason) ?? 0) + 1);
      }
      return [...counts].map(([reason, count]) => `${count} ${reason}`).join(', ') || undefined;
    },
  };
}

/** True if the node accepts pods without tolerations, so that a volume there can be used. */
function isOpen(node: Node): boolean {
  const { unschedulable, taints = [] } = node.spec;
  const closing = firstUntolerated(taints, [], ['NoSchedule', 'NoExecute']);
  return isNodeReady(node) && unschedulable !== true && closing === undefined;
}

/** The newest default class wins, as in admission. */
function newest(classes: readonly StorageClass[]): StorageClass | undefined {
  const madeAt = ({ metadata }: StorageClass) => metadata.creationTimestamp ?? '';
  return classes.toSorted((a, b) =>
    madeAt(a) === madeAt(b) ? 0 : madeAt(a) < madeAt(b) ? 1 : -1,
  )[0];
}
