/**
 * Wakes the readers of watches, some in each turn of the event loop, and for no more than two
 * thirds of its time. One write may concern ten thousand watches, and encoding and sending it to
 * all of them takes a good part of a second: other work must run in between. With a thousand
 * watches and hundreds of changes a second, batching changes is better than sending them one by
 * one: the cost is per message, hardly per byte.
 */

import type { Clock } from '../../lib/clock.ts';
import { TokenBucket } from '../../lib/token-bucket.ts';

/** Readers woken in one turn: a few milliseconds of work. */
const WAKES_PER_TURN = 64;
/** Share of the event loop's time, in the long run. */
const SHARE = 2 / 3;
/**
 * Maximum of unused time that can be saved up, so that an occasional change reaches all watches
 * without a pause.
 */
const SAVED_MS_MAX = 40;

/** One per process. The number of watches bounds the queue: each waits at most once. */
export class WakeQueue {
  readonly #clock: Pick<Clock, 'soon' | 'after' | 'monotonicMs'>;
  #waiting: (() => void)[] = [];
  /** Remaining wake-ups in this turn. */
  #left = WAKES_PER_TURN;
  #running = false;
  #begunMs = 0;
  /** A token is a millisecond of work. */
  readonly #saved = new TokenBucket({ burst: SAVED_MS_MAX, everyMs: 1 / SHARE });

  constructor(clock: Pick<Clock, 'soon' | 'after' | 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Calls `wake` in this turn if the budget allows it, otherwise in a later one. */
  wake(wake: () => void): void {
    if (!this.#running) this.#begin();
    if (this.#left > 0) {
      this.#left--;
      wake();
    } else this.#waiting.push(wake);
  }

  #begin(): void {
    this.#running = true;
    this.#begunMs = this.#clock.monotonicMs();
    // By then, the woken readers have sent their events.
    this.#clock.soon(() => this.#end());
  }

  #end(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#saved.take(nowMs, nowMs - this.#begunMs);
    const debtMs = this.#saved.waitMs(nowMs, 0);
    if (this.#waiting.length === 0) {
      this.#running = false;
      this.#left = WAKES_PER_TURN;
    } else if (debtMs === 0) this.#next();
    else this.#clock.after(Math.ceil(debtMs), () => this.#next());
  }

  #next(): void {
    this.#begin();
    const next = this.#waiting.splice(0, WAKES_PER_TURN);
    this.#left = WAKES_PER_TURN - next.length;
    for (const wake of next) wake();
  }
}
