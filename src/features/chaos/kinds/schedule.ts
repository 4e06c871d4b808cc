/** Schedule: creates an experiment, a Workflow or a GameDay at the times of a cron schedule. */

import {
  isZone,
  parseSchedule,
  type Schedule as Times,
} from '../../../resources/batch/schedule.ts';
import { invalid, notSupported } from '../../../resources/common/field-errors.ts';
import type { ObjectReference } from '../../../resources/generated/kinds.ts';
import { embeddedIn, validateEmbedding } from './embedding.ts';
import { POD_FAULT_KINDS } from './kinds.ts';
import type { SpecRules } from './rules.ts';
import type { SCHEDULE } from './schemas/orchestration.ts';
import type { DefaultedSpec } from './schemas/shared.ts';
import type { Experiment, RunVerdict } from './status.ts';

/** Marks a run that was paused because its Schedule was paused. It is resumed with the Schedule. */
export const PAUSED_WITH_SCHEDULE = 'chaos.skein.io/paused-with-schedule';

/** The `status.waiting` of a Schedule for a day such as February 30. */
export const NEVER_DUE = 'spec.schedule is never due: correct its day or month';

export const SCHEDULED_KINDS = [...POD_FAULT_KINDS, 'Workflow', 'GameDay'] as const;

export type ScheduledKind = (typeof SCHEDULED_KINDS)[number];

export type ScheduleSpec = DefaultedSpec<typeof SCHEDULE> & { readonly type: ScheduledKind };

export type ScheduleStatus = {
  /** The unfinished runs. */
  readonly active?: readonly ObjectReference[];
  /** The last scheduled time for which a run was started or skipped. */
  readonly time?: string;
  /** Why the run for `time` was skipped. */
  readonly skipped?: string;
  /** Why no run starts for now. */
  readonly waiting?: string;
  /**
   * The name of a run that was paused or aborted from outside the Schedule. It blocks further runs.
   */
  readonly stopped?: string;
  /**
   * The verdict of the newest run that has finished or could not be created. The run itself may
   * have been deleted by now.
   */
  readonly verdict?: RunVerdict & { readonly run: string };
  /**
   * Why the last inconclusive run was inconclusive. Later runs do not clear this field, because a
   * parent Workflow reads it only when the Schedule's step ends.
   */
  readonly inconclusive?: string;
};

export type Schedule = Experiment<ScheduleSpec, ScheduleStatus>;

export const scheduleRules: SpecRules<ScheduleSpec> = {
  validate(spec, field) {
    const { schedule, type } = spec;
    const times = timesOf(schedule);
    return [
      ...(typeof times === 'string' ? [invalid(`${field}.schedule`, schedule, times)] : []),
      ...(SCHEDULED_KINDS.includes(type)
        ? validateEmbedding(spec, { type, kinds: SCHEDULED_KINDS }, field)
        : [notSupported(`${field}.type`, type, SCHEDULED_KINDS)]),
    ];
  },
  embedded: (spec, field) =>
    SCHEDULED_KINDS.includes(spec.type) ? embeddedIn(spec, spec.type, field) : [],
};

/**
 * Parses a schedule in the syntax of a CronJob. In addition, it may begin with a time zone
 * (`CRON_TZ=Asia/Tokyo`) and have a field for seconds. Returns an error message for malformed text.
 */
export function timesOf(schedule: string): Times | string {
  const [, timeZone = 'UTC', text = schedule] = /^(?:CRON_)?TZ=(\S+) (.*)$/.exec(schedule) ?? [];
  if (timeZone !== 'UTC' && !isZone(timeZone)) return `unknown time zone ${timeZone}`;
  return parseSchedule(text, timeZone, { allowsSeconds: true });
}
