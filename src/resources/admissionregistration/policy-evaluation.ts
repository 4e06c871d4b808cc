/** Evaluates the expressions of validating and mutating admission policies. Pure. */

import { invariant } from '../../lib/invariant.ts';
import type {
  MutatingAdmissionPolicy,
  ValidatingAdmissionPolicy,
  Validation,
  Variable,
} from '../generated/kinds.ts';
import {
  type BoundFacts,
  bindFacts,
  compileConditions,
  compileExpression,
  compileMutation,
  type Outcome,
  type RequestFacts,
} from './request-expressions.ts';

/** A violation, with the reason for the Status. */
export type Violation = {
  readonly message: string;
  readonly reason: string;
  /** Index of the policy's validation; absent if it has none. */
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
  const define = definitionsOf(variables);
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
      const outcome = holds(known);
      if (outcome.kind === 'failed') {
        return applyFailurePolicy(
          failurePolicy,
          `expression '${rule.expression}' resulted in error: ${outcome.why}`,
        );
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

/** Returns a policy's audit annotations for a request: keys and values. */
type AuditAnnotations = (facts: RequestFacts) => readonly (readonly [name: string, text: string])[];

/**
 * Compiles a policy's `auditAnnotations`. An expression that fails or does not return a string adds
 * no annotation.
 */
export function compileAuditAnnotations({
  metadata,
  spec,
}: ValidatingAdmissionPolicy): AuditAnnotations {
  const { matchConditions = [], variables = [], auditAnnotations = [] } = spec;
  const match = compileConditions(matchConditions);
  const define = definitionsOf(variables);
  const compiled = auditAnnotations.map(({ key, valueExpression }) => ({
    name: `${metadata.name}/${key}`,
    evaluate: compileExpression(valueExpression),
  }));
  return (facts) => {
    if (compiled.length === 0) return [];
    const bound = bindFacts(facts);
    if (match(bound).kind !== 'met') return [];
    const known = define(bound);
    return compiled.flatMap(({ name, evaluate }) => {
      const outcome = evaluate(known);
      const text = outcome.kind === 'value' && typeof outcome.value === 'string' && outcome.value;
      return text ? [[name, text] as const] : [];
    });
  };
}

/** Compiles the mutations of a policy; `facts.mutation` is the index of the one to evaluate. */
export function compileMutations({ spec }: MutatingAdmissionPolicy) {
  const define = definitionsOf(spec.variables ?? []);
  const compiled = (spec.mutations ?? []).map(({ jsonPatch, applyConfiguration }) =>
    compileMutation((jsonPatch ?? applyConfiguration)?.expression ?? ''),
  );
  return (facts: RequestFacts & { readonly mutation: number }): Outcome => {
    const evaluate = compiled[facts.mutation];
    invariant(evaluate !== undefined, 'the policy has the mutation', { index: facts.mutation });
    return evaluate(define(bindFacts(facts)));
  };
}

/**
 * Evaluates a policy's `variables`. Each may use those before it; one whose expression fails is
 * absent.
 */
function definitionsOf(variables: readonly Variable[]) {
  const compiled = variables.map(({ name, expression }) => {
    return { name, evaluate: compileExpression(expression) };
  });
  return (facts: BoundFacts): BoundFacts => {
    const values = new Map<string, unknown>();
    const withVariables = { ...facts, variables: values };
    for (const { name, evaluate } of compiled) {
      const outcome = evaluate(withVariables);
      if (outcome.kind === 'value') values.set(name, outcome.value);
    }
    return withVariables;
  };
}

function messageFor({ expression, message = '' }: Validation, made: Outcome | undefined): string {
  const text = made?.kind === 'value' && typeof made.value === 'string' ? made.value.trim() : '';
  if (text !== '' && !/[\n\r]/.test(text)) return text;
  return message.trim() === '' ? `failed expression: ${expression.trim()}` : message.trim();
}
