/** Cache of a webhook's answers, with a time to live. The least recently used is evicted first. */

import type { Clock } from '../../../lib/clock.ts';

const ENTRIES_MAX = 4_096;

export class AnswerCache<T> {
  readonly #clock: Clock;
  readonly #ttlMs: number;
  readonly #entries = new Map<string, { readonly answer: T; readonly untilMs: number }>();

  /** With a `ttlMs` of 0 it keeps nothing. */
  constructor(clock: Clock, ttlMs: number) {
    this.#clock = clock;
    this.#ttlMs = ttlMs;
  }

  get(key: string): T | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    this.#entries.delete(key);
    if (entry.untilMs <= this.#clock.monotonicMs()) return undefined;
    this.#entries.set(key, entry);
    return entry.answer;
  }

  set(key: string, answer: T): void {
    if (this.#ttlMs <= 0) return;
    this.#entries.set(key, { answer, untilMs: this.#clock.monotonicMs() + this.#ttlMs });
    const [oldest = ''] = this.#entries.keys();
    if (this.#entries.size > ENTRIES_MAX) this.#entries.delete(oldest);
  }
}
