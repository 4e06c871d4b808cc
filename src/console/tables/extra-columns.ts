/** What the tables of pods and nodes show beyond `kubectl get`: CPU, memory, and a pod's node. */

import { useMemo } from 'preact/hooks';
import { useCan } from '../api/access.ts';
import { collectionPath, kindOf } from '../api/discovery.ts';
import { useRequest } from '../api/live.ts';
import { withQuery } from '../api/refs.ts';
import type { Metadata, Selection } from '../api/types.ts';
import { amountOf, formatAmount } from '../ui/amount.ts';
import type { Cell, Column, Row } from './rows.ts';
import type { TableData } from './use-table.ts';

type Used = { readonly usage: Readonly<Record<string, string>> };
/** A PodMetrics or a NodeMetrics. */
type Metrics = Partial<Used> & {
  readonly metadata: Metadata;
  readonly containers?: readonly Used[];
};

/** Nodes take no measurements more often than this. */
const REFRESH_MS = 15_000;
const RESOURCES = ['cpu', 'memory'] as const;
const USAGE_COLUMNS: readonly Column[] = [
  { name: 'CPU', type: 'string', description: 'CPU in use, as in kubectl top.' },
  { name: 'Memory', type: 'string', description: 'The working set, as in kubectl top.' },
];
const UNMEASURED: readonly Cell[] = RESOURCES.map(() => ({ text: '', order: undefined }));

/** The table with its extra columns. Usage is left out for a user who may not list metrics. */
export function useExtraColumns(of: Selection, table: TableData | undefined) {
  const { namespace, labelSelector } = of;
  const hasExtras = of.apiVersion === 'v1' && (of.kind === 'Pod' || of.kind === 'Node');
  const metrics = { apiVersion: 'metrics.k8s.io/v1beta1', kind: `${of.kind}Metrics`, namespace };
  const hasUsage = useCan('list', metrics) === true && hasExtras && kindOf(metrics) !== undefined;
  const path = hasUsage
    ? withQuery(collectionPath(metrics, namespace), { labelSelector })
    : undefined;
  const { data } = useRequest<{ items: readonly Metrics[] }>(path, { refreshMs: REFRESH_MS });
  const columns = useMemo(() => {
    const own = (table?.columns ?? []).map((one) =>
      one.name === 'Node' ? { ...one, priority: 0 } : one,
    );
    return hasUsage ? [...own, ...USAGE_COLUMNS] : own;
  }, [table?.columns, hasUsage]);
  const extend = useMemo(() => withUsage(data?.items ?? []), [data]);
  return useMemo(() => {
    if (table === undefined || !hasExtras) return table;
    return { columns, rows: hasUsage ? table.rows.map(extend) : table.rows };
  }, [table, columns, extend]);
}

/**
 * Returns a function that appends the usage cells to a row. It returns the same object for the same
 * row, which keeps sorting cheap.
 */
function withUsage(items: readonly Metrics[]): (row: Row) => Row {
  const keyOf = ({ namespace = '', name }: Pick<Metadata, 'namespace' | 'name'>) =>
    `${namespace}/${name}`;
  const cells = new Map(items.map((item) => [keyOf(item.metadata), cellsOf(item)]));
  const extended = new WeakMap<Row, Row>();
  return (row) => {
    const known = extended.get(row) ?? {
      ...row,
      cells: [...row.cells, ...(cells.get(keyOf(row.metadata)) ?? UNMEASURED)],
    };
    extended.set(row, known);
    return known;
  };
}

function cellsOf({ usage = {}, containers = [{ usage }] }: Metrics): readonly Cell[] {
  return RESOURCES.map((resource) => {
    const amount = containers.reduce((sum, one) => sum + amountOf(one.usage[resource]), 0);
    return { text: formatAmount(resource, amount), order: amount };
  });
}
