/** The clock that a node's parts use: the machine's clock, corrected to the cluster's time. */

import { uptime } from 'node:os';
import type { Clock } from '../../lib/clock.ts';

/** A smaller change of the machine's wall clock is followed at once. */
export const STEP_MS_MIN = 1000;

export type AgreedClockOptions = {
  /** Monotonic time that includes suspends. Default: the machine's uptime. */
  readonly bootMs?: () => number;
};

/**
 * When the machine's wall clock steps, this clock goes on as before, until `jump` is called.
 * Every reading checks for a step, so no caller ever sees a stepped time that was not agreed on.
 */
export class AgreedClock implements Clock {
  readonly #machine: Clock;
  readonly #bootMs: () => number;
  /** The machine's wall time minus its monotonic time, at the last reading. */
  #originMs: number;
  /** Boot time minus monotonic time, at the last step. A suspend adds its duration. */
  #suspendedMs: number;
  #correctionMs = 0;
  #isInDoubt = true;
  #onStep: ((byMs: number) => void) | undefined;

  constructor(machine: Clock, { bootMs = () => uptime() * 1000 }: AgreedClockOptions = {}) {
    this.#machine = machine;
    this.#bootMs = bootMs;
    this.#originMs = machine.nowMs() - machine.monotonicMs();
    this.#suspendedMs = bootMs() - machine.monotonicMs();
  }

  readonly nowMs = (): number => this.#readMachine() + this.#correctionMs;
  readonly monotonicMs: Clock['monotonicMs'] = () => this.#machine.monotonicMs();
  readonly after: Clock['after'] = (delayMs, action) => this.#machine.after(delayMs, action);
  readonly soon: Clock['soon'] = (action) => this.#machine.soon(action);
  readonly isInDoubt = (): boolean => this.#isInDoubt;

  readonly correctionMs = (): number => {
    this.#readMachine();
    return this.#correctionMs;
  };

  /** Moves this clock, but not the machine's. */
  jump(byMs: number): void {
    this.#correctionMs += byMs;
  }

  endDoubt(): void {
    this.#isInDoubt = false;
  }

  /** Sets the only listener. It is called in a later turn than the reading that found the step. */
  onStep(listener: (byMs: number) => void): void {
    this.#onStep = listener;
  }

  #readMachine(): number {
    const wallMs = this.#machine.nowMs();
    const monotonicMs = this.#machine.monotonicMs();
    const changeMs = wallMs - monotonicMs - this.#originMs;
    this.#originMs = wallMs - monotonicMs;
    if (Math.abs(changeMs) >= STEP_MS_MIN) this.#holdBack(changeMs, monotonicMs);
    return wallMs;
  }

  /** Cancels a change of the machine's clock, except for time that has passed in a suspend. */
  #holdBack(changeMs: number, monotonicMs: number): void {
    const suspendedMs = this.#bootMs() - monotonicMs;
    const sleptMs = suspendedMs - this.#suspendedMs;
    this.#suspendedMs = suspendedMs;
    const byMs = Math.round(sleptMs >= STEP_MS_MIN ? changeMs - sleptMs : changeMs);
    this.#correctionMs -= byMs;
    this.#machine.soon(() => this.#onStep?.(byMs));
  }
}
