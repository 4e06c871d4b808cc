/**
 * Follows the experiment of a step until its fault is over, and decides whether the fault was
 * carried out as specified. Pure.
 */

import type { Finding, StepStatus } from '../../kinds/game-day.ts';
import type { PlannedStep } from '../../kinds/game-day-plan.ts';
import type { Experiment } from '../../kinds/status.ts';
import { blocked, doubtOf } from '../common/doubt.ts';

export type SeenFault = {
  readonly nowMs: number;
  readonly experiment?: Experiment<unknown> | undefined;
  /** Why the experiment cannot be created. */
  readonly refusal?: string | undefined;
};

/** How long a fault waits for its first target, also if a safety check is what blocks it. */
const BLOCKED_MS = 10_000;
/** An experiment that has not finished this long after its duration is given up. */
const OVERDUE_MS = 180_000;
const TARGETS_MAX = 20;

/**
 * Returns the step, which was `Injecting`, with what its experiment reports. Once the fault is over
 * it is `Recovering`, and has a `reason` if the fault was not carried out as written.
 */
export function followFault(step: StepStatus, planned: PlannedStep, seen: SeenFault): StepStatus {
  const { nowMs, experiment, refusal } = seen;
  const end = (last: StepStatus, doubt: Finding | undefined): StepStatus => ({
    ...last,
    ...doubt,
    phase: 'Recovering',
    faultEndedAtMs: nowMs,
  });
  const uid = experiment?.metadata.uid;
  if (step.experimentUid !== undefined && step.experimentUid !== uid) {
    return end(step, blocked(`${step.kind} ${step.experiment} was deleted before its end.`));
  }
  if (uid === undefined && refusal !== undefined) return end(step, blocked(refusal));
  const status = experiment?.status;
  const records = status?.experiment.containerRecords ?? [];
  const hit = records.filter(({ injectedCount }) => injectedCount > 0).map(({ id }) => id);
  const targets = [...new Set([...(step.targets ?? []), ...hit])].slice(0, TARGETS_MAX);
  const next: StepStatus = {
    ...step,
    ...(uid !== undefined && { experimentUid: uid }),
    ...(targets.length > 0 && { targets, injectedAtMs: step.injectedAtMs ?? nowMs }),
    ...(status?.counters && { counters: status.counters }),
  };
  const ageMs = nowMs - (step.startedAtMs ?? 0);
  const isHeldUp = status?.phase === 'Waiting' && targets.length === 0 && ageMs > BLOCKED_MS;
  if (status && (status.phase === 'Finished' || isHeldUp)) {
    return end(next, doubtOf(status, targets.length > 0));
  }
  if (ageMs <= planned.durationMs + OVERDUE_MS) return next;
  return end(next, blocked(`It did not finish in time. ${status?.message ?? ''}`.trim()));
}
