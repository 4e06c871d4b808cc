/**
 * How a Job or pod that has finished is copied. Without a copy, the user's manifest would create it
 * anew, and so run it again. Pure.
 *
 * The API ignores the status of a new object, so the copy takes three writes, and can start no
 * container after any of them: it is created stopped, then gets the final status, and only then
 * loses its stop. No controller acts on a run that has a final status.
 */

import { isFinished, type Saved } from '../../../extension/portable.ts';
import { findCondition, isConditionTrue } from '../../../resources/common/conditions.ts';
import type { Job, Pod } from '../../../resources/generated/kinds.ts';
import { JOBS } from '../clusters/resources.ts';
import { switchOf } from './switches.ts';

/** The final status for the copy of a finished run. It names no node, container or pod. */
export function finalStatusOf({ resource, object }: Saved): object {
  if (resource === JOBS) return ofJob(object as Job);
  const { phase, reason, message, startTime } = (object as Pod).status ?? {};
  return { phase, reason, message, startTime };
}

/** True if the copy may get a final status: it has none, and nobody has started it in Skein. */
export function awaitsFinalStatus(copy: Saved): boolean {
  if (isFinished(copy)) return false;
  if (copy.resource !== JOBS) return switchOf(copy.resource)?.isStopped(copy.object) === true;
  const { spec, status } = copy.object as Job;
  return spec.suspend === true && status?.startTime === undefined;
}

/** The merge patch that removes the stop from the copy of `original`. */
export function withoutStop({ resource, object }: Saved): object | undefined {
  if (resource !== JOBS) return switchOf(resource)?.settingOf(object);
  return { spec: { suspend: (object as Job).spec.suspend ?? false } };
}

/**
 * Kubernetes before 1.31 writes a final status that the API now refuses. It may count active pods,
 * and lack the condition that announces the outcome.
 */
function ofJob(job: Job): object {
  const { conditions = [], succeeded, failed, completedIndexes, failedIndexes } = job.status ?? {};
  const isComplete = isConditionTrue(job, 'Complete');
  const end = findCondition(job, isComplete ? 'Complete' : 'Failed');
  const outcome = isComplete ? 'SuccessCriteriaMet' : 'FailureTarget';
  const announced = isConditionTrue(job, outcome) ? [] : [{ ...end, type: outcome }];
  const completionTime = job.status?.completionTime ?? end?.lastTransitionTime;
  return {
    conditions: [...announced, ...conditions],
    startTime: job.status?.startTime ?? completionTime,
    ...(isComplete && { completionTime }),
    succeeded,
    failed,
    completedIndexes,
    failedIndexes,
  };
}
