/**
 * `nodejs_eventloop_lag_*`: how late the watchdog's beats (loop-watch.ts) came since the last
 * scrape, so that these metrics need no timer of their own. Beats are too far apart to meet every
 * long turn, so the maximum also covers each turn (every-turn.ts).
 */

import { createHistogram } from 'node:perf_hooks';
import { gauge, type Instruments, type Metric } from '../instruments.ts';
import { onEveryTurn } from './every-turn.ts';

type Statistic = readonly [Metric, readUs: (lags: Lags, longestTurnUs: number) => number];
type Lags = ReturnType<typeof createHistogram>;

const LATEST = gauge('nodejs_eventloop_lag_seconds', 'Lag of event loop in seconds.');
const STATISTICS: readonly Statistic[] = [
  [statistic('min', 'minimum recorded event loop delay'), (lags) => lags.min],
  [
    statistic('max', 'maximum recorded event loop delay'),
    (lags, longestTurnUs) => Math.max(lags.max, longestTurnUs),
  ],
  [statistic('mean', 'mean of the recorded event loop delays'), (lags) => lags.mean],
  [
    statistic('stddev', 'standard deviation of the recorded event loop delays'),
    (lags) => lags.stddev,
  ],
  ...[50, 90, 99].map(
    (rank): Statistic => [
      statistic(`p${rank}`, `${rank}th percentile of the recorded event loop delays`),
      (lags) => lags.percentile(rank),
    ],
  ),
];
const LAG_US_MAX = 3_600_000_000;

/** Measures the calling thread until `stop`. */
export class LoopLag {
  readonly #lags = createHistogram({ highest: LAG_US_MAX, figures: 2 });
  readonly #unregister: () => void;
  #latestMs = 0;
  #longestTurnMs = 0;
  readonly #forgetTurns = onEveryTurn((turnMs) => {
    this.#longestTurnMs = Math.max(this.#longestTurnMs, turnMs);
  });

  constructor(instruments: Instruments) {
    // LATEST is registered first, so that its collector updates the other metrics before they are
    // read.
    this.#unregister = instruments.collect(LATEST, () => {
      if (this.#lags.count === 0) this.record(this.#latestMs);
      for (const [metric, readUs] of STATISTICS) {
        instruments.of(metric).value = readUs(this.#lags, this.#longestTurnMs * 1000) / 1e6;
      }
      this.#lags.reset();
      this.#longestTurnMs = 0;
      return this.#latestMs / 1000;
    });
    for (const [metric] of STATISTICS) instruments.declare(metric);
  }

  /** Records by how much a beat was late. */
  record(lateMs: number): void {
    this.#latestMs = Math.max(0, lateMs);
    this.#lags.record(Math.min(LAG_US_MAX, Math.max(1, Math.round(lateMs * 1000))));
  }

  stop(): void {
    this.#forgetTurns();
    this.#unregister();
  }
}

function statistic(name: string, what: string): Metric {
  return gauge(`nodejs_eventloop_lag_${name}_seconds`, `The ${what}.`);
}
