/**
 * Computes Retry-After for rejections, and limits the rate at which they are sent. A client that
 * ignores Retry-After and retries at once would otherwise keep the thread busy with nothing but
 * rejections. The more rejections there are, the later each is sent.
 */

import { backoffMs } from '../../lib/backoff.ts';
import type { Clock } from '../../lib/clock.ts';
import { TokenBucket } from '../../lib/token-bucket.ts';

/** Rejections that are sent without a delay: 500 a second take some percent of the thread's time. */
const RATE = { burst: 20, everyMs: 2 };
const STEP_MS = 2;
/** Maximum of delayed rejections, since each takes memory. Further ones are sent at once. */
const HELD_MAX = 4000;

/** One per server. */
export class Refusals {
  readonly #clock: Clock;
  /** Delayed rejections, the oldest first. */
  readonly #held = new Set<() => void>();
  readonly #bucket = new TokenBucket(RATE);
  #isPacing = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Rejects with `error` when it is due, or when `signal` fires. */
  reject(error: unknown, signal: AbortSignal): Promise<never> {
    const nowMs = this.#clock.monotonicMs();
    const tokens = this.#bucket.tokens(nowMs);
    if (this.#held.size >= HELD_MAX || (this.#held.size === 0 && tokens >= 1)) {
      // Take no more tokens than the bucket has. A negative balance would keep the delayed
      // rejections waiting for as long as the flood lasts.
      this.#bucket.take(nowMs, Math.min(1, tokens));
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

  #sendLater(): void {
    if (this.#isPacing) return;
    this.#isPacing = true;
    this.#clock.after(STEP_MS, () => {
      this.#isPacing = false;
      const nowMs = this.#clock.monotonicMs();
      for (const send of this.#held) {
        if (!this.#bucket.maybeTake(nowMs)) break;
        send();
      }
      if (this.#held.size > 0) this.#sendLater();
    });
  }
}

const RETRY_MS_MAX = 32_000;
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
        : backoffMs(1, { initialMs: 1000 * this.#seconds, maxMs: RETRY_MS_MAX }) / 1000;
      this.#rejected = 0;
      this.#sinceMs = nowMs;
    }
    this.#rejected++;
    return this.#seconds;
  }
}
