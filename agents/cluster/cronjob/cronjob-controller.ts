/** The CronJob controller: creates Jobs on schedule. */

import { isAlreadyExists } from '../../../src/client/errors.ts';
import { parseKey } from '../../../src/client/keys.ts';
import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { collect, runInSharedBudget } from '../../../src/lib/event-loop/time-budget.ts';
import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import type { CronJob, CronJobStatus, Job } from '../../common/kinds.ts';
import { byName, controllerOf, isControlledBy } from '../../common/owners.ts';
import { deleteIfPresent, getIfPresent, writeStatus } from '../../common/writes.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import { addOwnerIndex, ownedBy } from '../common/owner-index.ts';
import { type CronDecision, decideCron } from './decide-cronjob.ts';

const NAME = 'cronjob';
/** Maximum delay until a schedule is evaluated again, since clocks may be adjusted. */
const LOOK_AGAIN_MS = 600_000;

/** Creates the CronJob controller. */
export function createCronJobController(deps: ControllerDeps) {
  return controller(deps, { name: NAME, component: 'cronjob-controller' }, (context) => {
    const { client } = context;
    addOwnerIndex(client.informer('Job'));
    return runReconciler({
      ...context,
      name: NAME,
      watches: [
        { kind: 'CronJob', keys: OWN_KEY },
        { kind: 'Job', keys: keysOfJob },
      ],
      reconcile: async (key) => {
        const cronJob = client.informer('CronJob').get(parseKey(key));
        if (!cronJob || cronJob.metadata.deletionTimestamp !== undefined) return { kind: 'done' };
        return reconcile(context, cronJob);
      },
    }).stopped;
  });
}

function keysOfJob(job: Job): readonly string[] {
  const owner = controllerOf(job);
  return owner?.kind === 'CronJob' ? [`${job.metadata.namespace ?? ''}/${owner.name}`] : [];
}

async function reconcile(context: ControllerContext, cronJob: CronJob): Promise<ReconcileResult> {
  const { client, clock } = context;
  const jobs = await runInSharedBudget(context, collect(ownedBy(client.informer('Job'), cronJob)));
  jobs.sort(byName);
  await tellMissing(context, cronJob, jobs);
  const decision = decideCron(cronJob, jobs, clock.nowMs());
  for (const job of decision.delete) {
    await deleteIfPresent(client, 'Job', job, { propagationPolicy: 'Background' });
  }
  const started = decision.start && (await start(context, cronJob, decision.start.job));
  const status = statusOf(cronJob, decision, started);
  await writeStatus(client, 'CronJob', cronJob, status);
  const { againMs } = decision;
  if (againMs === undefined) return { kind: 'done' };
  return { kind: 'again', afterMs: Math.min(againMs, LOOK_AGAIN_MS) };
}

/** Emits a MissingJob event for each Job in status.active that has since been deleted. */
async function tellMissing(
  { client, events }: ControllerContext,
  cronJob: CronJob,
  jobs: readonly Job[],
): Promise<void> {
  const present = new Set(jobs.map(({ metadata }) => metadata.uid));
  for (const { name = '', namespace, uid } of cronJob.status?.active ?? []) {
    if (present.has(uid)) continue;
    const found = await getIfPresent(client, 'Job', { namespace, name });
    if (found?.metadata.uid === uid) continue;
    const subject = { apiVersion: 'batch/v1', kind: 'CronJob', metadata: cronJob.metadata };
    events.event(subject, 'Normal', 'MissingJob', `Active job went missing: ${name}`);
  }
}

/**
 * Creates the Job, or finds the one that an earlier attempt created before the status was written.
 */
async function start({ client, events }: ControllerContext, cronJob: CronJob, job: Job) {
  const subject = { apiVersion: 'batch/v1', kind: 'CronJob', metadata: cronJob.metadata };
  try {
    const created = await client.create('Job', job);
    events.event(subject, 'Normal', 'SuccessfulCreate', `Created job ${created.metadata.name}`);
    return created;
  } catch (error) {
    if (isAlreadyExists(error)) {
      const { namespace, name } = job.metadata;
      const found = await client.get('Job', { namespace, name });
      return isControlledBy(found, cronJob) ? found : undefined;
    }
    events.event(subject, 'Warning', 'FailedCreate', `Error creating job: ${messageOf(error)}`);
    throw error;
  }
}

function statusOf(
  { status }: CronJob,
  { active, start, lastSuccessfulTime }: CronDecision,
  started: Job | undefined,
): CronJobStatus {
  const running = started === undefined ? active : [...active, started];
  const last = start === undefined ? status?.lastScheduleTime : isoSeconds(start.scheduledMs);
  return {
    ...(running.length === 0 ? {} : { active: running.map(referenceTo) }),
    ...(last === undefined ? {} : { lastScheduleTime: last }),
    ...(lastSuccessfulTime === undefined ? {} : { lastSuccessfulTime }),
  };
}

function referenceTo({ metadata }: Job) {
  const { namespace, name, uid, resourceVersion } = metadata;
  return { apiVersion: 'batch/v1', kind: 'Job', namespace, name, uid, resourceVersion };
}
