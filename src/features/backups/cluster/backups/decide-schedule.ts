/** Decides which run of a BackupSchedule is due, and whether the schedule is healthy. Pure. */

import { hash } from 'node:crypto';
import { sinceMs } from '../../../../../agents/common/times.ts';
import { goDurationMs } from '../../../../lib/duration.ts';
import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import { parseSchedule, type Schedule } from '../../../../resources/batch/schedule.ts';
import { findCondition } from '../../../../resources/common/conditions.ts';
import type { BackupRun, RunStatus } from '../../kinds/backup-run.ts';
import type { BackupSchedule, ScheduleStatus } from '../../kinds/backup-schedule.ts';
import type { Restore } from '../../kinds/restore.ts';
import { failedSteps, hasDone, isFinished } from '../../kinds/run-steps.ts';
import { BACKUP_DAMAGED } from '../../protocol/restore-orders.ts';
import { describeSteps } from './decide-run.ts';

export type ScheduleDecision = {
  /** The name of the run to create. It is derived from the due time, so no run starts twice. */
  readonly start: string | undefined;
  readonly status: ScheduleStatus;
  /** The BackupRun objects that are no longer needed. */
  readonly delete: readonly BackupRun[];
  readonly againMs: number;
};

/**
 * A schedule with the results of `missesAllClaims` and `findMistypedNamespace`. An absent field
 * means that the check found nothing.
 */
type ObservedSchedule = BackupSchedule & {
  readonly missesAllClaims?: boolean;
  readonly mistypedNamespace?: string | undefined;
};

type Verdict = { readonly status: string; readonly reason: string; readonly message: string };

/**
 * The delay before a failed run is first retried. Later delays are 45 minutes, 3 hours and so on.
 */
const RETRY_MS_MIN = 15 * 60_000;
const RETRY_GROWTH = 3;
/** The longest time between two decisions. Timers do not follow a jump of the wall clock. */
const AGAIN_MS_MAX = 60_000;
const FAILED_RECORDS_MAX = 3;
const RECORDS_MAX = 100;
const DAMAGED_RUNS_MAX = 100;

/** Decides what to do for a schedule. `runs` are the BackupRuns of this schedule. */
export function decideSchedule(
  schedule: ObservedSchedule,
  runs: readonly BackupRun[],
  nowMs: number,
): ScheduleDecision {
  const { metadata, spec } = schedule;
  const cron = parseSchedule(spec.schedule, spec.timeZone);
  if (typeof cron === 'string') throw new Error(`spec.schedule: ${cron}`);
  const finished = newestFirst(runs.filter(isFinished), nowMs);
  const [last] = finished;
  const status = summarize(schedule, finished);

  const lastMs = sinceMs(schedule, status.lastScheduleTime ?? metadata.creationTimestamp, nowMs);
  const mayStart = !spec.suspend && finished.length === runs.length;
  const scheduledMs = status.lastScheduleTime
    ? cron.latest(lastMs, nowMs)
    : (cron.latest(lastMs, nowMs) ?? lastMs);
  const retryMs = last && isWorthRepeating(last) ? retryTime(last, status, nowMs) : Infinity;
  const dueMs = scheduledMs ?? (retryMs <= nowMs ? retryMs : undefined);
  const name = dueMs === undefined ? undefined : `${metadata.name}-${compactTime(dueMs)}`;
  const exists = runs.some((run) => run.metadata.name === name);
  const isScheduled = scheduledMs !== undefined && exists;

  const verdict = evaluate({ ...schedule, status }, { cron, last, nowMs });
  const failed = finished.filter((run) => run.status?.phase === 'Failed');
  const untilNextMs = (cron.next(lastMs) ?? Infinity) - nowMs;
  return {
    start: mayStart && !exists ? name : undefined,
    status: {
      ...status,
      // `sinceMs` treats a time in the future as the moment at which this leader first saw it.
      // Store that correction, or every new leader would start counting from its own present.
      ...(status.lastScheduleTime && { lastScheduleTime: isoSeconds(lastMs) }),
      ...(isScheduled && { lastScheduleTime: isoSeconds(scheduledMs) }),
      conditions: [conditionOf(schedule, { type: 'Healthy', ...verdict }, nowMs)],
    },
    delete: [...failed.slice(FAILED_RECORDS_MAX), ...finished.slice(RECORDS_MAX)],
    againMs: untilNextMs > 0 ? Math.min(untilNextMs, AGAIN_MS_MAX) : AGAIN_MS_MAX,
  };
}

