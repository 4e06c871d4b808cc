/** CronJobs: create Jobs on a schedule. */

import {
  AGE_COLUMN,
  ageCell,
  column,
  NAME_COLUMN,
  TEMPLATE_COLUMNS,
  templateCells,
  wideColumn,
} from '../common/columns.ts';
import { declareKind, PLAIN, specAndStatus } from '../common/declare-kind.ts';
import { invalid, notSupported, required } from '../common/field-errors.ts';
import { ageOf } from '../common/human-duration.ts';
import { formatLabelSelector } from '../common/labels.ts';
import { olderVersion } from '../common/older-version.ts';
import { validateChoice, validateNonNegative } from '../common/values-validation.ts';
import { defaultTemplateOf } from '../core/pod/defaults.ts';
import { nameWarnings, podWarnings } from '../core/pod/warnings.ts';
import type { CronJob } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { validateIndexCount, validateJobSpec } from './job-validation.ts';
import { isZone, parseSchedule } from './schedule.ts';

const NONE = '<none>';

/**
 * A Job is named after its CronJob plus a suffix of eleven characters for the scheduled minute, and
 * the whole name must fit into 63 characters.
 */
const NAME_MAX = 52;
const ZONE_PART = /^(?!-|\.{1,2}$)[A-Za-z._0-9+-]{1,14}$/;

/** The declaration of CronJob. */
export const cronJobKind = declareKind<CronJob>({
  ...PLAIN,
  group: 'batch',
  version: 'v1',
  kind: 'CronJob',
  plural: 'cronjobs',
  shortNames: ['cj'],
  categories: ['all'],
  namespaced: true,
  schema: 'io.k8s.api.batch.v1.CronJob',
  served: [
    olderVersion<CronJob>('CronJob', 'batch', 'v1beta1', {
      storage: 'batch/v1',
      lifetime: ['v1.21', 'v1.25'],
      orphansByDefault: true,
    }),
    olderVersion<CronJob>('CronJob', 'batch', 'v2alpha1', {
      storage: 'batch/v1',
      lifetime: ['v1.8', 'v1.21'],
      orphansByDefault: true,
    }),
  ],
  ...specAndStatus<CronJob>(() => ({})),
  defaults: (cronJob) => {
    const spec = cronJob.spec ?? { schedule: '' };
    cronJob.spec = spec;
    spec.concurrencyPolicy ||= 'Allow';
    spec.suspend ??= false;
    spec.successfulJobsHistoryLimit ??= 3;
    spec.failedJobsHistoryLimit ??= 1;
    const empty = { template: { spec: { containers: [] } } };
    spec.jobTemplate ??= { spec: empty };
    spec.jobTemplate.spec ??= empty;
    defaultTemplateOf(spec.jobTemplate.spec);
  },
  validate: validateCronJob,
  validateCreate: ({ spec }) => validateIndexCount(spec.jobTemplate.spec, 'spec.jobTemplate.spec'),
  warnings: ({ metadata, spec }) => [
    ...nameWarnings(metadata.name),
    ...podWarnings(spec.jobTemplate.spec.template, 'spec.jobTemplate.spec.template'),
  ],
  columns: [
    NAME_COLUMN,
    column('Schedule', 'When it runs.'),
    column('Timezone', 'Where it is that time.'),
    column('Suspend', 'True if it starts nothing for now.', 'boolean'),
    column('Active', 'Jobs of it that run.', 'integer'),
    column('Last Schedule', 'How long ago the last one was due.'),
    AGE_COLUMN,
    ...TEMPLATE_COLUMNS,
    wideColumn('Selector', 'Label selector of its pods.'),
  ],
  cells: (cronJob, nowMs) => {
    const { metadata, spec, status } = cronJob;
    const last = status?.lastScheduleTime;
    return [
      metadata.name,
      spec?.schedule ?? '',
      spec?.timeZone ?? NONE,
      spec?.suspend === true ? 'True' : 'False',
      status?.active?.length ?? 0,
      last === undefined ? NONE : ageOf(last, nowMs),
      ageCell(cronJob, nowMs),
      ...templateCells(spec?.jobTemplate?.spec?.template),
      formatLabelSelector(spec?.jobTemplate?.spec?.selector),
    ];
  },
});

/** Validates a CronJob. */
function validateCronJob({ metadata, spec }: CronJob): FieldError[] {
  const errors = [
    ...scheduleErrors(spec.schedule ?? '', 'spec.schedule'),
    ...validateNonNegative(spec.startingDeadlineSeconds, 'spec.startingDeadlineSeconds'),
    ...zoneErrors(spec.timeZone, 'spec.timeZone'),
    ...validateChoice(
      spec.concurrencyPolicy,
      ['Allow', 'Forbid', 'Replace'],
      'spec.concurrencyPolicy',
    ),
    ...templateErrors(spec.jobTemplate, 'spec.jobTemplate.spec'),
    ...validateNonNegative(spec.successfulJobsHistoryLimit, 'spec.successfulJobsHistoryLimit'),
    ...validateNonNegative(spec.failedJobsHistoryLimit, 'spec.failedJobsHistoryLimit'),
  ];
  if ((metadata.name ?? '').length > NAME_MAX) {
    const why = `must be no more than ${NAME_MAX} characters`;
    errors.push(invalid('metadata.name', metadata.name, why));
  }
  return errors;
}

function scheduleErrors(schedule: string, field: string): FieldError[] {
  if (schedule === '') return [required(field)];
  if (schedule.includes('TZ')) {
    const why = 'cannot use TZ or CRON_TZ in schedule, use timeZone field instead';
    return [invalid(field, schedule, why)];
  }
  const parsed = parseSchedule(schedule);
  return typeof parsed === 'string' ? [invalid(field, schedule, parsed)] : [];
}

function zoneErrors(timeZone: string | undefined, field: string): FieldError[] {
  if (timeZone === undefined) return [];
  if (timeZone === '') {
    return [invalid(field, timeZone, 'timeZone must be nil or non-empty string')];
  }
  if (timeZone.toLowerCase() === 'local') {
    const why =
      'timeZone must be an explicit time zone as defined in https://www.iana.org/time-zones';
    return [invalid(field, timeZone, why)];
  }
  const known = timeZone.split('/').every((part) => ZONE_PART.test(part)) && isZone(timeZone);
  return known ? [] : [invalid(field, timeZone, `unknown time zone ${timeZone}`)];
}

function templateErrors(template: CronJob['spec']['jobTemplate'], field: string): FieldError[] {
  const spec = template?.spec;
  if (spec === undefined) return [required(field)];
  const errors = validateJobSpec(spec, field);
  if (spec.selector !== undefined) {
    errors.push(invalid(`${field}.selector`, spec.selector, '`selector` will be auto-generated'));
  }
  if (spec.manualSelector === true) {
    errors.push(notSupported(`${field}.manualSelector`, true, ['nil', 'false']));
  }
  return errors;
}
