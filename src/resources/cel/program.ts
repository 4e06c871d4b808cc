/** The entry to CEL: validates a new expression, or compiles a stored one. */

import { spend } from '../../lib/event-loop/work-budget.ts';
import { type Checked, check, type Environment } from './checker.ts';
import { estimateCost } from './estimate.ts';
import { literalIssues } from './literals.ts';
import { type Metered, metered } from './meter.ts';
import { plan } from './planner.ts';
import type { Step, Variables } from './steps.ts';
import { parse } from './syntax/parser.ts';
import { FatalIssue, ISSUES_MAX, type Issue, issuesText, NOWHERE } from './syntax/tree.ts';
import type { Type } from './types.ts';
import { fail, sizeOf } from './values.ts';

export type { Environment } from './checker.ts';
export { BOOL, INT, STRING } from './types.ts';
export type { Value } from './values.ts';

export type Analysis =
  | { readonly issues: string }
  | {
      readonly issues?: undefined;
      readonly type: Type;
      /** The variables that the expression names. */
      readonly globals: readonly string[];
      /** The error of a constant conversion or pattern: upstream's "instantiation failed". */
      readonly constantError: string | undefined;
      /** The worst-case cost, if variables have the sizes that `root` declares. */
      estimate(root: Type): number;
    };

export type Program = {
  /** The variables that the expression names. */
  readonly globals: readonly string[];
  /** False for an expression with type errors, which only an earlier release can have stored. */
  readonly isWellTyped: boolean;
  /** Evaluates the expression within the cost limit. Throws only if the work budget is exceeded. */
  run(variables: Variables): Metered;
};

/** Upstream's limits. */
const CODE_POINTS_MAX = 100_000;
const MESSAGE_LENGTH_MAX = 5 * 1024;
/** The work that parsing charges to the event loop's work budget. */
const STEPS_PER_EXPRESSION = 200;
const STEPS_PER_CHARACTER = 20;

/** Checks an expression as Kubernetes checks a new one. */
export function analyze(source: string, environment: Environment): Analysis {
  const size = sizeOf(source);
  if (size > CODE_POINTS_MAX) {
    const message = `expression code point size exceeds limit: size: ${size}, limit ${CODE_POINTS_MAX}`;
    return { issues: issuesText('', [{ at: NOWHERE, message }]) };
  }
  const { checked, issues: found } = parseAndCheck(source, environment);
  const issues = checked === undefined || found.length > 0 ? found : literalIssues(checked);
  if (checked === undefined || issues.length > 0) {
    spend(Math.min(issues.length, ISSUES_MAX) * source.length);
    return { issues: issuesText(source, issues) };
  }
  return {
    type: checked.typeOf(checked.root),
    globals: [...checked.globals.values()],
    constantError: plan(checked).errors[0],
    estimate: (root) => estimateCost(checked, root),
  };
}

/**
 * Compiles a stored expression. Earlier releases accepted more than Kubernetes does, so it may use
 * every extension, and type errors are left to the evaluation.
 */
export function compile(source: string, environment: Environment): Program {
  const extensions = ['bindings', 'jsonpatch', 'legacy'] as const;
  const { checked, issues } = parseAndCheck(source, { ...environment, extensions });
  const step = checked === undefined ? failing(issuesText(source, issues)) : plan(checked).step;
  return {
    globals: [...new Set(checked?.globals.values())],
    isWellTyped: issues.length === 0,
    run: (variables) => metered(() => step({ variables, slots: [] })),
  };
}

/** The value of a `messageExpression`, if it is one line of text and not too long. */
export function usableMessage(value: unknown): string | undefined {
  const text = typeof value === 'string' ? value.trim() : '';
  return text === '' || text.length > MESSAGE_LENGTH_MAX || /[\r\n]/.test(text) ? undefined : text;
}

function parseAndCheck(
  source: string,
  environment: Environment,
): { checked?: Checked; issues: Issue[] } {
  spend(STEPS_PER_EXPRESSION + source.length * STEPS_PER_CHARACTER);
  const issues: Issue[] = [];
  try {
    const root = parse(source, environment.extensions ?? [], issues);
    return issues.length > 0 ? { issues } : { checked: check(root, environment, issues), issues };
  } catch (error) {
    if (!(error instanceof FatalIssue)) throw error;
    return { issues: [...issues, error] };
  }
}

function failing(issues: string): Step {
  return () => fail(`compilation failed: ${issues}`);
}
