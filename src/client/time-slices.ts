/**
 * Yields to the event loop during long work. Steps that only await promises run within one turn of
 * the event loop: a thousand short ones delay requests, timers and heartbeats like one long one. So
 * code with many steps checks `isSpent` before each. All users of a clock share its slices, because
 * they share its event loop: reconcilers have one set, and readers (informers that pass through
 * stored objects) another, so that reconciling does not wait for such passes.
 */

import type { Clock } from '../lib/clock.ts';
import type { Steps } from '../lib/event-loop/time-budget.ts';

/** How long all reconcilers, or all readers together, run before the event loop continues. */
const SLICE_MS = 4;

type Waiting = { readonly used: number; readonly wake: () => void };

export class TimeSlices {
  static readonly #reconcilers = new WeakMap<Clock, TimeSlices>();
  static readonly #readers = new WeakMap<Clock, TimeSlices>();
  readonly #clock: Clock;
  #endMs: number | undefined;
  #waiting: Waiting[] = [];

  private constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the slices of reconcilers on `clock`. */
  static ofReconcilers(clock: Clock): TimeSlices {
    return TimeSlices.#of(clock, TimeSlices.#reconcilers);
  }

  /** Returns the slices of readers on `clock`. */
  static ofReaders(clock: Clock): TimeSlices {
    return TimeSlices.#of(clock, TimeSlices.#readers);
  }

  static #of(clock: Clock, shared: WeakMap<Clock, TimeSlices>): TimeSlices {
    let timeBudget = shared.get(clock);
    if (timeBudget === undefined) {
      timeBudget = new TimeSlices(clock);
      shared.set(clock, timeBudget);
    }
    return timeBudget;
  }

  /** True when this turn has no time for another step. */
  get isSpent(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (this.#endMs !== undefined) return nowMs >= this.#endMs;
    this.#endMs = nowMs + SLICE_MS;
    this.#clock.soon(() => this.#next());
    return false;
  }

  /**
   * Resolves in a later turn of the event loop. The first of several that resume may use up the new
   * slice: check `isSpent` again before the next step. Those that have `used` the fewest slices
   * (default 0) resume first, so that short work does not wait for long work.
   */
  yieldNow(used = 0): Promise<void> {
    return new Promise((wake) => this.#waiting.push({ used, wake }));
  }

  #next(): void {
    this.#endMs = undefined;
    const waiting = this.#waiting.sort((a, b) => a.used - b.used);
    this.#waiting = [];
    for (const { wake } of waiting) wake();
  }
}

/**
 * Runs a long step of a reconciler in the slices that all reconcilers share. Rejects if `signal` has
 * fired during a pause.
 */
export async function inSharedSlices<T>(
  { clock, signal }: { readonly clock: Clock; readonly signal?: AbortSignal },
  steps: Steps<T>,
): Promise<T> {
  const timeBudget = TimeSlices.ofReconcilers(clock);
  for (let used = 0; ; ) {
    const step = steps.next();
    if (step.done) return step.value;
    while (timeBudget.isSpent) {
      await timeBudget.yieldNow(++used);
      signal?.throwIfAborted();
    }
  }
}
