/** Finds and writes schedules and runs. */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { sameStatus } from '../../../../../agents/common/writes.ts';
import type { Client, Informer, KindName } from '../../../../client/types.ts';
import { BACKUP_RUNS, type BackupRun, hasDone, isFinished } from '../../kinds/backup-run.ts';
import { BACKUP_SCHEDULES, type BackupSchedule } from '../../kinds/backup-schedule.ts';
import { RESTORES, type Restore } from '../../kinds/restore.ts';
import type { BackupNodes } from '../../protocol/backup-orders.ts';

export type Context = ControllerContext & { readonly nodes: BackupNodes };

export const SCHEDULES = BACKUP_SCHEDULES as KindName;
export const RUNS = BACKUP_RUNS as KindName;

/** The informer of BackupSchedules. */
export function schedulesOf(client: Client): Informer<BackupSchedule> {
  return client.informer(SCHEDULES) as unknown as Informer<BackupSchedule>;
}

/** The runs of one schedule. Default: of all. */
export function runsOf(client: Client, schedule?: string): readonly BackupRun[] {
  const all = client.informer(RUNS).list() as readonly BackupRun[];
  return all.filter(({ spec }) => schedule === undefined || spec.schedule === schedule);
}

/** The finished runs of a schedule that have written their index. */
export function indexedRuns(client: Client, schedule: string): BackupRun[] {
  return runsOf(client, schedule).filter(
    (run) => isFinished(run) && hasDone(run.status?.steps, 'Index'),
  );
}

/** All Restores. */
export function restoresOf(client: Client): readonly Restore[] {
  return client.informer(RESTORES as KindName).list() as readonly Restore[];
}

/** The names of the runs that unfinished Restores read. Those take no lock in the repository. */
export function runsBeingRestored(client: Client): string[] {
  return restoresOf(client).flatMap(({ status }) =>
    status?.run && !status.completionTime ? status.run.name : [],
  );
}

/** Writes a status that has changed. Rejects with a conflict if the object has. */
export async function writeStatus<T extends BackupRun | BackupSchedule>(
  client: Client,
  object: T,
  status: T['status'],
): Promise<void> {
  if (sameStatus(object.status, status)) return;
  await client.updateStatus(object.kind === 'BackupRun' ? RUNS : SCHEDULES, {
    ...object,
    status,
  } as never);
}
