/**
 * Validation of ValidatingAdmissionPolicies, MutatingAdmissionPolicies and their bindings.
 * Expressions must compile.
 */

import { KEYWORDS } from '../cel/syntax/names.ts';
import { DYN } from '../cel/types.ts';
import { validateConditions } from '../common/conditions-validation.ts';
import { repeats } from '../common/equality.ts';
import { duplicate, forbidden, invalid, notSupported, required } from '../common/field-errors.ts';
import {
  dns1035LabelProblems,
  dnsSubdomainProblems,
  labelKeyProblems,
  pathSegmentProblems,
} from '../common/names-validation.ts';
import { validateLabelSelector } from '../common/selectors-validation.ts';
import {
  validateChoice,
  validateGrammar,
  validateName,
  validateOptionalChoice,
} from '../common/values-validation.ts';
import type {
  AuditAnnotation,
  MutatingAdmissionPolicy,
  MutatingAdmissionPolicyBinding,
  ParamKind,
  ParamRef,
  ValidatingAdmissionPolicy,
  ValidatingAdmissionPolicyBinding,
  Variable,
} from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { ExpressionScope } from './expression-scope.ts';
import {
  FAILURE_POLICIES,
  validateMatchConditions,
  validateMatchResources,
} from './rules-validation.ts';

const REASONS: readonly string[] = ['Forbidden', 'Invalid', 'RequestEntityTooLarge'];
const ACTIONS: readonly string[] = ['Audit', 'Deny', 'Warn'];
const IDENTIFIER = /^[_a-zA-Z][_a-zA-Z0-9]*$/;

type Policy = ValidatingAdmissionPolicy | MutatingAdmissionPolicy;

/** Validates a ValidatingAdmissionPolicy. */
export function validateValidatingPolicy(policy: ValidatingAdmissionPolicy): FieldError[] {
  const { validations = [], auditAnnotations = [] } = policy.spec ?? {};
  const scope = scopeOf(policy);
  const errors = policyErrors(policy, scope);
  if (validations.length + auditAnnotations.length === 0) {
    const why = 'validations or auditAnnotations must contain at least one item';
    errors.push(required('spec.validations', why), required('spec.auditAnnotations', why));
  }
  validations.forEach((validation, index) => {
    const at = `spec.validations[${index}]`;
    const { message = '', messageExpression = '', reason } = validation;
    const report = (name: string, expression: string, fault: string | undefined) =>
      errors.push(...expressionErrors(expression, `${at}.${name}`, fault));
    if (isBlank(validation.expression)) {
      errors.push(required(`${at}.expression`, 'expression is not specified'));
    } else report('expression', validation.expression, scope.fault(validation.expression, 'bool'));
    if (!isBlank(messageExpression)) {
      report('messageExpression', messageExpression, scope.messageFault(messageExpression));
    }
    for (const [name, text] of Object.entries({ message, messageExpression })) {
      if (text !== '' && isBlank(text)) {
        errors.push(invalid(`${at}.${name}`, text, 'must be non-empty if specified'));
      }
    }
    if (/[\n\r]/.test(message.trim())) {
      errors.push(invalid(`${at}.message`, message, 'message must not contain line breaks'));
    }
    errors.push(...validateOptionalChoice(reason, REASONS, `${at}.reason`));
  });
  return [...errors, ...annotationErrors(policy.metadata.name, auditAnnotations, scope)];
}

/**
 * Validates `auditAnnotations`; in the audit log, their keys are prefixed with the policy's name.
 */
function annotationErrors(
  policy: string,
  annotations: readonly AuditAnnotation[],
  scope: ExpressionScope,
): FieldError[] {
  const keys = new Set<string>();
  return annotations.flatMap(({ key = '', valueExpression = '' }, index) => {
    const at = `spec.auditAnnotations[${index}]`;
    const whole = `${policy}/${key}`;
    const errors = validateGrammar(whole, labelKeyProblems, `${at}.key`);
    if (keys.has(key)) errors.push(duplicate(`${at}.key`, key));
    keys.add(key);
    const place = `${at}.valueExpression`;
    if (isBlank(valueExpression)) {
      return [...errors, required(place, 'valueExpression is not specified')];
    }
    const fault = scope.fault(valueExpression, 'string', 'null_type');
    return [...errors, ...expressionErrors(valueExpression, place, fault)];
  });
}

