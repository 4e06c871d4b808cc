/** Admission of BackupSchedules. */

import type { AdmissionPlugin } from '../../../api/admission/types.ts';
import { invalid, subjectOf } from '../../../api/status.ts';
import { refuseChange } from '../../../api/verbs/validate.ts';
import type { KubeObject } from '../../../resources/types.ts';
import type { BackupSchedule } from '../kinds/backup-schedule.ts';

export const backupSchedules: AdmissionPlugin = {
  name: 'BackupSchedules',
  handles: ({ kind }, operation) =>
    kind.custom?.definition === 'backupschedules.skein.io' && operation !== 'delete',
  async validate(request) {
    const { object, old, target } = request;
    const { scheduleErrors } = await import('../kinds/validation.ts');
    const errorsOf = (one: KubeObject) => scheduleErrors(one as BackupSchedule);
    // A stored schedule can be invalid here, if this node does not know its time zone for example.
    if (old !== undefined) return refuseChange(request, errorsOf, { object, old });
    const errors = errorsOf(object);
    if (errors.length > 0) throw invalid(subjectOf(target), object.metadata.name, errors);
  },
};
