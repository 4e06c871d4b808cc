/**
 * The workqueue of a reconciler. It holds keys, not events, so its length is bounded by the number
 * of objects, and many changes of one object are reconciled once.
 *
 * Guarantees (each has a test): a key is queued at most once; a key that is being processed is
 * never handed out again; a key added meanwhile is processed once more afterwards; keys come out in
 * the order they were added; a delayed add keeps the earliest time; failures of a key delay its
 * requeue exponentially until `forget`.
 */

import { abortError } from '../lib/async.ts';
import { type BackoffOptions, backoffMs } from '../lib/backoff.ts';
import type { Clock, Timer } from '../lib/clock.ts';
import type { Random } from '../lib/random.ts';

export type WorkQueueComponents = {
  readonly clock: Clock;
  readonly random: Random;
  readonly observer?: QueueObserver;
};

/** Follows the keys through a queue, for metrics. */
export interface QueueObserver {
  /** May be called again for a key that still waits. */
  onAdded(key: string): void;
  onRetried(): void;
  onBegun(key: string): void;
  onDone(key: string): void;
  onClosed(): void;
}

/** Backoff of one key's retries. Default 50 ms doubling to 60 s. */
export const RETRY_BACKOFF: Required<BackoffOptions> = {
  initialMs: 50,
  maxMs: 60_000,
  factor: 2,
  jitter: 0.2,
};

/** One in this many keys is taken from the low-priority queue. */
const LATER_EVERY = 8;

type Delayed = { readonly dueMs: number; readonly timer: Timer };
type Waiter = (key: string) => void;

export class WorkQueue {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #observer: QueueObserver | undefined;
  readonly #backoff: BackoffOptions;
  /** Queued keys, in order. A Set keeps insertion order and removes duplicates. */
  readonly #waiting = new Set<string>();
  /** Keys of low priority. */
  readonly #later = new Set<string>();
  #taken = 0;
  readonly #working = new Set<string>();
  /** Keys added while being processed. */
  readonly #again = new Set<string>();
  readonly #delayed = new Map<string, Delayed>();
  readonly #failures = new Map<string, number>();
  readonly #takers = new Set<Waiter>();
  #closed = false;

  constructor(components: WorkQueueComponents, backoff: BackoffOptions = RETRY_BACKOFF) {
    this.#clock = components.clock;
    this.#random = components.random;
    this.#observer = components.observer;
    this.#backoff = backoff;
  }

  /** Number of queued keys, without delayed ones. */
  get depth(): number {
    return this.#waiting.size + this.#later.size + this.#again.size;
  }

  /** True if no key is queued, processed or delayed. */
  get idle(): boolean {
    return this.depth === 0 && this.#working.size === 0 && this.#delayed.size === 0;
  }

  /** Adds `key` now, unless it is queued. Cancels a delayed add of the same key. */
  add(key: string): void {
    if (this.#closed) return;
    this.#observer?.onAdded(key);
    this.#undelay(key);
    if (this.#working.has(key)) {
      this.#again.add(key);
      return;
    }
    this.#later.delete(key);
    if (this.#waiting.has(key)) return;
    if (!this.#handOut(key)) this.#waiting.add(key);
  }

  /** Adds `key` at low priority, as for objects that existed at the start. */
  addLater(key: string): void {
    if (this.#closed || this.#working.has(key) || this.#waiting.has(key)) return;
    this.#observer?.onAdded(key);
    if (!this.#handOut(key)) this.#later.add(key);
  }

  #handOut(key: string): boolean {
    const [taker] = this.#takers;
    if (taker === undefined) return false;
    this.#takers.delete(taker);
    this.#working.add(key);
    taker(key);
    return true;
  }

  /** Adds `key` after `delayMs`; of several delayed adds the earliest counts. */
  addAfter(key: string, delayMs: number): void {
    if (this.#closed) return;
    if (!(delayMs > 0)) {
      this.add(key);
      return;
    }
    if (this.#waiting.has(key) || this.#later.has(key) || this.#again.has(key)) return;
    const dueMs = this.#clock.monotonicMs() + delayMs;
    const earlier = this.#delayed.get(key);
    if (earlier !== undefined && earlier.dueMs <= dueMs) return;
    this.#undelay(key);
    const timer = this.#clock.after(delayMs, () => {
      this.#delayed.delete(key);
      this.add(key);
    });
    this.#delayed.set(key, { dueMs, timer });
  }

  /** Counts a failure of `key` and adds it after its backoff, which it returns. */
  addRateLimited(key: string): number {
    this.#observer?.onRetried();
    const failures = this.#failures.get(key) ?? 0;
    this.#failures.set(key, failures + 1);
    const delayMs = backoffMs(failures, this.#backoff, this.#random);
    this.addAfter(key, delayMs);
    return delayMs;
  }

  /** Resets the failures of `key`, and so its backoff. */
  forget(key: string): void {
    this.#failures.delete(key);
  }

  /** Returns the failures of `key` since it was last forgotten. */
  failures(key: string): number {
    return this.#failures.get(key) ?? 0;
  }

  /**
   * Marks the start of the work on `key`. Adds of the key since `take` are covered by this work, so
   * they do not queue it again.
   */
  begin(key: string): void {
    this.#observer?.onBegun(key);
    this.#again.delete(key);
  }

  /**
   * Resolves with the next key, which is marked as processing until `done`. Rejects when the signal
   * fires.
   */
  take(signal: AbortSignal): Promise<string> {
    if (signal.aborted) return Promise.reject(abortError(signal));
    const key = this.#next();
    if (key !== undefined) {
      this.#working.add(key);
      return Promise.resolve(key);
    }
    return new Promise((resolve, reject) => {
      const onAbort = (): void => {
        this.#takers.delete(taker);
        reject(abortError(signal));
      };
      const taker: Waiter = (next) => {
        signal.removeEventListener('abort', onAbort);
        resolve(next);
      };
      signal.addEventListener('abort', onAbort, { once: true });
      this.#takers.add(taker);
    });
  }

  #next(): string | undefined {
    // Prevents starvation of the low-priority queue.
    const laterFirst = ++this.#taken % LATER_EVERY === 0;
    const queues = laterFirst ? [this.#later, this.#waiting] : [this.#waiting, this.#later];
    for (const queue of queues) {
      for (const key of queue) {
        queue.delete(key);
        return key;
      }
    }
    return undefined;
  }

  /** Ends the processing of `key`; if it was added meanwhile, it is queued again. */
  done(key: string): void {
    this.#observer?.onDone(key);
    this.#working.delete(key);
    if (this.#again.delete(key)) this.add(key);
  }

  /** Drops all queued keys and refuses new ones. */
  close(): void {
    this.#closed = true;
    this.#observer?.onClosed();
    this.#waiting.clear();
    this.#later.clear();
    this.#again.clear();
    for (const { timer } of this.#delayed.values()) timer.cancel();
    this.#delayed.clear();
    this.#failures.clear();
  }

  #undelay(key: string): void {
    this.#delayed.get(key)?.timer.cancel();
    this.#delayed.delete(key);
  }
}
