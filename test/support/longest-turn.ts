/**
 * The longest turn of the event loop during some work. Tests assert on its operations, which a slow
 * or busy machine can only lower, since it uses up time budgets sooner. `scripts/bench stalls` runs the
 * same files with SKEIN_BENCH_STALLS set: then they report CPU time, and the benchmark checks it.
 */

import type { Test } from 'tap';
import { TimeBudget } from '../../src/lib/event-loop/time-budget.ts';
import { type Counter, countOperations } from './operations.ts';

export type Workload = {
  /** Its name in assertions and in the benchmark. */
  readonly what: string;
  /** For one turn. Default: OPERATIONS_MAX. */
  readonly operationsMax?: number | undefined;
  /** CPU time of one turn from which on the benchmark fails. Default: the benchmark's. */
  readonly limitMs?: number;
};

/** What a file tells the benchmark, in JSON after `# turn `. */
export type TimedTurn = Workload & { readonly longestMs: number };

/** The largest legal objects take two thirds of this to parse, merge or encode. */
const OPERATIONS_MAX = 1_500_000;
const SLICE_OPERATIONS = 25_000;
const IS_TIMED = process.env['SKEIN_BENCH_STALLS'] !== undefined;

/** Runs `work`, and fails `t` if too much is done in one turn of the event loop until it has settled. */
export async function measureTurns<T>(
  t: Test,
  workload: Workload,
  work: () => Promise<T>,
): Promise<T> {
  const { what, operationsMax = OPERATIONS_MAX } = workload;
  const { result, longest } = await longestTurn(IS_TIMED ? CPU_MS : countOperations(), work);
  if (IS_TIMED) t.comment(`turn ${JSON.stringify({ ...workload, longestMs: longest })}`);
  else
    t.ok(longest <= operationsMax, `${what}: ${longest} operations in a turn`, { operationsMax });
  return result;
}

const CPU_MS: Counter = {
  read: () => {
    const { user, system } = process.threadCpuUsage();
    return (user + system) / 1000;
  },
  stop: () => {},
};

async function longestTurn<T>(
  counter: Counter,
  work: () => Promise<T>,
): Promise<{ readonly result: T; readonly longest: number }> {
  let longest = 0;
  let last = counter.read();
  // An unreferenced immediate runs once in every turn and never wakes the loop.
  const onTurn = (): void => {
    const now = counter.read();
    longest = Math.max(longest, now - last);
    last = now;
    next = setImmediate(onTurn).unref();
  };
  let next = setImmediate(onTurn).unref();
  const isSpent = Object.getOwnPropertyDescriptor(TimeBudget.prototype, 'isSpent') ?? {};
  // A fast machine would do more in a slice than others: so slices end by the count, too.
  Object.defineProperty(TimeBudget.prototype, 'isSpent', {
    get(this: TimeBudget): boolean {
      return isSpent.get?.call(this) || (!IS_TIMED && counter.read() - last > SLICE_OPERATIONS);
    },
  });
  try {
    return { result: await work(), longest: Math.max(longest, counter.read() - last) };
  } finally {
    clearImmediate(next);
    Object.defineProperty(TimeBudget.prototype, 'isSpent', isSpent);
    counter.stop();
  }
}
