/** Validation of label and node selectors inside specs. */

import type {
  LabelSelector,
  NodeSelector,
  NodeSelectorRequirement,
  NodeSelectorTerm,
} from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { forbidden, invalid, required } from './field-errors.ts';
import { validateLabels } from './metadata-validation.ts';
import { dnsSubdomainProblems, labelKeyProblems, labelValueProblems } from './names-validation.ts';
import { validateGrammar } from './values-validation.ts';

/** Validates a LabelSelector. */
export function validateLabelSelector(
  selector: LabelSelector | undefined,
  field: string,
): FieldError[] {
  if (selector === undefined) return [];
  const errors = validateLabels(selector.matchLabels, `${field}.matchLabels`);
  (selector.matchExpressions ?? []).forEach((expression, index) => {
    const at = `${field}.matchExpressions[${index}]`;
    const values = expression.values ?? [];
    errors.push(...operatorErrors(expression.operator ?? '', values, at));
    errors.push(...validateGrammar(expression.key ?? '', labelKeyProblems, `${at}.key`));
    errors.push(...valueErrors(values, labelValueProblems, `${at}.values`));
  });
  return errors;
}

/** True if a selector is valid or absent, so that it can be evaluated. */
export function isSoundSelector(selector: LabelSelector | undefined): boolean {
  return validateLabelSelector(selector, '').length === 0;
}

/** Validates the node selector of a required node affinity. */
export function validateNodeSelector(selector: NodeSelector, field: string): FieldError[] {
  const terms = selector.nodeSelectorTerms ?? [];
  if (terms.length === 0) {
    return [required(`${field}.nodeSelectorTerms`, 'must have at least one node selector term')];
  }
  return terms.flatMap((term, index) => {
    const at = `${field}.nodeSelectorTerms[${index}]`;
    return [
      ...validateNodeTerm(term, at),
      ...(term.matchExpressions ?? []).flatMap(({ values = [] }, position) =>
        valueErrors(values, labelValueProblems, `${at}.matchExpressions[${position}].values`),
      ),
    ];
  });
}

/**
 * Validates a term of a node selector. Preferred terms need no further checks: a value that no node
 * can have only makes the preference ineffective.
 */
export function validateNodeTerm(term: NodeSelectorTerm, field: string): FieldError[] {
  return [
    ...(term.matchExpressions ?? []).flatMap((requirement, index) =>
      nodeLabelErrors(requirement, `${field}.matchExpressions[${index}]`),
    ),
    ...(term.matchFields ?? []).flatMap((requirement, index) =>
      nodeFieldErrors(requirement, `${field}.matchFields[${index}]`),
    ),
  ];
}

function nodeLabelErrors(requirement: NodeSelectorRequirement, field: string): FieldError[] {
  const { key = '', operator = '', values = [] } = requirement;
  const errors = validateGrammar(key, labelKeyProblems, `${field}.key`);
  if (operator !== 'Gt' && operator !== 'Lt') {
    return [...operatorErrors(operator, values, field), ...errors];
  }
  const why = "must be specified single value when `operator` is 'Lt' or 'Gt'";
  return values.length === 1 ? errors : [required(`${field}.values`, why), ...errors];
}

/** Validates `operator` and `values` for the operators that label and node selectors share. */
function operatorErrors(operator: string, values: readonly string[], field: string): FieldError[] {
  if (operator === 'In' || operator === 'NotIn') {
    const why = "must be specified when `operator` is 'In' or 'NotIn'";
    return values.length === 0 ? [required(`${field}.values`, why)] : [];
  }
  if (operator === 'Exists' || operator === 'DoesNotExist') {
    const why = "may not be specified when `operator` is 'Exists' or 'DoesNotExist'";
    return values.length > 0 ? [forbidden(`${field}.values`, why)] : [];
  }
  return [invalid(`${field}.operator`, operator, 'not a valid selector operator')];
}

function nodeFieldErrors(requirement: NodeSelectorRequirement, field: string): FieldError[] {
  const errors: FieldError[] = [];
  const { key = '', operator = '', values = [] } = requirement;
  if (operator !== 'In' && operator !== 'NotIn') {
    errors.push(invalid(`${field}.operator`, operator, 'not a valid selector operator'));
  } else if (values.length !== 1) {
    const why = "must be only one value when `operator` is 'In' or 'NotIn' for node field selector";
    errors.push(required(`${field}.values`, why));
  }
  if (key !== 'metadata.name') {
    return [...errors, invalid(`${field}.key`, key, 'not a valid field selector key')];
  }
  return [...errors, ...valueErrors(values, dnsSubdomainProblems, `${field}.values`)];
}

function valueErrors(
  values: readonly string[],
  problemsOf: (value: string) => string[],
  field: string,
): FieldError[] {
  return values.flatMap((value, index) => validateGrammar(value, problemsOf, `${field}[${index}]`));
}
