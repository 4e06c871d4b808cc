/** Computes the disruptionsAllowed of a PodDisruptionBudget. Pure. */

import type { Steps } from '../../../src/lib/event-loop/time-budget.ts';
import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import { scaledValue } from '../../../src/resources/common/int-or-string.ts';
import type { OwnerReference } from '../../../src/resources/types.ts';
import type { Pod, PodDisruptionBudget, PodDisruptionBudgetStatus } from '../../common/kinds.ts';
import { controllerOf } from '../../common/owners.ts';
import { sinceMs } from '../../common/times.ts';
import { isPodReady } from '../common/pods.ts';

/** An entry in disruptedPods expires after this time if its pod was not deleted. */
const EVICTION_MS_MAX = 120_000;

/** The controller whose spec.replicas counts for a pod. */
export type Scaled = { readonly uid: string; readonly replicas: number };

export type BudgetInputs = {
  /** The pods that the budget selects. */
  readonly pods: Iterable<Pod>;
  /** Returns the size of a pod's controller; undefined if the size is unknown. */
  readonly scaledAbove: (owner: OwnerReference) => Scaled | undefined;
  readonly nowMs: number;
};

type PodCounts = {
  selected: number;
  healthy: number;
  /** The number of selected pods without a controller. */
  unmanaged: number;
  /** The sum of the sizes of the pods' controllers; undefined if any size is unknown. */
  expected: number | undefined;
  /** Entries of disruptedPods whose deletion is not visible yet. */
  readonly disrupted: Record<string, string>;
};

export type BudgetDecision = {
  readonly status: PodDisruptionBudgetStatus;
  /** Time until the next entry of disruptedPods expires. */
  readonly againMs: number | undefined;
  /** The pods that expectedPods leaves out, since they have no controller. */
  readonly unmanaged: number;
};

/** True if the budget refers to the sizes of its pods' controllers. */
export function needsSizes({ spec }: PodDisruptionBudget): boolean {
  return typeof spec.minAvailable !== 'number';
}

/** The status for the given pods. */
export function* decideBudget(
  budget: PodDisruptionBudget,
  inputs: BudgetInputs,
): Steps<BudgetDecision> {
  const { nowMs } = inputs;
  const { selected, healthy, unmanaged, expected, disrupted } = yield* countPods(budget, inputs);
  const { minAvailable, maxUnavailable } = budget.spec;
  const counted = needsSizes(budget) ? expected : selected;
  const total = counted ?? 0;
  const desired =
    maxUnavailable === undefined
      ? (scaledValue(minAvailable ?? 0, total, 'up') ?? 0)
      : Math.max(0, total - (scaledValue(maxUnavailable, total, 'up') ?? 0));
  const allowed = counted === undefined || total === 0 ? 0 : Math.max(0, healthy - desired);
  const ends = Object.values(disrupted).map(
    (at) => sinceMs(budget, at, nowMs) + EVICTION_MS_MAX - nowMs,
  );
  const status: PodDisruptionBudgetStatus = {
    ...(Object.keys(disrupted).length === 0 ? {} : { disruptedPods: disrupted }),
    currentHealthy: healthy,
    desiredHealthy: desired,
    disruptionsAllowed: allowed,
    expectedPods: total,
    observedGeneration: budget.metadata.generation ?? 0,
    conditions: [conditionOf(budget, { allowed, known: counted !== undefined, nowMs })],
  };
  const againMs = ends.length === 0 ? undefined : Math.min(...ends);
  return { status, againMs, unmanaged: needsSizes(budget) ? unmanaged : 0 };
}

function* countPods(
  budget: PodDisruptionBudget,
  { pods, scaledAbove, nowMs }: BudgetInputs,
): Steps<PodCounts> {
  const counts: PodCounts = { selected: 0, healthy: 0, unmanaged: 0, expected: 0, disrupted: {} };
  const evictions = new Map(Object.entries(budget.status?.disruptedPods ?? {}));
  const controllers = new Set<string>();
  for (const pod of pods) {
    yield;
    const { name, deletionTimestamp } = pod.metadata;
    counts.selected++;
    const owner = controllerOf(pod);
    const scaled = owner && counts.expected !== undefined ? scaledAbove(owner) : undefined;
    if (owner === undefined) counts.unmanaged++;
    else if (scaled === undefined) counts.expected = undefined;
    else if (!controllers.has(scaled.uid)) {
      controllers.add(scaled.uid);
      counts.expected = (counts.expected ?? 0) + scaled.replicas;
    }
    if (deletionTimestamp !== undefined) continue;
    const at = evictions.get(name);
    if (at !== undefined && sinceMs(budget, at, nowMs) + EVICTION_MS_MAX > nowMs)
      counts.disrupted[name] = at;
    else if (isPodReady(pod)) counts.healthy++;
  }
  return counts;
}

type Allowance = { readonly allowed: number; readonly known: boolean; readonly nowMs: number };

function conditionOf(
  { metadata, status }: PodDisruptionBudget,
  { allowed, known, nowMs }: Allowance,
) {
  const type = 'DisruptionAllowed';
  const now = allowed > 0 ? 'True' : 'False';
  const reason = !known ? 'SyncFailed' : allowed > 0 ? 'SufficientPods' : 'InsufficientPods';
  const message = known
    ? ''
    : 'the controller of a selected pod is gone, or has no scale that can be read';
  const before = findCondition({ status }, type);
  const since = before?.status === now ? before.lastTransitionTime : isoSeconds(nowMs);
  const observedGeneration = metadata.generation ?? 0;
  return { type, status: now, reason, message, lastTransitionTime: since, observedGeneration };
}