/** Validates a MutatingAdmissionPolicy. */
export function validateMutatingPolicy(policy: MutatingAdmissionPolicy): FieldError[] {
  const { mutations = [], reinvocationPolicy } = policy.spec ?? {};
  const scope = scopeOf(policy);
  const errors = policyErrors(policy, scope);
  const policies = ['IfNeeded', 'Never'];
  errors.push(...validateChoice(reinvocationPolicy, policies, 'spec.reinvocationPolicy'));
  if (mutations.length === 0) {
    errors.push(required('spec.mutations', 'mutations must contain at least one item'));
  }
  mutations.forEach((mutation, index) => {
    const at = `spec.mutations[${index}]`;
    const fields = { ApplyConfiguration: 'applyConfiguration', JSONPatch: 'jsonPatch' } as const;
    const { patchType } = mutation;
    errors.push(...validateChoice(patchType, Object.keys(fields), `${at}.patchType`));
    if (patchType !== 'ApplyConfiguration' && patchType !== 'JSONPatch') return;
    const field = fields[patchType];
    const expression = mutation[field]?.expression ?? '';
    const path = `${at}.${field}.expression`;
    const fault = isBlank(expression) ? undefined : scope.mutationFault(expression, patchType);
    if (isBlank(expression)) errors.push(required(path));
    else if (fault !== undefined) errors.push(invalid(path, expression, fault));
  });
  return errors;
}

/** Validates the binding of either kind of policy. */
export function validatePolicyBinding(
  binding: ValidatingAdmissionPolicyBinding | MutatingAdmissionPolicyBinding,
): FieldError[] {
  const { policyName, paramRef, matchResources } = binding.spec ?? {};
  return [
    ...validateName(policyName, dnsSubdomainProblems, 'spec.policyName'),
    ...(paramRef === undefined ? [] : paramRefErrors(paramRef, 'spec.paramRef')),
    ...(matchResources === undefined
      ? []
      : validateMatchResources(matchResources, 'spec.matchResources')),
  ];
}

/** Validates a ValidatingAdmissionPolicyBinding, with its `validationActions`. */
export function validateValidatingBinding(binding: ValidatingAdmissionPolicyBinding): FieldError[] {
  const errors = validatePolicyBinding(binding);
  const actions = binding.spec?.validationActions ?? [];
  const at = 'spec.validationActions';
  if (actions.length === 0) {
    errors.push(required(at, 'at least one validation action is required'));
  }
  const isRepeated = repeats(actions);
  actions.forEach((action, index) => {
    if (!ACTIONS.includes(action)) errors.push(notSupported(`${at}[${index}]`, action, ACTIONS));
    if (isRepeated[index]) errors.push(duplicate(`${at}[${index}]`, action));
  });
  if (actions.includes('Deny') && actions.includes('Warn')) {
    const why =
      'must not contain both Deny and Warn (repeating the same validation failure information in the API response and headers serves no purpose)';
    errors.push(invalid(at, actions, why));
  }
  return errors;
}

/** The variables that a policy's expressions can use, apart from its own `variables`. */
function scopeOf({ spec }: Policy): ExpressionScope {
  return new ExpressionScope({ params: spec?.paramKind && DYN });
}

/**
 * Validates the fields that both kinds of policy share. Declares the policy's variables in `scope`.
 */
function policyErrors({ spec }: Policy, scope: ExpressionScope): FieldError[] {
  const { failurePolicy, paramKind, matchConstraints, matchConditions, variables } = spec ?? {};
  const at = 'spec.matchConstraints';
  const errors = [
    ...validateOptionalChoice(failurePolicy, FAILURE_POLICIES, 'spec.failurePolicy'),
    ...(paramKind === undefined ? [] : paramKindErrors(paramKind, 'spec.paramKind')),
  ];
  if (matchConstraints === undefined) errors.push(required(at));
  else {
    errors.push(...validateMatchResources(matchConstraints, at));
    if ((matchConstraints.resourceRules ?? []).length === 0) {
      errors.push(required(`${at}.resourceRules`));
    }
  }
  return [
    ...errors,
    ...validateMatchConditions(matchConditions, 'spec.matchConditions', scope),
    ...variableErrors(variables ?? [], scope),
  ];
}

