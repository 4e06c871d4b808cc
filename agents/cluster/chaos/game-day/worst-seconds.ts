/**
 * Finds the worst seconds of a step, over which its limits hold. A share of the whole step would
 * shrink with every second that the recovery takes. Pure.
 */

import type { Histogram, ProbeResult, Tally } from '../../../../src/resources/chaos/game-day.ts';
import type { PlannedProbe } from '../../../../src/resources/chaos/game-day-plan.ts';
import { addTallies } from '../../../../src/resources/chaos/probes.ts';

export const NO_SAMPLES: Tally = { samples: 0, errors: 0, slow: 0 };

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
  const { samples, errors, slow, timeouts = 0 } = second ?? NO_SAMPLES;
  const key = [samples, errors, slow, timeouts].join('/');
  return { ...histogram, [key]: (histogram[key] ?? 0) + 1 };
}

/** The sum of the `count` seconds with the greatest excess, or of all if there are fewer. */
export function worstSeconds(
  result: ProbeResult,
  count: number,
  excessOf: (tally: Tally) => number,
): Tally {
  const bins = Object.entries(result.histogram ?? {}).map(([key, seconds]) => {
    const [samples = 0, errors = 0, slow = 0, timeouts = 0] = key.split('/').map(Number);
    return { samples, errors, slow, timeouts, seconds };
  });
  // A leader of release 0.4 has counted a part of the step, and kept no histogram.
  if (bins.reduce((sum, bin) => sum + bin.samples * bin.seconds, 0) !== result.samples)
    return result;
  let [sum, left] = [NO_SAMPLES, count];
  for (const bin of bins.sort((a, b) => excessOf(b) - excessOf(a) || b.samples - a.samples)) {
    const taken = Math.min(left, bin.seconds);
    left -= taken;
    sum = addTallies(sum, {
      samples: bin.samples * taken,
      errors: bin.errors * taken,
      slow: bin.slow * taken,
      timeouts: bin.timeouts * taken,
    });
  }
  return sum;
}
