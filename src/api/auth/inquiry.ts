/**
 * Authorization for work that cannot wait for a webhook, such as CEL and the filters of
 * diagnostics. A question that needs the webhook is refused for now and sent to the webhook in the
 * background. The work is repeated once the answers have arrived.
 */

import type { Clock } from '../../lib/clock.ts';
import type { Attributes, Authorizer, Decision, Failures } from './authorizer.ts';

type Answer = { readonly decision: Decision; readonly atMs: number };

/** Maximum of questions that one Inquiry remembers. Further questions stay refused. */
const QUESTIONS_MAX = 2_000;
const CONCURRENT_MAX = 8;
/**
 * Maximum of runs of the work. One answer may lead to a new question, as in `a.allowed() &&
 * b.allowed()`.
 */
const ROUNDS_MAX = 16;
/**
 * After this age the webhook is asked again. The old answer is still used meanwhile, up to
 * `USABLE_MS`, so that a stream's permissions do not lapse during the refresh.
 */
const FRESH_MS = 10_000;
const USABLE_MS = 45_000;
const OPEN: Decision = {
  allowed: false,
  reason: '',
  error: 'there are too many questions for the authorization webhook',
};

/** The questions of one request or stream. */
export class Inquiry {
  readonly #authorizer: Authorizer;
  readonly #clock: Clock;
  readonly #answers = new Map<string, Answer>();
  readonly #open = new Map<string, NonNullable<Decision['ask']>>();
  #asking: Promise<void> | undefined;
  /** Counts the provisional refusals, which the webhook's answer may overturn. */
  #guesses = 0;
  #sweptAtMs = Number.NEGATIVE_INFINITY;

  constructor(authorizer: Authorizer, clock: Clock) {
    this.#authorizer = authorizer;
    this.#clock = clock;
  }

  /** The decision as far as it is known. */
  authorize(attributes: Attributes): Decision {
    const decision = this.#authorizer.authorize(attributes);
    if (!this.#authorizer.mayWait) return decision;
    const key = JSON.stringify(attributes);
    const known = this.#answers.get(key);
    if (decision.ask === undefined) {
      // These decisions came without waiting. Let them fill only half of the cache, and keep the
      // rest for answers that have to be waited for.
      if (known || this.#answers.size < QUESTIONS_MAX / 2) this.#remember(key, decision);
      return decision;
    }
    const ageMs = this.#clock.monotonicMs() - (known?.atMs ?? Number.NEGATIVE_INFINITY);
    if (known && ageMs < FRESH_MS) return known.decision;
    if (!known && !this.#hasRoom()) return OPEN;
    this.#open.set(key, decision.ask);
    this.#asking ??= this.#askAll();
    if (known && ageMs < USABLE_MS) return known.decision;
    this.#guesses++;
    return OPEN;
  }

  /** The outcome of `work` once its questions are answered. The work must be repeatable. */
  async settle<T>(work: () => T | Promise<T>): Promise<T> {
    for (let round = 1; ; round++) {
      const before = this.#guesses;
      const isFinal = () => this.#guesses === before || round >= ROUNDS_MAX;
      try {
        const result = await work();
        if (isFinal()) return result;
      } catch (error) {
        if (isFinal()) throw error;
      }
      await this.#asking;
    }
  }

  /**
   * True if another question fits. A stream keeps asking about new objects, so a full cache drops
   * its expired answers first.
   */
  #hasRoom(): boolean {
    const isFull = () => this.#answers.size + this.#open.size >= QUESTIONS_MAX;
    const nowMs = this.#clock.monotonicMs();
    if (isFull() && nowMs - this.#sweptAtMs >= FRESH_MS) {
      this.#sweptAtMs = nowMs;
      for (const [key, { atMs }] of this.#answers) {
        if (nowMs - atMs >= USABLE_MS) this.#answers.delete(key);
      }
    }
    return !isFull();
  }

  #remember(key: string, decision: Decision): void {
    this.#answers.set(key, { decision, atMs: this.#clock.monotonicMs() });
    this.#open.delete(key);
  }

  async #askAll(): Promise<void> {
    // Let the running work add its other questions before the first batch is sent.
    await undefined;
    const failures: Failures = new Map();
    while (this.#open.size > 0) {
      const batch = this.#open.entries().take(CONCURRENT_MAX).toArray();
      await Promise.all(batch.map(async ([key, ask]) => this.#remember(key, await ask(failures))));
    }
    this.#asking = undefined;
  }
}
