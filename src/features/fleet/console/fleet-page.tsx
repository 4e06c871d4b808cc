/**
 * The page of a hub's roll-outs and sites. It requests the Table format, because a whole Site
 * object with its reports is far larger than its row.
 */

import { useMemo } from 'preact/hooks';
import { Filters } from '../../../console/tables/filters.tsx';
import { Grid } from '../../../console/tables/grid.tsx';
import { LiveTable } from '../../../console/tables/live-table.tsx';
import type { Row } from '../../../console/tables/rows.ts';
import { type TableData, useTable } from '../../../console/tables/use-table.ts';
import { useView } from '../../../console/tables/use-view.ts';
import { Command } from '../../../console/ui/command.tsx';
import { useParam } from '../../../console/ui/location.ts';
import { Page } from '../../../console/ui/page.tsx';
import { Empty, Loaded } from '../../../console/ui/states.tsx';
import { Tabs } from '../../../console/ui/tabs.tsx';
import './fleet.css';

type SiteGroup = { readonly id: string; readonly label: string; readonly rows: readonly Row[] };

const SITE = { apiVersion: 'skein.io/v1', kind: 'Site' };
const BUNDLE = { apiVersion: 'skein.io/v1', kind: 'Bundle' };

export function FleetPage() {
  return (
    <Page title="Fleet" subtitle="The row of an offline site shows what it reported last.">
      <section class="stack fleet-bundles">
        <h2>Roll-outs</h2>
        <LiveTable label="Bundles" of={BUNDLE} />
      </section>
      <section class="stack">
        <h2>Sites</h2>
        <Filters kind={SITE.kind} hasWide />
        <Sites />
      </section>
    </Page>
  );
}

function Sites() {
  const [[labelSelector], [fieldSelector]] = [useParam('labels'), useParam('fields')];
  const [[text], [wide], [sort, setSort]] = [useParam('text'), useParam('wide'), useParam('sort')];
  const [asked, select] = useParam('show');
  const live = useTable({ ...SITE, labelSelector, fieldSelector });
  const groups = useMemo(() => groupsOf(live.data ?? { columns: [], rows: [] }), [live.data]);
  const group = groups.find(({ id }) => id === asked) ?? groups[0];
  const table = useMemo(() => live.data && { ...live.data, rows: group.rows }, [group]);
  const view = useView(SITE, table, { text, sort, wide: wide !== '' });
  const isFiltered = `${text}${labelSelector}${fieldSelector}${group.id}` !== '';
  return (
    <Loaded of={live}>
      {() => (
        <Tabs label="Sites by state" tabs={groups} selected={group.id} onSelect={select}>
          {view.rows.length > 0 ? (
            <div class="embedded-table">
              <Grid label="Sites" of={SITE} {...view} onSort={setSort} />
            </div>
          ) : (
            <Empty title={isFiltered ? 'No site matches' : 'No site has joined this cluster'}>
              {!isFiltered && <Command text="skein fleet token" />}
            </Empty>
          )}
          {live.loading && <p class="muted">Loading more…</p>}
        </Tabs>
      )}
    </Loaded>
  );
}

function groupsOf({ columns, rows }: TableData): [SiteGroup, ...SiteGroup[]] {
  const where = (column: string, holds: (text: string) => boolean) => {
    // The first cell is the namespace.
    const index = columns.findIndex(({ name }) => name === column) + 1;
    return rows.filter(({ cells }) => holds(cells[index]?.text ?? ''));
  };
  const group = (id: string, title: string, some: readonly Row[]) => ({
    id,
    label: `${title} (${some.length.toLocaleString('en')})`,
    rows: some,
  });
  return [
    group('', 'All', rows),
    group(
      'unhealthy',
      'Unhealthy',
      where('Healthy', (text) => text === 'False'),
    ),
    group(
      'offline',
      'Offline',
      where('Connected', (text) => text !== 'True'),
    ),
    group(
      'drift',
      'With drift',
      where('Drift', (text) => text !== ''),
    ),
  ];
}
