/**
 * The next step of a Job: pods to create and delete, finalizers to remove, and the status. An
 * outcome is first decided (FailureTarget, SuccessCriteriaMet), and then final (Failed, Complete)
 * once none of its pods runs and all are counted. Pure.
 */

import { backoffMs } from '../../../src/lib/backoff.ts';
import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { findCondition, isConditionTrue } from '../../../src/resources/common/conditions.ts';
import type { Job, JobCondition, JobStatus, Pod } from '../../common/kinds.ts';
import { pastMs, sinceMs } from '../../common/times.ts';
import { BURST_MAX } from '../common/batches.ts';
import { compareRanks, progressRank, restartRank } from '../common/deletion-order.ts';
import { isPodReady } from '../common/pods.ts';
import { type Count, countedStatus, countPods } from './count.ts';
import { failuresAfter, podsToReplace, triesBefore } from './index-retries.ts';
import { endedMs, indexIn, isDiscarded, isOver, isTracked, jobPod, lacksIndex } from './job-pod.ts';
import { deadlineOf, decideOutcome } from './outcome.ts';

export type JobDecision = {
  readonly create: readonly Pod[];
  /** Pods that are deleted with their finalizer, and so are counted. */
  readonly delete: readonly Pod[];
  /** Pods that are deleted after their finalizer is removed, and so are never counted. */
  readonly discard: readonly Pod[];
  /** Pods whose finalizer is removed after the status is written. */
  readonly release: readonly Pod[];
  readonly status: JobStatus;
  /** Time until the next time-dependent change. */
  readonly againMs: number | undefined;
  /** True once ttlSecondsAfterFinished has passed. */
  readonly expired: boolean;
};

/** Backoff after the first failure; it doubles with each further one in a row. */
const BACKOFF = { initialMs: 10_000, maxMs: 600_000 };

/** True once the Job has its final condition. It then adopts, creates and deletes no pod. */
export function isJobFinished(job: Job): boolean {
  return isConditionTrue(job, 'Complete') || isConditionTrue(job, 'Failed');
}

/** Compares the Job's pods with its spec. */
export function decideJob(job: Job, pods: readonly Pod[], nowMs: number): JobDecision {
  const count = countPods(job, pods);
  const alive = pods.filter((pod) => !isOver(pod));
  const active = alive.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  const terminating = alive.length - active.length;
  const base = { create: [], delete: [], discard: [], release: count.release, expired: false };
  if (isJobFinished(job)) {
    const leftMs = keptMs(job, nowMs);
    const status = job.status ?? {};
    const againMs = leftMs === undefined || leftMs <= 0 ? undefined : leftMs;
    return {
      ...base,
      release: pods.filter(isTracked),
      status,
      againMs,
      expired: leftMs !== undefined && leftMs <= 0,
    };
  }
  const conditions = conditionsOf(job, count, { active, nowMs });
  const ending = conditions.some(({ type, status }) => ENDINGS.has(type) && status === 'True');
  const suspended = job.spec.suspend === true && !ending;
  const stops = ending || suspended;
  const failing = conditions.some(
    ({ type, status }) => type === 'FailureTarget' && status === 'True',
  );
  const toReplace = ending ? new Map<number, Pod>() : podsToReplace(job, count, { pods, active });
  const held = new Set(toReplace.values());
  const work = stops
    ? { create: [], delete: active, waitMs: undefined }
    : manage(job, count, { pods, alive, active, toReplace, nowMs });
  const left = stops ? 0 : active.length - work.delete.length;
  const deleted = new Set(work.delete);
  const status: JobStatus = {
    ...countedStatus(job, count),
    ...(left === 0 ? {} : { active: left }),
    ready: stops ? 0 : active.filter((pod) => !deleted.has(pod) && isPodReady(pod)).length,
    terminating: terminating + work.delete.length,
    ...(conditions.length === 0 ? {} : { conditions }),
    ...startOf(job, suspended, nowMs),
  };
  const settled = alive.length === 0 && count.release.length === 0 && isCounted(count);
  const deadlineMs = deadlineOf(job, nowMs);
  const waits = [work.waitMs, deadlineMs === undefined ? undefined : deadlineMs - nowMs];
  const due = waits.filter((ms) => ms !== undefined).filter((ms) => ms > 0);
  return {
    ...base,
    create: work.create,
    ...(failing ? { delete: work.delete } : { discard: work.delete }),
    release: count.release.filter((pod) => !held.has(pod)),
    status: ending && settled ? withFinalCondition(status, nowMs) : status,
    againMs: due.length === 0 ? undefined : Math.min(...due),
  };
}

