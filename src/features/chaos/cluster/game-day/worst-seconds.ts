/**
 * Finds the worst seconds of a step, over which its limits hold. A share of the whole step would
 * shrink with every second that the recovery takes. Pure.
 */

import type { Histogram, ProbeResult, Tally } from '../../kinds/game-day.ts';
import type { PlannedProbe } from '../../kinds/game-day-plan.ts';
import { addTallies } from '../../kinds/probes.ts';

/** `seconds` seconds, each with the tally `mean`. */
type Bin = { readonly key: string; readonly mean: Tally; readonly seconds: number };

export const NO_SAMPLES: Tally = { samples: 0, errors: 0, slow: 0 };
/** The status is written once a second, and may have ten histograms. */
const BINS_MAX = 100;

/**
 * The histogram of `result` with the second `atMs`. One whose samples are missing is in it too, or a
 * later second would take its place.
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

/** The sum of the `count` seconds with the greatest excess, or of all if there are fewer. */
export function worstSeconds(
  result: ProbeResult,
  count: number,
  excessOf: (tally: Tally) => number,
): Tally {
  const bins = binsOf(result.histogram ?? {});
  const samples = bins.reduce((sum, { mean, seconds }) => sum + mean.samples * seconds, 0);
  // A leader of release 0.4 has counted a part of the step, and kept no histogram.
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
 * Joins the two bins that lose least by it (Ward's method). All sums stay, so `worstSeconds` is off
 * only by the differences within the bins at which its count ends.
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
