/**
 * Converts a meta.k8s.io/v1 Table, whose cells are formatted for printing, into rows with sortable
 * values and ages that keep counting.
 */

import type { Metadata } from '../api/types.ts';
import { parseQuantity } from '../ui/amount.ts';
import { parseAge } from '../ui/duration.ts';

export type Column = {
  readonly name: string;
  readonly type: string;
  /** `name` marks the column with the object's name. */
  readonly format?: string;
  readonly description?: string;
  /** Above 0: only in the wide view. */
  readonly priority?: number;
};

export type Table = {
  /** Present only in a list and in the first event of a watch. */
  readonly columnDefinitions?: readonly Column[] | null;
  readonly rows?:
    | readonly { readonly cells: readonly unknown[]; readonly object: { metadata: Metadata } }[]
    | null;
};

export type Cell = {
  readonly text: string;
  /** The value to sort by. Undefined for a cell without a value, such as `<none>`. */
  readonly order: number | string | undefined;
  /** For a cell with an age: the time that it counts from, and the text around it. */
  readonly age?: { readonly sinceMs: number; readonly before: string; readonly after: string };
};

export type Row = {
  /** Includes the uid, so that a new object with the same name does not inherit the selection. */
  readonly id: string;
  readonly metadata: { readonly name: string; readonly namespace?: string };
  /** The namespace first, then the server's cells. */
  readonly cells: readonly Cell[];
  /** The default order: by namespace and name. */
  readonly order: string;
  /** All text in lower case, for the filter. */
  readonly text: string;
};

/** The column of every row's first cell. */
export const NAMESPACE_COLUMN: Column = { name: 'Namespace', type: 'string' };

/**
 * Columns that hold ages. They are listed by name, because built-in kinds declare them as strings.
 */
const AGES = new Set(['Age', 'Last Seen', 'First Seen', 'Last Schedule']);
/** Cells are truncated, because a cell can be as large as its whole object. */
const CELL_LENGTH_MAX = 1_000;

/** The rows of a table that arrived at `nowMs`. `columns` are the server's. */
export function rowsOf(table: Table, columns: readonly Column[], nowMs: number): Row[] {
  return (table.rows ?? []).map(({ cells: values, object: { metadata } }) => {
    const { name, namespace = '', uid = '', creationTimestamp } = metadata;
    const times = { nowMs, createdMs: Date.parse(creationTimestamp ?? '') };
    const cells = [
      { text: namespace, order: naturalOrder(namespace) },
      ...columns.map((column, index) => cellOf(values[index], column, times)),
    ];
    const words = cells.map(({ text, age }) => age?.before ?? text);
    return {
      id: `${namespace}/${name}/${uid}`,
      metadata: namespace === '' ? { name } : { name, namespace },
      cells,
      order: naturalOrder(`${namespace} ${name}`),
      text: words.join('\n').toLowerCase(),
    };
  });
}

function cellOf(value: unknown, column: Column, times: { nowMs: number; createdMs: number }): Cell {
  const whole =
    typeof value === 'object' && value !== null ? JSON.stringify(value) : `${value ?? ''}`;
  const text = whole.slice(0, CELL_LENGTH_MAX);
  if (column.format === 'name') return { text, order: naturalOrder(text) };
  if (/^(<(none|unknown|unset|pending)>)?$/.test(text)) return { text, order: undefined };
  const ageMs = column.type === 'date' || AGES.has(column.name) ? parseAge(text) : undefined;
  if (ageMs !== undefined) {
    // A printed age is rounded down by up to a day, so use the creation timestamp where it applies.
    const exact = column.name === 'Age' && /creat/i.test(column.description ?? '');
    const sinceMs = (exact && times.createdMs) || times.nowMs - ageMs;
    return { text, order: -sinceMs, age: { sinceMs, before: '', after: '' } };
  }
  const [, count, ago = ''] = /^(\d+) \((\w+) ago\)$/.exec(text) ?? [];
  const agoMs = parseAge(ago);
  if (agoMs !== undefined) {
    const age = { sinceMs: times.nowMs - agoMs, before: `${count} (`, after: ' ago)' };
    return { text, order: Number(count), age };
  }
  // Only the column tells whether `5m` is five minutes or five thousandths.
  const number = column.name.endsWith('Duration') ? parseAge(text) : parseQuantity(text);
  return { text, order: number ?? naturalOrder(text) };
}

/**
 * Returns a sort key in which each number is prefixed with its length, so that `<` orders web-2
 * before web-10 without a collator.
 */
function naturalOrder(text: string): string {
  return text.toLowerCase().replace(/\d+/g, (digits) => `${Math.min(digits.length, 9)}${digits}`);
}
