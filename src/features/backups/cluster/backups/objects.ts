/** Finds runs and Restores in the informers. */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import type { Client } from '../../../../client/types.ts';
import type { BackupRun } from '../../kinds/backup-run.ts';
import type { Restore } from '../../kinds/restore.ts';
import { hasDone, isFinished } from '../../kinds/run-steps.ts';
import type { BackupNodes } from '../../protocol/backup-orders.ts';

export type Context = ControllerContext & { readonly nodes: BackupNodes };

/** The BackupRuns of `schedule`, or of all schedules if it is omitted. */
export function runsOf(client: Client, schedule?: string): readonly BackupRun[] {
  const all = client.informer('backupruns.skein.io').list();
  return all.filter(({ spec }) => schedule === undefined || spec.schedule === schedule);
}

/** The finished runs of a schedule that have written their index. */
export function indexedRuns(client: Client, schedule: string): BackupRun[] {
  return runsOf(client, schedule).filter(
    (run) => isFinished(run) && hasDone(run.status?.steps, 'Index'),
  );
}

export function restoresOf(client: Client): readonly Restore[] {
  return client.informer('restores.skein.io').list();
}

/**
 * The names of the runs that unfinished Restores are reading. A Restore takes no lock in the
 * repository, so pruning has to be told to keep these runs.
 */
export function runsBeingRestored(client: Client): string[] {
  return restoresOf(client).flatMap(({ status }) =>
    status?.run && !status.completionTime ? status.run.name : [],
  );
}
