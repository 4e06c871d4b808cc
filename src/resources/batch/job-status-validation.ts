/**
 * Validation of a Job's status. Clients rely on it being consistent whichever controller writes it
 * (`spec.managedBy`, KEP 4368).
 */

import { findCondition, isConditionTrue } from '../common/conditions.ts';
import { repeats } from '../common/equality.ts';
import {
  addedRule,
  duplicate,
  immutable,
  invalid,
  invalidWithoutValue,
  required,
} from '../common/field-errors.ts';
import { validateNonNegative } from '../common/values-validation.ts';
import type { Job } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { IndexSet, parseIndexes } from './job-indexes.ts';

const COUNTS = ['active', 'succeeded', 'failed', 'ready', 'terminating'] as const;
/** Conditions that exclude each other. */
const CONTRADICTIONS = [
  ['Complete', 'Failed'],
  ['Complete', 'FailureTarget'],
  ['SuccessCriteriaMet', 'Failed'],
  ['SuccessCriteriaMet', 'FailureTarget'],
] as const;
/** Each final condition, and the one that must announce it. */
const ANNOUNCEMENTS = [
  ['Failed', 'FailureTarget'],
  ['Complete', 'SuccessCriteriaMet'],
] as const;

/** Validates a status update. */
export function validateJobStatus(job: Job, old: Job): FieldError[] {
  return [
    ...COUNTS.flatMap((name) => validateNonNegative(job.status?.[name], `status.${name}`)),
    ...addedRule([
      ...uncountedErrors(job),
      ...conditionProblems(job, old).map((why) => invalidWithoutValue('status.conditions', why)),
      ...timeErrors(job),
      ...timeChangeErrors(job, old),
      ...countErrors(job, old),
      ...indexErrors(job),
    ]),
  ];
}

const isFinished = (job: Job): boolean =>
  isConditionTrue(job, 'Complete') || isConditionTrue(job, 'Failed');

function conditionProblems(job: Job, old: Job): string[] {
  const holds = (type: string) => isConditionTrue(job, type);
  const held = (type: string) => isConditionTrue(old, type);
  const problems = [
    ...CONTRADICTIONS.filter((pair) => pair.every(holds)).map(
      ([one, other]) => `cannot set ${one}=True and ${other}=true conditions`,
    ),
    ...ANNOUNCEMENTS.filter(([end, before]) => holds(end) && !holds(before)).map(
      ([end, before]) => `cannot set ${end}=True condition without the ${before}=true condition`,
    ),
    ...['Failed', 'Complete', 'FailureTarget']
      .filter((type) => held(type) && !holds(type))
      .map((type) => `cannot disable the terminal ${type}=True condition`),
  ];
  const [isMet, wasMet] = [holds('SuccessCriteriaMet'), held('SuccessCriteriaMet')];
  if (wasMet && !isMet) problems.push('cannot disable the SuccessCriteriaMet=True condition');
  if (isMet && !wasMet && held('Complete')) {
    problems.push(
      'cannot set SuccessCriteriaMet=True for Job already has Complete=true conditions',
    );
  }
  return problems;
}

function timeErrors(job: Job): FieldError[] {
  const { startTime, completionTime } = job.status ?? {};
  const field = 'status.completionTime';
  const errors: FieldError[] = [];
  const isComplete = isConditionTrue(job, 'Complete');
  if (completionTime === undefined) {
    if (isComplete) errors.push(required(field, 'completionTime is required for Complete jobs'));
  } else if (!isComplete) {
    const why = 'cannot set completionTime when there is no Complete=True condition';
    errors.push(invalid(field, completionTime, why));
  } else if (startTime !== undefined && Date.parse(completionTime) < Date.parse(startTime)) {
    errors.push(invalid(field, completionTime, 'must be equal to or after `startTime`'));
  }
  const needsNoStart = job.spec.suspend === true && job.spec.completions === 0;
  if (startTime === undefined && isFinished(job) && !needsNoStart) {
    errors.push(required('status.startTime', 'startTime is required for finished job'));
  }
  return errors;
}