const ENDINGS: ReadonlySet<string> = new Set(['FailureTarget', 'SuccessCriteriaMet']);

type Now = { readonly active: readonly Pod[]; readonly nowMs: number };

/** The Job's conditions with the decided outcome, or with its suspension. */
function conditionsOf(job: Job, count: Count, now: Now): JobCondition[] {
  const present = job.status?.conditions ?? [];
  const at = isoSeconds(now.nowMs);
  const condition = (type: string, reason: string, message: string, status = 'True') => ({
    type,
    status,
    reason,
    message,
    lastProbeTime: at,
    lastTransitionTime: at,
  });
  if (present.some(({ type }) => ENDINGS.has(type))) return present;
  const outcome = decideOutcome(job, count, now);
  if (outcome.kind !== 'open') {
    const type = outcome.kind === 'failed' ? 'FailureTarget' : 'SuccessCriteriaMet';
    return [...present, condition(type, outcome.reason, outcome.message)];
  }
  const pause = present.find(({ type }) => type === 'Suspended');
  const others = present.filter(({ type }) => type !== 'Suspended');
  if (job.spec.suspend === true) {
    if (pause?.status === 'True') return present;
    return [...others, condition('Suspended', 'JobSuspended', 'Job suspended')];
  }
  if (pause?.status !== 'True') return present;
  return [...others, condition('Suspended', 'JobResumed', 'Job resumed', 'False')];
}

/** The status of a finished Job: adds the final condition beside the decided outcome. */
function withFinalCondition(status: JobStatus, nowMs: number): JobStatus {
  const decision = status.conditions?.find(({ type }) => ENDINGS.has(type));
  if (decision === undefined) return status;
  const at = isoSeconds(nowMs);
  const complete = decision.type === 'SuccessCriteriaMet';
  const end = { ...decision, type: complete ? 'Complete' : 'Failed' };
  return {
    ...status,
    conditions: [
      ...(status.conditions ?? []),
      { ...end, lastProbeTime: at, lastTransitionTime: at },
    ],
    ...(complete ? { completionTime: at } : {}),
  };
}

/** startTime: set when a Job starts, and again each time it is resumed. */
function startOf({ status }: Job, suspended: boolean, nowMs: number): Pick<JobStatus, 'startTime'> {
  if (suspended) return {};
  return { startTime: status?.startTime ?? isoSeconds(nowMs) };
}

type Work = {
  readonly create: readonly Pod[];
  readonly delete: readonly Pod[];
  readonly waitMs: number | undefined;
};

type Observed = Now & {
  readonly pods: readonly Pod[];
  readonly alive: readonly Pod[];
  /** With backoffLimitPerIndex: the failed pods that await their replacement, by index. */
  readonly toReplace: ReadonlyMap<number, Pod>;
};

/** Scales the number of active pods to what the Job allows. */
function manage(job: Job, count: Count, observed: Observed): Work {
  const { pods, alive, active, toReplace, nowMs } = observed;
  const { parallelism = 1, completions, completionMode, podReplacementPolicy } = job.spec;
  const indexed = completionMode === 'Indexed';
  const done = count.succeeded + (indexed ? 0 : count.uncounted.succeeded.length);
  const open =
    completions === undefined ? parallelism : completions - done - count.failedIndexes.size;
  const drained = completions === undefined && done > 0;
  const wanted = drained ? active.length : Math.min(parallelism, open);
  const surplus = surplusOf(job, active, wanted);
  if (surplus.length > 0) return { create: [], delete: surplus, waitMs: undefined };
  const present = podReplacementPolicy === 'Failed' ? alive : active;
  const missing = Math.min(BURST_MAX, wanted - present.length);
  if (missing <= 0) return { create: [], delete: [], waitMs: undefined };
  const waitMs = job.spec.backoffLimitPerIndex === undefined ? jobDelay(job, pods, nowMs) : 0;
  if (waitMs > 0) return { create: [], delete: [], waitMs };
  if (!indexed) {
    const create = Array.from({ length: missing }, () => jobPod(job));
    return { create, delete: [], waitMs: undefined };
  }
  const create: Pod[] = [];
  const waits: number[] = [];
  for (const index of freeIndexes(job, count, present).take(missing)) {
    const failed = toReplace.get(index);
    const leftMs = failed === undefined ? 0 : delayAfter(failed, triesBefore(failed), nowMs);
    if (leftMs > 0) waits.push(leftMs);
    else create.push(jobPod(job, index, failed && failuresAfter(job, failed)));
  }
  return { create, delete: [], waitMs: waits.length === 0 ? undefined : Math.min(...waits) };
}

