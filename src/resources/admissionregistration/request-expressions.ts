/**
 * CEL expressions about a write, for `matchConditions` of webhooks and for admission policies:
 * `object`, `oldObject` and `request` are those of the AdmissionReview. Policies have more
 * variables.
 */

import { spend } from '../../lib/event-loop/work-budget.ts';
import { fromJson, JsonMap, toJson } from '../cel/json.ts';
import {
  type AskPermission,
  authorizerVariables,
  type ResourceAsked,
} from '../cel/library/authorizer.ts';
import { TOTAL_COST_MAX, TOTAL_EXCEEDED } from '../cel/meter.ts';
import { compile, type Program } from '../cel/program.ts';
import { attempt, Failure, fail, type Value } from '../cel/values.ts';
import type { MatchCondition, Variable } from '../generated/kinds.ts';
import { STORED_ENVIRONMENT } from './expression-scope.ts';

/** The variables of expressions, as plain JSON. */
export type RequestFacts = {
  readonly object: unknown;
  readonly oldObject: unknown;
  /** The `request` of the AdmissionReview, without its objects. */
  readonly request: Readonly<Record<string, unknown>>;
  /** Checks permissions for `authorizer`. Default: everything is denied. */
  readonly ask?: AskPermission;
  /** The policy's parameter resource. */
  readonly params?: unknown;
  readonly namespaceObject?: unknown;
};

/** Variables as CEL values, and the remaining cost budget for the expressions that read them. */
export type BoundFacts = { readonly values: ReadonlyMap<string, Value>; costLeft: number };

/** The result of an expression. */
export type Outcome<T = unknown> =
  | { readonly kind: 'value'; readonly value: T }
  | { readonly kind: 'failed'; readonly why: string };

/** The result of match conditions. */
export type Verdict =
  | { readonly kind: 'met' }
  | { readonly kind: 'unmet' }
  /** No condition is false, and at least one could not be evaluated. */
  | { readonly kind: 'failed'; readonly why: string };

const NAMES = ['object', 'oldObject', 'request', 'params', 'namespaceObject'] as const;
/** Upstream's limit for all match conditions of a webhook or policy. */
const CONDITIONS_COST_MAX = 2_500_000;
/** The fixed work that each evaluation charges to the event loop's work budget. */
const STEPS_PER_EXPRESSION = 200;

const nobodyMay: AskPermission = () => ({ allowed: false, reason: '' });

/** Binds the variables for match conditions. */
export function bindFacts(facts: RequestFacts): BoundFacts {
  const { ask = nobodyMay, request } = facts;
  const { group = '', resource = '' } = { ...(request['resource'] as Partial<ResourceAsked>) };
  const text = (name: string) => String(request[name] ?? '');
  const place = {
    subresource: text('subResource'),
    namespace: text('namespace'),
    name: text('name'),
  };
  const values = new Map(Object.entries(authorizerVariables(ask, { group, resource, ...place })));
  for (const name of NAMES) values.set(name, fromJson(facts[name]));
  return { values, costLeft: CONDITIONS_COST_MAX };
}

/**
 * Compiles a policy's `variables` to a function that adds them to facts, with a new cost budget.
 * Each is evaluated when it is first read.
 */
export function compileVariables(
  variables: readonly Variable[],
): (facts: BoundFacts) => BoundFacts {
  const compiled = Object.fromEntries(
    variables.map(({ name, expression }) => [name, compileExpression(expression)]),
  );
  return ({ values }) => {
    const outcomes = new Map<string, Outcome<Value>>();
    const read = (evaluate: unknown, name: string): Value => {
      let outcome = outcomes.get(name);
      if (outcome === undefined) {
        // Through `dyn(variables)`, a variable can reach itself.
        outcomes.set(name, { kind: 'failed', why: 'it depends on itself' });
        outcome = (evaluate as ReturnType<typeof compileExpression>)(facts);
        outcomes.set(name, outcome);
      }
      if (outcome.kind === 'value') return outcome.value;
      return fail(`composited variable "${name}" fails to evaluate: ${outcome.why}`);
    };
    const facts = {
      values: new Map(values).set('variables', new JsonMap(compiled, read)),
      costLeft: TOTAL_COST_MAX,
    };
    return facts;
  };
}

/** Compiles a stored expression, at its first use. */
export function compileExpression(expression: string): (facts: BoundFacts) => Outcome<Value> {
  let program: Program | undefined;
  return (facts) => {
    if (facts.costLeft < 0) return { kind: 'failed', why: TOTAL_EXCEEDED };
    spend(STEPS_PER_EXPRESSION);
    program ??= compile(expression, STORED_ENVIRONMENT);
    const { cost, value, error } = program.run(facts.values);
    facts.costLeft -= cost;
    if (facts.costLeft < 0) return { kind: 'failed', why: TOTAL_EXCEEDED };
    return error === undefined ? { kind: 'value', value } : { kind: 'failed', why: error };
  };
}

/**
 * Compiles the expression of a mutation. Its value is JSON: a JSON patch, or an apply configuration
 * to merge.
 */
export function compileMutation(expression: string): (facts: BoundFacts) => Outcome {
  const evaluate = compileExpression(expression);
  return (facts) => {
    const outcome = evaluate(facts);
    if (outcome.kind === 'failed') return outcome;
    const value = attempt(toJson, outcome.value);
    return value instanceof Failure
      ? { kind: 'failed', why: value.message }
      : { kind: 'value', value };
  };
}

/** Compiles `matchConditions`: one that is false decides, even if others fail to evaluate. */
export function compileConditions(
  conditions: readonly MatchCondition[],
): (facts: BoundFacts) => Verdict {
  const compiled = conditions.map(({ name, expression }) => {
    return { name, evaluate: compileExpression(expression) };
  });
  return (facts) => {
    let why: string | undefined;
    for (const { name, evaluate } of compiled) {
      const outcome = evaluate(facts);
      if (outcome.kind === 'value' && outcome.value === true) continue;
      if (outcome.kind === 'value' && outcome.value === false) return { kind: 'unmet' };
      const fault = outcome.kind === 'failed' ? outcome.why : 'it is neither true nor false';
      why ??= `match condition "${name}": ${fault}`;
    }
    return why === undefined ? { kind: 'met' } : { kind: 'failed', why };
  };
}
