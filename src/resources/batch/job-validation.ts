/** Validation of Jobs, and of the Job templates of CronJobs. */

import { isConditionTrue } from '../common/conditions.ts';
import { invalid, notSupported, required, tooLong } from '../common/field-errors.ts';
import { matchesLabelSelector } from '../common/labels.ts';
import { dnsLabelProblems } from '../common/names-validation.ts';
import { isSoundSelector, validateLabelSelector } from '../common/selectors-validation.ts';
import {
  validateDomainPath,
  validateNonNegative,
  validateOptionalChoice,
  validateUnchanged,
} from '../common/values-validation.ts';
import { validatePodTemplate } from '../core/pod/validation/pod-spec.ts';
import { validateTemplateLabels } from '../core/pod/validation/templates.ts';
import type { Job, JobSpec, PodTemplateSpec } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { JOB_NAME_LABELS, JOB_UID_LABELS } from './job-indexes.ts';
import { validateFailurePolicy, validateSuccessPolicy } from './job-policies-validation.ts';

const PARALLELISM_MAX = 100_000;
const FAILED_INDEXES_MAX = 100_000;
const MANAGER_NAME_MAX = 63;
/**
 * Above this many completions, `maxFailedIndexes` and `parallelism` are limited if
 * `backoffLimitPerIndex` is set.
 */
const COMPLETIONS_MANY = 100_000;
const OF_MANY_MAX = 10_000;
const NOT_INDEXED = 'requires indexed completion mode';

/** Fields that must not be negative. */
const COUNTS = [
  'parallelism',
  'completions',
  'activeDeadlineSeconds',
  'backoffLimit',
  'ttlSecondsAfterFinished',
  'backoffLimitPerIndex',
  'maxFailedIndexes',
] as const;

/**
 * Immutable fields of a Job. `completions` may change in an Indexed Job, together with
 * `parallelism`.
 */
const IMMUTABLE = [
  'selector',
  'completionMode',
  'podFailurePolicy',
  'backoffLimitPerIndex',
  'managedBy',
  'successPolicy',
] as const;

/** Validates a Job. */
export function validateJob(job: Job): FieldError[] {
  const { metadata, spec } = job;
  const { selector, template } = spec;
  const errors = [...ownSelectorErrors(job), ...validateJobSpec(spec, 'spec')];
  if (selector === undefined) errors.push(required('spec.selector'));
  else errors.push(...validateLabelSelector(selector, 'spec.selector'));
  errors.push(...validateTemplateLabels(selector, template));
  if (isIndexed(spec) && (spec.completions ?? 0) > 0) {
    const longest = `${metadata.name}-${(spec.completions ?? 1) - 1}`;
    if (dnsLabelProblems(longest).length > 0) {
      const why = `will not able to create pod with invalid DNS label: ${longest}`;
      errors.push(invalid('metadata.name', metadata.name, why));
    }
  }
  return errors;
}

/** Validates the spec of a Job or of a CronJob's template at `field`. */
export function validateJobSpec(spec: JobSpec, field: string): FieldError[] {
  const errors = COUNTS.flatMap((name) => validateNonNegative(spec[name], `${field}.${name}`));
  errors.push(...managerErrors(spec.managedBy, `${field}.managedBy`));
  errors.push(...modeErrors(spec, field));
  if (spec.podFailurePolicy !== undefined) {
    errors.push(...validateFailurePolicy(spec, `${field}.podFailurePolicy`));
  }
  if (spec.successPolicy !== undefined) {
    errors.push(
      ...(isIndexed(spec)
        ? validateSuccessPolicy(spec, `${field}.successPolicy`)
        : [invalid(`${field}.successPolicy`, spec.successPolicy, NOT_INDEXED)]),
    );
  }
  const policy = spec.podReplacementPolicy;
  const policies =
    spec.podFailurePolicy === undefined ? ['Failed', 'TerminatingOrFailed'] : ['Failed'];
  errors.push(...validateOptionalChoice(policy, policies, `${field}.podReplacementPolicy`));
  return [
    ...errors,
    ...validatePodTemplate(spec.template, `${field}.template`),
    ...restartErrors(spec, `${field}.template.spec.restartPolicy`),
  ];
}

