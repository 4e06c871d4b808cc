/**
 * Decides how many pods a ReplicaSet must create or delete, which of them are deleted first, and
 * the status. Pure: pods, wall time and the last failure are inputs.
 */

import { collect, type Steps } from '../../../src/lib/event-loop/time-budget.ts';
import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import type { Pod, ReplicaSet, ReplicaSetCondition, ReplicaSetStatus } from '../../common/kinds.ts';
import { BURST_MAX } from '../common/batches.ts';
import { compareRanks, progressRank, restartRank } from '../common/deletion-order.ts';
import { isPodFinished, isPodReady, lastTransitionOf, msUntilAvailable } from '../common/pods.ts';

export type ReplicaDecision =
  | { readonly kind: 'enough' }
  | { readonly kind: 'create'; readonly count: number }
  | { readonly kind: 'delete'; readonly pods: readonly Pod[] };

export type ReplicaInputs = {
  readonly replicas: number;
  /** One active pod for each place (`../common/places.ts`). */
  readonly active: readonly Pod[];
  /** Number of rejected pods that are not replaced yet because their backoff has not ended. */
  readonly backingOff: number;
  /**
   * Number of active pods per node, including those of related ReplicaSets (of the same
   * Deployment). Only called when pods must be deleted.
   */
  readonly perNode: () => Steps<ReadonlyMap<string, number>>;
  readonly nowMs: number;
};

/** Finished pods that an owner keeps, for users to see what has happened. */
const FINISHED_KEPT = 10;

/** Compares the active pods with spec.replicas. */
export function* decideReplicas(inputs: ReplicaInputs): Steps<ReplicaDecision> {
  const missing = inputs.replicas - inputs.active.length;
  const count = Math.min(missing - inputs.backingOff, BURST_MAX);
  if (count > 0) return { kind: 'create', count };
  if (missing >= 0) return { kind: 'enough' };
  const ranked = yield* rankForDeletion(inputs.active, yield* inputs.perNode(), inputs.nowMs);
  return { kind: 'delete', pods: ranked.slice(0, Math.min(-missing, BURST_MAX)) };
}

/** The finished pods to delete: all except the FINISHED_KEPT that ended last. */
export function* oldFinishedPods(pods: readonly Pod[]): Steps<Pod[]> {
  const finished = yield* collect(
    pods
      .values()
      .filter((pod) => isPodFinished(pod) && pod.metadata.deletionTimestamp === undefined)
      .map((pod) => {
        const ended = lastTransitionOf(pod) || pod.metadata.creationTimestamp;
        return { pod, endedMs: Date.parse(ended ?? '') || 0 };
      }),
  );
  return finished
    .sort((a, b) => b.endedMs - a.endedMs)
    .slice(FINISHED_KEPT)
    .slice(-BURST_MAX)
    .map(({ pod }) => pod);
}

/** Pods in the order of deletion, by upstream's ranking: the least useful ones first. */
export function* rankForDeletion(
  pods: readonly Pod[],
  perNode: ReadonlyMap<string, number>,
  nowMs: number,
): Steps<Pod[]> {
  const ranked = yield* collect(
    pods.values().map((pod) => ({ pod, rank: rank(pod, perNode, nowMs) })),
  );
  return ranked.sort((a, b) => compareRanks(a.rank, b.rank)).map(({ pod }) => pod);
}

/** The lower rank is deleted first, element by element. */
function rank(pod: Pod, perNode: ReadonlyMap<string, number>, nowMs: number): number[] {
  const readySince = isPodReady(pod) ? findCondition(pod, 'Ready')?.lastTransitionTime : undefined;
  return [
    ...progressRank(pod),
    deletionCost(pod),
    -(perNode.get(pod.spec.nodeName ?? '') ?? 0),
    ageRank(readySince, nowMs),
    ...restartRank(pod),
    ageRank(pod.metadata.creationTimestamp ?? undefined, nowMs),
  ];
}

/** Similar ages (by powers of two of milliseconds) rank alike: younger pods are deleted first. */
function ageRank(since: string | undefined, nowMs: number): number {
  const sinceMs = Date.parse(since ?? '');
  if (Number.isNaN(sinceMs)) return -1;
  return Math.floor(Math.log2(Math.max(1, nowMs - sinceMs)));
}

function deletionCost(pod: Pod): number {
  const text = pod.metadata.annotations?.['controller.kubernetes.io/pod-deletion-cost'] ?? '';
  // Upstream accepts neither a plus sign nor leading zeros, nor values beyond 32 bits.
  const cost = /^(0|-?[1-9]\d*)$/.test(text) ? Number(text) : 0;
  return cost === (cost | 0) ? cost : 0;
}

export type StatusInputs = {
  readonly active: readonly Pod[];
  /** Terminating pods. */
  readonly terminating: number;
  /** Error of the last attempt to create or delete pods. */
  readonly failure: { readonly reason: string; readonly message: string } | undefined;
  readonly nowMs: number;
};

export type StatusDecision = {
  readonly status: ReplicaSetStatus;
  /** Time until the next ready pod becomes available, if any. */
  readonly availableInMs: number | undefined;
};

/** The status for `active`, and when it will change with time alone. */
export function decideStatus(replicaSet: ReplicaSet, inputs: StatusInputs): StatusDecision {
  const { active, nowMs } = inputs;
  const templateLabels = Object.entries(replicaSet.spec.template.metadata?.labels ?? {});
  let [ready, available, labelled] = [0, 0, 0];
  let availableInMs: number | undefined;
  for (const pod of active) {
    const labels = pod.metadata.labels ?? {};
    if (templateLabels.every(([key, value]) => labels[key] === value)) labelled++;
    const waitMs = msUntilAvailable(pod, replicaSet.spec.minReadySeconds ?? 0, nowMs);
    if (waitMs === undefined) continue;
    ready++;
    if (waitMs === 0) available++;
    else if (availableInMs === undefined || waitMs < availableInMs) availableInMs = waitMs;
  }
  const conditions = decideConditions(replicaSet.status?.conditions ?? [], inputs);
  const status: ReplicaSetStatus = {
    replicas: active.length,
    ...positive('fullyLabeledReplicas', labelled),
    ...positive('readyReplicas', ready),
    ...positive('availableReplicas', available),
    ...positive('terminatingReplicas', inputs.terminating),
    observedGeneration: replicaSet.metadata.generation ?? 0,
    ...(conditions.length === 0 ? {} : { conditions }),
  };
  return { status, availableInMs };
}

function decideConditions(
  present: readonly ReplicaSetCondition[],
  { failure, nowMs }: StatusInputs,
): ReplicaSetCondition[] {
  const others = present.filter((condition) => condition.type !== 'ReplicaFailure');
  if (!failure) return others;
  const known = present.find((condition) => condition.type === 'ReplicaFailure');
  // The message differs with each attempt, as it names another pod: updating it would trigger this
  // controller again and again.
  if (known?.status === 'True' && known.reason === failure.reason) return [...present];
  const { reason, message } = failure;
  const lastTransitionTime = isoSeconds(nowMs);
  return [
    ...others,
    { type: 'ReplicaFailure', status: 'True', reason, message, lastTransitionTime },
  ];
}

/** Omits zero counts, as upstream's encoding does. */
function positive<K extends string>(field: K, count: number): { [key in K]?: number } {
  return count > 0 ? ({ [field]: count } as { [key in K]?: number }) : {};
}