/**
 * Returns the schedule with the damage that Restores have found in its repository added to its
 * status, so that the finding remains after those Restores are deleted.
 */
export function withDamageFound(
  schedule: BackupSchedule,
  restores: readonly Restore[],
): BackupSchedule {
  const { metadata, spec, status } = schedule;
  const readsIt = ({ spec: { repository, schedule: name = metadata.name } }: Restore) =>
    repository ? repository.url === spec.repository.url : name === metadata.name;
  const healthOf = (restore: Restore) => findCondition(restore, 'Healthy');
  const failed = restores
    .filter((one) => readsIt(one) && healthOf(one)?.reason === BACKUP_DAMAGED)
    .slice(0, DAMAGED_RUNS_MAX);
  if (failed.length === 0) return schedule;
  const unreadableSince =
    status?.unreadableSince ??
    failed
      .flatMap((one) => healthOf(one)?.lastTransitionTime ?? [])
      .find((time) => time > (status?.lastVerifiedTime ?? ''));
  const found = new Set(failed.flatMap((one) => one.status?.run?.index ?? []));
  const damagedRuns = [...new Set(status?.damagedRuns).union(found)].slice(-DAMAGED_RUNS_MAX);
  return { ...schedule, status: { ...status, unreadableSince, damagedRuns } };
}

/** True if the next run is to end with a trial restore. */
export function isTrialDue(schedule: BackupSchedule, nowMs: number): boolean {
  const everyMs = Number(goDurationMs(schedule.spec.verifyEvery));
  const lastMs = sinceMs(schedule, schedule.status?.lastVerifiedTime, nowMs);
  const isNew = schedule.status?.knownRepository !== repositoryDigest(schedule);
  return everyMs > 0 && (isNew || !(nowMs - lastMs < everyMs));
}

/** Identifies the schedule's repository by its URL, and for a directory also by its node. */
export function repositoryDigest({ spec: { repository } }: BackupSchedule): string {
  const { url, node } = repository;
  return hash('sha256', url.startsWith('/') ? `${node}:${url}` : url).slice(0, 16);
}

/** Builds the only condition of `object`. `lastTransitionTime` changes only with its status. */
export function conditionOf(
  object: BackupRun | BackupSchedule,
  verdict: Verdict & { readonly type: string },
  nowMs: number,
) {
  const [before] = object.status?.conditions ?? [];
  const lastTransitionTime =
    (before?.status === verdict.status && before.lastTransitionTime) || isoSeconds(nowMs);
  const observedGeneration = Number(object.metadata.generation ?? 1);
  return { ...verdict, observedGeneration, lastTransitionTime };
}

/**
 * Sorts runs by completion time, newest first. A completion time in the future shows that a clock
 * was wrong; the runs are then sorted by resourceVersion instead.
 */
function newestFirst(finished: readonly BackupRun[], nowMs: number): BackupRun[] {
  const endOf = (run: BackupRun) => Date.parse(run.status?.completionTime ?? '');
  const revisionOf = (run: BackupRun) => Number(run.metadata.resourceVersion);
  const byWrite = finished.toSorted((a, b) => revisionOf(b) - revisionOf(a));
  if (finished.some((run) => endOf(run) > nowMs)) return byWrite;
  return byWrite.sort((a, b) => endOf(b) - endOf(a));
}

/**
 * Updates the schedule's status from its newest finished run. Older runs are already reflected in
 * the status, because runs end one at a time and the schedule is reconciled after each.
 */
function summarize({ status = {} }: BackupSchedule, [last]: readonly BackupRun[]): ScheduleStatus {
  if (last?.status === undefined) return status;
  const { phase, steps, startTime, completionTime, repository } = last.status;
  const hadTrial = steps.some(({ action }) => action === 'Verify');
  return {
    ...status,
    failingSince: isWorthRepeating(last) ? (status.failingSince ?? completionTime) : undefined,
    ...(phase === 'Completed' && { lastSuccessfulTime: startTime }),
    ...(hadTrial && afterTrial(status, last.status)),
    ...(hasDone(steps, 'Open') && { knownRepository: repository }),
  };
}

