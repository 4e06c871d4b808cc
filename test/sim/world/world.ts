/**
 * The shared state of one run: virtual time, the trace, the counts of events, the first violation.
 */

import { EventQueue } from './event-queue.ts';
import type { Moment } from './moments.ts';
import type { Product } from './product.ts';

/** A violated law. `facts` are plain values that show how. */
export class CheckFailure extends Error {
  override readonly name = 'CheckFailure';
  readonly checker: string;
  readonly facts: Readonly<Record<string, unknown>>;

  constructor(checker: string, law: string, facts: Readonly<Record<string, unknown>>) {
    super(law);
    this.checker = checker;
    this.facts = facts;
  }
}

export type Failure = {
  readonly checker: string;
  readonly law: string;
  readonly facts: Readonly<Record<string, unknown>>;
  readonly atMs: number;
  readonly stack: string;
};

export type TraceSink = (line: string) => void;

/**
 * A process that ran in the current event; notified when the event is over, including microtasks.
 */
export type TurnTaker = { endTurn(): void };

/** The world of one run. */
export class World<Code = Product> {
  readonly queue = new EventQueue();
  readonly product: Code;
  readonly #sink: TraceSink | undefined;
  readonly #counts = new Map<string, number>();
  #failure: unknown;
  /** Processes that ran in the current event. */
  readonly touched = new Set<TurnTaker>();
  /** The liveness phase: machines and links are healthy and fast. */
  calm = false;
  /** Members with a lasting fault. Clients use them only while they lead. */
  readonly halfBroken = new Set<string>();
  /** Members that the verdicts on their Nodes would keep from leading. */
  readonly unfit = new Set<string>();
  /** Called when `member` is at a moment; the nemesis listens. */
  onMoment: (member: string, moment: Moment) => void = () => {};

  constructor(product: Code, sink: TraceSink | undefined) {
    this.product = product;
    this.#sink = sink;
  }

  get nowMs(): number {
    return this.queue.nowMs;
  }

  /** The first violation, even if the product caught the exception. */
  get failure(): unknown {
    return this.#failure;
  }

  /**
   * Ends the run after the current event. The product may catch the exception, but cannot undo
   * this.
   */
  fail(failure: unknown): void {
    this.#failure ??= failure;
  }

  /** True if the trace is read; checked before an expensive line is formatted. */
  get tracing(): boolean {
    return this.#sink !== undefined;
  }

  /** One line: time, member, event, details. See ../README.md for the columns. */
  trace(who: string, event: string, details: string): void {
    if (this.#sink === undefined) return;
    const time = this.nowMs.toFixed(3).padStart(12);
    this.#sink(`${time}  ${who.padEnd(4)} ${event.padEnd(16)} ${details}`.trimEnd());
  }

  after(delayMs: number, run: () => void): void {
    this.queue.after(delayMs, run);
  }

  moment(member: string, moment: Moment): void {
    if (!this.calm) this.onMoment(member, moment);
  }

  /** Counts an event; the counts prove that a run was not idle. */
  count(what: string, times = 1): void {
    this.#counts.set(what, (this.#counts.get(what) ?? 0) + times);
  }

  get counts(): ReadonlyMap<string, number> {
    return this.#counts;
  }
}

/** Converts the error that ended a run for the report. */
export function asFailure(error: unknown, atMs: number): Failure {
  const stack = error instanceof Error ? (error.stack ?? '') : '';
  if (error instanceof CheckFailure) {
    return { checker: error.checker, law: error.message, facts: error.facts, atMs, stack };
  }
  const law = error instanceof Error ? error.message : String(error);
  const name = error instanceof Error ? error.name : 'Error';
  const checkers: Readonly<Record<string, string>> = {
    RaftInvariantError: 'core invariant',
    InvariantError: 'invariant',
  };
  return { checker: checkers[name] ?? 'simulator', law, facts: {}, atMs, stack };
}
