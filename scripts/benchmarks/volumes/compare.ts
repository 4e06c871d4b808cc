/** The rows that compare a volume with one of release 0.5.0, and with the disk below both. */

import { median, type Row } from '../common/report.ts';
import type { DiskFigures } from './fio.ts';

/** The samples of this version's volume, of the release's volume, and of the disk, in that order. */
type Samples<T> = readonly (readonly T[])[];

export const PGBENCH_SECONDS = 2;

const FIGURES = {
  writeMibPerSecond: { what: 'sequential write', unit: 'MiB/s', digits: 0 },
  readMibPerSecond: { what: 'sequential read', unit: 'MiB/s', digits: 0 },
  scatteredPerSecond: { what: 'random writes of 4 KiB', unit: 'a second', digits: 0 },
  fsyncMs: { what: 'write of 4 KiB and fsync', unit: 'ms', digits: 2 },
} as const satisfies Record<keyof DiskFigures, object>;

export function diskRows([own = [], released = [], bare = []]: Samples<DiskFigures>): Row[] {
  return Object.entries(FIGURES).map(([key, { what, unit, digits }]): Row => {
    const of = (all: readonly DiskFigures[]) =>
      median(all.map((one) => one[key as keyof DiskFigures]));
    const show = (all: readonly DiskFigures[]) => `${of(all).toFixed(digits)} ${unit}`;
    const beside = (all: readonly DiskFigures[]) =>
      `${show(all)} (${(of(own) / of(all)).toFixed(2)} x)`;
    return {
      what,
      measured: show(own),
      peer: `0.5.0: ${beside(released)}; bare disk: ${beside(bare)}`,
      goal: key === 'scatteredPerSecond' ? '5 x of 0.5.0' : 'no worse than 0.5.0',
    };
  });
}

export function pgbenchRow(clients: number, rates: Samples<number>): Row {
  const [own = 0, released = 0, onLocal = 0] = rates.map(median);
  const beside = (rate: number) => `${rate.toFixed(0)} (${(own / rate).toFixed(2)} x)`;
  return {
    what: `pgbench, ${clients === 1 ? 'one client' : `${clients} clients`}`,
    measured: `${own.toFixed(0)} transactions a second`,
    peer: `0.5.0: ${beside(released)}; local volume: ${beside(onLocal)}`,
    goal: `${clients === 1 ? 0.6 : 0.7} x of a local volume`,
  };
}

/**
 * Resolves with the samples of each of `runs`. The last run, on the bare disk, may leave work behind
 * that slows the first run of the next round. So the first two runs change places in every round.
 */
export async function inTurns<T>(
  rounds: number,
  runs: readonly ((round: number) => Promise<T>)[],
): Promise<T[][]> {
  const samples = runs.map((): T[] => []);
  for (let round = 0; round < rounds; round++) {
    const turns = [...runs.entries()];
    if (round % 2 === 1) turns.unshift(...turns.splice(1, 1));
    for (const [index, run] of turns) samples[index]?.push(await run(round));
  }
  return samples;
}
