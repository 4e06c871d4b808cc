/** Evaluates the expressions of validating and mutating admission policies. Pure. */

import { invariant } from '../../lib/invariant.ts';
import { TOTAL_EXCEEDED } from '../cel/meter.ts';
import { usableMessage } from '../cel/program.ts';
import type {
  MutatingAdmissionPolicy,
  ValidatingAdmissionPolicy,
  Validation,
} from '../generated/kinds.ts';
import {
  type BoundFacts,
  bindFacts,
  compileConditions,
  compileExpression,
  compileMutation,
  compileVariables,
  type Outcome,
  type RequestFacts,
} from './request-expressions.ts';

/** A violation, with the reason for the Status. */
export type Violation = {
  readonly message: string;
  readonly reason: string;
  /**
   * Index of the entry of `validations` that the request violates. Absent if the violation comes
   * from `failurePolicy`, because an expression could not be evaluated.
   */
  readonly index?: number;
};

/** Returns the violations of a request, given the variables of expressions. */
type ValidationCheck = (facts: RequestFacts) => readonly Violation[];

type Compiled = {
  readonly rule: Validation;
  readonly holds: (facts: BoundFacts) => Outcome;
  readonly message: ((facts: BoundFacts) => Outcome) | undefined;
};

/** Compiles the validations of a policy. */
export function compileValidations({ spec }: ValidatingAdmissionPolicy): ValidationCheck {
  const { matchConditions = [], variables = [], validations = [], failurePolicy } = spec;
  const match = compileConditions(matchConditions);
  const define = compileVariables(variables);
  const rules = validations.map((rule): Compiled => {
    const { expression, messageExpression = '' } = rule;
    const message = messageExpression === '' ? undefined : compileExpression(messageExpression);
    return { rule, holds: compileExpression(expression), message };
  });
  return (facts) => {
    const bound = bindFacts(facts);
    const verdict = match(bound);
    if (verdict.kind === 'unmet') return [];
    if (verdict.kind === 'failed') return applyFailurePolicy(failurePolicy, verdict.why);
    const known = define(bound);
    return rules.flatMap(({ rule, holds, message }, index) => {
      if (known.costLeft < 0) return [];
      const outcome = holds(known);
      if (known.costLeft < 0) return applyFailurePolicy(failurePolicy, TOTAL_EXCEEDED);
      if (outcome.kind === 'failed') {
        return applyFailurePolicy(failurePolicy, errorIn(rule.expression, outcome.why));
      }
      if (outcome.value === true) return [];
      const { reason = 'Invalid' } = rule;
      return [{ message: messageFor(rule, message?.(known)), reason, index }];
    });
  };
}

/** The violations of a policy that could not be evaluated. */
export function applyFailurePolicy(failurePolicy: string | undefined, why: string): Violation[] {
  return failurePolicy === 'Ignore' ? [] : [{ message: why, reason: 'Invalid' }];
}

/** An audit annotation's key, with its value or the error of its expression. */
type Note = readonly [name: string, outcome: Outcome<string>];

/** Returns a policy's audit annotations for a request. */
type AuditAnnotations = (facts: RequestFacts) => readonly Note[];

/** Compiles a policy's `auditAnnotations`. One whose value is null or blank is left out. */
export function compileAuditAnnotations({
  metadata,
  spec,
}: ValidatingAdmissionPolicy): AuditAnnotations {
  const { matchConditions = [], variables = [], auditAnnotations = [] } = spec;
  const match = compileConditions(matchConditions);
  const define = compileVariables(variables);
  const compiled = auditAnnotations.map(({ key, valueExpression }) => ({
    name: `${metadata.name}/${key}`,
    valueExpression,
    evaluate: compileExpression(valueExpression),
  }));
  return (facts) => {
    const bound = bindFacts(facts);
    if (match(bound).kind !== 'met') return [];
    const known = define(bound);
    return compiled.flatMap(({ name, valueExpression, evaluate }): Note[] => {
      const outcome = evaluate(known);
      if (outcome.kind === 'failed') {
        return [[name, { kind: 'failed', why: errorIn(valueExpression, outcome.why) }]];
      }
      const value = typeof outcome.value === 'string' ? outcome.value.trim() : '';
      return value === '' ? [] : [[name, { kind: 'value', value }]];
    });
  };
}

/** Compiles the mutations of a policy; `facts.mutation` is the index of the one to evaluate. */
export function compileMutations({ spec }: MutatingAdmissionPolicy) {
  const define = compileVariables(spec.variables ?? []);
  const compiled = (spec.mutations ?? []).map(({ jsonPatch, applyConfiguration }) =>
    compileMutation((jsonPatch ?? applyConfiguration)?.expression ?? ''),
  );
  return (facts: RequestFacts & { readonly mutation: number }): Outcome => {
    const evaluate = compiled[facts.mutation];
    invariant(evaluate !== undefined, 'the policy has the mutation', { index: facts.mutation });
    return evaluate(define(bindFacts(facts)));
  };
}

function errorIn(expression: string, why: string): string {
  return `expression '${expression}' resulted in error: ${why}`;
}

function messageFor({ expression, message = '' }: Validation, made: Outcome | undefined): string {
  const text = usableMessage(made?.kind === 'value' && made.value);
  if (text !== undefined) return text;
  return message.trim() === '' ? `failed expression: ${expression.trim()}` : message.trim();
}
