/** The rows of a timeline, scrolled to the newest. */

import type { ComponentChild } from 'preact';
import { Decision } from '../../../console/overview/timeline.tsx';
import { printable } from '../../../console/streams/log-buffer.ts';
import { Icon } from '../../../console/ui/icon.tsx';
import { hrefWith } from '../../../console/ui/location.ts';
import { ObjectLink } from '../../../console/ui/object-link.tsx';
import type { LogSource } from '../protocol/search.ts';
import { localTime } from './period.ts';
import type { Event, Row } from './rows.ts';

type Props = { readonly rows: readonly Row[]; readonly namespace: string };

/** The theme has this many colours for series. */
const COLOURS = 6;
/**
 * How far past a row's time its link sets `until`, so that the related lines are included. Events
 * have only whole seconds, and Docker may write a container's last lines just after its end.
 */
const SLACK_MS = { event: 1000, end: 2000, start: 1, decision: 1 };

export function RowList({ rows, namespace }: Props) {
  const sources = new Set(rows.flatMap((row) => (row.type === 'line' ? row.source : [])));
  const pods = [...new Set([...sources].map(({ podUid }) => podUid))];
  const hasContainers = new Set([...sources].map(({ container }) => container)).size > 1;
  const items: ComponentChild[] = [];
  let shownDay = '';
  for (const row of rows) {
    const [day = '', time] = localTime(row.ms).split(' ');
    if (day !== shownDay) items.push(<li class="day">{day}</li>);
    shownDay = day;
    if (row.type !== 'line') {
      items.push(markItem(row, time, namespace));
      continue;
    }
    const { pod, podUid, container } = row.source;
    const colour = `var(--series-${(pods.indexOf(podUid) % COLOURS) + 1})`;
    items.push(
      <li class="line">
        <span class="muted">{time}</span>
        <p style={{ borderColor: colour }}>
          <span class="muted">{hasContainers ? `${pod}/${container}` : pod}</span>{' '}
          {printable(row.text)}
        </p>
      </li>,
    );
  }
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
    <section class="card history" aria-label="Timeline" tabIndex={0}>
      <ol class="timeline">{items}</ol>
    </section>
  );
}

/** Renders a row that is not a log line. Its time links to the timeline that ends at this row. */
function markItem(row: Exclude<Row, { type: 'line' }>, time: ComponentChild, namespace: string) {
  if (row.type === 'cut') {
    return (
      <li class="cut">
        <a href={hrefWith({ until: row.time })}>Show earlier lines</a>
      </li>
    );
  }
  const until = new Date(row.ms + SLACK_MS[row.type]).toISOString();
  return (
    <li class={`mark ${toneOf(row)}`}>
      <a href={hrefWith({ until })} title="Show the lines up to here">
        {time}
      </a>
      {row.type === 'decision' && <Decision entry={row.entry} />}
      {row.type === 'event' && eventCells(row.event)}
      {'source' in row && runCells(row.type, row.source, namespace)}
    </li>
  );
}

function toneOf(row: Row): string {
  if (row.type === 'event' && row.event.type === 'Warning') return 'warning';
  return row.type === 'end' && row.source.ended?.exitCode !== 0 ? 'error' : '';
}

function eventCells({ involvedObject, type, reason, message, count, series }: Event) {
  const { apiVersion = 'v1', kind = '', namespace, name = '' } = involvedObject;
  const times = series?.count ?? count ?? 1;
  return (
    <>
      <Icon name={type === 'Warning' ? 'warning' : 'info'} />
      <p>
        <ObjectLink to={{ apiVersion, kind, name, ...(namespace && { namespace }) }} withKind />{' '}
        <strong>{reason}</strong> {message}
        {times > 1 && <span class="muted"> (the last of {times} times)</span>}
      </p>
    </>
  );
}

function runCells(type: 'start' | 'end', source: LogSource, namespace: string) {
  const { pod: name, container, node, restartCount, ended } = source;
  const started = `${restartCount > 0 ? 'restarted' : 'started'} on ${node}`;
  return (
    <>
      <Icon name={type === 'start' ? 'play' : ended?.exitCode === 0 ? 'ok' : 'error'} />
      <p>
        <ObjectLink
          to={{ apiVersion: 'v1', kind: 'Pod', namespace, name }}
          tab="timeline"
          withKind
        />
        : container {container}{' '}
        {type === 'start' ? started : `ended with exit code ${ended?.exitCode}`}
      </p>
    </>
  );
}
