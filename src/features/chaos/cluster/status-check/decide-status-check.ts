/** A StatusCheck's records and conditions, from the samples of its probers. Pure. */

import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import { findCondition } from '../../../../resources/common/conditions.ts';
import { chaosDurationMs } from '../../kinds/duration.ts';
import type { ProbeResults } from '../../kinds/probes.ts';
import type { RunVerdict } from '../../kinds/status.ts';
import type {
  StatusCheckCondition,
  StatusCheckRecord,
  StatusCheckSpec,
  StatusCheckStatus,
} from '../../kinds/status-check.ts';

export type StartedStatus = StatusCheckStatus & { readonly startTime: string };

type Ending = Exclude<StatusCheckCondition['type'], 'Completed'>;

/**
 * An execution counts as failed if no node has taken a sample within this time after it was due.
 */
const MISSING_MS = 10_000;
const MISSING = 'no node has reported this execution';

/** Adds a record for each interval whose outcome is known, until the check is complete. */
export function decideStatusCheck(
  spec: StatusCheckSpec,
  status: StartedStatus,
  { results, nowMs }: { readonly results: ProbeResults; readonly nowMs: number },
): StartedStatus {
  const originMs = Date.parse(status.startTime);
  const durationMs = chaosDurationMs(spec.duration ?? '') ?? Infinity;
  const records = [...(status.records ?? [])];
  let { count = 0, missedTime } = status;
  let ending: Ending | undefined;
  while (ending === undefined) {
    const dueMs = nextDueMs(spec, records, originMs);
    const record = dueMs < durationMs ? executionAt(dueMs, results, originMs) : undefined;
    if (record === undefined) {
      if (dueMs >= durationMs && nowMs >= durationMs) ending = 'DurationExceed';
      break;
    }
    records.push(record);
    count++;
    if (record.message === MISSING) missedTime ??= record.startTime;
    if (endsWith(records, 'Failure', spec.failureThreshold)) ending = 'FailureThresholdExceed';
    else if (spec.mode === 'Synchronous' && endsWith(records, 'Success', spec.successThreshold)) {
      ending = 'SuccessThresholdExceed';
    }
  }
  if (status.conditions && count === (status.count ?? 0) && ending === undefined) return status;
  const time = isoSeconds(originMs + nowMs);
  const condition = (type: StatusCheckCondition['type'], holds: boolean, reason = '') => {
    const before = findCondition({ status }, type);
    const now = holds ? 'True' : 'False';
    const lastTransitionTime = before?.status === now ? before.lastTransitionTime : time;
    return { type, status: now, reason, lastProbeTime: time, lastTransitionTime } as const;
  };
  return {
    startTime: status.startTime,
    ...(ending && { completionTime: time, verdict: verdictOfCheck(spec, records, missedTime) }),
    ...(missedTime && { missedTime }),
    count,
    conditions: [
      condition('Completed', ending !== undefined, ending && `StatusCheck${ending}`),
      condition('DurationExceed', ending === 'DurationExceed'),
      condition('FailureThresholdExceed', ending === 'FailureThresholdExceed'),
      condition('SuccessThresholdExceed', endsWith(records, 'Success', spec.successThreshold)),
    ],
    records: records.slice(-spec.recordsHistoryLimit),
  };
}

/** The verdict on a check that ends with these records and this `missedTime` in its status. */
export function verdictOfCheck(
  { mode, failureThreshold, successThreshold }: StatusCheckSpec,
  records: readonly StatusCheckRecord[],
  missedTime: string | undefined,
): RunVerdict {
  const last = records.at(-1);
  const reported = records.slice(-failureThreshold).findLast(({ message }) => message !== MISSING);
  if (reported && endsWith(records, 'Failure', failureThreshold)) {
    const message = `It has reached failureThreshold: ${reported.message}.`;
    return { outcome: 'Failed', reason: 'FailureThresholdExceed', message };
  }
  // A Synchronous check only waits for a state, so only its last execution must have been reported.
  // A Continuous check vouches for its whole duration, so any missed execution makes it
  // inconclusive.
  const missedIn = (some: readonly StatusCheckRecord[]) =>
    some.find(({ message }) => message === MISSING)?.startTime;
  const missed =
    mode === 'Synchronous' ? missedIn(records.slice(-1)) : (missedTime ?? missedIn(records));
  if (last === undefined || missed) {
    const message = `No node has reported ${missed ? `the execution of ${missed}` : 'an execution'}.`;
    return { outcome: 'Inconclusive', reason: 'SamplesMissing', message };
  }
  if (endsWith(records, 'Success', mode === 'Synchronous' ? successThreshold : 1)) {
    const message = 'It ended with a success, and never reached failureThreshold.';
    return { outcome: 'Passed', reason: 'Succeeded', message };
  }
  const cause = last.outcome === 'Failure' ? ` Its last execution failed: ${last.message}.` : '';
  const message = `It ended before a threshold was reached.${cause}`;
  return { outcome: 'Inconclusive', reason: 'NoThresholdReached', message };
}

/** When the next execution is due: at the start of the interval that follows the last record. */
function nextDueMs(
  { intervalSeconds }: StatusCheckSpec,
  records: readonly StatusCheckRecord[],
  originMs: number,
): number {
  const last = records.at(-1);
  if (last === undefined) return 0;
  const intervalMs = intervalSeconds * 1000;
  return (Math.floor((Date.parse(last.startTime) - originMs) / intervalMs) + 1) * intervalMs;
}

/**
 * Builds the record from the first second with samples since `dueMs`; undefined if there is none
 * yet. The execution fails if a sample of any prober has failed.
 */
function executionAt(
  dueMs: number,
  { seconds, untilMs }: ProbeResults,
  originMs: number,
): StatusCheckRecord | undefined {
  const second = seconds.find(({ atMs }) => atMs >= dueMs);
  if ((second?.atMs ?? untilMs) > dueMs + MISSING_MS) {
    return { startTime: isoSeconds(originMs + dueMs), outcome: 'Failure', message: MISSING };
  }
  if (second === undefined) return undefined;
  const { atMs, errors, message = '' } = second;
  const startTime = isoSeconds(originMs + atMs);
  return errors > 0
    ? { startTime, outcome: 'Failure', message }
    : { startTime, outcome: 'Success' };
}

function endsWith(
  records: readonly StatusCheckRecord[],
  outcome: StatusCheckRecord['outcome'],
  count: number,
): boolean {
  return records.length >= count && records.slice(-count).every((one) => one.outcome === outcome);
}
