/** Validation of Deployments and ReplicaSets. */

import type { Int64 } from '../../lib/exact-json.ts';
import { sameMeaning } from '../common/equality.ts';
import { forbidden, invalid, notSupported, required } from '../common/field-errors.ts';
import { isSoundSelector } from '../common/selectors-validation.ts';
import { isZeroShare, validateShare, validateShareMax } from '../common/shares-validation.ts';
import { validateNonNegative } from '../common/values-validation.ts';
import { validatePodTemplate } from '../core/pod/validation/pod-spec.ts';
import {
  validateRunsForever,
  validateTemplateLabels,
  validateWorkloadSelector,
} from '../core/pod/validation/templates.ts';
import type {
  Deployment,
  DeploymentStrategy,
  LabelSelector,
  PodTemplateSpec,
  ReplicaSet,
} from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';

/** Validates a Deployment's spec. */
export function validateDeployment(deployment: Deployment): FieldError[] {
  const { spec } = deployment;
  const errors = [
    ...validateNonNegative(spec.replicas, 'spec.replicas'),
    ...selectedTemplateErrors(spec.selector, spec.template),
    ...strategyErrors(spec.strategy ?? {}, 'spec.strategy'),
    ...validateNonNegative(spec.minReadySeconds, 'spec.minReadySeconds'),
    ...validateNonNegative(spec.revisionHistoryLimit, 'spec.revisionHistoryLimit'),
  ];
  const deadline = spec.progressDeadlineSeconds;
  if (deadline !== undefined) {
    const field = 'spec.progressDeadlineSeconds';
    errors.push(...validateNonNegative(deadline, field));
    if (deadline <= (spec.minReadySeconds ?? 0)) {
      errors.push(invalid(field, deadline, 'must be greater than minReadySeconds'));
    }
  }
  return errors;
}

/** Validates a ReplicaSet's spec. */
export function validateReplicaSet(replicaSet: ReplicaSet): FieldError[] {
  const { spec } = replicaSet;
  return [
    ...validateNonNegative(spec.replicas, 'spec.replicas'),
    ...validateNonNegative(spec.minReadySeconds, 'spec.minReadySeconds'),
    ...selectedTemplateErrors(spec.selector, spec.template),
  ];
}

/** Refuses a change of a workload's selector. */
export function validateSelectorUnchanged(
  selector: LabelSelector | undefined,
  old: LabelSelector | undefined,
): FieldError[] {
  return sameMeaning(selector, old)
    ? []
    : [invalid('spec.selector', selector, 'field is immutable')];
}

/** Pod counts in a status, by the field names of Deployments and ReplicaSets. */
type ReplicaCounts = {
  readonly replicas?: number | undefined;
  readonly updatedReplicas?: number | undefined;
  readonly fullyLabeledReplicas?: number | undefined;
  readonly readyReplicas?: number | undefined;
  readonly availableReplicas?: number | undefined;
  readonly unavailableReplicas?: number | undefined;
  readonly observedGeneration?: Int64 | undefined;
};
/** Counts that cannot exceed `replicas`. */
const PARTS = [
  'updatedReplicas',
  'fullyLabeledReplicas',
  'readyReplicas',
  'availableReplicas',
] as const;

/** Validates the counts of a Deployment's status. */
export const validateDeploymentCounts = (status: ReplicaCounts | undefined): FieldError[] =>
  countErrors(status, [
    'observedGeneration',
    'replicas',
    'updatedReplicas',
    'readyReplicas',
    'availableReplicas',
    'unavailableReplicas',
  ]);

/** Validates the counts of the status of a ReplicaSet or ReplicationController. */
export const validateReplicaCounts = (status: ReplicaCounts | undefined): FieldError[] =>
  countErrors(status, [
    'replicas',
    'fullyLabeledReplicas',
    'readyReplicas',
    'availableReplicas',
    'observedGeneration',
  ]);

/** Errors for negative counts, and for counts that exceed the total. */
function countErrors(
  status: ReplicaCounts | undefined,
  names: readonly (keyof ReplicaCounts)[],
): FieldError[] {
  if (status === undefined) return [];
  const errors = names.flatMap((name) => validateNonNegative(status[name], `status.${name}`));
  const { replicas = 0, availableReplicas = 0, readyReplicas = 0 } = status;
  for (const name of PARTS.filter((part) => names.includes(part))) {
    const count = status[name] ?? 0;
    if (count > replicas) {
      errors.push(invalid(`status.${name}`, count, 'cannot be greater than status.replicas'));
    }
  }
  if (availableReplicas > readyReplicas) {
    const why = 'cannot be greater than readyReplicas';
    errors.push(invalid('status.availableReplicas', availableReplicas, why));
  }
  return errors;
}

function selectedTemplateErrors(
  selector: LabelSelector | undefined,
  template: PodTemplateSpec,
): FieldError[] {
  const errors = validateWorkloadSelector(selector, 'deployment');
  if (!isSoundSelector(selector)) {
    return [...errors, invalid('spec.selector', selector, 'invalid label selector')];
  }
  return [
    ...errors,
    ...validateTemplateLabels(selector, template),
    ...validatePodTemplate(template, 'spec.template'),
    ...validateRunsForever(template, 'ReplicaSet'),
  ];
}

function strategyErrors(strategy: DeploymentStrategy, field: string): FieldError[] {
  const rolling = strategy.rollingUpdate;
  const at = `${field}.rollingUpdate`;
  if (strategy.type === 'Recreate') {
    if (rolling === undefined) return [];
    const why = "may not be specified when strategy `type` is 'Recreate'";
    return [forbidden(at, why)];
  }
  if (strategy.type !== 'RollingUpdate') {
    return [notSupported(field, strategy, ['Recreate', 'RollingUpdate'])];
  }
  if (rolling === undefined) {
    return [required(at, 'this should be defaulted and never be nil')];
  }
  const errors = [
    ...validateShare(rolling.maxUnavailable, `${at}.maxUnavailable`),
    ...validateShare(rolling.maxSurge, `${at}.maxSurge`),
  ];
  if (isZeroShare(rolling.maxUnavailable) && isZeroShare(rolling.maxSurge)) {
    const why = 'may not be 0 when `maxSurge` is 0';
    errors.push(invalid(`${at}.maxUnavailable`, rolling.maxUnavailable ?? 0, why));
  }
  return [...errors, ...validateShareMax(rolling.maxUnavailable, `${at}.maxUnavailable`)];
}
