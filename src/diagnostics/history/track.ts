/** The history of one node or pod: turns readings of counters into rates, and keeps them. Pure. */

import type { HistoryRange, Metric, UsageSeries } from '../../contracts/views.ts';
import { Ring, type RingShape } from './ring.ts';

/** Totals since some start (`cpu` in seconds), except for the metrics of GAUGES. */
export type Counters = Readonly<Partial<Record<Metric, number>>>;

/** By source: a container, an interface or a disk. Each starts and ends on its own. */
export type Reading = ReadonlyMap<string, Counters>;

export const SAMPLE_MS = 15_000;

export const RANGES: Readonly<Record<HistoryRange, RingShape>> = {
  '1h': { stepMs: SAMPLE_MS, slots: 240 },
  '6h': { stepMs: 120_000, slots: 180 },
};

export const POD_METRICS = ['cpu', 'memory', 'received', 'sent', 'read', 'written'] as const;
export const NODE_METRICS = [...POD_METRICS, 'diskUsed'] as const;

const GAUGES: readonly Metric[] = ['memory', 'diskUsed'];
/**
 * No rate is computed between samples that are further apart, since it would be drawn as the rate
 * of a single step.
 */
const WINDOW_MS_MAX = 3 * SAMPLE_MS;

export class Track {
  readonly #metrics: readonly Metric[];
  readonly #rings: Readonly<Record<HistoryRange, Ring>>;
  #last: { readonly atMs: number; readonly reading: Reading } | undefined;

  constructor(metrics: readonly Metric[]) {
    this.#metrics = metrics;
    this.#rings = {
      '1h': new Ring(RANGES['1h'], metrics.length),
      '6h': new Ring(RANGES['6h'], metrics.length),
    };
  }

  /** All times of this class are monotonic, so a step of the wall clock changes nothing. */
  record(atMs: number, reading: Reading): void {
    const windowMs = atMs - (this.#last?.atMs ?? atMs);
    const before = windowMs > 0 && windowMs <= WINDOW_MS_MAX ? this.#last?.reading : undefined;
    const row = this.#metrics.map((metric) =>
      GAUGES.includes(metric)
        ? total(reading, metric, (value) => value)
        : (increase(before, reading, metric) * 1000) / windowMs,
    );
    for (const ring of Object.values(this.#rings)) ring.add(atMs, row);
    this.#last = { atMs, reading };
  }

  read(nowMs: number, range: HistoryRange): UsageSeries['values'] {
    const ring = this.#rings[range];
    return Object.fromEntries(
      this.#metrics.map((metric, column) => [metric, ring.read(nowMs, column)]),
    );
  }

  /** The area under a metric's curve, by which the largest consumers are chosen. */
  weigh(nowMs: number, range: HistoryRange, metric: Metric): number {
    return this.#rings[range].sum(nowMs, this.#metrics.indexOf(metric));
  }
}

/**
 * Sums the increase of a counter over all sources. NaN if a source is new or its counter was reset,
 * since the sum of the other sources would be too low.
 */
function increase(before: Reading | undefined, now: Reading, metric: Metric): number {
  return total(now, metric, (value, source) => {
    const difference = value - (before?.get(source)?.[metric] ?? Number.NaN);
    return difference >= 0 ? difference : Number.NaN;
  });
}

/** NaN if no source has the metric. */
function total(
  reading: Reading,
  metric: Metric,
  term: (value: number, source: string) => number,
): number {
  let sum: number | undefined;
  for (const [source, { [metric]: value }] of reading) {
    if (value !== undefined) sum = (sum ?? 0) + term(value, source);
  }
  return sum ?? Number.NaN;
}
