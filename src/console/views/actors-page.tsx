/** The actors of one node, as `skein actors` prints them. */

import { useState } from 'preact/hooks';
import type { ActorTree } from '../../contracts/views.ts';
import { useList, useRequest } from '../api/live.ts';
import { withQuery } from '../api/refs.ts';
import { server } from '../session/index.ts';
import { Badge } from '../ui/badge.tsx';
import { SelectField, TextField } from '../ui/fields.tsx';
import { Icon } from '../ui/icon.tsx';
import { useParam } from '../ui/location.ts';
import { Page } from '../ui/page.tsx';
import { Empty, Loaded } from '../ui/states.tsx';
import { type ActorRow, actorRows, withPodNames } from './actor-rows.ts';
import { NODE, POD } from './pod-facts.ts';
import './views.css';

const REFRESH_MS = 2000;
const ROWS_MAX = 500;
const COLUMNS = ['Actor', 'Mailbox', 'Messages/s', 'Processed', 'Restarts', 'Last failure'];

export function ActorsPage() {
  const [asked, setNode] = useParam('node');
  const [filter, setFilter] = useParam('text');
  const nodes = useList({ ...NODE, metadataOnly: true });
  const names = (nodes.data ?? []).map(({ metadata }) => metadata.name);
  const node = asked || server.value.node || names[0];
  const tree = useRequest<ActorTree>(node && withQuery('/skein/v1/actors', { node }), {
    refreshMs: REFRESH_MS,
  });
  const pods = useList(
    node ? { ...POD, fieldSelector: `spec.nodeName=${node}`, metadataOnly: true } : undefined,
  );
  const podNames = new Map(
    pods.data?.map(({ metadata: { uid, namespace, name } }) => [uid, `${namespace}/${name}`]),
  );
  const options = [...new Set([...names, ...(node ? [node] : [])])];
  return (
    <Page
      title="Actors"
      subtitle="Controllers run on the leader; every node has the actors of its pods."
    >
      <div class="toolbar">
        <SelectField label="Node" value={node ?? ''} onValue={setNode} options={options} />
        <TextField label="Path" type="search" value={filter} onValue={setFilter} />
      </div>
      <Loaded of={{ ...tree, error: node ? tree.error : nodes.error }}>
        {(root) => <Tree root={withPodNames(root, podNames)} filter={filter} />}
      </Loaded>
    </Page>
  );
}

function Tree({ root, filter }: { readonly root: ActorTree; readonly filter: string }) {
  const [toggled, setToggled] = useState<ReadonlySet<string>>(new Set());
  const rows = actorRows(root, toggled, filter);
  const toggle = (path: string) => {
    const next = new Set(toggled);
    if (!next.delete(path)) next.add(path);
    setToggled(next);
  };
  if (rows.length === 0) return <Empty title="No actor to show" icon="pulse" />;
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
    <section class="card actors" aria-label="Actor tree" tabIndex={0}>
      <table class="plain">
        <thead>
          <tr>
            {COLUMNS.map((title) => (
              <th key={title} scope="col">
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.slice(0, ROWS_MAX).map((row) => (
            <Row key={row.actor.path} row={row} onToggle={toggle} />
          ))}
        </tbody>
      </table>
      {rows.length > ROWS_MAX && (
        <p class="notice">{rows.length - ROWS_MAX} more actors: filter by path.</p>
      )}
    </section>
  );
}

function Row(props: { readonly row: ActorRow; readonly onToggle: (path: string) => void }) {
  const { actor, name, level, isOpen, figures } = props.row;
  const { path, children, capacity, lastFailure } = actor;
  const mailbox = isOpen ? `${figures.depth} of ${capacity}` : figures.depth;
  return (
    <tr>
      <th scope="row" title={path} style={{ paddingLeft: `${level * 1.25}rem` }}>
        {children.length === 0 ? (
          <span class="leaf">{name}</span>
        ) : (
          <button type="button" aria-expanded={isOpen} onClick={() => props.onToggle(path)}>
            <Icon name={isOpen ? 'down' : 'right'} />
            {name} <span class="muted">({children.length})</span>
          </button>
        )}
      </th>
      <td>{actor.depth * 2 > capacity ? <Badge tone="warning">{mailbox}</Badge> : mailbox}</td>
      <td>{figures.rate.toFixed(1)}</td>
      <td>{figures.processed.toLocaleString()}</td>
      <td>{figures.restarts > 0 ? <Badge tone="warning">{figures.restarts}</Badge> : 0}</td>
      <td>{lastFailure}</td>
    </tr>
  );
}
