/** Computes the disruptionsAllowed of a PodDisruptionBudget. Pure. */

import type { Steps } from '../../../src/lib/event-loop/time-budget.ts';
import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import { scaledValue } from '../../../src/resources/common/int-or-string.ts';
import { matchesLabelSelector } from '../../../src/resources/common/labels.ts';
import type { Pod, PodDisruptionBudget, PodDisruptionBudgetStatus } from '../../common/kinds.ts';
import { sinceMs } from '../../common/times.ts';
import { isPodReady } from '../common/pods.ts';

/** An entry in disruptedPods expires after this time if its pod was not deleted. */
const EVICTION_MS_MAX = 120_000;

/** The controller whose spec.replicas counts for a pod. */
export type Scaled = { readonly uid: string; readonly replicas: number };

export type BudgetInputs = {
  /** Those that the budget does not select are ignored. */
  readonly pods: Iterable<Pod>;
  readonly scaledAbove: (pod: Pod) => Scaled | undefined;
  readonly nowMs: number;
};

type PodCounts = {
  selected: number;
  healthy: number;
  /** The sum of their controllers' sizes; undefined if one of them has no size. */
  expected: number | undefined;
  /** Entries of disruptedPods whose deletion is not visible yet. */
  readonly disrupted: Record<string, string>;
};

/** The status for the given pods, and when the next entry of disruptedPods expires. */
export function* decideBudget(
  budget: PodDisruptionBudget,
  inputs: BudgetInputs,
): Steps<{ readonly status: PodDisruptionBudgetStatus; readonly againMs: number | undefined }> {
  const { nowMs } = inputs;
  const { selected, healthy, expected, disrupted } = yield* countPods(budget, inputs);
  const { minAvailable, maxUnavailable } = budget.spec;
  const counted = typeof minAvailable === 'number' ? selected : expected;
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
  return { status, againMs: ends.length === 0 ? undefined : Math.min(...ends) };
}

function* countPods(
  budget: PodDisruptionBudget,
  { pods, scaledAbove, nowMs }: BudgetInputs,
): Steps<PodCounts> {
  const counts: PodCounts = { selected: 0, healthy: 0, expected: 0, disrupted: {} };
  const evictions = new Map(Object.entries(budget.status?.disruptedPods ?? {}));
  const controllers = new Set<string>();
  for (const pod of pods) {
    yield;
    const { name, labels, deletionTimestamp } = pod.metadata;
    if (!matchesLabelSelector(budget.spec.selector, labels)) continue;
    counts.selected++;
    const scaled = counts.expected === undefined ? undefined : scaledAbove(pod);
    if (scaled === undefined) counts.expected = undefined;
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
  const message = known ? '' : 'a selected pod has no controller whose size is known';
  const before = findCondition({ status }, type);
  const since = before?.status === now ? before.lastTransitionTime : isoSeconds(nowMs);
  const observedGeneration = metadata.generation ?? 0;
  return { type, status: now, reason, message, lastTransitionTime: since, observedGeneration };
}
