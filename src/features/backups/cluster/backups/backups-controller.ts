/** The backup controller. Its code is loaded once a BackupSchedule or BackupRun exists. */

import {
  type Controller,
  type ControllerDeps,
  controller,
} from '../../../../../agents/cluster/common/controller.ts';
import { anyOf, onFirstUse } from '../../../../extension/first-use.ts';
import type { BackupNodes } from '../../protocol/backup-orders.ts';

export function createBackupsController(deps: ControllerDeps, nodes: BackupNodes): Controller {
  const run = onFirstUse(
    anyOf('backupschedules.skein.io', 'backupruns.skein.io'),
    async (context) =>
      (await import('./reconcile-backups.ts')).reconcileBackups({ ...context, nodes }),
  );
  return controller(deps, { name: 'backups', component: 'backup-controller' }, run);
}
