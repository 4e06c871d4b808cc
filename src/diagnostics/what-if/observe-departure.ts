/** Asks the controllers' rules about one pod of a machine that is assumed dead. */

import { standInWorld } from '../../../agents/cluster/common/stand-in-rule.ts';
import { claimKeysOf } from '../../../agents/cluster/common/volume-index.ts';
import { Revocations } from '../../../agents/cluster/node-lifecycle/revocations.ts';
import {
  claimOf,
  nodesWithData,
  replicatedVolumeOfClaim,
  type StorageView,
} from '../../../agents/cluster/scheduler/storage.ts';
import { ordinalOf } from '../../../agents/cluster/statefulset/identity.ts';
import type { Node, Pod, Taint } from '../../../agents/common/kinds.ts';
import { controllerOf, isControlledBy } from '../../../agents/common/owners.ts';
import { isForOneNode, mustEndFirst } from '../../../agents/common/single-writer.ts';
import { whyNoStandIn } from '../../../agents/common/stand-ins.ts';
import { TAINT_UNREACHABLE, toleratedSeconds } from '../../../agents/common/taints.ts';
import { failOverWaitMs } from '../../../agents/common/volume-fail-over.ts';
import { reaches } from '../../../agents/common/volume-matching.ts';
import { collect, type Steps } from '../../lib/event-loop/time-budget.ts';
import { leaseOf, leasePatch } from '../../resources/core/pod/fencing-lease.ts';
import { failsJob, hasNamedNode } from '../why/common/successors.ts';
import type { DepartureFacts } from './decide-departure.ts';
import { podOf, type Resident } from './take-census.ts';
import type { Obstacle, Replica } from './types.ts';

/** The cluster just after one machine is declared lost. */
export type Loss = Replica & {
  readonly storage: StorageView;
  /** The machine's Node, as `asLost` returns it. */
  readonly lost: Node;
  /** The other nodes that are Ready. */
  readonly survivors: readonly Node[];
  readonly isEvictionHeld: boolean;
  readonly areMostNodesLost: boolean;
  /** The uids of the Jobs that the loss fails. */
  readonly failingJobs: ReadonlySet<string>;
};

const EVICTING: Taint = { key: TAINT_UNREACHABLE, effect: 'NoExecute' };
const BARRING: Taint = { key: TAINT_UNREACHABLE, effect: 'NoSchedule' };
const SILENT = { type: 'Ready', status: 'Unknown', reason: 'NodeStatusUnknown' };

/** The Node with the condition and the taint of a machine that has stopped answering. */
export function asLost(node: Node): Node {
  const others = (node.status?.conditions ?? []).filter(({ type }) => type !== 'Ready');
  return {
    ...node,
    spec: { ...node.spec, taints: [BARRING, ...(node.spec.taints ?? [])] },
    status: { ...node.status, conditions: [SILENT, ...others] },
  };
}

export function observeDeparture(pod: Pod, loss: Loss): DepartureFacts {
  const { client, storage, isEvictionHeld } = loss;
  const { defaultTolerationSeconds, standIns } = loss.settings;
  const noStandIn = whyNoStandIn(pod, standInWorld(client, standIns));
  const seconds = toleratedSeconds(pod, EVICTING, defaultTolerationSeconds);
  // The cluster's default toleration does not delay a fail-over of volumes.
  const ownMs = seconds === defaultTolerationSeconds ? 0 : (seconds ?? Infinity) * 1000;
  return {
    obstacle: ownerObstacle(pod, loss) ?? volumeObstacle(pod, loss),
    noStandIn: noStandIn ?? (loss.areMostNodesLost ? 'most-nodes-lost' : undefined),
    toleratedSeconds: seconds,
    isEvictionHeld,
    mustEndFirst: mustEndFirst(pod, storage.claim),
    leaseMs: leaseWaitMs(pod, loss.lost),
    failOverMs: failsOver(pod, storage) ? Math.max(failOverWaitMs(loss.lost), ownMs) : undefined,
  };
}

