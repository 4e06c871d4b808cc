/** Scheduled backups of the state, volumes and images to a restic repository, and their restore. */

import type { Feature } from '../../extension/feature.ts';
import { addScheduledBackupCommands } from './cli/backup-commands.ts';
import { addRestoreForms } from './cli/restore-flags.ts';

export const backups: Feature = {
  name: 'backups',
  kinds: {
    'restores.skein.io': async () => {
      const { RESTORE_DEFINITION } = await import('./kinds/restore-definition.ts');
      return { definition: () => RESTORE_DEFINITION };
    },
    'backupruns.skein.io': async () => {
      const { BACKUP_RUN_DEFINITION } = await import('./kinds/definitions.ts');
      return { definition: () => BACKUP_RUN_DEFINITION };
    },
    'backupschedules.skein.io': async () => {
      const { BACKUP_SCHEDULE_DEFINITION } = await import('./kinds/definitions.ts');
      return { definition: () => BACKUP_SCHEDULE_DEFINITION };
    },
  },
  commands(program) {
    addRestoreForms(program);
    addScheduledBackupCommands(program);
  },
  replica: async () => (await import('./replica.ts')).replica,
  worker: async () => (await import('./worker.ts')).worker,
};
