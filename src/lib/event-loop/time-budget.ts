/**
 * Divides long computations into slices of a few milliseconds, between which the event loop runs.
 * Steps that only await promises run within one turn of the event loop: a thousand short ones delay
 * requests, timers and heartbeats like one long one. So such code checks `isSpent`, too.
 */

import type { Clock } from '../clock.ts';

/** A computation that may be interrupted at each `yield`. */
export type Steps<T> = Generator<void, T>;

/** Longest slice, as far as its steps are short. */
const SLICE_MS = 4;
/**
 * If one long step makes a slice last this long, the next slice waits an extra turn of the event
 * loop.
 */
const OVERRUN_MS = 16;
const ITEMS_PER_STEP = 256;

type Turning = Pick<Clock, 'monotonicMs' | 'soon'>;
type Waiter = { readonly slicesUsed: number; readonly resume: () => void };

/**
 * Runs a generator to its end and resolves with its return value; each `yield` marks a point where
 * it may be interrupted.
 */
export async function runYielding<T>(steps: Steps<T>, clock: Turning): Promise<T> {
  const timeBudget = new TimeBudget(clock);
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
    if (timeBudget.isSpent) await timeBudget.yieldNow();
  }
}

/**
 * As `runYielding`, in the budget that all reconcilers share. Rejects if `signal` has fired during a
 * pause.
 */
export async function runInSharedBudget<T>(
  { clock, signal }: { readonly clock: Turning; readonly signal?: AbortSignal },
  steps: Steps<T>,
): Promise<T> {
  const timeBudget = TimeBudget.shared(clock, 'reconcilers');
  for (let slicesUsed = 0; ; ) {
    const step = steps.next();
    if (step.done) return step.value;
    while (timeBudget.isSpent) {
      await timeBudget.yieldNow(++slicesUsed);
      signal?.throwIfAborted();
    }
  }
}

/** Runs a generator to its end without a pause: for small inputs, and callers that cannot wait. */
export function atOnce<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

/** Reads a lazy iterable, with a step for each item, and returns those that `keeps` accepts. */
export function* collect<T>(all: Iterable<T>, keeps = (_item: T) => true): Steps<T[]> {
  const kept: T[] = [];
  for (const item of all) {
    if (keeps(item)) kept.push(item);
    yield;
  }
  return kept;
}

let items = 0;

/**
 * For loops whose items cost less than a `yield`: counts one item, and returns true when it is time
 * to yield. All callers share the count, so that many short loops of a recursive traversal add up.
 */
export function endsStep(): boolean {
  items = (items + 1) % ITEMS_PER_STEP;
  return items === 0;
}

/**
 * The time that asynchronous work may run before it yields. A new budget belongs to one piece of
 * work, such as a request, and its first slice begins at once. All users of a budget pause together.
 */
export class TimeBudget {
  static readonly #shared = {
    reconcilers: new WeakMap<Turning, TimeBudget>(),
    nodeAgents: new WeakMap<Turning, TimeBudget>(),
    readers: new WeakMap<Turning, TimeBudget>(),
  };
  readonly #clock: Turning;
  #isShared = false;
  /** Undefined while nobody has used a shared budget in this turn. */
  #begunMs: number | undefined;
  #isOverrun = false;
  /** Defined while the next slice is scheduled. */
  #waiters: Waiter[] | undefined;

  constructor(clock: Turning) {
    this.#clock = clock;
    this.#begunMs = clock.monotonicMs();
  }

  /**
   * Returns the budget that all `users` of one kind share on the event loop of `clock`. It allows
   * one slice in each turn, counted from its first use in that turn.
   *
   * Readers (informers that scan stored objects) have their own budget, so that reconcilers do not
   * wait for such scans. Node agents have their own too, so that a leader's rules and routes do not
   * wait for its controllers.
   */
  static shared(clock: Turning, users: 'reconcilers' | 'nodeAgents' | 'readers'): TimeBudget {
    let timeBudget = TimeBudget.#shared[users].get(clock);
    if (timeBudget === undefined) {
      timeBudget = new TimeBudget(clock);
      timeBudget.#isShared = true;
      timeBudget.#begunMs = undefined;
      TimeBudget.#shared[users].set(clock, timeBudget);
    }
    return timeBudget;
  }

  /**
   * True when it is time to call `yieldNow`. Check this after each step: an unneeded `await` would
   * cost more than most steps.
   */
  get isSpent(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (this.#begunMs === undefined) {
      this.#begunMs = nowMs;
      this.#scheduleSlice();
    }
    return nowMs - this.#begunMs >= SLICE_MS;
  }

  /**
   * Resolves after the event loop has run. Callers with the fewest `slicesUsed` (default 0) resume
   * first, so that short work does not wait for long work. Earlier callers may use up the new
   * slice, so users of a shared budget must check `isSpent` again.
   */
  yieldNow(slicesUsed = 0): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    this.#isOverrun ||= nowMs - (this.#begunMs ?? nowMs) >= OVERRUN_MS;
    return new Promise((resume) => this.#scheduleSlice().push({ slicesUsed, resume }));
  }

  #scheduleSlice(): Waiter[] {
    if (this.#waiters !== undefined) return this.#waiters;
    const waiters: Waiter[] = [];
    const begin = (): void => {
      this.#waiters = undefined;
      this.#isOverrun = false;
      this.#begunMs = this.#isShared ? undefined : this.#clock.monotonicMs();
      for (const { resume } of waiters.sort((a, b) => a.slicesUsed - b.slicesUsed)) resume();
    };
    this.#waiters = waiters;
    // When called from an I/O callback, `soon` runs before any timer or new I/O. After an overrun,
    // wait for a second turn so that those run first.
    this.#clock.soon(() => (this.#isOverrun ? this.#clock.soon(begin) : begin()));
    return waiters;
  }
}