/** Refuses changes of a Job's immutable fields. */
export function validateJobUpdate({ spec }: Job, { spec: old, status }: Job): FieldError[] {
  const fixed = (field: string, value: unknown, before: unknown) =>
    validateUnchanged(value ?? null, before, field);
  const errors: FieldError[] = [];
  if (!isIndexed(spec)) {
    errors.push(...fixed('spec.completions', spec.completions, old.completions));
  } else if (spec.completions !== old.completions && spec.completions !== spec.parallelism) {
    const why = 'can only be modified in tandem with spec.parallelism';
    errors.push(invalid('spec.completions', spec.completions ?? null, why));
  }
  // A client may omit the template. Nothing is then copied from it, and the comparison below
  // reports the template as changed.
  const movable = isAtRest(old, status) && [old, spec].every(({ template }) => template?.spec);
  const template = movable
    ? withResourcesOf(withPlacementOf(old.template, spec.template), spec.template)
    : old.template;
  errors.push(...fixed('spec.template', spec.template, template));
  for (const name of IMMUTABLE) errors.push(...fixed(`spec.${name}`, spec[name], old[name]));
  return errors;
}

/** True if a Job is suspended and has no active pod, and its controller will not start one. */
function isAtRest({ suspend }: JobSpec, status: Job['status']): boolean {
  const hasStopped = status?.startTime === undefined || isConditionTrue({ status }, 'Suspended');
  return suspend === true && hasStopped && !status?.active;
}

/**
 * Unless `manualSelector` is set, checks that the template has the labels that the server
 * generates, and that the selector matches those labels.
 */
function ownSelectorErrors({ metadata, spec }: Job): FieldError[] {
  if (spec.manualSelector === true || spec.selector === undefined) return [];
  const { name, uid = '' } = metadata;
  const expected: Record<string, string> = {};
  for (const label of JOB_UID_LABELS) expected[label] = uid;
  for (const label of JOB_NAME_LABELS) expected[label] = name;
  const labels = spec.template.metadata?.labels ?? {};
  const errors: FieldError[] = [];
  for (const [label, value] of Object.entries(expected)) {
    if (labels[label] === value) continue;
    const field = `spec.template.metadata.labels[${label}]`;
    const why = `must be '${value}'`;
    errors.push(labels[label] === undefined ? required(field, why) : invalid(field, labels, why));
  }
  if (isSoundSelector(spec.selector) && !matchesLabelSelector(spec.selector, expected)) {
    errors.push(invalid('spec.selector', spec.selector, '`selector` not auto-generated'));
  }
  return errors;
}

function managerErrors(manager: string | undefined, field: string): FieldError[] {
  if (manager === undefined) return [];
  const isLong = manager.length > MANAGER_NAME_MAX;
  return [
    ...validateDomainPath(manager, field),
    ...(isLong ? [tooLong(field, MANAGER_NAME_MAX)] : []),
  ];
}

function modeErrors(spec: JobSpec, field: string): FieldError[] {
  const { completionMode: mode, completions, parallelism = 0, maxFailedIndexes } = spec;
  const errors: FieldError[] = [];
  if (maxFailedIndexes !== undefined && spec.backoffLimitPerIndex === undefined) {
    errors.push(required(`${field}.backoffLimitPerIndex`, 'when maxFailedIndexes is specified'));
  }
  if (mode !== undefined && mode !== 'NonIndexed' && mode !== 'Indexed') {
    return [...errors, notSupported(`${field}.completionMode`, mode, ['NonIndexed', 'Indexed'])];
  }
  if (!isIndexed(spec)) {
    for (const name of ['backoffLimitPerIndex', 'maxFailedIndexes'] as const) {
      if (spec[name] === undefined) continue;
      errors.push(invalid(`${field}.${name}`, spec[name], NOT_INDEXED));
    }
    return errors;
  }
  if (completions === undefined) {
    errors.push(required(`${field}.completions`, 'when completion mode is Indexed'));
  }
  if (parallelism > PARALLELISM_MAX) {
    const why = `must be less than or equal to ${PARALLELISM_MAX} when completion mode is Indexed`;
    errors.push(invalid(`${field}.parallelism`, parallelism, why));
  }
  if (maxFailedIndexes === undefined) return errors;
  const at = `${field}.maxFailedIndexes`;
  if (completions !== undefined && maxFailedIndexes > completions) {
    errors.push(invalid(at, maxFailedIndexes, 'must be less than or equal to completions'));
  }
  if (maxFailedIndexes > FAILED_INDEXES_MAX) {
    const why = `must be less than or equal to ${FAILED_INDEXES_MAX}`;
    errors.push(invalid(at, maxFailedIndexes, why));
  }
  return errors;
}

