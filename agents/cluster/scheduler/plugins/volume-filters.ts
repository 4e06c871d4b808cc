/** Filters on a pod's claims: nodes that cannot use its volumes, and ReadWriteOncePod. */

import { isForOneNode } from '../../../common/single-writer.ts';
import { TAINT_UNREACHABLE } from '../../../common/taints.ts';
import type { NodeInfo } from '../node-info.ts';
import {
  type FilterPlugin,
  ON_NODE_LABELS,
  ON_NODE_TAINTS,
  onEvent,
  PASSES,
  type QueueingHint,
  refuse,
} from '../plugin.ts';
import type { PodInfo } from '../requests.ts';
import {
  claimOf,
  claimsFor,
  nodesWithData,
  planVolumes,
  replicatedVolumeOfClaim,
} from '../storage.ts';

const IN_USE =
  'node has pod using PersistentVolumeClaim with the same name and ReadWriteOncePod access mode';
const WRITTEN_ELSEWHERE =
  'node(s) may not use a ReadWriteOnce volume that a pod on an unreachable node may still write to';
const MOUNTED_ELSEWHERE =
  'node(s) could not mount a replicated volume that pods on another node use';

const ON_DISKS: QueueingHint = (event) =>
  event.kind === 'disks-changed' ? ({ claims }) => claims.some(event.helps) : undefined;

const ON_OWN_CLAIM: QueueingHint = (event) =>
  event.kind === 'claim-changed' ? ({ claims }) => claims.includes(event.key) : undefined;

/**
 * Bound volumes have a node affinity, or copies; unbound ones can be provisioned or matched on
 * some nodes only.
 */
export const volumeBinding: FilterPlugin = {
  name: 'VolumeBinding',
  requeueOn: [
    ON_NODE_LABELS,
    ON_OWN_CLAIM,
    ON_DISKS,
    onEvent('storage-changed', ({ claims }) => claims.length > 0),
  ],
  begin(info, { storage }) {
    if (info.claims.length === 0) return undefined;
    const claims = claimsFor(info.pod, storage);
    // Reasons that exclude all nodes were reported before the filters.
    if (claims.kind === 'refused') return undefined;
    return ({ node }) => {
      const plan = planVolumes(claims, node, storage);
      return typeof plan === 'string' ? refuse(plan) : PASSES;
    };
  },
};

/**
 * A claim with ReadWriteOncePod can be used by one pod at a time in the whole cluster. A claim with
 * ReadWriteOnce is not used on another node while a pod on an unreachable node may still write to
 * it.
 */
export const volumeRestrictions: FilterPlugin = {
  name: 'VolumeRestrictions',
  requeueOn: [ON_NODE_TAINTS, ON_OWN_CLAIM, onEvent('pod-left')],
  begin(info, cluster) {
    const single = info.claims.filter((key) => {
      const claim = claimOf(key, cluster.storage);
      return claim !== undefined && isForOneNode(claim);
    });
    if (single.length === 0) return undefined;
    const exclusive = single.filter((key) =>
      claimOf(key, cluster.storage)?.spec.accessModes?.includes('ReadWriteOncePod'),
    );
    const users = cluster.nodes().filter((node) => holds(node, info, single));
    const holders = users.filter((node) => holds(node, info, exclusive));
    // Preemption can only release the claim on the node of its single user.
    if (holders.length > 0) {
      return (node) => [
        { reason: IN_USE, resolvable: holders.length === 1 && holders[0] === node },
      ];
    }
    const cutOff = users.filter(({ node }) =>
      node.spec.taints?.some(({ key }) => key === TAINT_UNREACHABLE),
    );
    if (cutOff.length === 0) return undefined;
    return (node) => (cutOff.every((other) => other === node) ? PASSES : refuse(WRITTEN_ELSEWHERE));
  },
};

/**
 * A replicated volume is mounted on one node, so a pod must go to the node of the pods that already
 * use the volume. A pod on a node without a usable copy is ignored: it cannot run itself, and would
 * block all other pods.
 */
export const replicatedVolumeUsers: FilterPlugin = {
  name: 'ReplicatedVolumeUsers',
  requeueOn: [ON_DISKS, ON_OWN_CLAIM, onEvent('pod-left')],
  begin(info, cluster) {
    const { storage } = cluster;
    const usersByVolume = info.claims.flatMap((key) => {
      const name = replicatedVolumeOfClaim(key, storage);
      if (name === undefined) return [];
      const usable = nodesWithData(storage.replicatedVolume(name));
      const users = cluster
        .nodes()
        .filter((node) => usable.includes(node.name) && holds(node, info, [key]));
      return users.length > 0 ? [users] : [];
    });
    if (usersByVolume.length === 0) return undefined;
    return (node) =>
      usersByVolume.every((users) => users.includes(node)) ? PASSES : refuse(MOUNTED_ELSEWHERE);
  },
};

function holds(node: NodeInfo, info: PodInfo, claims: readonly string[]): boolean {
  for (const other of node.podsWithClaims.values()) {
    if (other.uid !== info.uid && other.claims.some((key) => claims.includes(key))) return true;
  }
  return false;
}
