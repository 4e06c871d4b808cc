/**
 * A FIFO semaphore. A slot that is held too long is released while its holder continues, so that one
 * hung call does not delay the others. The option `isKept` can put that release off.
 */

import { abortError } from './async.ts';
import type { Clock, Timer } from './clock.ts';

export type SlotsOptions = {
  /** Maximum concurrency. Default 8. */
  readonly slotsMax?: number;
  /** A slot counts as free after this long. Default 10 s. */
  readonly heldMsMax?: number;
  /**
   * Asked when a slot's time is over. True gives its holder that time again: more work at once would
   * only slow down work that lacks processor time. Default: false.
   */
  readonly isKept?: (() => boolean) | undefined;
};

/**
 * How many slots in a row `runAhead` may take while `run` waits. Without a limit `run` could
 * starve, since work that runs ahead may never stop coming, as with containers that crash at once.
 */
const PASSES_MAX = 4;

export class Slots {
  readonly #clock: Clock;
  readonly #heldMsMax: number;
  readonly #isKept: SlotsOptions['isKept'];
  readonly #waiting = new Set<() => void>();
  readonly #waitingAhead = new Set<() => void>();
  #free: number;
  /** How many slots in a row went to `runAhead` while `run` was waiting. */
  #passes = 0;

  constructor(clock: Clock, options: SlotsOptions = {}) {
    this.#clock = clock;
    this.#free = options.slotsMax ?? 8;
    this.#heldMsMax = options.heldMsMax ?? 10_000;
    this.#isKept = options.isKept;
  }

  /** Runs `work` when a slot is free. Rejects with code aborted when the signal fires while waiting. */
  run<T>(work: () => Promise<T>, signal: AbortSignal): Promise<T> {
    return this.#run(this.#waiting, work, signal);
  }

  /**
   * Like `run`, but with priority, for work that finishes something already begun. While both kinds
   * wait, `run` gets only every fifth slot.
   */
  runAhead<T>(work: () => Promise<T>, signal: AbortSignal): Promise<T> {
    return this.#run(this.#waitingAhead, work, signal);
  }

  async #run<T>(queue: Set<() => void>, work: () => Promise<T>, signal: AbortSignal): Promise<T> {
    await this.#acquire(queue, signal);
    let released = false;
    const release = () => {
      if (released) return;
      released = true;
      timer.cancel();
      this.#release();
    };
    const expire = () => {
      if (this.#isKept?.()) timer = this.#clock.after(this.#heldMsMax, expire);
      else release();
    };
    let timer: Timer = this.#clock.after(this.#heldMsMax, expire);
    try {
      return await work();
    } finally {
      release();
    }
  }

  #acquire(queue: Set<() => void>, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return Promise.reject(abortError(signal));
    if (this.#free > 0) {
      this.#free--;
      return Promise.resolve();
    }
    return new Promise((resolve, reject) => {
      const onAbort = () => {
        queue.delete(proceed);
        reject(abortError(signal));
      };
      const proceed = () => {
        signal.removeEventListener('abort', onAbort);
        resolve();
      };
      signal.addEventListener('abort', onAbort, { once: true });
      queue.add(proceed);
    });
  }

  /** Hands the slot to the first waiter. */
  #release(): void {
    const isAhead = this.#waitingAhead.size > 0 && this.#passes < PASSES_MAX;
    this.#passes = isAhead && this.#waiting.size > 0 ? this.#passes + 1 : 0;
    const queue = isAhead || this.#waiting.size === 0 ? this.#waitingAhead : this.#waiting;
    const [next] = queue;
    if (next === undefined) {
      this.#free++;
      return;
    }
    queue.delete(next);
    next();
  }
}
