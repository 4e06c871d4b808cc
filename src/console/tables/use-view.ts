/** The rows and columns in view, computed again only when their inputs change. */

import { signal } from '@preact/signals';
import { useMemo, useRef } from 'preact/hooks';
import { kindOf } from '../api/discovery.ts';
import type { Selection } from '../api/types.ts';
import { filterRows, shownColumns, sortRows } from './arrange.ts';
import { useExtraColumns } from './extra-columns.ts';
import { NAMESPACE_COLUMN, type Row } from './rows.ts';
import type { TableData } from './use-table.ts';

type View = {
  readonly text: string;
  /** The name of a column, with a leading `-` for the descending order; empty for the default. */
  readonly sort: string;
  readonly wide: boolean;
};

const phone = matchMedia('(max-width: 30rem)');
const isNarrow = signal(phone.matches);
phone.addEventListener('change', ({ matches }) => (isNarrow.value = matches));

/** By default events show the newest first, and all else is ordered by namespace and name. */
export function useView(of: Selection, table: TableData | undefined, view: View) {
  const { text, wide } = view;
  const data = useExtraColumns(of, table);
  const narrow = isNarrow.value;
  const sort = view.sort || (of.kind === 'Event' ? 'Last Seen' : '');
  const withNamespace = kindOf(of)?.namespaced === true && !of.namespace;
  const columns = useMemo(
    () => shownColumns(data?.columns ?? [], { wide, withNamespace, narrow }),
    [data?.columns, wide, withNamespace, narrow],
  );
  const previous = useRef<readonly Row[]>([]);
  const rows = useMemo(() => {
    const all = [NAMESPACE_COLUMN, ...(data?.columns ?? [])];
    const index = all.findIndex(({ name }) => name === sort.replace(/^-/, ''));
    const order = { index: index < 0 ? undefined : index, descending: sort.startsWith('-') };
    previous.current = sortRows(filterRows(data?.rows ?? [], text), order, previous.current);
    return previous.current;
  }, [data, text, sort]);
  return { columns, rows, sort };
}
