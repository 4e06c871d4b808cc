/**
 * The table that maps positions in one file of the built product to lines of the sources. A source
 * map must be parsed and decoded from its start, whereas this table can be searched as it is
 * stored.
 *
 * Format, in 32-bit little-endian words: the number of rows; the rows in ascending order, each of
 * line, column, offset of the source's name, and source line; then the names, each ended by a NUL.
 */

/**
 * From this position in the built file on, the code comes from `sourceLine` of `source`. Lines and
 * columns count from 1.
 */
export type PositionRow = {
  readonly line: number;
  readonly column: number;
  readonly source: string;
  readonly sourceLine: number;
};

/** Appended to the name of a built file, it gives that of its table. */
export const TABLE_SUFFIX = '.positions';

const WORD_BYTES = 4;
const FIELD = { line: 0, column: 1, source: 2, sourceLine: 3 } as const;
const ROW_WORDS = 4;

const offsetOf = (row: number, field = 0): number => (1 + row * ROW_WORDS + field) * WORD_BYTES;

/** Returns the table of `rows`, which are in the order of the built file. */
export function encodeTable(rows: readonly PositionRow[]): Buffer {
  const words = Buffer.alloc(offsetOf(rows.length));
  words.writeUInt32LE(rows.length);
  const offsets = new Map<string, number>();
  let end = words.length;
  rows.forEach(({ line, column, source, sourceLine }, row) => {
    const name = offsets.get(source) ?? end;
    if (name === end) end += Buffer.byteLength(source) + 1;
    offsets.set(source, name);
    for (const [field, value] of [line, column, name, sourceLine].entries()) {
      words.writeUInt32LE(value, offsetOf(row, field));
    }
  });
  return Buffer.concat([words, ...[...offsets.keys()].map((name) => Buffer.from(`${name}\0`))]);
}

/**
 * Returns `source:line` of the line's last row up to `column`, or else of its first. Undefined for
 * a line without rows, and for a table that is cut short.
 */
export function lookUp(table: Buffer, line: number, column: number): string | undefined {
  const rows = table.length < WORD_BYTES ? 0 : table.readUInt32LE(0);
  if (table.length <= offsetOf(rows) || table.at(-1) !== 0) return undefined;
  const read = (row: number, field: number): number => table.readUInt32LE(offsetOf(row, field));
  let [after, high] = [0, rows];
  while (after < high) {
    const middle = (after + high) >>> 1;
    const order = read(middle, FIELD.line) - line || read(middle, FIELD.column) - column;
    if (order <= 0) after = middle + 1;
    else high = middle;
  }
  const row = [after - 1, after].find(
    (at) => at >= 0 && at < rows && read(at, FIELD.line) === line,
  );
  if (row === undefined) return undefined;
  const name = read(row, FIELD.source);
  return `${table.toString('utf8', name, table.indexOf(0, name))}:${read(row, FIELD.sourceLine)}`;
}
