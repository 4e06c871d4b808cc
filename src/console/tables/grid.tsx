/**
 * A grid that renders only the rows in view. The grid itself keeps the focus and names the active
 * cell with `aria-activedescendant`, because a focused cell would lose the focus when its row is
 * deleted.
 */

// biome-ignore-all lint/a11y/useSemanticElements: the rows of a <table> cannot be placed freely

import './tables.css';
import { useId, useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import type { KindRef } from '../api/types.ts';
import { navigate, objectHref } from '../ui/location.ts';
import { columnWidths, type ShownColumn } from './arrange.ts';
import { hasBadges, refOfRow, targetOf } from './cell.tsx';
import { type Position, positionAfter } from './grid-keys.ts';
import { BodyRow, HeaderRow } from './grid-rows.tsx';
import type { Row } from './rows.ts';
import { useCursor } from './use-cursor.ts';
import { ROW_HEIGHT, useVirtualRows } from './use-virtual-rows.ts';

type GridProps = {
  readonly label: string;
  readonly of: KindRef;
  readonly columns: readonly ShownColumn[];
  readonly rows: readonly Row[];
  /** The name of a column, with a leading `-` for the descending order. */
  readonly sort: string;
  readonly onSort: (sort: string) => void;
  /** The ids of the selected rows. Default: rows cannot be selected. */
  readonly selection?: {
    readonly ids: ReadonlySet<string>;
    readonly onChange: (ids: ReadonlySet<string>) => void;
  };
};

/** In characters: the padding of a cell, and what a badge adds. */
const CELL_PADDING = 2;
const BADGE_PADDING = 3;
const CHECKBOX_WIDTH = 5;
/** Limits the name column, to leave room for the status on a phone. */
const NAME_WIDTH_MAX = '38vw';

export function Grid(props: GridProps) {
  const { label, of, columns, rows, sort, selection } = props;
  const element = useRef<HTMLDivElement>(null);
  const activeId = useId();
  const first = selection ? 1 : 0;
  const [cursor, setCursor] = useCursor(rows, first + columns.length, first);
  const inView = useVirtualRows(element, rows.length);
  // The active cell has to exist for a screen reader, wherever the grid is scrolled to.
  const indexes =
    cursor.row < 0 ? inView : [...new Set([...inView, cursor.row])].sort((a, b) => a - b);
  const style = useMemo(() => layoutOf(props), [columns, rows, first]);
  const movedByKey = useRef(false);
  useLayoutEffect(() => {
    if (movedByKey.current)
      document.getElementById(activeId)?.scrollIntoView({ block: 'nearest', inline: 'nearest' });
    movedByKey.current = false;
  });

  const onKeyDown = (event: KeyboardEvent) => {
    const rowsInView = Math.max(
      1,
      Math.floor((element.current?.clientHeight ?? 0) / ROW_HEIGHT) - 1,
    );
    const size = { rows: rows.length, columns: first + columns.length, rowsInView };
    const next = event.altKey || event.metaKey ? undefined : positionAfter(event, cursor, size);
    if (next !== undefined) {
      movedByKey.current = true;
      setCursor(next);
    } else if (!actOnKey(props, cursor, event)) return;
    event.preventDefault();
  };
  const onClick = (event: MouseEvent) => {
    const at = positionOf(event.target as Element);
    if (at === undefined) return;
    element.current?.focus({ preventScroll: true });
    if (at.column < first) toggle(props, at.row, event.shiftKey ? cursor.row : at.row);
    else if (at.row < 0) sortBy(props, columns[at.column - first]);
    setCursor(at);
  };
  const shared = (index: number) => ({
    columns,
    activeId,
    activeColumn: index === cursor.row ? cursor.column : undefined,
  });
  const count = selection?.ids.size ?? 0;
  return (
    <div
      ref={element}
      class="grid"
      role="grid"
      tabIndex={0}
      aria-label={label}
      aria-rowcount={rows.length + 1}
      aria-colcount={first + columns.length}
      aria-multiselectable={selection !== undefined}
      aria-activedescendant={activeId}
      style={style}
      onKeyDown={onKeyDown}
      onClick={onClick}
    >
      <HeaderRow
        {...shared(-1)}
        sort={sort}
        selected={selection && count > 0 && (count === rows.length || 'some')}
      />
      <div role="rowgroup" style={{ height: `${rows.length * ROW_HEIGHT}px` }}>
        {indexes.map((index) => {
          const row = rows[index];
          return (
            row && (
              <BodyRow
                key={row.id}
                {...shared(index)}
                of={of}
                row={row}
                index={index}
                selected={selection?.ids.has(row.id)}
              />
            )
          );
        })}
      </div>
    </div>
  );
}

function layoutOf({ of, columns, rows, selection }: GridProps) {
  const widths: string[] = selection ? [`${CHECKBOX_WIDTH}ch`] : [];
  const tracks = columnWidths(columns, rows).map(({ least, share }, at) => {
    const characters =
      least + CELL_PADDING + (hasBadges(of, columns[at] as ShownColumn) ? BADGE_PADDING : 0);
    const width = at === 0 ? `min(${characters}ch, ${NAME_WIDTH_MAX})` : `${characters}ch`;
    widths.push(width);
    return `minmax(${width}, ${share}fr)`;
  });
  return {
    '--row-height': `${ROW_HEIGHT}px`,
    '--least-width': `calc(${widths.join(' + ')})`,
    '--tracks': [...(selection ? [`${CHECKBOX_WIDTH}ch`] : []), ...tracks].join(' '),
  };
}

function positionOf(target: Element): Position | undefined {
  const cell = target.closest('[aria-colindex]');
  if (cell === null) return undefined;
  return {
    row: Number(cell.parentElement?.getAttribute('aria-rowindex')) - 2,
    column: Number(cell.getAttribute('aria-colindex')) - 1,
  };
}

/** Enter opens or sorts, Space selects, Ctrl+A selects all, Escape none. False for other keys. */
function actOnKey(props: GridProps, at: Position, event: KeyboardEvent): boolean {
  const { of, columns, rows, selection } = props;
  const column = columns[at.column - (selection ? 1 : 0)];
  const row = rows[at.row];
  if (event.key === 'a' && (event.ctrlKey || event.metaKey) && selection) {
    selection.onChange(new Set(rows.map(({ id }) => id)));
  } else if (event.key === 'Escape' && selection?.ids.size) selection.onChange(new Set());
  else if (event.key !== 'Enter' && event.key !== ' ') return false;
  else if (column !== undefined && row === undefined) sortBy(props, column);
  else if (column === undefined || row === undefined || event.key === ' ')
    toggle(props, at.row, at.row);
  else navigate(objectHref(targetOf({ of, row, column }) ?? refOfRow(of, row)));
  return true;
}

function sortBy({ sort, onSort }: GridProps, column: ShownColumn | undefined): void {
  if (column !== undefined) onSort(sort === column.name ? `-${column.name}` : column.name);
}

/**
 * Toggles the selection of the row at `index`, and gives the rows up to `until` the same state. The
 * header (index -1) toggles all rows.
 */
function toggle({ rows, selection }: GridProps, index: number, until: number): void {
  if (selection === undefined) return;
  const ids = new Set(selection.ids);
  const row = rows[index];
  const on = row === undefined ? ids.size < rows.length : !ids.has(row.id);
  const range =
    row === undefined
      ? rows
      : rows.slice(Math.max(0, Math.min(index, until)), Math.max(index, until) + 1);
  for (const { id } of range) {
    if (on) ids.add(id);
    else ids.delete(id);
  }
  selection.onChange(ids);
}
