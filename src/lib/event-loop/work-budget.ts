/**
 * A budget for synchronous work whose size a user controls: schemas, patterns, CEL. The work
 * announces its steps with `spend`; under `withinBudget` it is abandoned when it gets too long, and
 * the caller repeats it in a worker thread. So the work must have no effects but on caches.
 */

import { withoutStack } from '../errors.ts';

export type Attempt<T> =
  | { readonly kind: 'done'; readonly value: T }
  /** The time is over. With warm caches, another attempt may succeed. */
  | { readonly kind: 'out-of-time' }
  /** One operation that cannot be interrupted might take longer than the whole budget. */
  | { readonly kind: 'too-large' };

type Budget = {
  readonly isTimeOver: () => boolean;
  readonly operationStepsMax: number;
  stepsUntilCheck: number;
  exceeded?: 'out-of-time' | 'too-large';
};

/** The largest single operation that may run. A step is about 50 ns, so this is about 15 ms. */
const OPERATION_STEPS_MAX = 300_000;
/** Reading the time costs as much as twenty steps. */
const STEPS_PER_CHECK = 1_000;
/** Allocated once, since work that catches the error may have it thrown many times. */
const EXCEEDED = withoutStack(new Error('the budget on the event loop is exceeded'));

/** The budget of the work that is running. Nested work has a budget of its own. */
let running: Budget | undefined;

/**
 * Runs `work` until `isTimeOver`. Once the budget is exceeded, the work's result or error is
 * discarded, so it may catch what `spend` throws. Otherwise rethrows its errors.
 */
export function withinBudget<T>(
  work: () => T,
  isTimeOver: () => boolean,
  operationStepsMax = OPERATION_STEPS_MAX,
): Attempt<T> {
  const budget: Budget = { isTimeOver, operationStepsMax, stepsUntilCheck: STEPS_PER_CHECK };
  const outer = running;
  running = budget;
  try {
    const value = work();
    if (budget.exceeded === undefined) return { kind: 'done', value };
  } catch (error) {
    if (budget.exceeded === undefined) throw error;
  } finally {
    running = outer;
  }
  return { kind: budget.exceeded };
}

/** Announces an operation of at most `steps`. Returns false if it must not run. */
function maySpend(steps: number): boolean {
  if (running === undefined) return true;
  running.stepsUntilCheck -= steps;
  if (running.stepsUntilCheck > 0) return true;
  if (steps > running.operationStepsMax) running.exceeded ??= 'too-large';
  else if (running.exceeded === undefined && running.isTimeOver()) running.exceeded = 'out-of-time';
  if (running.exceeded !== undefined) return false;
  running.stepsUntilCheck = STEPS_PER_CHECK;
  return true;
}

/** As `maySpend`, but throws if the operation must not run. */
export function spend(steps: number): void {
  if (!maySpend(steps)) throw EXCEEDED;
}
