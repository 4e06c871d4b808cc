/** Explains a CronJob: its last run, and runs that did not start. */

import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { parseSchedule } from '../../../resources/batch/schedule.ts';
import type { CronJob, Job } from '../../../resources/generated/kinds.ts';
import { kubectl, kubectlIn, patching } from '../common/commands.ts';
import { causedBy, type Finding, isFault, unknown } from '../common/diagnosis.ts';
import type { Explainer, World } from '../common/explainer.ts';
import { eventsOf, mayReadAll } from '../common/lookups.ts';
import { refOf, timeText, titleOf } from '../common/refs.ts';
import { suspended } from './job.ts';
import { conditionOf, diagnoseWorkload, ownedOf } from './workload.ts';

/** Time that the controller gets to start a run. */
const START_PATIENCE_MS = 30_000;

export const cronJobExplainer: Explainer<CronJob> = {
  mayHaveProblem: ({ spec }) => spec.suspend !== true,
  *explain(cronJob, world) {
    return diagnoseWorkload(
      cronJob as Omit<CronJob, 'status'>,
      yield* findCause(cronJob, world),
      world,
    );
  },
};

function* findCause(cronJob: CronJob, world: World): Steps<Finding> {
  const { metadata, spec, status } = cronJob;
  const title = titleOf(cronJob);
  if (spec.suspend) return suspended(cronJob);
  const schedule = parseSchedule(spec.schedule, spec.timeZone);
  const nextMs = typeof schedule === 'string' ? undefined : schedule.next(world.nowMs);
  if (typeof schedule === 'string' || nextMs === undefined) {
    const why = typeof schedule === 'string' ? schedule : 'no such date exists';
    const remedies = [{ text: 'Correct the schedule', command: kubectl('edit', refOf(cronJob)) }];
    const cause = `${title} never runs with the schedule "${spec.schedule}": ${why}`;
    return { severity: 'warning', reason: 'NeverScheduled', cause, remedies };
  }
  const created = (job: Job) => job.metadata.creationTimestamp ?? '';
  const jobs = (yield* ownedOf(world, 'Job', cronJob)).toSorted((a, b) =>
    created(b).localeCompare(created(a)),
  );
  const endOf = (job: Job) => conditionOf(job, 'Complete') ?? conditionOf(job, 'Failed');
  const isOutlived = (job: Job) =>
    (endOf(job)?.lastTransitionTime ?? '') < (status?.lastSuccessfulTime ?? '');
  const active = jobs.find((job) => !endOf(job));
  // A failure counts until a later run has succeeded, not only until one has started.
  const ended = jobs.find((job) => endOf(job) && !isOutlived(job));
  for (const job of [active ?? [], ended ?? []].flat()) {
    const root = yield* world.explain(refOf(job));
    if (root && isFault(root)) return causedBy(root, `${title} fails`);
  }
  const lastMs = Date.parse(status?.lastScheduleTime ?? metadata.creationTimestamp ?? '');
  const missedMs = schedule.latest(lastMs, world.nowMs - START_PATIENCE_MS);
  if (missedMs !== undefined) {
    // Forbid does not wait for a Job that was made by hand.
    const runs = new Set(status?.active?.map(({ uid }) => uid));
    const running = jobs.find((job) => runs.has(job.metadata.uid) && !endOf(job));
    return explainMissedRun(cronJob, { missedMs, active: running }, world);
  }
  const cause = `${title} runs next at ${timeText(nextMs)}`;
  if (!mayReadAll(world, 'Job', metadata.namespace))
    return unknown('JobsHidden', `${cause}; you may not read its Jobs`);
  const time = status?.lastSuccessfulTime;
  return {
    severity: 'ok',
    reason: 'Scheduled',
    cause,
    evidence: time ? [{ text: 'a run succeeded', time }] : [],
  };
}

function explainMissedRun(
  cronJob: CronJob,
  { missedMs, active }: { missedMs: number; active: Job | undefined },
  world: World,
): Finding {
  const { metadata, spec } = cronJob;
  const missed = (why: string, text: string, command: string): Finding => {
    const cause = `${titleOf(cronJob)} missed its run of ${timeText(missedMs)}: ${why}`;
    return { severity: 'warning', reason: 'MissedSchedule', cause, remedies: [{ text, command }] };
  };
  if (active && spec.concurrencyPolicy === 'Forbid') {
    const why = `Job ${active.metadata.name} is still running, and concurrencyPolicy is Forbid`;
    return missed(why, 'Stop that Job, if it hangs', kubectl('delete', refOf(active)));
  }
  const refusal = eventsOf(world, cronJob).find(({ reason }) => reason === 'FailedCreate');
  if (refusal && Date.parse(refusal.lastTimestamp ?? '') >= missedMs) {
    const command = kubectl('describe', refOf(cronJob));
    return { ...missed(refusal.message ?? '', 'Read its Events', command), severity: 'error' };
  }
  if (spec.startingDeadlineSeconds !== undefined) {
    const why = `it could not start within its startingDeadlineSeconds of ${spec.startingDeadlineSeconds}`;
    const text = 'Let late runs start';
    const change = patching(refOf(cronJob), { spec: { startingDeadlineSeconds: null } });
    return { ...missed(why, text, change.command), remedies: [{ text, ...change }] };
  }
  const command = kubectlIn(
    metadata.namespace,
    'create',
    'job',
    `${metadata.name}-manual`,
    `--from=cronjob/${metadata.name}`,
  );
  return missed(
    'the controller, which runs on the leader, has not started it',
    'Run it by hand',
    command,
  );
}
