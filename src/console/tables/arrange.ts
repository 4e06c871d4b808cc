/** Chooses and orders the rows and columns that a table shows. */

import { type Column, NAMESPACE_COLUMN, type Row } from './rows.ts';

/** A column in view, with the index of its cell in a row. */
export type ShownColumn = Column & { readonly index: number };

/** Longer texts are cut with an ellipsis unless the window has room for them. */
const WIDTH_MAX = 44;
const SHARE_MAX = 120;
/** The widest age, such as `7h59m`. */
const AGE_WIDTH = 5;

type ColumnChoice = {
  readonly wide: boolean;
  readonly withNamespace: boolean;
  /** The window has room for only two columns. Default false. */
  readonly narrow?: boolean;
};

/** The columns in view. The name comes first, then the namespace, or on a phone the status. */
export function shownColumns(
  columns: readonly Column[],
  { wide, withNamespace, narrow = false }: ColumnChoice,
): ShownColumn[] {
  const shown = columns
    .map((column, index) => ({ ...column, index: index + 1 }))
    .filter(({ priority }) => wide || !priority);
  if (withNamespace) shown.splice(1, 0, { ...NAMESPACE_COLUMN, index: 0 });
  const status = narrow ? shown.findIndex(({ name }) => name === 'Status') : -1;
  if (status > 1) shown.splice(1, 0, ...shown.splice(status, 1));
  return shown;
}

/** The rows that contain every word of the text. A word with a leading `!` must be absent. */
export function filterRows(rows: readonly Row[], text: string): readonly Row[] {
  const words = text
    .toLowerCase()
    .split(/\s+/)
    .filter((word) => word !== '' && word !== '!');
  if (words.length === 0) return rows;
  return rows.filter((row) =>
    words.every((word) =>
      word.startsWith('!') ? !row.text.includes(word.slice(1)) : row.text.includes(word),
    ),
  );
}

/**
 * Orders rows by the cell at `index`, or by namespace and name without one. Cells without a value
 * come last in both directions. Starting from the `previous` result, a few changed rows cost one
 * pass instead of a whole sort.
 */
export function sortRows(
  rows: readonly Row[],
  { index, descending }: { readonly index: number | undefined; readonly descending: boolean },
  previous: readonly Row[] = [],
): Row[] {
  const fresh = new Set(rows);
  const kept = previous.filter((row) => fresh.delete(row));
  const direction = descending ? -1 : 1;
  return [...kept, ...fresh].sort((one, other) => {
    const a = index === undefined ? undefined : one.cells[index]?.order;
    const b = index === undefined ? undefined : other.cells[index]?.order;
    if (a === b) return compare(one.order, other.order);
    if (a === undefined || b === undefined) return a === undefined ? 1 : -1;
    return direction * compare(a, b);
  });
}

function compare(a: number | string, b: number | string): number {
  if (typeof a !== typeof b) return typeof a === 'number' ? -1 : 1;
  return a < b ? -1 : a > b ? 1 : 0;
}

/**
 * Returns each column's minimum width in characters, and its share of the remaining space. All rows
 * count, not only those in view, so that the widths do not change while the table scrolls.
 */
export function columnWidths(
  columns: readonly ShownColumn[],
  rows: readonly Row[],
): { readonly least: number; readonly share: number }[] {
  return columns.map(({ name, index }, at) => {
    let longest = name.length + 2;
    for (const { cells } of rows) {
      const { text = '', age } = cells[index] ?? {};
      const length = age ? age.before.length + AGE_WIDTH + age.after.length : text.length;
      if (length > longest) longest = length;
    }
    const share = Math.min(longest, SHARE_MAX);
    // The last column, such as an event's message, may be wider: it pushes no other column out of
    // view.
    return { least: at === columns.length - 1 ? share : Math.min(share, WIDTH_MAX), share };
  });
}
