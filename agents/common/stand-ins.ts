/**
 * Which pods get a stand-in: a further pod that does their work while their node is away. The
 * original may still run behind a broken link, so only a workload that runs two pods during a
 * rollout gets one. agents/cluster/replicaset/README.md has the life of a stand-in. Pure.
 */

import { isZeroShare } from '../../src/resources/common/int-or-string.ts';
import { claimsOf } from '../../src/resources/common/protection.ts';
import { requestedLeaseSeconds } from '../../src/resources/core/pod/fencing-lease.ts';
import { refusesStandIns } from '../../src/resources/core/pod/stand-in-switch.ts';
import type { Deployment, PersistentVolume } from '../../src/resources/generated/kinds.ts';
import { isHostUp, isNodeReady } from './host-state.ts';
import type { Node, Pod, ReplicaSet, Taint } from './kinds.ts';
import { controllerOf } from './owners.ts';
import { type ClaimLookup, mustEndFirst } from './single-writer.ts';
import { TAINT_NOT_READY, TAINT_UNREACHABLE, tolerates } from './taints.ts';

/** Why a pod gets no stand-in, and so waits for its toleration or its fencing lease. */
export type NoStandIn =
  /** The cluster has `--stand-ins off`. */
  | 'setting'
  /** The pod is not controlled by a Deployment's ReplicaSet. */
  | 'no-deployment'
  /** The Deployment or the pod has `skein.io/stand-ins: "off"`. */
  | 'annotation'
  | 'recreate'
  | 'no-surge'
  | 'fencing-lease'
  | 'own-toleration'
  /** The template has a `nodeName`. */
  | 'node-name'
  | 'host-path'
  | 'single-node-volume';

/** The objects that the rule reads. */
export type StandInWorld = {
  /** The setting `--stand-ins`. */
  readonly isOn: boolean;
  readonly replicaSet: (namespace: string, name: string) => ReplicaSet | undefined;
  readonly deployment: (namespace: string, name: string) => Deployment | undefined;
  readonly claim: ClaimLookup;
  readonly volume: (name: string) => Pick<PersistentVolume, 'spec'> | undefined;
};

/** On a stand-in, the name of its original. It means nothing once that pod ends. */
export const STANDS_IN_FOR = 'skein.io/stands-in-for';

const FAILURE_KEYS = [TAINT_NOT_READY, TAINT_UNREACHABLE];
const FAILURE_TAINTS: readonly Taint[] = FAILURE_KEYS.flatMap((key) => [
  { key, effect: 'NoSchedule' },
  { key, effect: 'NoExecute' },
]);
/** The fields of a volume that two nodes may use at once. A claim's access modes decide for it. */
const SHAREABLE = new Set([
  ...['name', 'configMap', 'secret', 'projected', 'downwardAPI', 'emptyDir', 'image', 'gitRepo'],
  ...['nfs', 'cephfs', 'glusterfs', 'azureFile', 'csi', 'persistentVolumeClaim'],
]);

/** Undefined if `pod` gets a stand-in when its node is away. */
export function whyNoStandIn(pod: Pod, world: StandInWorld): NoStandIn | undefined {
  const { namespace = '' } = pod.metadata;
  const replicaSet = ownerOf(pod, 'ReplicaSet', (name) => world.replicaSet(namespace, name));
  const deployment =
    replicaSet && ownerOf(replicaSet, 'Deployment', (name) => world.deployment(namespace, name));
  if (!replicaSet || !deployment) return 'no-deployment';
  if (refusesStandIns(deployment) || refusesStandIns(pod)) return 'annotation';
  const { type, rollingUpdate: { maxSurge = '25%' } = {} } = deployment.spec.strategy ?? {};
  if (type === 'Recreate') return 'recreate';
  if (isZeroShare(maxSurge)) return 'no-surge';
  if (requestedLeaseSeconds(pod) !== undefined) return 'fencing-lease';
  const template = replicaSet.spec.template.spec;
  if (hasOwnToleration(pod, template)) return 'own-toleration';
  if (template.nodeName) return 'node-name';
  return volumeObstacle(pod, world) ?? (world.isOn ? undefined : 'setting');
}

/** The name of the pod for which `pod` was created as a stand-in. */
export function originalNameOf({ metadata }: Pick<Pod, 'metadata'>): string | undefined {
  return metadata.annotations?.[STANDS_IN_FOR];
}

/**
 * True if the node is lost or out of service, and its taint keeps new pods off it. A node is not
 * away while only its Skein process is down, because its pods go on serving.
 */
export function isAway(node: Node): boolean {
  return !isHostUp(node) && (node.spec.taints ?? []).some(({ key }) => FAILURE_KEYS.includes(key));
}

/**
 * True while no stand-in starts. When most nodes fail at once the cause is rarely in the nodes, and
 * their pods would overload the rest.
 */
export function areMostNodesLost(nodes: readonly Pick<Node, 'status'>[]): boolean {
  return 2 * nodes.filter((node) => !isNodeReady(node)).length > nodes.length;
}

function ownerOf<T extends Pick<Pod, 'metadata'>>(
  object: Pick<Pod, 'metadata'>,
  kind: string,
  find: (name: string) => T | undefined,
): T | undefined {
  const reference = controllerOf(object);
  const owner = reference?.kind === kind ? find(reference.name) : undefined;
  return owner?.metadata.uid === reference?.uid ? owner : undefined;
}

/**
 * Admission gives every pod tolerations with the default time, so the author's wish shows only in
 * the template. A toleration without a time cannot be the default one, whoever has added it.
 */
function hasOwnToleration(pod: Pod, template: Pod['spec']): boolean {
  const endless = pod.spec.tolerations?.filter((one) => one.tolerationSeconds === undefined);
  return [...(template.tolerations ?? []), ...(endless ?? [])].some((toleration) =>
    FAILURE_TAINTS.some((taint) => tolerates(toleration, taint)),
  );
}

function volumeObstacle(pod: Pod, world: StandInWorld): NoStandIn | undefined {
  const { volumes = [] } = pod.spec;
  if (volumes.some(({ hostPath }) => hostPath !== undefined)) return 'host-path';
  const isShareable = volumes.flatMap(Object.keys).every((field) => SHAREABLE.has(field));
  if (!isShareable || mustEndFirst(pod, world.claim)) return 'single-node-volume';
  // A folder of one machine stays there, whatever access modes its claim has.
  const isFolder = claimsOf(pod).some((name) => {
    const { volumeName = '' } = world.claim(pod.metadata.namespace ?? '', name)?.spec ?? {};
    const { hostPath, local } = world.volume(volumeName)?.spec ?? {};
    return hostPath !== undefined || local !== undefined;
  });
  return isFolder ? 'single-node-volume' : undefined;
}
