/**
 * Divides long computations into slices of a few milliseconds, between which the event loop runs.
 */

import type { Clock } from '../clock.ts';

/** A computation that may be interrupted at each `yield`. */
export type Steps<T> = Generator<void, T>;

/** Longest slice, as far as its steps are short. */
const SLICE_MS = 4;
/** A slice that one step has made this long has its turn of the event loop to itself. */
const OVERRUN_MS = 16;
const ITEMS_PER_STEP = 256;

type Turning = Pick<Clock, 'monotonicMs' | 'soon'>;

/**
 * Runs a generator to its end and resolves with its return value; each `yield` marks a point where
 * it may be interrupted.
 */
export async function runYielding<T>(steps: Steps<T>, clock: Turning): Promise<T> {
  const timeBudget = new TimeBudget(clock);
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
    if (timeBudget.isSpent) await timeBudget.yieldNow();
  }
}

/** Runs a generator to its end without a pause: for small inputs, and callers that cannot wait. */
export function atOnce<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

/** Reads a lazy iterable, with a step for each item, and returns those that `keeps` accepts. */
export function* collect<T>(all: Iterable<T>, keeps = (_item: T) => true): Steps<T[]> {
  const kept: T[] = [];
  for (const item of all) {
    if (keeps(item)) kept.push(item);
    yield;
  }
  return kept;
}

let items = 0;

/**
 * Counts an item that costs less than a `yield`; true when one is due. All callers share the count,
 * so that many short loops of a recursive traversal add up.
 */
export function endsStep(): boolean {
  items = (items + 1) % ITEMS_PER_STEP;
  return items === 0;
}

/** The time that an asynchronous function may run before it yields. Several may share an instance: they pause together. */
export class TimeBudget {
  readonly #clock: Turning;
  #begunMs: number;
  #yielding: Promise<void> | undefined;

  constructor(clock: Turning) {
    this.#clock = clock;
    this.#begunMs = clock.monotonicMs();
  }

  /**
   * True when a `yieldNow` is due. Checked after each step: an `await` without need would cost more
   * than most steps.
   */
  get isSpent(): boolean {
    return this.#clock.monotonicMs() - this.#begunMs >= SLICE_MS;
  }

  /** Resolves after the event loop has run. */
  yieldNow(): Promise<void> {
    this.#yielding ??= new Promise((resolve) => {
      const resume = (): void => {
        this.#yielding = undefined;
        this.#begunMs = this.#clock.monotonicMs();
        resolve();
      };
      // Called from an I/O callback, `soon` runs before any timer or new I/O.
      const isOverrun = this.#clock.monotonicMs() - this.#begunMs >= OVERRUN_MS;
      this.#clock.soon(isOverrun ? () => this.#clock.soon(resume) : resume);
    });
    return this.#yielding;
  }
}
