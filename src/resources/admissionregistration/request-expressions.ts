/**
 * CEL expressions about a write, for `matchConditions` of webhooks and for admission policies:
 * `object`, `oldObject` and `request` are those of the AdmissionReview. Policies have more
 * variables.
 */

import { messageOf } from '../../lib/errors.ts';
import { hasBudget, spend } from '../../lib/work-budget.ts';
import {
  type AskPermission,
  AUTHORIZER,
  AuthorizerValue,
  type ResourceAsked,
} from '../cel/authorizer.ts';
import type { CelEnvironment, CelProgram } from '../cel/language.ts';
import { dynamic } from '../cel/language.ts';
import { kubernetesEnvironment } from '../cel/library.ts';
import { messagesToMaps, plainJson } from '../cel/message-literals.ts';
import { instrument, metered } from '../cel/meter.ts';
import { weigh } from '../cel/operations.ts';
import { parseExpression } from '../cel/parse-expression.ts';
import type { MatchCondition } from '../generated/kinds.ts';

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

/** Variables in the form that CEL evaluates, with the policy's `variables`. */
export type BoundFacts = Readonly<Record<string, unknown>>;

/** The result of match conditions. */
export type Outcome =
  | { readonly kind: 'value'; readonly value: unknown }
  | { readonly kind: 'failed'; readonly why: string };

export type Verdict =
  | { readonly kind: 'met' }
  | { readonly kind: 'unmet' }
  /** No condition is false, and at least one could not be evaluated. */
  | { readonly kind: 'failed'; readonly why: string };

const NAMES = ['object', 'oldObject', 'request', 'params', 'namespaceObject', 'variables'];

/** For the budget on the event loop. */
const STEPS_PER_EXPRESSION = 200;

let environment: CelEnvironment | undefined;

function requestEnvironment(): CelEnvironment {
  if (environment === undefined) {
    environment = kubernetesEnvironment().clone();
    for (const name of NAMES) environment.registerVariable(name, 'dyn');
    environment.registerVariable('authorizer', AUTHORIZER);
  }
  return environment;
}

/**
 * Compiles the expression of a mutation. Its value is JSON: a JSON patch, or an apply configuration
 * to merge.
 */
export function compileMutation(expression: string): (facts: BoundFacts) => Outcome {
  let evaluate: ((facts: BoundFacts) => Outcome) | undefined;
  return (facts) => {
    spend(expression.length);
    evaluate ??= compileExpression(messagesToMaps(expression));
    const outcome = evaluate(facts);
    if (outcome.kind === 'failed') return outcome;
    if (hasBudget()) spend(weigh(outcome.value));
    try {
      return { kind: 'value', value: plainJson(outcome.value) };
    } catch (error) {
      return { kind: 'failed', why: messageOf(error) };
    }
  };
}

/** Converts the variables to the form that CEL evaluates. */
export function bindFacts(facts: RequestFacts): BoundFacts {
  const plain = NAMES.map((name) => [name, dynamic(facts[name as keyof RequestFacts] ?? null)]);
  return { ...Object.fromEntries(plain), variables: new Map(), authorizer: authorizerOf(facts) };
}

function authorizerOf({ ask = nobodyMay, request }: RequestFacts): AuthorizerValue {
  const { group = '', resource = '' } = { ...(request['resource'] as Partial<ResourceAsked>) };
  const text = (name: string) => String(request[name] ?? '');
  const place = { namespace: text('namespace'), name: text('name') };
  return new AuthorizerValue(ask, { group, resource, subresource: text('subResource'), ...place });
}

const nobodyMay: AskPermission = () => ({ allowed: false, reason: '' });

/** Compiles an expression that has passed validation. */
export function compileExpression(expression: string): (facts: BoundFacts) => Outcome {
  let program: CelProgram | undefined;
  return (facts) => {
    spend(STEPS_PER_EXPRESSION);
    const { isComplete, value, error } = metered(() => {
      program ??= compileProgram(expression);
      return program(facts);
    });
    if (!isComplete)
      return { kind: 'failed', why: 'operation cancelled: actual cost limit exceeded' };
    return error === undefined
      ? { kind: 'value', value }
      : { kind: 'failed', why: messageOf(error) };
  };
}

function compileProgram(expression: string): CelProgram {
  const program = parseExpression(requestEnvironment(), expression);
  const { valid, error } = program.check();
  if (!valid) throw error;
  return instrument(program);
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
