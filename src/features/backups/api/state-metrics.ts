/** The metrics of BackupSchedules, which kube-state-metrics does not have. */

import {
  conditionRows,
  type StateResource,
  seconds,
  stateResource,
} from '../../../api/state-metrics/families.ts';
import type { BackupSchedule } from '../kinds/backup-schedule.ts';

export const BACKUPS: StateResource = stateResource<BackupSchedule>({
  group: 'skein.io',
  plural: 'backupschedules',
  name: 'backupschedule',
  families: {
    spec_suspend: ({ spec }) => spec.suspend ?? false,
    status_condition: conditionRows,
    status_last_successful_time: ({ status }) => seconds(status?.lastSuccessfulTime),
    status_last_verified_time: ({ status }) => seconds(status?.lastVerifiedTime),
  },
});
