/** Admission of BackupSchedules. */

import type { AdmissionPlugin } from '../../../api/admission/types.ts';
import { invalid, subjectOf } from '../../../api/status.ts';
import type { BackupSchedule } from '../kinds/backup-schedule.ts';

export const backupSchedules: AdmissionPlugin = {
  name: 'BackupSchedules',
  handles: ({ kind }, operation) =>
    kind.custom?.definition === 'backupschedules.skein.io' && operation !== 'delete',
  async validate({ object, target }) {
    const { scheduleErrors } = await import('../kinds/validation.ts');
    const errors = scheduleErrors(object as BackupSchedule);
    if (errors.length > 0) throw invalid(subjectOf(target), object.metadata.name, errors);
  },
};
