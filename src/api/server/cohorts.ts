/**
 * Lets the writes of one turn of the event loop take their steps together. A write runs through
 * more machine code than the processor's caches hold, so one write after another finds none of it
 * there. Writes that resume from one promise alternate at each `await`, and all but the first find
 * the code of a step cached.
 */

import { atTurnEnd } from '../../lib/event-loop/turn-end.ts';

/** A larger cohort gains little, and its steps would use up each other's time budgets. */
const MEMBERS_MAX = 16;

/** One per server. */
export class Cohorts {
  #forming: PromiseWithResolvers<void> | undefined;
  #members = 0;

  /**
   * Resolves when the cohort is full or the turn ends. Nobody waits for a later turn: that would be
   * a queue in front of flow control.
   */
  join(): Promise<void> {
    if (this.#forming === undefined) {
      this.#forming = Promise.withResolvers();
      atTurnEnd(this.#release);
    }
    const { promise } = this.#forming;
    if (++this.#members === MEMBERS_MAX) this.#release();
    return promise;
  }

  readonly #release = (): void => {
    this.#forming?.resolve();
    this.#forming = undefined;
    this.#members = 0;
  };
}
