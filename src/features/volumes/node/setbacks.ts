/** Remembers which steps and links of a volume have failed, for `decide` and for the copy's warning. */

import type { Clock } from '../../../lib/clock.ts';
import type { Local, Step } from './steps.ts';

/** A kind of step, or a link that could not be reached. */
type Subject = Step['kind'] | number;
type Setback = { readonly message: string; readonly untilMs: number; readonly count: number };

/** The volume works without these steps. */
const OPTIONAL: readonly Subject[] = ['stamp', 'advance', 'extend', 'grow-file-system'];
const POSTPONED_MS = { step: 30_000, link: 3000 };
/**
 * A required step or a link can fail now and then just because another node was not ready. This
 * many failures are tolerated before they become a warning.
 */
const QUIET_FAILURES = 2;
const MESSAGE_LENGTH_MAX = 500;

export class Setbacks {
  readonly #clock: Clock;
  readonly #all = new Map<Subject, Setback>();
  /** When the last two sessions ended by an error of this node's disk. */
  #diskFailuresMs: readonly number[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Records a failure. Returns true if `subject` is postponed for a while; otherwise the caller
   * retries it.
   */
  failed(subject: Subject, message: string): boolean {
    const stepMs = OPTIONAL.includes(subject) ? POSTPONED_MS.step : 0;
    const forMs = typeof subject === 'number' ? POSTPONED_MS.link : stepMs;
    const earlier = this.#all.get(subject);
    const count = (earlier?.count ?? 0) + 1;
    this.#all.set(subject, {
      // Freeze the message after a few failures. A message that changed with each attempt would be
      // written to the status each time, and that write would trigger the next attempt.
      message: earlier && count > QUIET_FAILURES + 1 ? earlier.message : message,
      untilMs: this.#clock.monotonicMs() + forMs,
      count,
    });
    return forMs > 0;
  }

  succeeded(subject: Subject): void {
    this.#all.delete(subject);
  }

  /** True if `subject` has failed too often for the cause to be transient. */
  keepsFailing(subject: Subject): boolean {
    return (this.#all.get(subject)?.count ?? 0) > QUIET_FAILURES;
  }

  diskFailed(): void {
    this.#diskFailuresMs = [...this.#diskFailuresMs.slice(-1), this.#clock.monotonicMs()];
  }

  /** True while the disk has ended two sessions within the last 30 s. */
  diskKeepsFailing(): boolean {
    const sinceMs = this.#clock.monotonicMs() - POSTPONED_MS.step;
    return this.#diskFailuresMs.filter((atMs) => atMs > sinceMs).length > 1;
  }

  /** Forgets the failures that postpone nothing. Call it when there is no step to take. */
  forgetExpired(): void {
    const waiting = this.#waiting();
    for (const subject of this.#all.keys()) {
      if (!waiting.includes(subject)) this.#all.delete(subject);
    }
  }

  current(): Pick<Local, 'postponed' | 'unreachable'> {
    const waiting = this.#waiting();
    return {
      postponed: waiting.filter((one) => typeof one !== 'number'),
      unreachable: waiting.filter((one) => typeof one === 'number'),
    };
  }

  warning(): string | undefined {
    const told = [...this.#all].find(
      ([subject]) => OPTIONAL.includes(subject) || this.keepsFailing(subject),
    );
    return told?.[1].message.slice(-MESSAGE_LENGTH_MAX);
  }

  #waiting(): readonly Subject[] {
    const nowMs = this.#clock.monotonicMs();
    return [...this.#all].filter(([, { untilMs }]) => untilMs > nowMs).map(([subject]) => subject);
  }
}
