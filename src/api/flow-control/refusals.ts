/**
 * Retry-After and rate limit of rejections. A client that retries at once all the same would
 * otherwise keep the thread busy with nothing but rejections: the more there are, the later each is
 * sent.
 */

import type { Clock } from '../../lib/clock.ts';

/** Rejections that are sent at once after a quiet period. */
const BURST = 20;
/** Some percent of the thread's time. */
const PER_SECOND = 500;
const STEP_MS = 2;
/** Beyond this, no rejection is delayed: each takes memory. */
const HELD_MAX = 4000;

/** One per server. */
export class Refusals {
  readonly #clock: Clock;
  /** Delayed rejections, the oldest first. */
  readonly #held = new Set<() => void>();
  #credit = BURST;
  #creditAtMs = 0;
  #isPacing = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Rejects with `error` when it is due, or when `signal` fires. */
  reject(error: unknown, signal: AbortSignal): Promise<never> {
    this.#refill();
    if (this.#held.size >= HELD_MAX || (this.#held.size === 0 && this.#credit >= 1)) {
      this.#credit--;
      return Promise.reject(error);
    }
    this.#sendLater();
    return new Promise((_resolve, reject) => {
      const send = () => {
        signal.removeEventListener('abort', send);
        this.#held.delete(send);
        reject(error);
      };
      this.#held.add(send);
      signal.addEventListener('abort', send, { once: true });
    });
  }

  #refill(): void {
    const nowMs = this.#clock.monotonicMs();
    const earned = ((nowMs - this.#creditAtMs) * PER_SECOND) / 1000;
    this.#credit = Math.min(BURST, Math.max(0, this.#credit) + earned);
    this.#creditAtMs = nowMs;
  }

  #sendLater(): void {
    if (this.#isPacing) return;
    this.#isPacing = true;
    this.#clock.after(STEP_MS, () => {
      this.#isPacing = false;
      this.#refill();
      for (const send of this.#held) {
        if (this.#credit < 1) break;
        this.#credit--;
        send();
      }
      if (this.#held.size > 0) this.#sendLater();
    });
  }
}

const RETRY_SECONDS_MAX = 32;
/** Rejections in one second that indicate clients that retry too soon. */
const FREQUENT_PER_SECOND = 10;

/** Retry-After of rejected requests: it grows while a level keeps rejecting. Pure. */
export class RetryAfter {
  #seconds = 1;
  #rejected = 0;
  #sinceMs = Number.NEGATIVE_INFINITY;

  /** Records a rejection, and returns its Retry-After: 1 to 32 seconds. */
  next(nowMs: number): number {
    const passed = Math.floor((nowMs - this.#sinceMs) / 1000);
    if (passed >= 1) {
      const isCalm = passed > 1 || this.#rejected < FREQUENT_PER_SECOND;
      this.#seconds = isCalm
        ? Math.max(1, this.#seconds - passed)
        : Math.min(RETRY_SECONDS_MAX, this.#seconds * 2);
      this.#rejected = 0;
      this.#sinceMs = nowMs;
    }
    this.#rejected++;
    return this.#seconds;
  }
}
