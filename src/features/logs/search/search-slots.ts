/** Limits how many searches run at once, and for how long. */

import type { Clock } from '../../../lib/clock.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { SEARCH_MS_MAX } from '../protocol/node-search.ts';

/** `signal` fires when the search has to end. */
export type SearchSlot = { readonly signal: AbortSignal; release(): void };

const SEARCHES_MAX = 12;
/** The limit for one namespace, so that its users cannot take all slots. */
const OF_ONE_MAX = 4;

export class SearchSlots {
  readonly #clock: Clock;
  readonly #taken = new Set<{ readonly holder: string }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `holder` is the namespace. Throws overloaded. The slot is free again once its signal has fired. */
  take(holder: string, outer: AbortSignal): SearchSlot {
    const own = [...this.#taken].filter((one) => one.holder === holder).length;
    if (own >= OF_ONE_MAX || this.#taken.size >= SEARCHES_MAX) {
      const running =
        own >= OF_ONE_MAX ? `${own} searches of ${holder}` : `${SEARCHES_MAX} searches`;
      throw new SkeinError('overloaded', `${running} are running; try again when one has ended`);
    }
    outer.throwIfAborted();
    const slot = { holder };
    this.#taken.add(slot);
    const ending = new AbortController();
    const signal = AbortSignal.any([outer, ending.signal]);
    const timer = this.#clock.after(SEARCH_MS_MAX, () => {
      const problem = `the search did not end within ${SEARCH_MS_MAX / 60_000} minutes`;
      ending.abort(new SkeinError('deadline-exceeded', `${problem}; ask for less`));
    });
    signal.addEventListener('abort', () => {
      timer.cancel();
      this.#taken.delete(slot);
    });
    return { signal, release: () => ending.abort() };
  }
}