function timeChangeErrors(job: Job, old: Job): FieldError[] {
  const { startTime, completionTime } = job.status ?? {};
  const { startTime: started, completionTime: completed } = old.status ?? {};
  const errors: FieldError[] = [];
  if (completionTime !== undefined && completed !== undefined && completionTime !== completed) {
    errors.push(immutable('status.completionTime', completionTime));
  }
  const resumes =
    isConditionTrue(old, 'Suspended') && findCondition(job, 'Suspended')?.status === 'False';
  if (started !== undefined && startTime !== started && job.spec.suspend !== true && !resumes) {
    const why = 'field is immutable for unsuspended job once set';
    errors.push(invalid('status.startTime', startTime ?? null, why));
  }
  return errors;
}

function countErrors(job: Job, old: Job): FieldError[] {
  const { spec, status = {} } = job;
  const { active = 0, ready = 0 } = status;
  const errors: FieldError[] = [];
  for (const name of isFinished(job) ? (['active', 'terminating'] as const) : []) {
    const count = status[name] ?? 0;
    if (count <= 0) continue;
    errors.push(invalid(`status.${name}`, count, `${name}>0 is invalid for finished job`));
  }
  if (ready > active) {
    errors.push(invalid('status.ready', ready, 'cannot set more ready pods than active'));
  }
  // An Indexed Job that is scaled down loses the successes of its last indexes.
  const isElastic = spec.completionMode === 'Indexed' && spec.completions === spec.parallelism;
  for (const name of isElastic ? (['failed'] as const) : (['failed', 'succeeded'] as const)) {
    const count = status[name] ?? 0;
    if (count >= (old.status?.[name] ?? 0)) continue;
    errors.push(invalid(`status.${name}`, count, `cannot decrease the ${name} counter`));
  }
  return errors;
}

function uncountedErrors(job: Job): FieldError[] {
  const field = 'status.uncountedTerminatedPods';
  const uncounted = job.status?.uncountedTerminatedPods;
  const pods = (['succeeded', 'failed'] as const).flatMap((list) =>
    (uncounted?.[list] ?? []).map((uid, index) => ({ uid, at: `${field}.${list}[${index}]` })),
  );
  const isRepeated = repeats(pods.map(({ uid }) => uid));
  const errors = pods.flatMap(({ uid, at }, index) => {
    if (uid === '') return [invalid(at, uid, 'must not be empty')];
    return isRepeated[index] ? [duplicate(at, uid)] : [];
  });
  if (pods.length === 0 || !isFinished(job)) return errors;
  return [...errors, invalid(field, uncounted, 'must be empty for finished job')];
}

function indexErrors({ spec, status = {} }: Job): FieldError[] {
  const { completions } = spec;
  const { completedIndexes = '', failedIndexes } = status;
  const errors: FieldError[] = [];
  const refuse = (name: 'completedIndexes' | 'failedIndexes', why: string) =>
    errors.push(invalid(`status.${name}`, status[name], why));
  if (completedIndexes !== '' && spec.completionMode !== 'Indexed') {
    const why = 'cannot set non-empty completedIndexes when non-indexed completion mode';
    refuse('completedIndexes', why);
  }
  if (failedIndexes !== undefined && spec.backoffLimitPerIndex === undefined) {
    refuse('failedIndexes', 'cannot set non-null failedIndexes when backoffLimitPerIndex is null');
  }
  if (completions === undefined) return errors;
  for (const name of ['completedIndexes', 'failedIndexes'] as const) {
    const ranges = parseIndexes(status[name] ?? '', completions);
    if (typeof ranges === 'string') refuse(name, `error parsing ${name}: ${ranges}`);
  }
  if (!failedIndexes) return errors;
  const completed = new IndexSet(completedIndexes, completions);
  const common = new IndexSet(failedIndexes, completions).firstCommon(completed);
  if (common !== undefined) {
    refuse('failedIndexes', `failedIndexes and completedIndexes overlap at index: ${common}`);
  }
  return errors;
}
