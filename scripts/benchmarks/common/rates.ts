/**
 * The cells of a row that compares Skein's rate with a peer's. In each round, the two products were
 * measured one after the other. Pure.
 */

import { median } from './report.ts';

/** One measurement of one product. `cpuMs` is the CPU time of all its processes per request. */
export type Rate = { readonly perSecond: number; readonly p99Ms: number; readonly cpuMs: number };

/** The heads of the cells of `rateCells`. */
export const rateHeads = (peer: string): string[] => [peer, 'Skein', 'rate', 'CPU time'];

/**
 * Returns the medians of the peer and of Skein, the ratio of their rates, and the ratio of their
 * CPU times. The rate's cell also has the lowest and highest ratio of a single round, so both lists
 * must be in the order of the rounds.
 */
export function rateCells(theirs: readonly Rate[], ours: readonly Rate[]): string[] {
  const [their, our] = [medianRate(theirs), medianRate(ours)];
  const ratios = ours.map((turn, at) => turn.perSecond / (theirs[at]?.perSecond ?? Number.NaN));
  const range = ` (${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)})`;
  return [
    textOf(their),
    textOf(our),
    `${times(our.perSecond / their.perSecond)}${ratios.length > 1 ? range : ''}`,
    times(our.cpuMs / their.cpuMs),
  ];
}

export const times = (ratio: number): string => `${ratio.toFixed(2)} x`;

function medianRate(turns: readonly Rate[]): Rate {
  const of = (figure: keyof Rate) => median(turns.map((turn) => turn[figure]));
  return { perSecond: of('perSecond'), p99Ms: of('p99Ms'), cpuMs: of('cpuMs') };
}

function textOf({ perSecond, p99Ms, cpuMs }: Rate): string {
  return `${perSecond.toFixed(0)}/s (p99 ${p99Ms.toFixed(1)} ms; CPU ${cpuMs.toFixed(2)} ms)`;
}
