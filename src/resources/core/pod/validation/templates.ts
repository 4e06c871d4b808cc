/** Validation of a workload's selector against its pod template. */
import { forbidden, invalid, notSupported, required } from '../../../common/field-errors.ts';
import { isEmptySelector, matchesLabelSelector } from '../../../common/labels.ts';
import { isSoundSelector, validateLabelSelector } from '../../../common/selectors-validation.ts';
import type { LabelSelector, PodTemplateSpec } from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';

/** Validates a workload's selector; `workload` is part of upstream's message about an empty one. */
export function validateWorkloadSelector(
  selector: LabelSelector | undefined,
  workload: string,
): FieldError[] {
  if (selector === undefined) return [required('spec.selector')];
  const errors = validateLabelSelector(selector, 'spec.selector');
  if (!isEmptySelector(selector)) return errors;
  return [
    ...errors,
    invalid('spec.selector', selector, `empty selector is invalid for ${workload}`),
  ];
}

/** Refuses a template whose labels the selector does not match. Skipped for an invalid selector. */
export function validateTemplateLabels(
  selector: LabelSelector | undefined,
  template: PodTemplateSpec,
): FieldError[] {
  const labels = template.metadata?.labels;
  if (!isSoundSelector(selector) || matchesLabelSelector(selector, labels)) return [];
  return [unselectedError(template)];
}

/** The error for a template whose labels the selector does not match. */
export function unselectedError({ metadata }: PodTemplateSpec): FieldError {
  const why = '`selector` does not match template `labels`';
  return invalid('spec.template.metadata.labels', metadata?.labels ?? null, why);
}

/**
 * Refuses a template whose restartPolicy is not Always, or that has activeDeadlineSeconds. The pods
 * of a workload of this `kind` are meant to run forever.
 */
export function validateRunsForever(template: PodTemplateSpec, kind: string): FieldError[] {
  const errors: FieldError[] = [];
  const restart = template.spec?.restartPolicy ?? '';
  if (restart !== 'Always') {
    errors.push(notSupported('spec.template.spec.restartPolicy', restart, ['Always']));
  }
  if (template.spec?.activeDeadlineSeconds !== undefined) {
    const why = `activeDeadlineSeconds in ${kind} is not Supported`;
    errors.push(forbidden('spec.template.spec.activeDeadlineSeconds', why));
  }
  return errors;
}
