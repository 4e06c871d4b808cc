/**
 * Counts down durations that are stored in objects. It uses monotonic time, so a jump of the wall
 * clock cannot shorten a duration.
 */

import type { Clock } from '../../src/lib/clock.ts';

export type CountdownStep =
  | { readonly kind: 'wait'; readonly afterMs: number }
  | { readonly kind: 'store'; readonly remainingMs: number }
  | { readonly kind: 'expired' };

/**
 * How often the remaining time is stored. A restart forgets the time that has passed since the last
 * write, so it prolongs a duration by at most this interval.
 */
const STORE_INTERVAL_MS = 3_600_000;

export class Countdown {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** Each stored value, and when it was first seen. */
  readonly #seen = new Map<string, { readonly remainingMs: number; readonly atMs: number }>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** What to do about `name`, whose stored value is `remainingMs`. Ask again after storing. */
  next(name: string, remainingMs: number): CountdownStep {
    const nowMs = this.#clock.monotonicMs();
    const seen = this.#seen.get(name);
    const atMs = seen?.remainingMs === remainingMs ? seen.atMs : nowMs;
    this.#seen.set(name, { remainingMs, atMs });
    const passedMs = Math.floor(nowMs - atMs);
    if (passedMs >= remainingMs) return { kind: 'expired' };
    if (passedMs >= STORE_INTERVAL_MS)
      return { kind: 'store', remainingMs: remainingMs - passedMs };
    return {
      kind: 'wait',
      afterMs: Math.ceil(Math.min(remainingMs, STORE_INTERVAL_MS) - passedMs),
    };
  }

  forget(name: string): void {
    this.#seen.delete(name);
  }
}