function variableErrors(variables: readonly Variable[], scope: ExpressionScope): FieldError[] {
  if (variables.length > 0) scope.openVariables();
  return variables.flatMap(({ name = '', expression }, index) => {
    const at = `spec.variables[${index}]`;
    const errors: FieldError[] = [];
    if (name === '') errors.push(required(`${at}.name`, 'name is not specified'));
    else if (!isIdentifier(name)) {
      errors.push(invalid(`${at}.name`, name, 'must be a valid CEL identifier'));
    }
    if (isBlank(expression)) {
      errors.push(required(`${at}.expression`, 'expression is not specified'));
    } else
      errors.push(...expressionErrors(expression, `${at}.expression`, scope.fault(expression)));
    if (isIdentifier(name)) scope.define(name, expression ?? '');
    return errors;
  });
}

function paramKindErrors({ apiVersion = '', kind = '' }: ParamKind, at: string): FieldError[] {
  const errors: FieldError[] = [];
  const [group = '', version, ...more] = apiVersion.split('/');
  if (apiVersion === '') errors.push(required(`${at}.apiVersion`));
  else if (more.length > 0) {
    const why = `unexpected GroupVersion string: ${apiVersion}`;
    errors.push(invalid(`${at}.apiVersion`, apiVersion, why));
  } else {
    const problems = [
      ...(version === undefined ? [] : dnsSubdomainProblems(group)),
      ...dns1035LabelProblems(version ?? group),
    ];
    errors.push(...problems.map((why) => invalid(`${at}.apiVersion`, apiVersion, why)));
  }
  if (kind === '') return [...errors, required(`${at}.kind`)];
  const problems = dns1035LabelProblems(kind.toLowerCase());
  return [...errors, ...problems.map((why) => invalid(`${at}.kind`, kind, why))];
}

function paramRefErrors(reference: ParamRef, at: string): FieldError[] {
  const { name = '', selector, parameterNotFoundAction: action } = reference;
  const errors: FieldError[] = [];
  if (name !== '') errors.push(...validateName(name, pathSegmentProblems, `${at}.name`));
  const isBoth = name !== '' && selector !== undefined;
  const why = 'name and selector are mutually exclusive';
  if (isBoth) errors.push(forbidden(`${at}.name`, why));
  errors.push(...validateLabelSelector(selector, `${at}.selector`));
  if (isBoth) errors.push(forbidden(`${at}.selector`, why));
  if (name === '' && selector === undefined) {
    errors.push(required(at, 'one of name or selector must be specified'));
  }
  const choice = validateChoice(action, ['Deny', 'Allow'], `${at}.parameterNotFoundAction`);
  return [...errors, ...choice];
}

function expressionErrors(expression: string, at: string, fault: string | undefined): FieldError[] {
  return fault === undefined ? [] : [invalid(at, expression, fault)];
}

function isIdentifier(name: string): boolean {
  return IDENTIFIER.test(name) && !KEYWORDS.has(name);
}

function isBlank(text: string | undefined): boolean {
  return (text ?? '').trim() === '';
}

/** Validates the status of a ValidatingAdmissionPolicy. */
export function validatePolicyStatus({ status }: ValidatingAdmissionPolicy): FieldError[] {
  const warnings = status?.typeChecking?.expressionWarnings ?? [];
  return [
    ...warnings.flatMap(({ warning, fieldRef = '' }, index) => {
      const at = `status.typeChecking.expressionWarnings[${index}]`;
      return [
        ...(warning ? [] : [required(`${at}.warning`)]),
        ...(fieldRef.trim() === '' ? [required(`${at}.fieldRef`)] : []),
      ];
    }),
    ...validateConditions(status?.conditions, 'status.conditions'),
  ];
}
