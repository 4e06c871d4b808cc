/**
 * A fair mutex per key: holders of one key run one at a time, in order of arrival. For optimistic
 * updates of one object, where all losers of a race would have to retry.
 */

import { abortableWait } from './async.ts';

export class KeyedMutex {
  /** Per key, the promise of the last waiter's release. */
  readonly #last = new Map<string, Promise<void>>();

  /** The number of keys that are locked. */
  get size(): number {
    return this.#last.size;
  }

  /**
   * Resolves with the release function once the caller holds the lock; it must be called, or all
   * others wait for ever. Rejects with code aborted when the signal fires first.
   */
  async take(key: string, signal?: AbortSignal): Promise<() => void> {
    const before = this.#last.get(key);
    const { promise, resolve } = Promise.withResolvers<void>();
    const mine = before === undefined ? promise : before.then(() => promise);
    this.#last.set(key, mine);
    const end = (): void => {
      if (this.#last.get(key) === mine) this.#last.delete(key);
      resolve();
    };
    if (before === undefined) return end;
    try {
      await abortableWait(before, signal);
    } catch (error) {
      // Give up this place in the queue. Later waiters still wait for the earlier ones.
      resolve();
      void mine.then(end);
      throw error;
    }
    return end;
  }
}
