/** Time for the Raft core, on machines that stall or sleep: its ticks, and the clock for leases. */

import type { Clock, Timer } from '../lib/clock.ts';

export type TickerOptions = {
  /** Time between ticks. Default 50 ms. */
  readonly tickMs?: number;
  /** Called at every tick with its delay. */
  readonly onLate?: (lateMs: number) => void;
  /** Called at each stall with the delay of the tick. */
  readonly onStall?: (lateMs: number) => void;
};

/** A tick later than this many periods is a stall. */
const STALL_PERIODS = 3;

/**
 * A change in the difference between the wall clock and the monotonic clock counts as a jump only
 * above this size. Smaller changes come from the clocks' resolution, and the core's safety margin
 * for leases covers them.
 */
const LEAP_MS = 20;

/**
 * Calls the core's `tick` in a process that may stall. A process that was paused or busy has not
 * read its peers' messages yet, so it must not count the peers as silent.
 *
 * For that reason missed ticks are never caught up, and a member that does not lead skips a late
 * tick, so that pending messages are read first. It never skips two ticks in a row, or a machine
 * that is always late would never start an election.
 *
 * An idle member defers ticks (`defer`), and takes them together when the last of them is due.
 */
export class Ticker {
  readonly #clock: Clock;
  /** Takes `count` ticks. */
  readonly #tick: (count: number) => void;
  /** True if a late tick may be skipped. */
  readonly #lenient: () => boolean;
  readonly #tickMs: number;
  readonly #onLate: ((lateMs: number) => void) | undefined;
  readonly #onStall: ((lateMs: number) => void) | undefined;
  #timer: Timer | undefined;
  #leftOut = false;
  /** The time of the last tick, and the number of ticks from it to the timer. */
  #lastMs = 0;
  #planned = 1;
  /** When the timer fires; earlier than the planned ticks are due, if they were deferred since. */
  #timerDueMs = 0;

  constructor(
    clock: Clock,
    tick: (count: number) => void,
    lenient: () => boolean,
    options: TickerOptions = {},
  ) {
    this.#clock = clock;
    this.#tick = tick;
    this.#lenient = lenient;
    this.#tickMs = options.tickMs ?? 50;
    this.#onLate = options.onLate;
    this.#onStall = options.onStall;
  }

  start(): void {
    this.#lastMs = this.#clock.monotonicMs();
    this.#plan(1);
  }

  /** The next `count` ticks may be taken together; a smaller count than before shortens the wait. */
  defer(count: number): void {
    if (this.#timer === undefined) return;
    const planned =
      count >= this.#planned ? count : Math.min(this.#planned, this.#passed() + count);
    if (planned !== this.#planned) this.#plan(planned);
  }

  /**
   * Takes the deferred ticks whose time has passed. Must precede an input that restarts a timeout
   * of the core: ticks taken afterwards would shorten that timeout, and a lease promise too.
   */
  catchUp(): void {
    if (this.#timer === undefined) return;
    const passed = this.#passed();
    const count = Math.min(passed, this.#planned - 1);
    // Ticks missed in a stall are dropped: the next deferred ones would otherwise be due too early.
    this.#lastMs += passed * this.#tickMs;
    this.#planned -= count;
    if (count > 0) this.#tick(count);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #passed(): number {
    return Math.floor((this.#clock.monotonicMs() - this.#lastMs) / this.#tickMs);
  }

  get #dueMs(): number {
    return this.#lastMs + this.#planned * this.#tickMs;
  }

  /**
   * Plans the next `count` ticks. A timer that fires too early is kept and not replaced, because a
   * follower defers at every heartbeat, and Node.js wakes up even for a cancelled timer.
   */
  #plan(count: number): void {
    this.#planned = count;
    if (this.#timer === undefined || this.#dueMs < this.#timerDueMs) this.#setTimer();
  }

  #setTimer(): void {
    this.#timerDueMs = this.#dueMs;
    const delayMs = Math.max(0, Math.round(this.#timerDueMs - this.#clock.monotonicMs()));
    this.#timer?.cancel();
    this.#timer = this.#clock.after(delayMs, () => this.#onTimer());
  }

  #onTimer(): void {
    const nowMs = this.#clock.monotonicMs();
    const lateMs = nowMs - this.#dueMs;
    if (lateMs < 0 && this.#dueMs - this.#timerDueMs > this.#tickMs / 2) {
      this.#setTimer();
      return;
    }
    const count = this.#planned;
    const stalled = lateMs > this.#tickMs * (STALL_PERIODS - 1);
    this.#leftOut = stalled && !this.#leftOut && this.#lenient();
    this.#lastMs = nowMs;
    // The next wait is as long as this one, unless the ticks lead to another `defer`.
    if (this.#leftOut) this.#planned = 1;
    this.#setTimer();
    this.#onLate?.(Math.max(0, lateMs));
    if (stalled) this.#onStall?.(lateMs);
    if (!this.#leftOut) this.#tick(count);
  }
}

/**
 * The clock for leases. It must not stand still while other machines run, as the monotonic clock
 * does during sleep: then expired promises would seem valid. The wall clock shows the sleep, so
 * whenever it jumps ahead, this clock jumps with it. Setting the wall clock forward by hand ends a
 * lease too early, which costs one round trip; setting it back changes nothing.
 *
 * A machine that is frozen from outside with all its clocks (a virtual machine in migration) cannot
 * be detected: such machines must read by quorum.
 */
export class LeaseClock {
  readonly #clock: Clock;
  /** Difference of wall time and monotonic time, as far as it is included in this clock. */
  #aheadMs: number;
  #leaptMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#aheadMs = clock.nowMs() - clock.monotonicMs();
  }

  /** Milliseconds since an arbitrary start; never decreases, never slower than either clock. */
  nowMs(): number {
    const monotonicMs = this.#clock.monotonicMs();
    const aheadMs = this.#clock.nowMs() - monotonicMs;
    const leapMs = aheadMs - this.#aheadMs;
    if (leapMs > LEAP_MS) this.#leaptMs += leapMs;
    if (Math.abs(leapMs) > LEAP_MS) this.#aheadMs = aheadMs;
    return monotonicMs + this.#leaptMs;
  }
}
