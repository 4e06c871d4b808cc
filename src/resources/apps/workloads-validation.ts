/** Validation that workloads share: selector, pod template, and the pod counts of the status. */

import type { Int64 } from '../../lib/exact-json.ts';
import { invalid } from '../common/field-errors.ts';
import { isSoundSelector } from '../common/selectors-validation.ts';
import { validateNonNegative } from '../common/values-validation.ts';
import { validatePodTemplate } from '../core/pod/validation/pod-spec.ts';
import {
  validateRunsForever,
  validateTemplateLabels,
  validateWorkloadSelector,
} from '../core/pod/validation/templates.ts';
import type { LabelSelector, PodTemplateSpec } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';

/** Pod counts in a status, by the field names of Deployments and ReplicaSets. */
export type ReplicaCounts = {
  readonly replicas?: number | undefined;
  readonly updatedReplicas?: number | undefined;
  readonly fullyLabeledReplicas?: number | undefined;
  readonly readyReplicas?: number | undefined;
  readonly availableReplicas?: number | undefined;
  readonly unavailableReplicas?: number | undefined;
  readonly terminatingReplicas?: number | undefined;
  readonly observedGeneration?: Int64 | undefined;
};
/** Counts that cannot exceed `replicas`. */
const PARTS = [
  'updatedReplicas',
  'fullyLabeledReplicas',
  'readyReplicas',
  'availableReplicas',
] as const;

/** Validates the counts of the status of a ReplicaSet or ReplicationController. */
export const validateReplicaCounts = (status: ReplicaCounts | undefined): FieldError[] =>
  countErrors(status, [
    'replicas',
    'fullyLabeledReplicas',
    'readyReplicas',
    'availableReplicas',
    'observedGeneration',
    'terminatingReplicas',
  ]);

/** Errors for negative counts, and for counts that exceed the total. */
export function countErrors(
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

/** Validates a workload's selector together with its pod template. */
export function selectedTemplateErrors(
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
