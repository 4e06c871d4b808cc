/** Computes the disruptionsAllowed of a PodDisruptionBudget. Pure. */

import { scaledValue } from '../../../src/resources/common/int-or-string.ts';
import type { Pod, PodDisruptionBudget, PodDisruptionBudgetStatus } from '../common/kinds.ts';
import { isPodReady } from '../common/pods.ts';
import { isoSeconds, sinceMs } from '../common/times.ts';

/** An entry in disruptedPods expires after this time if its pod was not deleted. */
const EVICTION_MS_MAX = 120_000;

export type BudgetInputs = {
  /** The pods that the budget selects. */
  readonly pods: readonly Pod[];
  /** expectedPods: the sum of their controllers' sizes; undefined if one of them has no size. */
  readonly expected: number | undefined;
  readonly nowMs: number;
};

/** The status for the given pods, and when the next entry of disruptedPods expires. */
export function decideBudget(
  budget: PodDisruptionBudget,
  { pods, expected, nowMs }: BudgetInputs,
): { readonly status: PodDisruptionBudgetStatus; readonly againMs: number | undefined } {
  const disrupted = stillDisrupted(budget, pods, nowMs);
  const healthy = pods.filter(
    (pod) =>
      pod.metadata.deletionTimestamp === undefined &&
      disrupted[pod.metadata.name] === undefined &&
      isPodReady(pod),
  );
  const { minAvailable, maxUnavailable } = budget.spec;
  const counted = typeof minAvailable === 'number' ? pods.length : expected;
  const total = counted ?? 0;
  const desired =
    maxUnavailable === undefined
      ? (scaledValue(minAvailable ?? 0, total, 'up') ?? 0)
      : Math.max(0, total - (scaledValue(maxUnavailable, total, 'up') ?? 0));
  const allowed = counted === undefined || total === 0 ? 0 : Math.max(0, healthy.length - desired);
  const ends = Object.values(disrupted).map(
    (at) => sinceMs(budget, at, nowMs) + EVICTION_MS_MAX - nowMs,
  );
  const status: PodDisruptionBudgetStatus = {
    ...(Object.keys(disrupted).length === 0 ? {} : { disruptedPods: disrupted }),
    currentHealthy: healthy.length,
    desiredHealthy: desired,
    disruptionsAllowed: allowed,
    expectedPods: total,
    observedGeneration: budget.metadata.generation ?? 0,
    conditions: [conditionOf(budget, { allowed, known: counted !== undefined, nowMs })],
  };
  return { status, againMs: ends.length === 0 ? undefined : Math.min(...ends) };
}

/** Entries of disruptedPods whose deletion is not visible yet. */
function stillDisrupted(
  budget: PodDisruptionBudget,
  pods: readonly Pod[],
  nowMs: number,
): Record<string, string> {
  const present = new Map(pods.map((pod) => [pod.metadata.name, pod]));
  const waiting = Object.entries(budget.status?.disruptedPods ?? {}).filter(([name, at]) => {
    const pod = present.get(name);
    const visible = pod === undefined || pod.metadata.deletionTimestamp !== undefined;
    return !visible && sinceMs(budget, at, nowMs) + EVICTION_MS_MAX > nowMs;
  });
  return Object.fromEntries(waiting);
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
  const before = status?.conditions?.find((one) => one.type === type);
  const since = before?.status === now ? before.lastTransitionTime : isoSeconds(nowMs);
  const observedGeneration = metadata.generation ?? 0;
  return { type, status: now, reason, message, lastTransitionTime: since, observedGeneration };
}
