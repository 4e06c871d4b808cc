/**
 * The cost of an evaluation, in upstream's units. The cost limit decides a result; the work budget
 * (lib/event-loop/work-budget.ts) only decides the thread.
 */

import { spend } from '../../lib/event-loop/work-budget.ts';
import { Failure, fail, type Value } from './values.ts';

export type Metered = { readonly cost: number } & (
  | { readonly value: Value; readonly error?: undefined }
  | { readonly value?: undefined; readonly error: string }
);

/** The cost of creating a value. */
export const CREATION_COST = { list: 10, map: 30, message: 40 } as const;
/** Upstream's limits: for one expression, and for all of a custom resource or a policy. */
export const EXPRESSION_COST_MAX = 1_000_000;
export const TOTAL_COST_MAX = 10_000_000;
/** The errors beyond them. */
export const COST_EXCEEDED = 'operation cancelled: actual cost limit exceeded';
export const TOTAL_EXCEEDED =
  'validation failed due to running out of cost budget, no further validation rules will be run';

/** Cheap calls can double a value again and again, and V8 ends the process at huge arrays. */
const SIZE_MAX = 4 * 1024 * 1024;
/** It is no Failure, so that `||` and `all` do not absorb it. */
const STOP = new Error(COST_EXCEEDED);

/** Of the running evaluation. */
let cost = 0;

/** Runs an evaluation. One inside another has a limit of its own. */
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

/** Announces a new string or list of `size` characters or items. Throws Failure if it is huge. */
export function allocate(size: number): void {
  if (size > SIZE_MAX) fail(`a string or list may not be longer than ${SIZE_MAX}`);
  spend(size / 4);
}
