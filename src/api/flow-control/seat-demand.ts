/** Seat demand of a priority level over a period, including waiting requests. Pure. */

/**
 * Share of the previous smoothed demand that is kept in each period of lower demand. The slow decay
 * lets a level that was busy a minute ago get its seats back soon.
 */
const SMOOTHING = 0.977;

export type Demand = {
  /** Maximum of the period. */
  readonly highest: number;
  /** Average plus standard deviation; decays slowly. */
  readonly smoothed: number;
};

/** Integrates the demand of one level. */
export class SeatDemand {
  #seats = 0;
  #highest = 0;
  #smoothed = 0;
  #sinceMs: number;
  #startMs: number;
  /** Seats and their squares, times milliseconds. */
  #sum = 0;
  #squares = 0;

  constructor(nowMs: number) {
    this.#sinceMs = nowMs;
    this.#startMs = nowMs;
  }

  /** Sets the current demand. */
  set(seats: number, nowMs: number): void {
    const passedMs = nowMs - this.#sinceMs;
    this.#sum += this.#seats * passedMs;
    this.#squares += this.#seats * this.#seats * passedMs;
    this.#sinceMs = nowMs;
    this.#seats = seats;
    if (seats > this.#highest) this.#highest = seats;
  }

  /** Ends a period and starts the next. */
  take(nowMs: number): Demand {
    this.set(this.#seats, nowMs);
    const periodMs = nowMs - this.#startMs;
    if (periodMs > 0) {
      const mean = this.#sum / periodMs;
      const variance = Math.max(0, this.#squares / periodMs - mean * mean);
      const envelope = mean + Math.sqrt(variance);
      const faded = SMOOTHING * this.#smoothed + (1 - SMOOTHING) * envelope;
      this.#smoothed = Math.max(envelope, faded);
    }
    const demand = { highest: this.#highest, smoothed: this.#smoothed };
    this.#startMs = nowMs;
    this.#sum = 0;
    this.#squares = 0;
    this.#highest = this.#seats;
    return demand;
  }
}
