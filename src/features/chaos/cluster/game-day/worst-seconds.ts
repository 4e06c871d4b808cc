/**
 * Finds the worst seconds of a step, over which the probes' limits are checked. An error rate over
 * the whole step would reward a slow recovery, since it shrinks with every further second. Pure.
 */

import type { Histogram, ProbeResult, Tally } from '../../kinds/game-day.ts';
import type { PlannedProbe } from '../../kinds/game-day-plan.ts';
import { addTallies } from '../../kinds/probes.ts';

/** A histogram entry: `seconds` is how many seconds had the tally `mean`. */
type Bin = { readonly key: string; readonly mean: Tally; readonly seconds: number };

export const NO_SAMPLES: Tally = { samples: 0, errors: 0, slow: 0 };
/** Histograms must stay small: the status is written once a second, and may have ten of them. */
const BINS_MAX = 100;

/**
 * Adds the second `atMs` to the histogram of `result`. A second whose samples were due but are
 * missing is added as empty. Otherwise a later second would take its place among the worst.
 */
export function histogramWith(
  { histogram = {}, lastSampleAtMs = 0 }: ProbeResult,
  { intervalMs }: PlannedProbe,
  { atMs, second }: { readonly atMs: number; readonly second: Tally | undefined },
): Histogram {
  const wasDue = (atMs - lastSampleAtMs) % (Math.ceil(intervalMs / 1000) * 1000) === 0;
  if (second === undefined && !wasDue) return histogram;
  const next = withBin(histogram, numbersOf(second ?? NO_SAMPLES), 1);
  return Object.keys(next).length > BINS_MAX ? withNearestJoined(next) : next;
}

/** The exact histogram of these seconds. */
export function histogramOf(seconds: readonly Tally[]): Histogram {
  return seconds.reduce((histogram, second) => withBin(histogram, numbersOf(second), 1), {});
}

/** Sums the `count` seconds that exceed the limit most, or all seconds if there are fewer. */
export function worstSeconds(
  result: ProbeResult,
  count: number,
  excessOf: (tally: Tally) => number,
): Tally {
  const bins = binsOf(result.histogram ?? {});
  const samples = bins.reduce((sum, { mean, seconds }) => sum + mean.samples * seconds, 0);
  // If the histogram lacks samples, a leader of release 0.4, which kept no histogram, has counted a
  // part of the step. Use the totals of the whole step then.
  if (Math.round(samples) !== result.samples) return result;
  bins.sort(({ mean: a }, { mean: b }) => excessOf(b) - excessOf(a) || b.samples - a.samples);
  let [sum, left] = [NO_SAMPLES, count];
  for (const { mean, seconds } of bins) {
    const taken = Math.min(left, seconds);
    left -= taken;
    sum = addTallies(sum, times(mean, taken));
  }
  return sum;
}

/**
 * Merges the two bins whose merge loses the least information (Ward's method). All sums are
 * preserved, so `worstSeconds` is inexact only if it takes a part of a merged bin.
 */
function withNearestJoined(histogram: Histogram): Histogram {
  const bins = binsOf(histogram);
  let nearest: { readonly a: Bin; readonly b: Bin; readonly loss: number } | undefined;
  for (const [index, a] of bins.entries()) {
    for (const b of bins.slice(0, index)) {
      const loss = squaredDistance(a.mean, b.mean) / (1 / a.seconds + 1 / b.seconds);
      if (nearest === undefined || loss < nearest.loss) nearest = { a, b, loss };
    }
  }
  if (nearest === undefined) return histogram;
  const { a, b } = nearest;
  const { [a.key]: _a, [b.key]: _b, ...others } = histogram;
  const sum = addTallies(times(a.mean, a.seconds), times(b.mean, b.seconds));
  const seconds = a.seconds + b.seconds;
  return withBin(others, [...numbersOf(sum).map(Math.round), seconds], seconds);
}

function squaredDistance(a: Tally, b: Tally): number {
  const timeouts = (a.timeouts ?? 0) - (b.timeouts ?? 0);
  return (
    (a.samples - b.samples) ** 2 +
    (a.errors - b.errors) ** 2 +
    (a.slow - b.slow) ** 2 +
    timeouts ** 2
  );
}

function withBin(histogram: Histogram, numbers: readonly number[], seconds: number): Histogram {
  const key = numbers.join('/');
  return { ...histogram, [key]: (histogram[key] ?? 0) + seconds };
}

function binsOf(histogram: Histogram): Bin[] {
  return Object.entries(histogram).map(([key, seconds]) => {
    const [samples = 0, errors = 0, slow = 0, timeouts = 0, of = 1] = key.split('/').map(Number);
    return { key, seconds, mean: times({ samples, errors, slow, timeouts }, 1 / of) };
  });
}

const numbersOf = ({ samples, errors, slow, timeouts = 0 }: Tally) => [
  samples,
  errors,
  slow,
  timeouts,
];

function times({ samples, errors, slow, timeouts = 0 }: Tally, factor: number): Tally {
  return {
    samples: samples * factor,
    errors: errors * factor,
    slow: slow * factor,
    timeouts: timeouts * factor,
  };
}
