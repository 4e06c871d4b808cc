/** The rules of a BackupSchedule that need a parser. Pure. */

import { goDurationMs } from '../../../lib/duration.ts';
import { isZone, parseSchedule } from '../../../resources/batch/schedule.ts';
import {
  invalid,
  invalidWithoutValue,
  required,
  tooLong,
} from '../../../resources/common/field-errors.ts';
import { parseQuantity, unitsOf } from '../../../resources/common/quantity.ts';
import { validateLabelSelector } from '../../../resources/common/selectors-validation.ts';
import type { LabelSelector } from '../../../resources/generated/kinds.ts';
import type { FieldError } from '../../../resources/types.ts';
import type { BackupSchedule, ScheduleSpec } from './backup-schedule.ts';
import type { RepositorySpec } from './fields.ts';

/** Leaves room for the suffix that the names of the schedule's runs add. */
const NAME_LENGTH_MAX = 200;

/** The validation errors of a schedule that has already passed its schema. */
export function scheduleErrors({ metadata, spec }: BackupSchedule): FieldError[] {
  const { bytesPerSecond, timeout, verifyEvery, volumes } = spec;
  const errors = [...cronErrors(spec), ...repositoryErrors(spec.repository)];
  if (metadata.name.length > NAME_LENGTH_MAX)
    errors.push(tooLong('metadata.name', NAME_LENGTH_MAX));
  if (volumes.selector)
    errors.push(
      ...validateLabelSelector(volumes.selector as LabelSelector, 'spec.volumes.selector'),
    );
  const rate = parseQuantity(bytesPerSecond ?? '1Ki');
  if (rate === undefined || unitsOf(rate) < 1024) {
    errors.push(
      invalid('spec.bytesPerSecond', bytesPerSecond, 'must be a quantity of 1Ki or more'),
    );
  }
  if (!(Number(goDurationMs(timeout)) >= 60_000)) {
    errors.push(invalid('spec.timeout', timeout, 'must be a duration of 1m or more, such as 12h'));
  }
  if (!(Number(goDurationMs(verifyEvery)) >= 0)) {
    errors.push(invalid('spec.verifyEvery', verifyEvery, 'must be a duration such as 168h, or 0s'));
  }
  return errors;
}

function cronErrors({ schedule, timeZone = 'UTC' }: ScheduleSpec): FieldError[] {
  if (!isZone(timeZone))
    return [invalid('spec.timeZone', timeZone, 'must be a zone such as Europe/Oslo')];
  const parsed = parseSchedule(schedule, timeZone);
  if (typeof parsed === 'string') return [invalid('spec.schedule', schedule, parsed)];
  return parsed.next(0) === undefined ? [invalid('spec.schedule', schedule, 'is never due')] : [];
}

function repositoryErrors({ url, node }: RepositorySpec): FieldError[] {
  if (url.startsWith('/')) {
    return node
      ? []
      : [required('spec.repository.node', 'name the replica that has the directory')];
  }
  if (/^(s3:[^@]+$|sftp:[^:@]+@)/.test(url)) return [];
  const forms =
    'must be s3:https://<host>/<bucket>, sftp:<user>@<host>:<path> or an absolute directory, without a password';
  return [invalidWithoutValue('spec.repository.url', forms)];
}
