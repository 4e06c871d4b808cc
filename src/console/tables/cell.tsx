/** The content of one cell: a link, a status, an age or plain text. */

import { kinds } from '../api/discovery.ts';
import type { KindRef, ObjectRef } from '../api/types.ts';
import { Age } from '../ui/age.tsx';
import { Badge, StatusBadge } from '../ui/badge.tsx';
import { objectHref } from '../ui/routes.ts';
import type { ShownColumn } from './arrange.ts';
import type { Row } from './rows.ts';

type CellProps = { readonly of: KindRef; readonly row: Row; readonly column: ShownColumn };

/** The object of a row. */
export function refOfRow({ apiVersion, kind }: KindRef, { metadata }: Row): ObjectRef {
  return { apiVersion, kind, ...metadata };
}

/** Whether the column's cells may be badges, which need more room than their text. */
export function hasBadges(of: KindRef, column: ShownColumn): boolean {
  return isStatus(of, column) || ['Ready', 'Healthy', 'Connected'].includes(column.name);
}

function isStatus(of: KindRef, { name }: ShownColumn): boolean {
  return ['Status', 'Phase', 'State'].includes(name) || (of.kind === 'Event' && name === 'Type');
}

/** The object that a cell names, if any. */
export function targetOf({ of, row, column }: CellProps): ObjectRef | undefined {
  const cell = row.cells[column.index];
  if (cell?.order === undefined) return undefined;
  const place = `${of.kind} ${column.name}`;
  // An event's name is only in the wide view, so its reason links to the event too.
  if (column.format === 'name' || place === 'Event Reason') return refOfRow(of, row);
  if (place === 'Pod Node') return { apiVersion: 'v1', kind: 'Node', name: cell.text };
  if (place !== 'Event Object') return undefined;
  const [lowerKind, name] = cell.text.split('/');
  const kind = kinds.peek().find((known) => known.kind.toLowerCase() === lowerKind);
  if (kind === undefined || name === undefined) return undefined;
  return {
    ...(kind.namespaced && row.metadata),
    apiVersion: kind.apiVersion,
    kind: kind.kind,
    name,
  };
}

export function CellContent(props: CellProps) {
  const { text = '', order, age } = props.row.cells[props.column.index] ?? {};
  const target = targetOf(props);
  if (target !== undefined) {
    // The link is not a tab stop: the whole grid is a single tab stop.
    return (
      <a href={objectHref(target)} tabIndex={-1}>
        {text}
      </a>
    );
  }
  if (order === undefined) return <span class="muted">{text}</span>;
  if (age !== undefined) {
    return (
      <>
        {age.before}
        <Age time={age.sinceMs} />
        {age.after}
      </>
    );
  }
  if (props.column.name === 'Healthy' && (text === 'True' || text === 'False'))
    return <Badge tone={text === 'True' ? 'ok' : 'error'}>{text}</Badge>;
  if (props.column.name === 'Connected' && text === 'False')
    return <Badge tone="warning">{text}</Badge>;
  if (lacksReady(props, text)) return <Badge tone="warning">{text}</Badge>;
  return isStatus(props.of, props.column) ? <StatusBadge status={text} /> : text;
}

/**
 * True if a Ready cell such as `1/3` deserves a warning. For a pod that is not running it does not,
 * because the pod's status says more.
 */
function lacksReady({ of, row, column }: CellProps, text: string): boolean {
  const [ready, wanted] = text.split('/').map(Number);
  if (column.name !== 'Ready' || !(Number(ready) < Number(wanted))) return false;
  return of.kind !== 'Pod' || row.cells.some((cell) => cell.text === 'Running');
}
