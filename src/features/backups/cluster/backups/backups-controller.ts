/** The controller of backups, which loads its code with the first schedule or run. */

import {
  type Controller,
  type ControllerDeps,
  controller,
} from '../../../../../agents/cluster/common/controller.ts';
import { untilAny } from '../../../../../agents/common/until-any.ts';
import type { KindName } from '../../../../client/types.ts';
import { BACKUP_RUNS } from '../../kinds/backup-run.ts';
import { BACKUP_SCHEDULES } from '../../kinds/backup-schedule.ts';
import type { BackupNodes } from '../../protocol/backup-orders.ts';

const FIRST_USE = [BACKUP_SCHEDULES, BACKUP_RUNS].map((kind) => ({
  kind: kind as KindName,
  holds: () => true,
}));

/** Creates the controller. */
export function createBackupsController(deps: ControllerDeps, nodes: BackupNodes): Controller {
  return controller(deps, { name: 'backups', component: 'backup-controller' }, async (context) => {
    await untilAny(context.client, FIRST_USE, context.signal);
    if (context.signal.aborted) return;
    const { reconcileBackups } = await import('./reconcile-backups.ts');
    await reconcileBackups({ ...context, nodes });
  });
}