/**
 * The status fields that change after a run with a trial restore. A successful trial clears
 * `unreadableSince` only when it is first recorded, so an old trial cannot clear newer damage.
 */
function afterTrial(status: ScheduleStatus, { steps, completionTime }: RunStatus): ScheduleStatus {
  const { unreadableSince = completionTime, lastVerifiedTime } = status;
  if (!hasDone(steps, 'Verify')) return { lastVerifiedTime: undefined, unreadableSince };
  if (lastVerifiedTime === completionTime) return {};
  return { lastVerifiedTime: completionTime, unreadableSince: undefined };
}

/**
 * True if a step of the run was attempted and failed. Steps that `planRun` refused without an
 * attempt have no `failures`, and another run would refuse them again.
 */
function isWorthRepeating({ status }: BackupRun): boolean {
  return failedSteps(status?.steps).some(({ failures }) => failures !== undefined);
}

/** When to retry after the failed run `last`. The delay grows the longer runs have been failing. */
function retryTime(last: BackupRun, { failingSince }: ScheduleStatus, nowMs: number): number {
  const fromMs = sinceMs(last, failingSince, nowMs);
  const endMs = sinceMs(last, last.status?.completionTime, nowMs);
  return endMs + Math.max(RETRY_MS_MIN, RETRY_GROWTH * (endMs - fromMs));
}

function evaluate(
  schedule: ObservedSchedule,
  {
    cron,
    last,
    nowMs,
  }: { readonly cron: Schedule; readonly last: BackupRun | undefined; readonly nowMs: number },
): Verdict {
  const { metadata, spec, status: { lastSuccessfulTime: time, unreadableSince } = {} } = schedule;
  const doubt = unreadableSince === undefined ? '' : ', but may have been damaged since';
  const newest = time
    ? `The last whole backup is of ${time}${doubt}`
    : 'There is no whole backup yet';
  if (last?.status && failedSteps(last.status.steps).length > 0) {
    const { phase, steps } = last.status;
    const message = `${newest}. Run ${last.metadata.name}: ${describeSteps(steps)}; correct that, and try again with "skein backup run ${metadata.name}"`;
    return {
      status: 'False',
      reason: phase === 'Completed' ? 'StepFailed' : `Run${phase}`,
      message,
    };
  }
  if (unreadableSince !== undefined) {
    const message = `A run could not be read back at ${unreadableSince}, and later ones may share its damage; find out with "skein backup run ${metadata.name} --verify"`;
    return { status: 'False', reason: BACKUP_DAMAGED, message };
  }
  const fromMs = sinceMs(schedule, time ?? metadata.creationTimestamp, nowMs);
  const dueMs = time ? (cron.next(fromMs) ?? Infinity) : fromMs;
  if (nowMs > dueMs + Number(goDurationMs(spec.timeout))) {
    const remedy = spec.suspend
      ? 'set spec.suspend to false, or delete the schedule'
      : '"skein backup list" shows what the run is doing';
    return {
      status: 'False',
      reason: 'Overdue',
      message: `A backup is overdue. ${newest}; ${remedy}`,
    };
  }
  if (schedule.missesAllClaims) {
    const message = `spec.volumes selects none of the cluster's claims, so no volume is saved; correct its namespaces and selector, or confirm that with: kubectl patch backupschedule/${metadata.name} --type=merge -p '{"spec":{"volumes":{"namespaces":[]}}}'`;
    return { status: 'False', reason: 'NoClaimSelected', message };
  }
  if (schedule.mistypedNamespace !== undefined) {
    const message = `spec.volumes.namespaces names ${schedule.mistypedNamespace}, which does not exist, and claims of other namespaces are not saved; correct or remove that name`;
    return { status: 'False', reason: 'NamespaceNotFound', message };
  }
  if (spec.suspend)
    return { status: time ? 'True' : 'Unknown', reason: 'Suspended', message: newest };
  return time
    ? { status: 'True', reason: 'BackedUp', message: newest }
    : { status: 'Unknown', reason: 'FirstRun', message: newest };
}

const compactTime = (ms: number): string => isoSeconds(ms).replace(/[-:Z]/g, '').replace('T', '-');
