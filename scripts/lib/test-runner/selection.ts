/**
 * Selects the files of the plain run (no arguments) and of a shard, and describes the files that
 * were not run. Pure.
 */

import { MAIN_JOB, runsAlone, TIERS, tierOf } from './tiers.ts';
import type { Times } from './times.ts';

/** The part `index` of `count` parts. The first part has the index 1. */
export type Shard = { readonly index: number; readonly count: number };

/** The files of a run without arguments. Neither changes nor earlier results affect the choice. */
export function plainFiles(files: readonly string[], place: keyof typeof MAIN_JOB): string[] {
  return [...files.filter((file) => tierOf(file) === 'unit'), MAIN_JOB[place]];
}

/**
 * The files of one shard. Each file, the longest first, goes to the shard with the least work so
 * far. Only paths and committed times count, so all machines divide a commit in the same way.
 */
export function shardFiles(files: readonly string[], times: Times, shard: Shard): string[] {
  // A file that runs beside others occupies only its share of the machine.
  const workOf = (file: string): number =>
    times.of(file) / (runsAlone(file) ? 1 : TIERS[tierOf(file)].jobs);
  const shards = Array.from({ length: shard.count }, () => ({ work: 0, files: [] as string[] }));
  for (const file of files.toSorted().sort((a, b) => workOf(b) - workOf(a))) {
    const lightest = shards.reduce((best, other) => (other.work < best.work ? other : best));
    lightest.work += workOf(file);
    lightest.files.push(file);
  }
  return shards[shard.index - 1]?.files ?? [];
}

/** One line that counts the `files` by tier, and says what it takes to run them. */
export function describeNotRun(files: readonly string[], missingRight: string | undefined): string {
  const counts = Object.keys(TIERS).flatMap((tier) => {
    const { length } = files.filter((file) => tierOf(file) === tier);
    return length === 0 ? [] : `${tier} (${length} ${length === 1 ? 'file' : 'files'})`;
  });
  const remedy =
    missingRight === undefined ? 'scripts/test --all runs them' : `they need ${missingRight}`;
  return `== not run: ${counts.join(', ')}; ${remedy}`;
}
