/** The page of a kind: its table, with filters, selection and a way to create one more. */

import type { ComponentType } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { useCan } from '../api/access.ts';
import { hasCode } from '../api/errors.ts';
import { titleOf } from '../api/refs.ts';
import type { Kind, ObjectRef } from '../api/types.ts';
import { Icon } from '../ui/icon.tsx';
import { listHref, namespace, pageHref, useParam } from '../ui/location.ts';
import { Page } from '../ui/page.tsx';
import { Empty, Failure, Loading, Stale } from '../ui/states.tsx';
import { refOfRow } from './cell.tsx';
import { Filters } from './filters.tsx';
import { Grid } from './grid.tsx';
import { useTable } from './use-table.ts';
import { useView } from './use-view.ts';

type ListPageProps = {
  readonly kind: Kind;
  /** The buttons for selected rows. They are passed in, because object pages import tables. */
  readonly Actions: ComponentType<{ selected: ObjectRef[]; onDone: () => void }>;
};

export function ListPage({ kind, Actions }: ListPageProps) {
  const [[labelSelector], [fieldSelector]] = [useParam('labels'), useParam('fields')];
  const [[text], [wide], [sort, setSort]] = [useParam('text'), useParam('wide'), useParam('sort')];
  const scope = kind.namespaced ? namespace.value : '';
  const of = { ...kind, namespace: scope, labelSelector, fieldSelector };
  const { data, error, loading } = useTable(of);
  const view = useView(of, data, { text, sort, wide: wide !== '' });
  const [ticked, setTicked] = useState<ReadonlySet<string>>(new Set());
  // Only visible rows count as selected, so that no action affects a row that a filter hides.
  const chosen = useMemo(() => view.rows.filter(({ id }) => ticked.has(id)), [view.rows, ticked]);
  const ids = useMemo(() => new Set(chosen.map(({ id }) => id)), [chosen]);
  const selected = useMemo(() => chosen.map((row) => refOfRow(kind, row)), [chosen]);
  const title = titleOf(kind);
  const where = kind.namespaced ? (scope ? ` in ${scope}` : ' in all namespaces') : '';
  const filtered = `${text}${labelSelector}${fieldSelector}` !== '';
  return (
    <Page
      fill
      title={title}
      subtitle={`${kind.namespaced ? `${scope || 'All namespaces'} · ` : ''}${kind.apiVersion}`}
      actions={<CreateLink kind={kind} scope={scope} />}
    >
      <Filters
        kind={kind.kind}
        hasWide={data?.columns.some(({ priority }) => priority) ?? wide !== ''}
      />
      {data !== undefined && <Stale error={error} />}
      {view.rows.length > 0 ? (
        <Grid
          label={title}
          of={kind}
          {...view}
          onSort={setSort}
          selection={{ ids, onChange: setTicked }}
        />
      ) : data === undefined && error !== undefined ? (
        <Failure error={error}>
          {hasCode(error, 403) && kind.namespaced && scope === '' && (
            <p>If you may read one namespace, name it at the top of the page.</p>
          )}
        </Failure>
      ) : loading ? (
        <Loading />
      ) : (
        <Empty title={filtered ? `No ${title} match the filters` : `No ${title}${where}`}>
          {filtered && <a href={listHref(kind)}>Clear the filters</a>}
        </Empty>
      )}
      <div class="row table-footer">
        <span class="muted">
          {data !== undefined && countOf(view.rows.length, data.rows.length)}
          {data !== undefined && loading && ', loading more…'}
        </span>
        <strong role="status">{selected.length > 0 && `${selected.length} selected`}</strong>
        {selected.length > 0 && <Actions selected={selected} onDone={() => setTicked(new Set())} />}
      </div>
    </Page>
  );
}

function countOf(shown: number, total: number): string {
  const all = `${total.toLocaleString('en')} ${total === 1 ? 'row' : 'rows'}`;
  return shown === total ? all : `${shown.toLocaleString('en')} of ${all}`;
}

function CreateLink({ kind, scope }: { readonly kind: Kind; readonly scope: string }) {
  const allowed = useCan('create', { ...kind, namespace: scope });
  if (!allowed || !kind.verbs.includes('create')) return null;
  const query = { apiVersion: kind.apiVersion, kind: kind.kind };
  return (
    <a class="button primary" href={pageHref('create', query)}>
      <Icon name="plus" />
      Create
    </a>
  );
}
