/** Finds the objects whose repair a program undoes at once. Each round costs writes, or even pods. */

import type { Clock } from '../../../lib/clock.ts';

type Streak = { readonly count: number; readonly atMs: number; readonly wasMissing: boolean };

/** The time between two repairs of such an object. */
const PAUSE_MS = 60_000;
/** A streak ends when a repair holds for this long beyond any pause. */
const QUIET_MS = 10_000;
const STREAK_MAX = 10;

/** Objects are named by kind and name. */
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
