/** Reconciles all schedules, and then the one run whose turn it is. */

import { addVolumeIndexes } from '../../../../../agents/cluster/common/volume-index.ts';
import { controllerOf, controllerReference } from '../../../../../agents/common/owners.ts';
import { deleteIfPresent, writeStatus } from '../../../../../agents/common/writes.ts';
import { runReconciler } from '../../../../client/reconciler.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { runInSharedBudget } from '../../../../lib/event-loop/time-budget.ts';
import { REPLICATED_VOLUMES } from '../../../../resources/storage/replicated/replicated-volume.ts';
import type { BackupRun } from '../../kinds/backup-run.ts';
import type { BackupSchedule } from '../../kinds/backup-schedule.ts';
import { isFinished } from '../../kinds/run-steps.ts';
import { decideSchedule, withDamageFound } from './decide-schedule.ts';
import { type Context, restoresOf, runsOf } from './objects.ts';
import { findMistypedNamespace, missesAllClaims } from './plan-run.ts';
import { RunDriver } from './run-driver.ts';
import { releaseUnneeded } from './snapshots.ts';

const KEY = 'backups';
const POLL_MS = 500;
const WATCHED = ['backupschedules.skein.io', 'backupruns.skein.io', 'restores.skein.io'] as const;
const READ = [
  'Namespace',
  'Node',
  'Pod',
  'PersistentVolume',
  'PersistentVolumeClaim',
  REPLICATED_VOLUMES,
  'restores.skein.io',
] as const;

/** Resolves when the context's signal has fired. */
export async function reconcileBackups(context: Context): Promise<void> {
  const { client, signal } = context;
  addVolumeIndexes(client);
  await Promise.all(READ.map((kind) => client.informer(kind).whenIndexed(signal)));
  let current: { readonly uid: string | undefined; readonly driver: RunDriver } | undefined;
  await runReconciler({
    ...context,
    name: KEY,
    timeoutMs: 'none',
    watches: WATCHED.map((kind) => ({ kind, keys: () => [KEY] })),
    async reconcile() {
      // Choose the run before reconciling the schedules. A run that is created below then starts in
      // the next pass, after its schedule has recorded it in `lastScheduleTime`.
      const turn = runInTurn(runsOf(client))?.metadata.name;
      let afterMs = Infinity;
      for (const schedule of client.informer('backupschedules.skein.io').list()) {
        afterMs = Math.min(afterMs, await reconcileSchedule(context, schedule));
      }
      const run = runsOf(client).find(({ metadata }) => metadata.name === turn);
      await releaseUnneeded(client, run);
      if (run === undefined)
        return afterMs === Infinity ? { kind: 'done' } : { kind: 'again', afterMs };
      const { uid } = run.metadata;
      if (!current || current.uid !== uid) current = { uid, driver: new RunDriver(context) };
      await current.driver.advance(run);
      return { kind: 'again', afterMs: POLL_MS };
    },
  }).stopped;
}

/** Resolves with the delay until the schedule has to be reconciled again. */
async function reconcileSchedule(context: Context, schedule: BackupSchedule): Promise<number> {
  const { client, clock, events } = context;
  const { name, uid, deletionTimestamp } = schedule.metadata;
  if (deletionTimestamp) return Infinity;
  const claims = client.informer('PersistentVolumeClaim');
  const misses = await runInSharedBudget(context, missesAllClaims(schedule.spec, claims.scan()));
  const exists = (name: string) => client.informer('Namespace').get({ name }) !== undefined;
  const mistypedNamespace = await runInSharedBudget(
    context,
    findMistypedNamespace(schedule.spec, claims.scan(), exists),
  );
  // Ignore runs owned by a deleted schedule of the same name: they will be garbage-collected.
  const runs = runsOf(client, name).filter((run) => (controllerOf(run)?.uid ?? uid) === uid);
  const marked = withDamageFound(schedule, restoresOf(client));
  const decision = decideSchedule(
    { ...marked, missesAllClaims: misses, mistypedNamespace },
    runs,
    clock.nowMs(),
  );
  const ownerReferences = [controllerReference(schedule, 'skein.io/v1', 'BackupSchedule')];
  await writeStatus(client, 'backupschedules.skein.io', schedule, decision.status);
  if (decision.start !== undefined) {
    const run = { metadata: { name: decision.start, ownerReferences }, spec: { schedule: name } };
    // A refused create, for example by a webhook, must not block other schedules. This schedule's
    // run stays due, and is created in a later pass.
    await client.create('backupruns.skein.io', run).catch((error: unknown) => {
      events.event(schedule, 'Warning', 'FailedCreate', messageOf(error));
    });
  }
  for (const { metadata } of runs.filter((run) => !run.metadata.ownerReferences)) {
    await client.patch('backupruns.skein.io', metadata, {
      type: 'merge',
      body: { metadata: { ownerReferences } },
    });
  }
  for (const run of decision.delete) await deleteIfPresent(client, 'backupruns.skein.io', run);
  return decision.againMs;
}

/** The run that has begun, or else the one that has waited longest. */
function runInTurn(runs: readonly BackupRun[]): BackupRun | undefined {
  const rankOf = ({ metadata, status }: BackupRun) =>
    status ? 0 : Number(metadata.resourceVersion);
  return runs
    .filter((run) => !isFinished(run) && !run.metadata.deletionTimestamp)
    .sort((a, b) => rankOf(a) - rankOf(b))[0];
}