/**
 * The active pods to stop: in an Indexed Job those without an index of their own, and then those
 * beyond `wanted`. The pods that have come furthest are kept.
 */
function surplusOf(job: Job, active: readonly Pod[], wanted: number): Pod[] {
  const indexed = job.spec.completionMode === 'Indexed';
  const ranked =
    active.length > wanted || hasRivals(job, active) ? byProgress(active) : [...active];
  const kept = new Set<number | Pod>();
  return ranked.reverse().filter((pod) => {
    const slot = indexed ? indexIn(job, pod) : pod;
    if (slot === undefined || kept.has(slot) || kept.size >= wanted) return true;
    kept.add(slot);
    return false;
  });
}

/** True if several pods of an Indexed Job have the same index. */
function hasRivals(job: Job, active: readonly Pod[]): boolean {
  if (job.spec.completionMode !== 'Indexed') return false;
  return new Set(active.map((pod) => indexIn(job, pod))).size < active.length;
}

/** Pods in the order of deletion: the pod that has made the least progress comes first. */
function byProgress(pods: readonly Pod[]): Pod[] {
  const youth = (time: string | null | undefined) =>
    -(Date.parse(time ?? '') || Number.MAX_SAFE_INTEGER);
  const rankOf = (pod: Pod) => [
    ...progressRank(pod),
    youth(isPodReady(pod) ? findCondition(pod, 'Ready')?.lastTransitionTime : undefined),
    ...restartRank(pod),
    youth(pod.metadata.creationTimestamp),
  ];
  return pods
    .map((pod) => ({ pod, rank: rankOf(pod) }))
    .sort((a, b) => compareRanks(a.rank, b.rank))
    .map(({ pod }) => pod);
}

function* freeIndexes(job: Job, count: Count, present: readonly Pod[]): Generator<number> {
  const taken = new Set(present.map((pod) => indexIn(job, pod)));
  for (let index = 0; index < (job.spec.completions ?? 0); ) {
    const open = count.failedIndexes.nextAbsent(count.completedIndexes.nextAbsent(index));
    if (open === index && !taken.has(index)) yield index;
    index = Math.max(open, index + 1);
  }
}

/** The backoff after the failures since the last success. */
function jobDelay(job: Job, pods: readonly Pod[], nowMs: number): number {
  const ended = pods
    .filter((pod) => isOver(pod) && !isDiscarded(pod) && !lacksIndex(job, pod))
    .sort((a, b) => endedMs(b) - endedMs(a));
  const success = ended.findIndex(({ status }) => status?.phase === 'Succeeded');
  const failures = (success === -1 ? ended : ended.slice(0, success)).filter(
    ({ status }) => status?.phase === 'Failed',
  );
  const [latest] = failures;
  return latest === undefined ? 0 : delayAfter(latest, failures.length - 1, nowMs);
}

/** The remaining backoff after the pod `failed`, which followed `earlier` failures in a row. */
function delayAfter(failed: Pod, earlier: number, nowMs: number): number {
  return pastMs(failed, endedMs(failed), nowMs) + backoffMs(earlier, BACKOFF) - nowMs;
}

function isCounted({ uncounted }: Count): boolean {
  return uncounted.succeeded.length === 0 && uncounted.failed.length === 0;
}

/** Remaining time until a finished Job is deleted; undefined without ttlSecondsAfterFinished. */
function keptMs(job: Job, nowMs: number): number | undefined {
  const { spec, status } = job;
  const { ttlSecondsAfterFinished: seconds } = spec;
  if (seconds === undefined) return undefined;
  const end = status?.conditions?.find(
    (one) => (one.type === 'Complete' || one.type === 'Failed') && one.status === 'True',
  );
  return sinceMs(job, end?.lastTransitionTime, nowMs) + seconds * 1000 - nowMs;
}
