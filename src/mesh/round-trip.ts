/**
 * Estimates the round trip of a link without queueing and losses, as the minimum of a short series
 * of pings. A series runs when the link comes up, and when a probe took much longer than the
 * estimate. A near link (see NEAR_MS) is not pinged otherwise. A far link is measured again once a
 * minute, unless it is metered, because a busy machine can make a near link look far.
 */

import type { Clock, Timer } from '../lib/clock.ts';

export type RoundTripComponents = {
  readonly clock: Clock;
  /** Sends a ping; the peer answers with the same id. */
  readonly ping: (id: number) => void;
  readonly onChange: () => void;
};

/** A link with a shorter round trip is near: it is taken to lose no packets. */
export const NEAR_MS = 20;
const SAMPLES_MAX = 5;
const SAMPLE_GAP_MS = 200;
/** A sample within this share of the estimate confirms it. */
const TOLERANCE = 0.25;
const SERIES_GAP_MS_MIN = 10_000;
const FAR_SERIES_GAP_MS = 60_000;
/**
 * A ping that is unanswered after this time is discarded: it would measure a stall, not the round
 * trip.
 */
const PING_DEADLINE_MS = 2000;

export class RoundTrip {
  /** Undefined until the first answer. */
  estimateMs: number | undefined;
  readonly #components: RoundTripComponents;
  readonly #isMetered: boolean;
  readonly #pings = new Map<number, (answered: boolean) => void>();
  #lastId = 0;
  #seriesMs = Number.NEGATIVE_INFINITY;
  #timer: Timer | undefined;
  #stopped = false;

  constructor(components: RoundTripComponents, isMetered: boolean) {
    this.#components = components;
    this.#isMetered = isMetered;
  }

  /** Starts a series, unless one has started a moment ago. */
  maybeMeasure(): void {
    const nowMs = this.#components.clock.monotonicMs();
    if (nowMs - this.#seriesMs < SERIES_GAP_MS_MIN) return;
    this.#seriesMs = nowMs;
    this.#timer?.cancel();
    void this.#continueSeries([]);
  }

  /** A probe of the link was answered after `tookMs`. */
  probed(tookMs: number): void {
    if (tookMs >= Math.max(NEAR_MS, 4 * (this.estimateMs ?? 0))) this.maybeMeasure();
  }

  /** Resolves with the round trip of one ping; undefined if it is not answered in time. */
  sample(): Promise<number | undefined> {
    if (this.#stopped) return Promise.resolve(undefined);
    const { clock, ping } = this.#components;
    const { promise, resolve } = Promise.withResolvers<number | undefined>();
    const [id, sentMs] = [++this.#lastId, clock.monotonicMs()];
    const end = (answered: boolean): void => {
      deadline.cancel();
      this.#pings.delete(id);
      resolve(answered ? clock.monotonicMs() - sentMs : undefined);
    };
    const deadline = clock.after(PING_DEADLINE_MS, () => end(false));
    this.#pings.set(id, end);
    ping(id);
    return promise;
  }

  answered(id: number): void {
    this.#pings.get(id)?.(true);
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    for (const end of [...this.#pings.values()]) end(false);
  }

  async #continueSeries(earlier: readonly number[]): Promise<void> {
    const samples = [...earlier, (await this.sample()) ?? Infinity];
    if (this.#stopped) return;
    const { clock, onChange } = this.#components;
    const leastMs = Math.min(...samples);
    const knownMs = this.estimateMs ?? Infinity;
    const confirms = Math.abs(leastMs / knownMs - 1) <= TOLERANCE;
    const isLast = leastMs < NEAR_MS || confirms || samples.length === SAMPLES_MAX;
    // One sample may lower the estimate; only a whole series raises it.
    if (!confirms && (leastMs < knownMs || (isLast && leastMs !== Infinity))) {
      this.estimateMs = leastMs;
      onChange();
    }
    this.#timer?.cancel();
    if (!isLast) this.#timer = clock.after(SAMPLE_GAP_MS, () => void this.#continueSeries(samples));
    else if (leastMs >= NEAR_MS && !this.#isMetered) {
      this.#timer = clock.after(FAR_SERIES_GAP_MS, () => this.maybeMeasure());
    }
  }
}
