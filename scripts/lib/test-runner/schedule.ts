/**
 * For a run with `--minutes`: orders the test files, and decides whether a file still fits. Pure.
 */

import { hash } from 'node:crypto';
import type { KeptResult } from './results.ts';
import type { Times } from './times.ts';

export type TurnFacts = {
  /** From `touchedBy`. */
  readonly touched: ReadonlyMap<string, number>;
  readonly results: ReadonlyMap<string, KeptResult>;
  /** The digest of the sources under test. */
  readonly sources: string;
};

/**
 * A safety factor for expected times, because two files that run at once slow each other unevenly.
 */
const MARGIN = 1.2;

/**
 * Orders the files by priority:
 * 1. Files that failed last time, so that a second run cannot pass by leaving them out.
 * 2. Files that the changes can affect and that have not yet run with the current sources.
 * 3. Files that have not run for the longest time.
 *
 * Ties are broken by a hash of the sources and the file's path. So a new checkout, which has no
 * results, gets a different order for each version of the sources.
 */
export function inTurnOrder(files: readonly string[], facts: TurnFacts): string[] {
  const { touched, results, sources } = facts;
  const rankOf = (file: string): number[] => {
    const last = results.get(file);
    return [
      last !== undefined && last.failed > 0 ? 0 : 1,
      (last?.sources === sources ? undefined : touched.get(file)) ?? Number.MAX_SAFE_INTEGER,
      last?.endedAtMs ?? 0,
      hash('sha256', `${sources}${file}`, 'buffer').readUInt32BE(),
    ];
  };
  const compare = (a: number[], b: number[]): number =>
    a.map((value, at) => value - (b[at] ?? 0)).find((difference) => difference !== 0) ?? 0;
  return files.toSorted((a, b) => compare(rankOf(a), rankOf(b)));
}

/** The time budget of a run. It decides only which files start, never whether a file passes. */
export class Budget {
  readonly #times: Times;
  readonly #seconds: number;
  #recordedSeconds = 0;
  #spentSeconds = 0;

  constructor(times: Times, seconds: number) {
    this.#times = times;
    this.#seconds = seconds;
  }

  /**
   * Records the time of a file that passed, to estimate this machine's speed relative to the
   * recorded times.
   */
  observe(file: string, seconds: number): void {
    const recorded = this.#times.recorded.get(file);
    if (recorded === undefined) return;
    this.#recordedSeconds += recorded;
    this.#spentSeconds += seconds;
  }

  /** True if `file`, started after `elapsedSeconds`, is expected to end in time. */
  fits(file: string, elapsedSeconds: number): boolean {
    const pace = Math.max(1, this.#spentSeconds / Math.max(1, this.#recordedSeconds));
    return elapsedSeconds + this.#times.of(file) * pace * MARGIN <= this.#seconds;
  }
}
