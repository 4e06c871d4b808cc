/** The tables that `scripts/bench` prints. Pure. */

export type Row = {
  readonly what: string;
  readonly measured: string;
  /** Another program in the same run. */
  readonly peer?: string;
  /** Printed, but not saved. */
  readonly goal: string;
  /** Present if the goal is a limit (`limits.ts`). */
  readonly isMissed?: boolean;
};

/** The table of a part, with a column for peers if a row has one. */
export function rowsTable(rows: readonly Row[]): string {
  const hasPeers = rows.some(({ peer }) => peer !== undefined);
  const withPeer = (cells: string[], peer = '') => (hasPeers ? cells.toSpliced(2, 0, peer) : cells);
  return tableOf(
    withPeer(['what', 'measured', 'goal'], 'peer'),
    rows.map((row) => withPeer(cellsOf(row), row.peer)),
  );
}

/** What was measured, the figure and its goal. */
export function cellsOf({ what, measured, goal, isMissed }: Row): string[] {
  return [what, measured, isMissed ? `${goal} (MISSED)` : goal];
}

/** A markdown table with its columns aligned, as the formatter has them. */
export function tableOf(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const widths = head.map((_, column) =>
    Math.max(3, ...[head, ...rows].map((cells) => (cells[column] ?? '').length)),
  );
  const line = (cells: readonly string[]) =>
    `| ${widths.map((width, column) => (cells[column] ?? '').padEnd(width)).join(' | ')} |`;
  return [line(head), line(widths.map((width) => '-'.repeat(width))), ...rows.map(line)].join('\n');
}
