/**
 * Groups the writes of one turn of the event loop into a cohort that goes through the steps of a
 * write together. A write runs more machine code than the processor's caches hold, so writes that
 * run one after another never find their code cached. Writes that resume from the same promise
 * alternate at each `await`, so all but the first find the code of a step in the cache.
 */

import { atTurnEnd } from '../../lib/event-loop/turn-end.ts';

/**
 * Maximum of writes in a cohort. A larger cohort gains little, and each write's time budget would
 * be used up by the steps of the other writes.
 */
const MEMBERS_MAX = 16;

/** One per server. */
export class Cohorts {
  #forming: PromiseWithResolvers<void> | undefined;
  #members = 0;
  /** The writes between `join` and `leave`. */
  #writes = 0;
  /** True if the latest write found no other in progress. */
  #wasAlone = true;

  /**
   * Resolves when the cohort is full or the current turn of the event loop ends. A write never
   * waits for a later turn, because that would form a queue in front of flow control.
   *
   * Returns undefined while writes come one at a time, since waiting would cost each of them a turn
   * of the event loop. The previous write must have been alone too. Clients whose writes were
   * answered together send their next ones together, and the first of those would otherwise get a
   * round of Raft to itself.
   */
  join(): Promise<void> | undefined {
    const wasAlone = this.#wasAlone;
    this.#wasAlone = ++this.#writes === 1;
    if (wasAlone && this.#wasAlone) return undefined;
    if (this.#forming === undefined) {
      this.#forming = Promise.withResolvers();
      atTurnEnd(this.#release);
    }
    const { promise } = this.#forming;
    if (++this.#members === MEMBERS_MAX) this.#release();
    return promise;
  }

  /** Must follow each `join`, when the write has ended. */
  leave(): void {
    this.#writes--;
  }

  readonly #release = (): void => {
    this.#forming?.resolve();
    this.#forming = undefined;
    this.#members = 0;
  };
}
