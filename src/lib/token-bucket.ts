/** The rate limiter. Pure: every call takes the time, and a clock that is set back adds nothing. */

/** Starts with `burst` tokens, and gains one in each `everyMs` until it has as many again. */
export class TokenBucket {
  readonly #everyMs: number;
  readonly #fullMs: number;
  /**
   * The tokens, stored as the time it takes to earn them, so that whole milliseconds add up without
   * rounding.
   */
  #creditMs = 0;
  #atMs = -Infinity;

  constructor({ burst, everyMs }: { readonly burst: number; readonly everyMs: number }) {
    this.#everyMs = everyMs;
    this.#fullMs = burst * everyMs;
  }

  /** The tokens at `nowMs`, with fractions; negative in debt. */
  tokens(nowMs: number): number {
    return this.#refill(nowMs) / this.#everyMs;
  }

  /** The time until the bucket has `count` tokens, or 0. A count of 0 asks for the end of a debt. */
  waitMs(nowMs: number, count = 1): number {
    return Math.max(0, count * this.#everyMs - this.#refill(nowMs));
  }

  /** Takes `count` tokens, and goes into debt for those that are missing. */
  take(nowMs: number, count = 1): void {
    this.#creditMs = this.#refill(nowMs) - count * this.#everyMs;
  }

  /** Takes one token if there is one. */
  maybeTake(nowMs: number): boolean {
    if (this.waitMs(nowMs) > 0) return false;
    this.take(nowMs);
    return true;
  }

  #refill(nowMs: number): number {
    this.#creditMs = Math.min(this.#fullMs, this.#creditMs + Math.max(0, nowMs - this.#atMs));
    this.#atMs = nowMs;
    return this.#creditMs;
  }
}
