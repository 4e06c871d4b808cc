/** Limits how often work runs whose cost grows with the cluster, without delaying a single request. */

import type { Clock, Timer } from './clock.ts';

/** Runs `work` at once on a request, then rests. All requests during a rest cause one run at its end. */
export class Pacer {
  readonly #clock: Clock;
  readonly #restMs: () => number;
  readonly #work: () => void;
  #restUntilMs = -Infinity;
  #timer: Timer | undefined;

  constructor(clock: Clock, restMs: () => number, work: () => void) {
    this.#clock = clock;
    this.#restMs = restMs;
    this.#work = work;
  }

  request(): void {
    if (this.#timer !== undefined) return;
    const waitMs = this.#restUntilMs - this.#clock.monotonicMs();
    if (waitMs <= 0) this.#run();
    else this.#timer = this.#clock.after(waitMs, () => this.#run());
  }

  /** Drops the run that waits. */
  cancel(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #run(): void {
    this.#timer = undefined;
    this.#restUntilMs = this.#clock.monotonicMs() + this.#restMs();
    this.#work();
  }
}
