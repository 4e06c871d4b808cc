/**
 * Detects objects whose repair another program undoes at once, so that their repairs can be slowed
 * down. Each round of such a fight costs writes, or even new pods.
 */

import type { Clock } from '../../../lib/clock.ts';

type Streak = { readonly count: number; readonly atMs: number; readonly wasMissing: boolean };

/** The pause between two repairs of an object whose streak has reached STREAK_MAX. */
const PAUSE_MS = 60_000;
/** A streak ends if the object needs no repair for this long, not counting the pause. */
const QUIET_MS = 10_000;
const STREAK_MAX = 10;

/** Counts each object's repairs in a row. An object is identified by `title`: kind and name. */
export class Fights {
  readonly #clock: Clock;
  readonly #streaks = new Map<string, Streak>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The objects that must not be repaired now. */
  get paused(): { title: string; wasMissing: boolean; leftMs: number }[] {
    return [...this.#streaks]
      .map(([title, streak]) => ({
        title,
        wasMissing: streak.wasMissing,
        leftMs: this.#leftMs(streak),
      }))
      .filter(({ leftMs }) => leftMs > 0);
  }

  noteRepair(title: string, { wasMissing }: { wasMissing: boolean }): void {
    const last = this.#streaks.get(title);
    const count = last && this.#leftMs(last) > -QUIET_MS ? last.count + 1 : 1;
    this.#streaks.set(title, { count, wasMissing, atMs: this.#clock.monotonicMs() });
  }

  #leftMs({ count, atMs }: Streak): number {
    return atMs + (count < STREAK_MAX ? 0 : PAUSE_MS) - this.#clock.monotonicMs();
  }
}
