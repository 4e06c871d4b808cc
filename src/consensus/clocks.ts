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
 * Smaller differences are the clocks' resolution. The core's own margin for a lease covers them.
 */
const LEAP_MS = 20;

/**
 * Calls the core's `tick` from a clock that may stall: a process that was paused or busy has not
 * read its peers' messages yet, so it must not count them as silent. Missed ticks are never caught
 * up, and a late one of a member that does not lead is skipped, so that pending messages are read
 * first; but never two in a row, or a machine that is always late would never start an election.
 */
export class Ticker {
  readonly #clock: Clock;
  readonly #tick: () => void;
  /** True if a late tick may be skipped. */
  readonly #lenient: () => boolean;
  readonly #tickMs: number;
  readonly #onLate: ((lateMs: number) => void) | undefined;
  readonly #onStall: ((lateMs: number) => void) | undefined;
  #timer: Timer | undefined;
  #leftOut = false;

  constructor(clock: Clock, tick: () => void, lenient: () => boolean, options: TickerOptions = {}) {
    this.#clock = clock;
    this.#tick = tick;
    this.#lenient = lenient;
    this.#tickMs = options.tickMs ?? 50;
    this.#onLate = options.onLate;
    this.#onStall = options.onStall;
  }

  start(): void {
    const dueMs = this.#clock.monotonicMs() + this.#tickMs;
    this.#timer = this.#clock.after(this.#tickMs, () => {
      const lateMs = this.#clock.monotonicMs() - dueMs;
      this.start();
      this.#onLate?.(Math.max(0, lateMs));
      const stalled = lateMs > this.#tickMs * (STALL_PERIODS - 1);
      if (stalled) this.#onStall?.(lateMs);
      this.#leftOut = stalled && !this.#leftOut && this.#lenient();
      if (!this.#leftOut) this.#tick();
    });
  }

  stop(): void {
    this.#timer?.cancel();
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
