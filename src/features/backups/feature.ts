/** Scheduled backups of the state, volumes and images to a restic repository, and their restore. */

import type { Feature } from '../../extension/feature.ts';
import { addScheduledBackupCommands } from './cli/backup-commands.ts';
import { addRestoreForms } from './cli/restore-flags.ts';

export const backups: Feature = {
  name: 'backups',
  kinds: {
    'restores.skein.io': async () => (await import('./kinds/restore.ts')).RESTORES,
    'backupruns.skein.io': async () => (await import('./kinds/backup-run.ts')).BACKUP_RUNS,
    'backupschedules.skein.io': async () =>
      (await import('./kinds/backup-schedule.ts')).BACKUP_SCHEDULES,
  },
  commands(program) {
    addRestoreForms(program);
    addScheduledBackupCommands(program);
  },
  replica: async () => (await import('./replica.ts')).replica,
  worker: async () => (await import('./worker.ts')).worker,
};
