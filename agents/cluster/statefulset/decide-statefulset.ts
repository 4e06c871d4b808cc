/**
 * The next step of a StatefulSet. With OrderedReady, one pod is created, replaced or deleted at a
 * time, and only while its predecessors are ready; with Parallel, sizes are reached in bursts.
 * Updates go from the highest ordinal down in either case. Pure.
 */

import { scaledValue } from '../../../src/resources/common/int-or-string.ts';
import type { Pod, StatefulSet, StatefulSetStatus } from '../../common/kinds.ts';
import { BURST_MAX } from '../common/batches.ts';
import {
  hasBeenReady,
  isPodFinished,
  isPodReady,
  msUntilAvailable,
  REVISION_LABEL,
} from '../common/pods.ts';
import { rejectionBackoffMs } from '../common/rejections.ts';
import { isSurplus, ordinalOf } from './identity.ts';

export type StatefulInputs = {
  readonly set: StatefulSet;
  /** Its pods, including terminating ones. */
  readonly pods: readonly Pod[];
  /** Names of currentRevision and updateRevision. */
  readonly current: string;
  readonly update: string;
  readonly collisionCount: number;
  readonly nowMs: number;
};

export type StatefulSteps = {
  /** Ordinals that need a pod, and its revision. */
  readonly create: readonly { readonly ordinal: number; readonly revision: string }[];
  readonly delete: readonly Pod[];
};

const NOTHING: StatefulSteps = { create: [], delete: [] };

/** Decides the next step. Further ones follow once it is visible. */
export function decideSteps(inputs: StatefulInputs): StatefulSteps {
  const { set, pods } = inputs;
  const ordered = set.spec.podManagementPolicy !== 'Parallel';
  const wanted = replicasOf(inputs);
  const isOver = (pod: Pod) =>
    isPodFinished(pod) && !isLeaving(pod) && backoffOf(inputs, pod) === 0;
  const missing = wanted.filter(({ pod }) => pod === undefined).slice(0, BURST_MAX);
  const create = missing.map(({ ordinal }) => ({
    ordinal,
    revision: revisionFor(inputs, ordinal),
  }));
  if (!ordered) {
    const extra = excess(set, pods).filter((pod) => !isLeaving(pod));
    const doomed = [...new Set([...pods.filter(isOver), ...extra])];
    if (create.length + doomed.length > 0) return { create, delete: doomed };
    return decideUpdate(inputs, wanted);
  }
  for (const { ordinal, pod } of wanted) {
    if (pod === undefined)
      return { create: create.filter((one) => one.ordinal === ordinal), delete: [] };
    if (isOver(pod)) return { create: [], delete: [pod] };
    if (isWell(inputs, pod)) continue;
    // A pod of an old template that never became ready must not block the template that fixes it.
    const isReplaceable =
      !isLeaving(pod) && !hasBeenReady(pod) && revisionOf(pod) !== revisionFor(inputs, ordinal);
    const rolls = set.spec.updateStrategy?.type === 'RollingUpdate';
    return isReplaceable && rolls ? { create: [], delete: [pod] } : NOTHING;
  }
  const extra = excess(set, pods);
  return extra.length > 0 ? shrink(inputs, extra) : decideUpdate(inputs, wanted);
}

/** True if surplus pods are due for deletion: with OrderedReady, once all others are available. */
export function mayShrink(inputs: StatefulInputs): boolean {
  if (inputs.set.spec.podManagementPolicy === 'Parallel') return true;
  return replicasOf(inputs).every(({ pod }) => pod !== undefined && isWell(inputs, pod));
}

/** The status for the pods, and when it will change with time alone. */
export function describeSet(inputs: StatefulInputs): {
  readonly status: StatefulSetStatus;
  readonly againMs: number | undefined;
} {
  const { set, pods, current, update, nowMs } = inputs;
  const { minReadySeconds = 0, replicas = 1, updateStrategy } = set.spec;
  const present = pods.filter((pod) => !isPodFinished(pod));
  const waits = present.map((pod) => msUntilAvailable(pod, minReadySeconds, nowMs));
  const ready = present.filter(isPodReady).length;
  const staying = present.filter((pod) => !isLeaving(pod));
  const updated = staying.filter((pod) => revisionOf(pod) === update).length;
  // updateRevision becomes currentRevision when every pod has it and is ready.
  const rolledOut =
    updateStrategy?.type === 'RollingUpdate' &&
    updated === replicas &&
    ready === replicas &&
    present.length === replicas;
  const currentRevision = rolledOut ? update : current;
  const { conditions } = set.status ?? {};
  const status: StatefulSetStatus = {
    collisionCount: inputs.collisionCount,
    ...(conditions === undefined ? {} : { conditions }),
    observedGeneration: set.metadata.generation ?? 0,
    replicas: present.length,
    ...omitIfZero('readyReplicas', ready),
    availableReplicas: waits.filter((ms) => ms === 0).length,
    ...omitIfZero(
      'currentReplicas',
      staying.filter((pod) => revisionOf(pod) === currentRevision).length,
    ),
    ...omitIfZero('updatedReplicas', updated),
    currentRevision,
    updateRevision: update,
  };
  const backoffs = pods.filter(isPodFinished).map((pod) => backoffOf(inputs, pod));
  const due = [...waits, ...backoffs].filter((ms) => ms !== undefined).filter((ms) => ms > 0);
  return { status, againMs: due.length === 0 ? undefined : Math.min(...due) };
}

