/** Measures for how long something has been true without a break, in monotonic time. */

import type { Clock } from '../../lib/clock.ts';

export class Stopwatch {
  readonly #clock: Clock;
  #startMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Returns how long `isTrue` has held, or 0 if it is false. If it has only now become true, it
   * counts as having held for `earlierMs` already.
   */
  elapsedMs(isTrue: boolean, earlierMs = 0): number {
    const nowMs = this.#clock.monotonicMs();
    this.#startMs = isTrue ? (this.#startMs ?? nowMs - earlierMs) : undefined;
    return Math.round(nowMs - (this.#startMs ?? nowMs));
  }

  reset(): void {
    this.#startMs = undefined;
  }
}