/** True for a bare pod, a static pod and a pod of a DaemonSet, which get no successor. */
export function staysOnMachine(pod: Pick<Pod, 'metadata'>): boolean {
  const kind = controllerOf(pod)?.kind;
  return kind === undefined || kind === 'DaemonSet' || kind === 'Node';
}

/** The pods that must be Ready before a StatefulSet creates this one, the nearest first. */
export function* predecessorsOf(pod: Pod, { client }: Replica): Generator<string> {
  const owner = controllerOf(pod);
  if (owner?.kind !== 'StatefulSet') return;
  const { namespace = '', name } = pod.metadata;
  const set = client.informer('StatefulSet').get({ namespace, name: owner.name });
  if (set === undefined || set.spec.podManagementPolicy === 'Parallel') return;
  const first = set.spec.ordinals?.start ?? 0;
  for (let ordinal = (ordinalOf(set, name) ?? 0) - 1; ordinal >= first; ordinal--)
    yield `${owner.name}-${ordinal}`;
}

/** Why no controller would create a pod for another node in place of this one. */
export function ownerObstacle(pod: Pod, loss: Loss): Obstacle | undefined {
  const owner = controllerOf(pod);
  if (owner === undefined) return { reason: 'NoController' };
  if (staysOnMachine(pod) || hasNamedNode(pod, loss)) return { reason: 'BoundToMachine' };
  return loss.failingJobs.has(owner.uid) ? { reason: 'JobFails' } : undefined;
}

/** The uids of the Jobs that fail when the pods of a dead machine are evicted together. */
export function* findFailingJobs(
  residents: readonly Resident[],
  replica: Replica,
): Steps<Set<string>> {
  const evicted = residents
    .filter(({ isActive, info }) => isActive && controllerOf(info.pod)?.kind === 'Job')
    .flatMap((resident) => podOf(resident, replica) ?? [])
    .filter((pod) => toleratedSeconds(pod, EVICTING, 0) !== undefined);
  const failing = yield* collect(evicted, (pod) => failsJob(pod, evicted, replica));
  return new Set(failing.map((pod) => controllerOf(pod)?.uid ?? ''));
}

/** The first claim whose data no surviving node has. */
function volumeObstacle(pod: Pod, { storage, survivors }: Loss): Obstacle | undefined {
  const { namespace = '' } = pod.metadata;
  for (const { persistentVolumeClaim } of pod.spec.volumes ?? []) {
    const claim = persistentVolumeClaim?.claimName ?? '';
    const volume = storage.volume(storage.claim(namespace, claim)?.spec.volumeName ?? '');
    if (volume === undefined) continue;
    const replicated = replicatedVolumeOfClaim(`${namespace}/${claim}`, storage);
    if (replicated === undefined) {
      if (!survivors.some((node) => reaches(volume, node))) return { reason: 'LocalVolume', claim };
      continue;
    }
    const holders = nodesWithData(storage.replicatedVolume(replicated));
    if (!survivors.some(({ metadata }) => holders.includes(metadata.name)))
      return { reason: 'NoSecondCopy', claim };
  }
  return undefined;
}

/** True if the pod has a replicated volume, and no other volume that it could go on writing to. */
function failsOver(pod: Pod, storage: StorageView): boolean {
  const keys = claimKeysOf(pod);
  const others = keys.filter((key) => replicatedVolumeOfClaim(key, storage) === undefined);
  const isFixed = (key: string) => {
    const claim = claimOf(key, storage);
    return claim !== undefined && isForOneNode(claim) && !isControlledBy(claim, pod);
  };
  return others.length < keys.length && !others.some(isFixed);
}

/** How long the leader waits after it has revoked the pod's lease. */
function leaseWaitMs(pod: Pod, lost: Node): number | undefined {
  const lease = leaseOf(pod);
  if (lease === undefined) return undefined;
  const { status } = leasePatch(pod, { ...lease, state: 'Revoked' }, 0).body;
  const revoked = { ...pod, status: { conditions: [...status.conditions] } };
  const step = new Revocations().decide(lost, [revoked], 0).get(revoked);
  return step?.kind === 'wait' ? step.inMs : undefined;
}
