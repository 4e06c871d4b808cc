/**
 * Decides which run of a CronJob is due, which Jobs it replaces, and which old Jobs are deleted.
 * Pure.
 */

import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { parseSchedule, type Schedule } from '../../../src/resources/batch/schedule.ts';
import type { CronJob, Job } from '../../common/kinds.ts';
import { controllerReference } from '../../common/owners.ts';
import { sinceMs } from '../../common/times.ts';

const SCHEDULED_AT = 'batch.kubernetes.io/cronjob-scheduled-timestamp';
const MINUTE_MS = 60_000;

export type CronDecision = {
  /** The Job for the due run, and its scheduled time. */
  readonly start: { readonly job: Job; readonly scheduledMs: number } | undefined;
  /** Replaced Jobs, and finished ones beyond the history limits. */
  readonly delete: readonly Job[];
  readonly active: readonly Job[];
  readonly lastSuccessfulTime: string | undefined;
  /** Time until the next run. */
  readonly againMs: number | undefined;
};

/** Compares the schedule with the existing Jobs; `jobs` are those of this CronJob. */
export function decideCron(cronJob: CronJob, jobs: readonly Job[], nowMs: number): CronDecision {
  const { spec } = cronJob;
  // A Job from `kubectl create job --from` has the CronJob as its owner too, but is no run of it.
  const started = new Set(cronJob.status?.active?.map(({ uid }) => uid));
  const active = jobs.filter((job) => started.has(job.metadata.uid) && endOf(job) === undefined);
  const old = [
    ...jobsBeyondHistoryLimit(jobs, 'Complete', spec.successfulJobsHistoryLimit ?? 3),
    ...jobsBeyondHistoryLimit(jobs, 'Failed', spec.failedJobsHistoryLimit ?? 1),
  ];
  const successes = jobs.flatMap(({ status }) => status?.completionTime ?? []);
  const lastSuccessfulTime = [...successes, cronJob.status?.lastSuccessfulTime ?? '']
    .sort()
    .findLast((time) => sinceMs(cronJob, time, nowMs) === Date.parse(time));
  const idle = {
    start: undefined,
    delete: old,
    active,
    lastSuccessfulTime,
    againMs: undefined,
  };
  const schedule = parseSchedule(spec.schedule, spec.timeZone);
  if (spec.suspend === true || typeof schedule === 'string') return idle;
  const nextMs = schedule.next(nowMs);
  const again = { ...idle, againMs: nextMs === undefined ? undefined : nextMs - nowMs };
  const scheduledMs = dueMs(cronJob, schedule, nowMs);
  if (scheduledMs === undefined) return again;
  // A run that waits for an active Job stays due, and the end of that Job triggers a reconcile.
  if (spec.concurrencyPolicy === 'Forbid' && active.length > 0) return again;
  const job = jobOf(cronJob, scheduledMs);
  if (active.some(({ metadata }) => metadata.name === job.metadata.name)) return again;
  const replaced = spec.concurrencyPolicy === 'Replace' ? active : [];
  return {
    ...again,
    start: { job, scheduledMs },
    delete: [...old, ...replaced],
    active: active.filter((one) => !replaced.includes(one)),
  };
}

/**
 * The last scheduled time that has passed without a run; of several missed ones, only the last
 * counts.
 */
function dueMs(cronJob: CronJob, schedule: Schedule, nowMs: number) {
  const { metadata, spec, status } = cronJob;
  const last = sinceMs(cronJob, status?.lastScheduleTime ?? metadata.creationTimestamp, nowMs);
  const deadline = spec.startingDeadlineSeconds;
  const oldestMs = deadline === undefined ? 0 : nowMs - Number(deadline) * 1000;
  return schedule.latest(Math.max(last || 0, oldestMs), nowMs);
}

/** The name is derived from the scheduled minute, so that no run can start twice. */
function jobOf(cronJob: CronJob, scheduledMs: number): Job {
  const { metadata, spec } = cronJob;
  const { metadata: template, spec: jobSpec } = spec.jobTemplate;
  return {
    metadata: {
      name: `${metadata.name}-${Math.floor(scheduledMs / MINUTE_MS)}`,
      namespace: metadata.namespace,
      labels: { ...template?.labels },
      annotations: {
        ...template?.annotations,
        [SCHEDULED_AT]: zonedTime(scheduledMs, spec.timeZone),
      },
      ownerReferences: [controllerReference(cronJob, 'batch/v1', 'CronJob')],
    },
    spec: structuredClone(jobSpec),
  };
}

/** RFC 3339 with the offset of the time zone: `2026-01-01T11:05:00+01:00`. */
function zonedTime(ms: number, timeZone: string | undefined): string {
  if (timeZone === undefined) return isoSeconds(ms);
  const text = new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' }).format(ms);
  const [offset = '', sign = '', hours = '0', minutes = '0'] =
    /([+-])(\d\d):(\d\d)$/.exec(text) ?? [];
  const offsetMs = (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * MINUTE_MS;
  return offsetMs === 0 ? isoSeconds(ms) : isoSeconds(ms + offsetMs).replace('Z', offset);
}

/** Finished Jobs with one outcome, oldest first, without the newest `limit`. */
function jobsBeyondHistoryLimit(
  jobs: readonly Job[],
  end: 'Complete' | 'Failed',
  limit: number,
): Job[] {
  const finished = jobs.filter((job) => endOf(job) === end && !isLeaving(job));
  const started = ({ metadata, status }: Job) =>
    status?.startTime ?? metadata.creationTimestamp ?? '';
  finished.sort((a, b) => (started(a) < started(b) ? -1 : 1));
  return finished.slice(0, Math.max(0, finished.length - limit));
}

function endOf({ status }: Job): string | undefined {
  return status?.conditions?.find(
    (one) => (one.type === 'Complete' || one.type === 'Failed') && one.status === 'True',
  )?.type;
}

function isLeaving({ metadata }: Job): boolean {
  return metadata.deletionTimestamp !== undefined;
}
