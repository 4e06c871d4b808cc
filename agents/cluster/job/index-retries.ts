/**
 * The retries of the indexes of a Job with backoffLimitPerIndex (KEP 3850). An index's failures are
 * recorded only on its pods: each is handed on from a failed pod to its replacement. Pure.
 */

import type { Job, Pod } from '../../common/kinds.ts';
import { type Count, evaluateFailurePolicy } from './count.ts';
import {
  earlierFailures,
  endedMs,
  type Failures,
  hasFailed,
  indexIn,
  isDiscarded,
} from './job-pod.ts';

/** The latest failed pod of each index that is open and has no active pod. */
export function podsToReplace(
  job: Job,
  count: Count,
  { pods, active }: { readonly pods: readonly Pod[]; readonly active: readonly Pod[] },
): ReadonlyMap<number, Pod> {
  const latest = new Map<number, Pod>();
  if (job.spec.backoffLimitPerIndex === undefined) return latest;
  const running = new Set(active.map((pod) => indexIn(job, pod)));
  // A deleted pod stays a failure, even if its containers then exit with 0.
  const listed = new Set(count.uncounted.failed);
  for (const pod of pods) {
    const index = indexIn(job, pod);
    if (index === undefined || running.has(index) || isDiscarded(pod)) continue;
    if (!hasFailed(job, pod) && !listed.has(pod.metadata.uid ?? '')) continue;
    if (count.completedIndexes.has(index) || count.failedIndexes.has(index)) continue;
    const other = latest.get(index) ?? pod;
    const lead = triesBefore(pod) - triesBefore(other) || endedMs(pod) - endedMs(other);
    if (lead >= 0) latest.set(index, pod);
  }
  return latest;
}

/** The failure counts of a failed pod's index, including this pod's own failure. */
export function failuresAfter(job: Job, failed: Pod): Failures {
  const { counted, ignored } = earlierFailures(failed);
  return evaluateFailurePolicy(job, failed).kind === 'Ignore'
    ? { counted, ignored: ignored + 1 }
    : { counted: counted + 1, ignored };
}

/** How many pods of the same index failed before this pod. */
export function triesBefore(pod: Pod): number {
  const { counted, ignored } = earlierFailures(pod);
  return counted + ignored;
}