/**
 * Limits `parallelism` and `maxFailedIndexes` of a new Job that tracks the failures of too many
 * indexes one by one.
 */
export function validateIndexCount(spec: JobSpec, field: string): FieldError[] {
  const { completions = 0, parallelism = 0, maxFailedIndexes, backoffLimitPerIndex } = spec;
  const isMany = isIndexed(spec) && completions > COMPLETIONS_MANY;
  if (!isMany || backoffLimitPerIndex === undefined) return [];
  const why = `must be less than or equal to ${OF_MANY_MAX} when completions are above ${COMPLETIONS_MANY} and used with backoff limit per index`;
  const errors: FieldError[] = [];
  if (maxFailedIndexes === undefined) {
    const missing = `must be specified when completions is above ${COMPLETIONS_MANY}`;
    errors.push(required(`${field}.maxFailedIndexes`, missing));
  }
  if (parallelism > OF_MANY_MAX) errors.push(invalid(`${field}.parallelism`, parallelism, why));
  if ((maxFailedIndexes ?? 0) > OF_MANY_MAX) {
    errors.push(invalid(`${field}.maxFailedIndexes`, maxFailedIndexes, why));
  }
  return errors;
}

function restartErrors(spec: JobSpec, field: string): FieldError[] {
  const policy = spec.template.spec?.restartPolicy ?? '';
  if (policy === 'Always' || policy === '') {
    return [required(field, 'valid values: "OnFailure", "Never"')];
  }
  if (policy !== 'OnFailure' && policy !== 'Never') {
    return [notSupported(field, policy, ['OnFailure', 'Never'])];
  }
  if (spec.podFailurePolicy === undefined || policy === 'Never') return [];
  const why = 'only "Never" is supported when podFailurePolicy is specified';
  return [invalid(field, policy, why)];
}

/**
 * `old` with the scheduling directives of `next` (KEP 2926): they are mutable once a suspended
 * Job has no active pod.
 */
function withPlacementOf(old: PodTemplateSpec, next: PodTemplateSpec): PodTemplateSpec {
  const { nodeSelector, tolerations, schedulingGates, affinity } = next.spec;
  const nodeAffinity = affinity?.nodeAffinity;
  const placed = { ...old.spec.affinity, nodeAffinity };
  return {
    metadata: {
      ...old.metadata,
      labels: next.metadata?.labels,
      annotations: next.metadata?.annotations,
    },
    spec: {
      ...old.spec,
      nodeSelector,
      tolerations,
      schedulingGates,
      affinity:
        affinity === undefined && nodeAffinity === undefined && old.spec.affinity === undefined
          ? undefined
          : placed,
    },
  };
}

/**
 * `old` with the containers' requests and limits of `next` (KEP 5440): they are mutable once a
 * suspended Job has no active pod.
 */
function withResourcesOf(old: PodTemplateSpec, next: PodTemplateSpec): PodTemplateSpec {
  const resized = (list: 'containers' | 'initContainers') =>
    old.spec[list]?.map((container, index) => {
      const { resources } = next.spec[list]?.[index] ?? container;
      const { claims } = container.resources ?? {};
      return { ...container, resources: (resources ?? claims) && { ...resources, claims } };
    });
  const containers = resized('containers') ?? [];
  return { ...old, spec: { ...old.spec, containers, initContainers: resized('initContainers') } };
}

function isIndexed({ completionMode }: JobSpec): boolean {
  return completionMode === 'Indexed';
}
