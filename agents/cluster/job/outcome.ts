/** Decides whether a Job has finished, and how. Pure. */

import { IndexSet } from '../../../src/resources/batch/job-indexes.ts';
import type { Job, Pod } from '../../common/kinds.ts';
import { deadlineStartMs } from '../../common/times.ts';
import type { Count } from './count.ts';

export type Outcome =
  | { readonly kind: 'open' }
  | {
      readonly kind: 'succeeded' | 'failed';
      readonly reason: string;
      readonly message: string;
    };

const OPEN: Outcome = { kind: 'open' };
const DONE = 'CompletionsReached';

/** The outcome of a Job that is not decided yet; `active` are its pods that have not finished. */
export function decideOutcome(
  job: Job,
  count: Count,
  { active, nowMs }: { readonly active: readonly Pod[]; readonly nowMs: number },
): Outcome {
  const { spec, status } = job;
  if (count.failure !== undefined) return failed('PodFailurePolicy', count.failure);
  const failures = count.failed + count.uncounted.failed.length;
  const limit = spec.backoffLimit ?? 6;
  if (failures > limit || restartsSpent(job, active, limit)) {
    return failed('BackoffLimitExceeded', 'Job has reached the specified backoff limit');
  }
  const deadlineMs = deadlineOf(job, nowMs);
  if (deadlineMs !== undefined && status?.startTime !== undefined && nowMs >= deadlineMs) {
    return failed('DeadlineExceeded', 'Job was active longer than specified deadline');
  }
  return spec.completionMode === 'Indexed'
    ? indexedOutcome(job, count)
    : plainOutcome(job, count, active.length);
}

/**
 * The end of activeDeadlineSeconds, in milliseconds; undefined if the Job has not started, is
 * suspended or has no deadline.
 */
export function deadlineOf(job: Job, nowMs: number): number | undefined {
  const { spec, status } = job;
  const { activeDeadlineSeconds: seconds } = spec;
  if (seconds === undefined || spec.suspend === true || status?.startTime === undefined)
    return undefined;
  return deadlineStartMs(job, status.startTime, nowMs) + Number(seconds) * 1000;
}

function plainOutcome({ spec }: Job, count: Count, active: number): Outcome {
  const succeeded = count.succeeded + count.uncounted.succeeded.length;
  const { completions } = spec;
  // Without `completions`, the first success completes the work; the other pods may still finish.
  const reached =
    completions === undefined ? succeeded > 0 && active === 0 : succeeded >= completions;
  return reached ? succeededBecause(DONE, 'Reached expected number of succeeded pods') : OPEN;
}

function indexedOutcome({ spec }: Job, count: Count): Outcome {
  const { completedIndexes, failedIndexes } = count;
  const { completions = 0, maxFailedIndexes, successPolicy } = spec;
  if (maxFailedIndexes !== undefined && failedIndexes.size > maxFailedIndexes) {
    const message = 'Job has exceeded the specified maximal number of failed indexes';
    return failed('MaxFailedIndexesExceeded', message);
  }
  if (failedIndexes.size > 0 && completedIndexes.size + failedIndexes.size >= completions) {
    return failed('FailedIndexes', 'Job has failed indexes');
  }
  const enough = (successPolicy?.rules ?? []).findIndex(({ succeededCount, succeededIndexes }) => {
    const named =
      succeededIndexes === undefined ? undefined : new IndexSet(succeededIndexes, completions);
    const done = named?.countCommon(completedIndexes) ?? completedIndexes.size;
    return done >= (succeededCount ?? named?.size ?? completions);
  });
  if (enough >= 0) {
    return succeededBecause('SuccessPolicy', `Matched rules at index ${enough}`);
  }
  if (completedIndexes.size >= completions) {
    return succeededBecause(DONE, 'Reached expected number of succeeded pods');
  }
  return OPEN;
}

/** Container restarts inside a pod count towards backoffLimit as well. */
function restartsSpent({ spec }: Job, active: readonly Pod[], limit: number): boolean {
  if (spec.template.spec.restartPolicy !== 'OnFailure') return false;
  const restarts = active
    .flatMap(({ status }) => [
      ...(status?.initContainerStatuses ?? []),
      ...(status?.containerStatuses ?? []),
    ])
    .reduce((sum, { restartCount }) => sum + restartCount, 0);
  return limit === 0 ? restarts > 0 : restarts >= limit;
}

function failed(reason: string, message: string): Outcome {
  return { kind: 'failed', reason, message };
}

function succeededBecause(reason: string, message: string): Outcome {
  return { kind: 'succeeded', reason, message };
}
