/** The contract between `scripts/bench` and its parts. */

import { describeMachine } from './hardware.ts';
import type { NetworkBenchOptions } from './peer-programs.ts';
import { type Row, rowsTable } from './report.ts';

export type PartOptions = NetworkBenchOptions & {
  /** The value of `--sizes`. */
  readonly sizes: string | undefined;
  /** The value of `--rounds`. */
  readonly rounds: number | undefined;
};

/** The result of a part that lays out its own table. */
export type Report = {
  /** Markdown that names the machine, and ends with the table. */
  readonly text: string;
  /** What must follow the part's command to repeat the run. Default none. */
  readonly flags?: readonly string[];
  /** One line for each reason to exit with 1. Default none. */
  readonly failures?: readonly string[];
};

export type Part = {
  /**
   * The arguments of `scripts/bench` that select this part. The first word alone selects all parts
   * that begin with that word.
   */
  readonly command: string;
  /** Its section of docs/reference/benchmarks.md. */
  readonly heading: string;
  /** Runs the part, and removes everything that it started. Throws if it cannot measure. */
  readonly measure: (options: PartOptions) => Promise<readonly Row[] | Report>;
};

/** Makes a report of plain rows; each missed limit is a failure. */
export function reportOf(result: readonly Row[] | Report): Report {
  if ('text' in result) return result;
  return {
    text: `Machine: ${describeMachine()}.\n\n${rowsTable(result)}`,
    failures: result
      .filter(({ isMissed }) => isMissed)
      .map(
        ({ what, measured, absolute = measured, goal }) => `MISSED: ${what}: ${absolute}; ${goal}`,
      ),
  };
}
