/** The controller of backups, which loads its code with the first schedule or run. */

import {
  type Controller,
  type ControllerDeps,
  controller,
} from '../../../../../agents/cluster/common/controller.ts';
import { anyOf, onFirstUse } from '../../../../extension/first-use.ts';
import type { BackupNodes } from '../../protocol/backup-orders.ts';

/** Creates the controller. */
export function createBackupsController(deps: ControllerDeps, nodes: BackupNodes): Controller {
  const run = onFirstUse(
    anyOf('backupschedules.skein.io', 'backupruns.skein.io'),
    async (context) =>
      (await import('./reconcile-backups.ts')).reconcileBackups({ ...context, nodes }),
  );
  return controller(deps, { name: 'backups', component: 'backup-controller' }, run);
}
