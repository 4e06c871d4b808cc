/** The objects of a Bundle or chart that were repaired lately. */

import type { Clock } from '../../lib/clock.ts';

export const DRIFT_MAX = 3;
export const DRIFT_CHARACTERS_MAX = 128;
const SHOWN_MS = 3_600_000;

/**
 * The list has neither times nor counts, so that repeated repairs in a fight with another writer do
 * not change it, and cause no new reports.
 */
export class DriftList {
  readonly #clock: Clock;
  #names: readonly string[] = [];
  #endMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get names(): readonly string[] {
    return this.leftMs > 0 ? this.#names : [];
  }

  /** The time until the list becomes empty. */
  get leftMs(): number {
    return this.#endMs - this.#clock.monotonicMs();
  }

  add(repaired: readonly string[]): void {
    if (repaired.length === 0) return;
    const names = repaired.map((name) => name.slice(0, DRIFT_CHARACTERS_MAX).toWellFormed());
    this.#names = [...new Set([...this.names, ...names])].slice(0, DRIFT_MAX);
    this.#endMs = this.#clock.monotonicMs() + SHOWN_MS;
  }
}
