/** Random faults under a writer, with a check of every acknowledged write after each. */

import { tableOf } from '../../../scripts/lib/markdown-table.ts';
import type { FileSystemType } from '../../../src/resources/storage/replicated/replicated-volume.ts';
import { drawFaults, type Fault, inject } from './chaos-faults.ts';
import type { VolumeLab } from './volume-lab.ts';
import { XFS_MIB } from './workload.ts';
import { Writer } from './writer.ts';

export type VolumeChaosOptions = {
  readonly faults: number;
  readonly seed: number;
  readonly fsType: FileSystemType;
  readonly report: (line: string) => void;
  /** Skips the faults that have not begun. Default: none. */
  readonly signal?: AbortSignal;
};

type Outcome = { readonly what: string; readonly host: string; readonly pauseMs: number };

/** The records of a longer run would fill the volume. */
export const FAULTS_MAX = 500;
/** The size selects the file system. */
const SIZES_MIB = { xfs: XFS_MIB, ext4: 256 };
/** The copies are also compared during a run, since each catch-up repairs earlier differences. */
const FAULTS_PER_COMPARISON = 25;

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

/** Returns the number of acknowledged writes. Rejects at the first failed check or stuck recovery. */
export async function runVolumeChaos(lab: VolumeLab, options: VolumeChaosOptions): Promise<number> {
  const { faults, seed, fsType, report, signal } = options;
  report(`${faults} faults on ${fsType}, seed ${seed}`);
  const writer = await Writer.start(lab, 'chaos', { sizeMib: SIZES_MIB[fsType] });
  const outcomes: Outcome[] = [];
  for (const [at, fault] of drawFaults(seed, faults).entries()) {
    if (signal?.aborted) break;
    try {
      if (at > 0 && at % FAULTS_PER_COMPARISON === 0) await checkAtRest(writer, report);
      const startMs = performance.now();
      const outcome = await injectAndRecover(writer, fault);
      outcomes.push(outcome);
      const verified = `${await writer.verify()} writes verified after ${seconds(performance.now() - startMs)}`;
      report(
        `${at + 1}. ${outcome.what} (${outcome.host}): pause ${seconds(outcome.pauseMs)}, ${verified}`,
      );
    } catch (error) {
      report(`${at + 1}. ${describe(fault, fault.wantsCatchUp)}: failed`);
      report(pausesTable(outcomes));
      throw error;
    }
  }
  report(pausesTable(outcomes));
  return checkAtRest(writer, report);
}

async function injectAndRecover(writer: Writer, fault: Fault): Promise<Outcome> {
  let injected = { host: '', isInCatchUp: false };
  const pauseMs = await writer.pauseAt(async () => {
    injected = await inject(writer, fault);
    await writer.lab.mend();
    // Until writes go on, the status may be the one from before the fault.
    await writer.writes();
    await writer.healthy();
  });
  return { what: describe(fault, injected.isInCatchUp), host: injected.host, pauseMs };
}

/** Closes the volume, checks its copies, and reads all records from a new mount. */
async function checkAtRest(writer: Writer, report: (line: string) => void): Promise<number> {
  await writer.closeAndCheck();
  await writer.scale(1);
  await writer.writes();
  const count = await writer.verify();
  report(
    `The copies are identical, fsck is clean, and none of ${count} acknowledged writes is missing.`,
  );
  return count;
}

function describe({ kind, target }: Fault, isInCatchUp: boolean): string {
  return `${kind.name}, ${target}${isInCatchUp ? ', in a catch-up' : ''}`;
}

function pausesTable(outcomes: readonly Outcome[]): string {
  const rows = [...Map.groupBy(outcomes, ({ what }) => what)].map(([what, group]) => {
    const sorted = group.map(({ pauseMs }) => pauseMs).sort((a, b) => a - b);
    const quantile = (share: number) =>
      seconds(sorted[Math.round(share * (sorted.length - 1))] ?? 0);
    return [what, String(sorted.length), ...[0, 0.5, 0.9, 1].map(quantile)];
  });
  return tableOf(['pause of writes', 'faults', 'least', 'median', '90 %', 'worst'], rows.sort());
}
