/** `skein backups list` and `run`: the runs of BackupSchedules. */

import { setTimeout as pause } from 'node:timers/promises';
import type { Command } from 'commander';
import { localCommand, oneOf } from '../../../cli/arguments.ts';
import { humanBytes } from '../../../cli/describe-recovery.ts';
import { escapeControls, toJson } from '../../../cli/describe-why.ts';
import { warnIfNotCurrent } from '../../../cli/last-known.ts';
import { formatTable, say } from '../../../cli/output.ts';
import { callControl, controlSocketPath } from '../../../control/client.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { findCondition } from '../../../resources/common/conditions.ts';
import type { BackupRun } from '../kinds/backup-run.ts';
import type { BackupSchedule } from '../kinds/backup-schedule.ts';
import { failedSteps, isFinished } from '../kinds/run-steps.ts';

type ListFlags = { readonly dataDir: string; readonly output: 'text' | 'json' };
type RunFlags = { readonly dataDir: string; readonly verify?: true; readonly detach?: true };
type Listing = {
  readonly schedules: readonly BackupSchedule[];
  readonly runs: readonly BackupRun[];
};

/** A write waits for a quorum. */
const DEADLINE_MS = 30_000;
const POLL_MS = 1000;

/** Adds the commands to `program`. */
export function addScheduledBackupCommands(program: Command): void {
  const backups = program.command('backups').description('list and start scheduled backups');
  localCommand(backups, 'list', 'list the BackupSchedules and their runs')
    .option('-o, --output <format>', 'text or json', oneOf('text', 'json'), 'text')
    .action(list);
  localCommand(backups, 'run <schedule>', 'run a BackupSchedule now, and wait for the result')
    .option('--verify', 'end with a trial restore, even if none is due')
    .option('--detach', 'do not wait')
    .action(runNow);
}

function readListing(dataDir: string): Promise<Listing> {
  return callControl(controlSocketPath(dataDir), { method: 'GET', path: '/backups' });
}

async function list({ dataDir, output }: ListFlags): Promise<void> {
  const listing = await readListing(dataDir);
  await warnIfNotCurrent(dataDir);
  if (output === 'json') return say(toJson(listing));
  if (listing.schedules.length === 0) {
    return say('there is no BackupSchedule; "kubectl explain backupschedule.spec" describes one');
  }
  const schedules = listing.schedules.map(({ metadata, spec, status }) => [
    metadata.name,
    findCondition({ status }, 'Healthy')?.reason ?? '-',
    status?.lastSuccessfulTime ?? '-',
    status?.lastVerifiedTime ?? '-',
    escapeControls(spec.repository.url),
  ]);
  const timeOf = ({ metadata }: BackupRun) => Date.parse(metadata.creationTimestamp ?? '');
  const runs = listing.runs.toSorted((a, b) => timeOf(a) - timeOf(b)).map(rowOf);
  say(formatTable(['SCHEDULE', 'STATE', 'LAST SUCCESS', 'VERIFIED', 'REPOSITORY'], schedules));
  say(`\n${formatTable(['RUN', 'STARTED', 'PHASE', 'SIZE', 'MESSAGE'], runs)}`);
}

function rowOf(run: BackupRun): string[] {
  const { startTime = '-', phase = 'Pending', steps = [] } = run.status ?? {};
  const bytes = steps.reduce((sum, { saved }) => sum + (saved?.bytes ?? 0), 0);
  return [run.metadata.name, startTime, phase, humanBytes(bytes), progressOf(run)];
}

async function runNow(schedule: string, { dataDir, verify, detach }: RunFlags): Promise<void> {
  const post = async (path: string, body: object): Promise<BackupRun> => {
    const request = { method: 'POST', path, body, deadlineMs: DEADLINE_MS } as const;
    const { run } = await callControl<{ run?: BackupRun }>(controlSocketPath(dataDir), request);
    if (run === undefined) throw new SkeinError('remote-failed', 'the run has been deleted');
    return run;
  };
  const { name } = (await post('/backups/run', { schedule, verify })).metadata;
  say(`backuprun/${name} created`);
  if (detach) return;
  for (let said = ''; ; ) {
    await pause(POLL_MS);
    const run = await post('/backups/find', { name });
    const progress = progressOf(run);
    if (isFinished(run) && failedSteps(run.status?.steps).length > 0)
      throw new SkeinError('remote-failed', progress);
    if (progress !== said) say(progress);
    if (isFinished(run)) return checkSelection(run, dataDir);
    said = progress;
  }
}

/** A run completes whatever its schedule selects, so only the schedule tells of missed claims. */
async function checkSelection(run: BackupRun, dataDir: string): Promise<void> {
  for (let waitedMs = 0; waitedMs < DEADLINE_MS; waitedMs += POLL_MS) {
    const { schedules } = await readListing(dataDir);
    const { status } = schedules.find(({ metadata }) => metadata.name === run.spec.schedule) ?? {};
    const { reason, message = '' } = findCondition({ status }, 'Healthy') ?? {};
    if (reason === 'NoClaimSelected' || reason === 'NamespaceNotFound')
      throw new SkeinError('config-invalid', escapeControls(message));
    // Until the schedule has seen the run's end, the failure of an earlier one hides those reasons.
    if ((status?.lastSuccessfulTime ?? '') >= (run.status?.startTime ?? '')) return;
    await pause(POLL_MS);
  }
  const text =
    'the run has completed, but its schedule has not recorded it; see skein backups list';
  throw new SkeinError('deadline-exceeded', text);
}

function progressOf(run: BackupRun): string {
  return escapeControls(findCondition(run, 'Complete')?.message ?? 'Waiting for its turn');
}
