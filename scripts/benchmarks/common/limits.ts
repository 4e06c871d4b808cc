/**
 * Table rows for figures that have a limit, which the product promises to meet. A run that misses a
 * limit exits with 1.
 */

import { LOOP_CPU_MS_MAX, longStalls } from '../../../src/lab/access.ts';
import type { StallFacts } from '../../../src/lib/event-loop/loop-watch.ts';
import type { Row } from './report.ts';

export type Limit = { readonly medianMs?: number; readonly worstMs?: number };

/**
 * Puts the median and the worst of `timesMs` beside their limits. An empty list is a miss. Pure.
 */
export function limitRow(what: string, timesMs: readonly number[], limit: Limit): Row {
  const sorted = timesMs.map(Math.round).sort((a, b) => a - b);
  const [median = Number.NaN, worst = Number.NaN] = [sorted[sorted.length >> 1], sorted.at(-1)];
  const { medianMs = Number.POSITIVE_INFINITY, worstMs = Number.POSITIVE_INFINITY } = limit;
  const limits = [
    ...(limit.medianMs === undefined ? [] : [`median ${medianMs} ms`]),
    ...(limit.worstMs === undefined ? [] : [`worst ${worstMs} ms`]),
  ];
  return {
    what,
    measured:
      sorted.length === 1
        ? `${worst} ms`
        : `median ${median} ms, worst ${worst} ms of ${sorted.length}`,
    goal: `limit: ${limits.join(', ')}`,
    isMissed: !(median <= medianMs && worst <= worstMs),
  };
}

/** Puts a figure beside its upper limit. Pure. */
export function atMost(what: string, value: number, limit: number, unit: string): Row {
  const measured = `${value.toFixed(1)} ${unit}`;
  return { what, measured, goal: `limit: ${limit} ${unit}`, isMissed: !(value <= limit) };
}

/**
 * The row for the longest event loop stall that the code of a lab's nodes has caused since the lab
 * started, in CPU time.
 */
export async function stallRow(lab: string, during: string): Promise<Row> {
  const stalls = (await longStalls(lab, 0)).map((line) => JSON.parse(line) as StallFacts);
  return longestStallRow(stalls, during);
}

/** The longest of `stalls`, with the function that took most of it. Pure. */
export function longestStallRow(
  stalls: readonly Pick<StallFacts, 'loop' | 'cpuMs' | 'heaviest'>[],
  during: string,
): Row {
  const [longest] = stalls.toSorted((a, b) => b.cpuMs - a.cpuMs);
  const what = `longest stall of an event loop (CPU) ${during}`;
  const row = limitRow(what, [longest?.cpuMs ?? 0], { worstMs: LOOP_CPU_MS_MAX });
  if (longest === undefined) return { ...row, measured: 'none of 100 ms' };
  return { ...row, profile: longest.heaviest[0] ?? longest.loop };
}

/** Milliseconds that `work` takes. */
export async function timeOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}
