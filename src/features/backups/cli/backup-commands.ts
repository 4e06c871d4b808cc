/** `skein backup list` and `run`: the runs of BackupSchedules. */

import { setTimeout as pause } from 'node:timers/promises';
import type { Command } from 'commander';
import { outputOption } from '../../../cli/arguments.ts';
import { findCommand } from '../../../cli/command-tree.ts';
import { warnIfNotCurrent } from '../../../cli/last-known.ts';
import { clusterCommand, type NodeAccess, nodeOf, nodeToChange } from '../../../cli/node-access.ts';
import {
  escapeControls,
  formatTable,
  humanBytes,
  pasteableKubectl,
  say,
  toJson,
} from '../../../cli/output.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { findCondition } from '../../../resources/common/conditions.ts';
import type { BackupRun } from '../kinds/backup-run.ts';
import type { BackupSchedule } from '../kinds/backup-schedule.ts';
import { failedSteps, isFinished } from '../kinds/run-steps.ts';

type ListFlags = { readonly output: 'text' | 'json' };
type RunFlags = { readonly verify?: true; readonly detach?: true };
type Listing = {
  readonly schedules: readonly BackupSchedule[];
  readonly runs: readonly BackupRun[];
};

/** Generous, because a write has to wait for a quorum. */
const DEADLINE_MS = 30_000;
const POLL_MS = 1000;

/** Adds the subcommands `list` and `run` to the core's `skein backup`. */
export function addScheduledBackupCommands(program: Command): void {
  const { command: backup } = findCommand(program, ['backup']);
  clusterCommand(backup, 'list', 'list the BackupSchedules and their runs')
    .addOption(outputOption())
    .action(list);
  clusterCommand(backup, 'run <schedule>', 'run a BackupSchedule now, and wait for the result')
    .option('--verify', 'end with a trial restore, even if none is due')
    .option('--detach', 'do not wait')
    .action(runNow);
}

function readListing(node: NodeAccess): Promise<Listing> {
  return node.ask({ method: 'GET', path: '/backups' });
}

async function list({ output }: ListFlags, command: Command): Promise<void> {
  const node = nodeOf(command);
  const listing = await readListing(node);
  await warnIfNotCurrent(node);
  if (output === 'json') return say(toJson(listing));
  if (listing.schedules.length === 0) {
    return say(
      pasteableKubectl(
        'there is no BackupSchedule; "kubectl explain backupschedule.spec" describes one',
      ),
    );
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

async function runNow(
  schedule: string,
  { verify, detach }: RunFlags,
  command: Command,
): Promise<void> {
  const node = nodeToChange(command);
  const post = async (path: string, body: object): Promise<BackupRun> => {
    const request = { method: 'POST', path, body, deadlineMs: DEADLINE_MS } as const;
    const { run } = await node.ask<{ run?: BackupRun }>(request);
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
    if (isFinished(run)) return checkSelection(run, node);
    said = progress;
  }
}

/**
 * Throws if the schedule misses claims by mistake. A run completes even if its schedule selects no
 * claim, so that mistake shows only in the schedule's Healthy condition.
 */
async function checkSelection(run: BackupRun, node: NodeAccess): Promise<void> {
  for (let waitedMs = 0; waitedMs < DEADLINE_MS; waitedMs += POLL_MS) {
    const { schedules } = await readListing(node);
    const { status } = schedules.find(({ metadata }) => metadata.name === run.spec.schedule) ?? {};
    const { reason, message = '' } = findCondition({ status }, 'Healthy') ?? {};
    if (reason === 'NoClaimSelected' || reason === 'NamespaceNotFound')
      throw new SkeinError('config-invalid', pasteableKubectl(escapeControls(message)));
    // Until the schedule has recorded this run, its condition may still report an earlier run's
    // failure, which takes precedence over the two reasons above.
    if ((status?.lastSuccessfulTime ?? '') >= (run.status?.startTime ?? '')) return;
    await pause(POLL_MS);
  }
  const text = 'the run has completed, but its schedule has not recorded it; see skein backup list';
  throw new SkeinError('deadline-exceeded', text);
}

function progressOf(run: BackupRun): string {
  return escapeControls(findCondition(run, 'Complete')?.message ?? 'Waiting for its turn');
}
