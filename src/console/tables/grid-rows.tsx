/** The header and the rows of the grid. */

// biome-ignore-all lint/a11y/useSemanticElements: the rows of a <table> cannot be placed freely
// biome-ignore-all lint/a11y/useFocusableInteractive: the grid keeps the focus (aria-activedescendant)

import { useMemo } from 'preact/hooks';
import type { KindRef } from '../api/types.ts';
import { Icon } from '../ui/icon.tsx';
import type { ShownColumn } from './arrange.ts';
import { CellContent } from './cell.tsx';
import type { Row } from './rows.ts';
import { ROW_HEIGHT } from './use-virtual-rows.ts';

type Shared = {
  readonly columns: readonly ShownColumn[];
  /** Undefined in a grid without selection; otherwise the first cell is a checkbox. */
  readonly selected: boolean | 'some' | undefined;
  /** The column of the keyboard cursor if it is in this row, and the DOM id to give that cell. */
  readonly activeColumn: number | undefined;
  readonly activeId: string;
};

/**
 * Shorter texts always fit their cell. Only longer texts get a tooltip and clipping, which slows
 * painting.
 */
const TOOLTIP_LENGTH_MIN = 12;

/** `sort` is the name of a column, with a leading `-` for the descending order. */
export function HeaderRow(props: Shared & { readonly sort: string }) {
  const { columns, selected, sort } = props;
  const first = selected === undefined ? 0 : 1;
  return (
    <div role="row" aria-rowindex={1} class="grid-header">
      {selected !== undefined && (
        <div role="columnheader" {...placeOf(props, 0)}>
          <Tick label="Select all" selected={selected} />
        </div>
      )}
      {columns.map(({ name, description, index }, at) => {
        const order = sort === name ? 'ascending' : sort === `-${name}` ? 'descending' : undefined;
        return (
          <div
            key={index}
            role="columnheader"
            aria-sort={order}
            title={description}
            {...placeOf(props, first + at)}
          >
            {name}
            {order && <Icon name={order === 'ascending' ? 'up' : 'down'} />}
          </div>
        );
      })}
    </div>
  );
}

export function BodyRow(
  props: Shared & { readonly of: KindRef; readonly row: Row; readonly index: number },
) {
  const { of, row, index, columns, selected, activeColumn } = props;
  const first = selected === undefined ? 0 : 1;
  // Scrolling renders the grid in every frame. Reusing the same elements lets Preact skip these
  // cells.
  const cells = useMemo(
    () =>
      columns.map((column, at) => {
        const text = row.cells[column.index]?.text ?? '';
        const title = text.length >= TOOLTIP_LENGTH_MIN ? text : undefined;
        return (
          <div key={column.index} role="gridcell" title={title} {...placeOf(props, first + at)}>
            <CellContent of={of} row={row} column={column} />
          </div>
        );
      }),
    [row, columns, activeColumn, first],
  );
  return (
    <div
      role="row"
      aria-rowindex={index + 2}
      aria-selected={selected === undefined ? undefined : selected === true}
      style={{ top: `${index * ROW_HEIGHT}px` }}
    >
      {selected !== undefined && (
        <div role="gridcell" {...placeOf(props, 0)}>
          <Tick label={`Select ${row.metadata.name}`} selected={selected} />
        </div>
      )}
      {cells}
    </div>
  );
}

function placeOf({ activeColumn, activeId }: Shared, column: number) {
  return {
    'aria-colindex': column + 1,
    ...(column === activeColumn && { id: activeId, class: 'active' }),
  };
}

/** A selection checkbox. It has no handler, because the grid handles clicks on the whole cell. */
function Tick(props: { readonly label: string; readonly selected: boolean | 'some' }) {
  return (
    <input
      type="checkbox"
      tabIndex={-1}
      aria-label={props.label}
      checked={props.selected === true}
      indeterminate={props.selected === 'some'}
    />
  );
}
