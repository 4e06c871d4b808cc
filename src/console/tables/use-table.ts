/** Lists and watches a selection as a Table, so that the server decides the columns as for kubectl. */

import { ApiError } from '../api/errors.ts';
import { useFeed } from '../api/feed.ts';
import { acceptAs, feedKey, requestsFor } from '../api/live.ts';
import { type Body, Reflector } from '../api/reflector.ts';
import type { Live, Selection } from '../api/types.ts';
import { type Column, type Row, rowsOf, type Table } from './rows.ts';

export type TableData = { readonly columns: readonly Column[]; readonly rows: readonly Row[] };

/** `data` grows page by page while `loading` holds. An unchanged row keeps its identity. */
export function useTable(selection: Selection): Live<TableData> {
  return useFeed<TableData>(feedKey('table', selection), (changed) => {
    let columns: readonly Column[] = [];
    const itemsOf = (body: Body) => {
      const table = body as Table;
      const given = table.columnDefinitions ?? [];
      if (given.length > 0 && JSON.stringify(given) !== JSON.stringify(columns)) {
        const isFirst = columns.length === 0;
        columns = given;
        // A CRD has changed its columns, so the rows so far no longer fit. A 410 forces a new list.
        if (!isFirst) throw new ApiError({ code: 410 });
      }
      return rowsOf(table, columns, Date.now());
    };
    const source = { ...requestsFor(selection, acceptAs('Table')), itemsOf };
    const reflector = new Reflector(source, changed);
    return {
      run: (signal) => reflector.run(signal),
      read: () => {
        const { items, synced, error } = reflector;
        const data = items && { columns, rows: [...items.values()] };
        return { data, error, loading: !synced && error === undefined };
      },
    };
  });
}
