/**
 * Measures the cost of an evaluation, in upstream's units. Exceeding the cost limit fails the
 * evaluation. The work budget (lib/event-loop/work-budget.ts) is separate: it only decides whether
 * the evaluation runs on the event loop or in a worker thread.
 */

import { withoutStack } from '../../lib/errors.ts';
import { spend } from '../../lib/event-loop/work-budget.ts';
import { Failure, fail, type Value } from './values.ts';

export type Metered = { readonly cost: number } & (
  | { readonly value: Value; readonly error?: undefined }
  | { readonly value?: undefined; readonly error: string }
);

/** The cost of creating a value. */
export const CREATION_COST = { list: 10, map: 30, message: 40 } as const;
/**
 * Upstream's cost limits: for one expression, and for all expressions of a custom resource or
 * policy together.
 */
export const EXPRESSION_COST_MAX = 1_000_000;
export const TOTAL_COST_MAX = 10_000_000;
/** The error messages for exceeding `EXPRESSION_COST_MAX` and `TOTAL_COST_MAX`. */
export const COST_EXCEEDED = 'operation cancelled: actual cost limit exceeded';
export const TOTAL_EXCEEDED =
  'validation failed due to running out of cost budget, no further validation rules will be run';

/**
 * The maximum length of a string or list. Calls with a low cost can double a value again and again,
 * and V8 aborts the process if an array gets too large.
 */
const SIZE_MAX = 4 * 1024 * 1024;
/** Thrown at the cost limit. It is not a Failure, because `||` and `all` can absorb those. */
const STOP = withoutStack(new Error(COST_EXCEEDED));

/** The cost of the running evaluation so far. */
let cost = 0;

/** Runs an evaluation and measures its cost. A nested evaluation has its own cost limit. */
export function metered(evaluate: () => Value): Metered {
  const outer = cost;
  cost = 0;
  try {
    const value = evaluate();
    return { cost, value };
  } catch (error) {
    if (error === STOP) return { cost, error: COST_EXCEEDED };
    if (error instanceof Failure || error instanceof RangeError)
      return { cost, error: error.message };
    throw error;
  } finally {
    cost = outer;
  }
}

/** Adds to the cost, and ends the evaluation beyond the limit. */
export function charge(units: number): void {
  cost += units;
  if (cost > EXPRESSION_COST_MAX) throw STOP;
}

/**
 * Call this before building a string or list of `size` characters or items. Charges the work
 * budget, and throws Failure if `size` exceeds `SIZE_MAX`.
 */
export function allocate(size: number): void {
  if (size > SIZE_MAX) fail(`a string or list may not be longer than ${SIZE_MAX}`);
  spend(size / 4);
}
