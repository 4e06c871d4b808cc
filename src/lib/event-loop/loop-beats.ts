/**
 * Beats of a node's two event loops, in memory shared by their threads: each loop writes when its
 * next beat is due, so that the other detects a stall without a message to it.
 */

import { hrtime } from 'node:process';

/** The watched event loops, as the log and the metrics name them. */
export type LoopName = 'api' | 'consensus';

/**
 * The interval between a loop's beats, at which it also checks the other loop. It is short while
 * either loop is busy. Waking up is nearly the whole cost of a beat, so idle loops beat less often,
 * and after REST_AFTER_MS they "rest" at the longest interval.
 */
export const BEAT_MS = { busy: 50, idle: 250, resting: 5000 };
/** How long both loops are idle before they rest. */
const REST_AFTER_MS = 5000;

/** Fields of a loop's slot: whether it is watched, thread id, due time of the next beat, busy. */
const [WATCHED, THREAD, DUE, BUSY, WIDTH] = [0, 1, 2, 3, 4];
const SLOT_BYTES = WIDTH * Int32Array.BYTES_PER_ELEMENT;

/** Creates the memory that both threads pass to `watchLoop`. */
export function createBeatTable(): SharedArrayBuffer {
  return new SharedArrayBuffer(2 * SLOT_BYTES);
}

/** Returns how long the beat of the loop `name` is overdue: 0 if it is not, or is not watched. */
export function overdueMsOf(table: SharedArrayBuffer, name: LoopName, now = monotonicMs): number {
  const slot = new Int32Array(table, name === 'api' ? 0 : SLOT_BYTES, WIDTH);
  if (Atomics.load(slot, WATCHED) === 0) return 0;
  return Math.max(0, (now() - Atomics.load(slot, DUE)) | 0);
}

export type LoopBeatsOptions = {
  readonly name: LoopName;
  readonly threadId: number;
  /** Default 5 s. */
  readonly restAfterMs?: number | undefined;
};

/** One loop's view of the table. */
export class LoopBeats {
  readonly #own: Int32Array;
  readonly #other: Int32Array;
  readonly #now: () => number;
  readonly #restAfterMs: number;
  /** When one of the loops was last busy; undefined while this one rests. */
  #busyAtMs: number | undefined;

  /** @param now milliseconds, the same in both threads. Default: the monotonic clock. */
  constructor(
    table: SharedArrayBuffer,
    { name, threadId, restAfterMs = REST_AFTER_MS }: LoopBeatsOptions,
    now = monotonicMs,
  ) {
    const offset = name === 'api' ? 0 : SLOT_BYTES;
    this.#own = new Int32Array(table, offset, WIDTH);
    this.#other = new Int32Array(table, SLOT_BYTES - offset, WIDTH);
    this.#now = now;
    this.#restAfterMs = restAfterMs;
    this.#busyAtMs = now();
    Atomics.store(this.#own, THREAD, threadId);
  }

  /** Records a beat of a loop that was busy or idle since the last; returns ms until the next. */
  beat(busy: boolean): number {
    const nextMs = this.#pace(busy || Atomics.load(this.#other, BUSY) === 1);
    Atomics.store(this.#own, BUSY, busy ? 1 : 0);
    Atomics.store(this.#own, DUE, (this.#now() + nextMs) | 0);
    Atomics.store(this.#own, WATCHED, 1);
    if (busy) this.#rouseOther();
    return nextMs;
  }

  /**
   * Calls `listener` whenever the other loop wakes this one from its rest. The listener must beat.
   */
  onRoused(listener: () => void): void {
    // Nothing changes the thread id, so only a notification ends the wait.
    const { value } = Atomics.waitAsync(this.#own, THREAD, Atomics.load(this.#own, THREAD));
    void Promise.resolve(value).then(() => {
      if (Atomics.load(this.#own, WATCHED) === 0) return;
      this.onRoused(listener);
      listener();
    });
  }

  /** Returns the thread id of the other loop if its beat is overdue by `overdueMs`. */
  stalledThread(overdueMs: number): number | undefined {
    if (Atomics.load(this.#other, WATCHED) === 0) return undefined;
    // Times wrap around after 24 days; their difference does not.
    const lateMs = (this.#now() - Atomics.load(this.#other, DUE)) | 0;
    return lateMs >= overdueMs ? Atomics.load(this.#other, THREAD) : undefined;
  }

  /** Tells the other loop that no more beats are due. */
  stop(): void {
    Atomics.store(this.#own, WATCHED, 0);
    Atomics.store(this.#own, BUSY, 0);
    Atomics.notify(this.#own, THREAD);
  }

  #pace(isEitherBusy: boolean): number {
    const nowMs = this.#now();
    if (isEitherBusy) {
      this.#busyAtMs = nowMs;
      return BEAT_MS.busy;
    }
    if (this.#busyAtMs !== undefined && ((nowMs - this.#busyAtMs) | 0) < this.#restAfterMs) {
      return BEAT_MS.idle;
    }
    this.#busyAtMs = undefined;
    return BEAT_MS.resting;
  }

  /**
   * Wakes the other loop if it rests, and makes its beat due now. If that loop is stalled, the beat
   * will then be overdue.
   */
  #rouseOther(): void {
    const nowMs = this.#now();
    if (((Atomics.load(this.#other, DUE) - nowMs) | 0) <= BEAT_MS.idle) return;
    Atomics.store(this.#other, DUE, nowMs);
    Atomics.notify(this.#other, THREAD);
  }
}

/** Monotonic time, the same in all threads (performance.now() starts at zero in each). */
function monotonicMs(): number {
  const [seconds, nanoseconds] = hrtime();
  return (seconds * 1000 + Math.floor(nanoseconds / 1e6)) | 0;
}
