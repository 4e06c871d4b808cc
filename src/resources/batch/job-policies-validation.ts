/** Validation of `podFailurePolicy` and `successPolicy` of Jobs. */

import { repeats } from '../common/equality.ts';
import {
  duplicate,
  invalid,
  invalidWithoutValue,
  notSupported,
  required,
  tooLong,
  tooMany,
} from '../common/field-errors.ts';
import { labelKeyProblems } from '../common/names-validation.ts';
import { validateNonNegative } from '../common/values-validation.ts';
import type {
  JobSpec,
  PodFailurePolicyOnExitCodesRequirement,
  PodFailurePolicyOnPodConditionsPattern,
  PodFailurePolicyRule,
  SuccessPolicyRule,
} from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { parseIndexes } from './job-indexes.ts';

const RULES_MAX = 20;
const EXIT_CODES_MAX = 255;
const CONDITIONS_MAX = 20;
const INDEXES_BYTES_MAX = 64 * 1024;

const ACTIONS = ['Count', 'FailIndex', 'FailJob', 'Ignore'];
const OPERATORS = ['In', 'NotIn'];
const STATUSES = ['False', 'True', 'Unknown'];

/** Validates `podFailurePolicy`. */
export function validateFailurePolicy(spec: JobSpec, field: string): FieldError[] {
  const rules = spec.podFailurePolicy?.rules ?? [];
  return [
    ...(rules.length > RULES_MAX ? [tooMany(`${field}.rules`, rules.length, RULES_MAX)] : []),
    ...rules.flatMap((rule, index) => ruleErrors(spec, rule, `${field}.rules[${index}]`)),
  ];
}

/** Validates `successPolicy`, which requires completionMode Indexed. */
export function validateSuccessPolicy(spec: JobSpec, field: string): FieldError[] {
  const rules = spec.successPolicy?.rules ?? [];
  const at = `${field}.rules`;
  const errors: FieldError[] = [];
  if (rules.length === 0) {
    const why = 'at least one rules must be specified when the successPolicy is specified';
    errors.push(required(at, why));
  }
  if (rules.length > RULES_MAX) errors.push(tooMany(at, rules.length, RULES_MAX));
  rules.forEach((rule, index) => {
    errors.push(...successErrors(rule, spec.completions ?? 0, `${at}[${index}]`));
  });
  return errors;
}

function ruleErrors(spec: JobSpec, rule: PodFailurePolicyRule, field: string): FieldError[] {
  const { action = '', onExitCodes, onPodConditions = [] } = rule;
  const errors = choiceErrors(action, ACTIONS, `${field}.action`);
  if (action === 'FailIndex' && spec.backoffLimitPerIndex === undefined) {
    errors.push(invalid(`${field}.action`, action, 'requires the backoffLimitPerIndex to be set'));
  }
  if (onExitCodes !== undefined) {
    errors.push(...exitCodeErrors(spec, onExitCodes, `${field}.onExitCodes`));
  }
  errors.push(...conditionErrors(onPodConditions, `${field}.onPodConditions`));
  const both = onExitCodes !== undefined && onPodConditions.length > 0;
  const neither = onExitCodes === undefined && onPodConditions.length === 0;
  if (both) {
    const why = 'specifying both OnExitCodes and OnPodConditions is not supported';
    errors.push(invalidWithoutValue(field, why));
  }
  if (neither) {
    const why = 'specifying one of OnExitCodes and OnPodConditions is required';
    errors.push(invalidWithoutValue(field, why));
  }
  return errors;
}

function conditionErrors(
  patterns: readonly PodFailurePolicyOnPodConditionsPattern[],
  field: string,
): FieldError[] {
  const errors: FieldError[] = [];
  if (patterns.length > CONDITIONS_MAX) {
    errors.push(tooMany(field, patterns.length, CONDITIONS_MAX));
  }
  patterns.forEach(({ type = '', status = '' }, index) => {
    const at = `${field}[${index}]`;
    for (const problem of labelKeyProblems(type)) errors.push(invalid(`${at}.type`, type, problem));
    errors.push(...choiceErrors(status, STATUSES, `${at}.status`));
  });
  return errors;
}

function exitCodeErrors(
  { template }: JobSpec,
  requirement: PodFailurePolicyOnExitCodesRequirement,
  field: string,
): FieldError[] {
  const { operator = '', containerName, values = [] } = requirement;
  const errors = choiceErrors(operator, OPERATORS, `${field}.operator`);
  const { containers = [], initContainers = [] } = template?.spec ?? {};
  const names = [...containers, ...initContainers].map(({ name }) => name);
  if (containerName !== undefined && !names.includes(containerName)) {
    const why = 'must be one of the container or initContainer names in the pod template';
    errors.push(invalid(`${field}.containerName`, containerName, why));
  }
  const at = `${field}.values`;
  if (values.length === 0) errors.push(invalid(at, null, 'at least one value is required'));
  if (values.length > EXIT_CODES_MAX) errors.push(tooMany(at, values.length, EXIT_CODES_MAX));
  const isRepeated = repeats(values);
  values.forEach((value, index) => {
    if (operator === 'In' && value === 0) {
      errors.push(invalid(`${at}[${index}]`, value, 'must not be 0 for the In operator'));
    }
    if (isRepeated[index]) errors.push(duplicate(`${at}[${index}]`, value));
  });
  if (values.some((value, index) => value < (values[index - 1] ?? value))) {
    errors.push(invalid(at, values, 'must be ordered'));
  }
  return errors;
}

function successErrors(rule: SuccessPolicyRule, completions: number, field: string): FieldError[] {
  const { succeededCount, succeededIndexes } = rule;
  if (succeededCount === undefined && succeededIndexes === undefined) {
    const why = 'at least one of succeededCount or succeededIndexes must be specified';
    return [required(field, why)];
  }
  const errors: FieldError[] = [];
  let total = 0;
  if (succeededIndexes !== undefined) {
    const at = `${field}.succeededIndexes`;
    if (succeededIndexes.length > INDEXES_BYTES_MAX) errors.push(tooLong(at, INDEXES_BYTES_MAX));
    const ranges = parseIndexes(succeededIndexes, completions);
    if (typeof ranges === 'string') {
      errors.push(invalid(at, succeededIndexes, `error parsing succeededIndexes: ${ranges}`));
    } else {
      total = ranges.reduce((sum, [first, last]) => sum + last - first + 1, 0);
    }
  }
  if (succeededCount === undefined) return errors;
  const at = `${field}.succeededCount`;
  errors.push(...validateNonNegative(succeededCount, at));
  const tooHigh = (max: number, what: string) =>
    invalid(at, succeededCount, `must be less than or equal to ${max} (the number of ${what})`);
  if (succeededCount > completions) errors.push(tooHigh(completions, 'specified completions'));
  if (succeededIndexes !== undefined && succeededCount > total) {
    errors.push(tooHigh(total, 'indexes in the specified succeededIndexes field'));
  }
  return errors;
}

/**
 * Validates an enumerated value. Upstream uses a special message in these policies: for a missing
 * value it lists the supported values in brackets.
 */
function choiceErrors(value: string, supported: readonly string[], field: string): FieldError[] {
  const quoted = supported.map((one) => JSON.stringify(one)).join(' ');
  if (value === '') return [required(field, `valid values: [${quoted}]`)];
  return supported.includes(value) ? [] : [notSupported(field, value, supported)];
}
