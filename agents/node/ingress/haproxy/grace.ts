/** Keeps things for a while after their last use, since requests under way may still need them. */

import type { Clock } from '../../../../src/lib/clock.ts';

export class Grace {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  #sinceMs = new Map<string, number>();
  #asked = new Map<string, number>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** True if the last round has kept something. */
  get isKeeping(): boolean {
    return this.#sinceMs.size > 0;
  }

  /** True until `key` has been unused for `graceMs`. Ask in each round in which it is unused. */
  keeps(key: string, graceMs: number): boolean {
    const nowMs = this.#clock.monotonicMs();
    const sinceMs = this.#sinceMs.get(key) ?? nowMs;
    if (nowMs - sinceMs >= graceMs) return false;
    this.#asked.set(key, sinceMs);
    return true;
  }

  /**
   * Forgets the keys that were not passed to `keeps` in this round: they are in use again, or gone.
   */
  endRound(): void {
    this.#sinceMs = this.#asked;
    this.#asked = new Map();
  }
}
