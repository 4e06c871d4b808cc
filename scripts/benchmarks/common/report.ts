/** The tables that `scripts/bench` prints. Pure. */

import { tableOf } from '../../lib/markdown-table.ts';

export type Row = {
  readonly what: string;
  readonly measured: string;
  /** The figure of the program that Skein is compared with, from the same run. */
  readonly peer?: string;
  /** Printed, but not saved. */
  readonly goal: string;
  /** Present if the goal is a limit (`limits.ts`). */
  readonly isMissed?: boolean;
  /** Where the profiler has found the time spent. Printed, but not saved. */
  readonly profile?: string;
  /**
   * The absolute figure behind a ratio. It is printed but not saved, because another section has
   * that figure.
   */
  readonly absolute?: string;
};

/** The table of a part. An optional column appears only if some row has a value for it. */
export function rowsTable(rows: readonly Row[]): string {
  const columns = (['peer', 'absolute', 'profile'] as const).filter((column) =>
    rows.some((row) => row[column] !== undefined),
  );
  const complete = (cells: string[], optional: string[]) => cells.toSpliced(2, 0, ...optional);
  return tableOf(
    complete(['what', 'measured', 'goal'], columns),
    rows.map((row) =>
      complete(
        cellsOf(row),
        columns.map((column) => row[column] ?? ''),
      ),
    ),
  );
}

/** What was measured, the figure and its goal. */
export function cellsOf({ what, measured, goal, isMissed }: Row): string[] {
  return [what, measured, isMissed ? `${goal} (MISSED)` : goal];
}

/** The upper of the two middle values if their number is even; NaN if there is none. */
export function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? Number.NaN;
}