type Replica = { readonly ordinal: number; readonly pod: Pod | undefined };

/** The ordinals with their pods: all of them, or enough for a burst of missing ones. */
function replicasOf({ set, pods }: StatefulInputs): Replica[] {
  const { replicas = 1, ordinals } = set.spec;
  const byName = new Map(pods.map((pod) => [pod.metadata.name, pod]));
  return Array.from({ length: Math.min(replicas, pods.length + BURST_MAX) }, (_, index) => {
    const ordinal = (ordinals?.start ?? 0) + index;
    return { ordinal, pod: byName.get(`${set.metadata.name}-${ordinal}`) };
  });
}

/** Pods whose ordinal is outside the wanted range, in order of deletion: the highest first. */
function excess(set: StatefulSet, pods: readonly Pod[]): Pod[] {
  const ordinalOfPod = (pod: Pod) => ordinalOf(set, pod.metadata.name) ?? 0;
  return pods
    .filter((pod) => isSurplus(set, ordinalOf(set, pod.metadata.name)))
    .sort((a, b) => ordinalOfPod(b) - ordinalOfPod(a));
}

/**
 * Deletes the last surplus pod if it is healthy, or if all other surplus ones are: an unhealthy pod
 * blocks the deletion of those behind it.
 */
function shrink(inputs: StatefulInputs, extra: readonly Pod[]): StatefulSteps {
  const [last] = extra;
  if (last === undefined || isLeaving(last)) return NOTHING;
  const isOnlyOne = extra.slice(1).every((pod) => isWell(inputs, pod));
  return isWell(inputs, last) || isOnlyOne ? { create: [], delete: [last] } : NOTHING;
}

/** Replaces pods of old revisions, the highest ordinal first, within maxUnavailable. */
function decideUpdate(inputs: StatefulInputs, wanted: readonly Replica[]): StatefulSteps {
  const { set, update } = inputs;
  const { updateStrategy, ordinals, replicas = 1 } = set.spec;
  if (updateStrategy?.type !== 'RollingUpdate') return NOTHING;
  const { partition = 0, maxUnavailable } = updateStrategy.rollingUpdate ?? {};
  const first = (ordinals?.start ?? 0) + partition;
  let room = Math.max(1, scaledValue(maxUnavailable ?? 1, replicas, 'down') ?? 1);
  // maxUnavailable counts every unavailable pod, also one that the update has not reached. A set
  // without the field waits only for the pods that it has updated.
  const unavailable = wanted.filter(({ pod }) => pod === undefined || !isWell(inputs, pod));
  let spare = maxUnavailable === undefined ? Infinity : room - unavailable.length;
  const replaced: Pod[] = [];
  for (const { ordinal, pod } of wanted.toReversed()) {
    if (room === 0 || ordinal < first) break;
    if (pod === undefined) {
      room--;
    } else if (revisionOf(pod) !== update && !isLeaving(pod)) {
      if (isWell(inputs, pod)) {
        if (spare <= 0) continue;
        spare--;
      }
      replaced.push(pod);
      room--;
    } else if (!isWell(inputs, pod)) {
      room--;
    }
  }
  return { create: [], delete: replaced };
}

/** Below the partition, a recreated pod keeps the old revision. */
function revisionFor({ set, current, update }: StatefulInputs, ordinal: number): string {
  const { updateStrategy, ordinals } = set.spec;
  if (updateStrategy?.type !== 'RollingUpdate') return update;
  const first = (ordinals?.start ?? 0) + (updateStrategy.rollingUpdate?.partition ?? 0);
  return ordinal < first ? current : update;
}

function backoffOf(inputs: StatefulInputs, pod: Pod): number {
  const ordinal = ordinalOf(inputs.set, pod.metadata.name) ?? 0;
  return rejectionBackoffMs(pod, revisionFor(inputs, ordinal), inputs.nowMs);
}

function isWell({ set, nowMs }: StatefulInputs, pod: Pod): boolean {
  return !isLeaving(pod) && msUntilAvailable(pod, set.spec.minReadySeconds ?? 0, nowMs) === 0;
}

function isLeaving({ metadata }: Pod): boolean {
  return metadata.deletionTimestamp !== undefined;
}

function revisionOf({ metadata }: Pod): string | undefined {
  return metadata.labels?.[REVISION_LABEL];
}

/** Omits zero counts, as upstream's encoding does. */
function omitIfZero<K extends string>(field: K, count: number): { [key in K]?: number } {
  return count > 0 ? ({ [field]: count } as { [key in K]?: number }) : {};
}
