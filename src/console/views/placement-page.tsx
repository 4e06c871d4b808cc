/** Pods as squares on their nodes, and nodes in their zones. */

import { useMemo } from 'preact/hooks';
import type { Node, Pod } from '../../resources/generated/kinds.ts';
import { hasCode } from '../api/errors.ts';
import { useList } from '../api/live.ts';
import { amountOf, formatAmount } from '../ui/amount.ts';
import { Badge } from '../ui/badge.tsx';
import { SelectField, TextField } from '../ui/fields.tsx';
import { listHref, namespace, objectHref, useParam } from '../ui/location.ts';
import { ObjectLink } from '../ui/object-link.tsx';
import { Page } from '../ui/page.tsx';
import { moveFocus } from '../ui/roving.ts';
import { Empty, Loaded } from '../ui/states.tsx';
import type { Resource } from './amounts.ts';
import { type PlacedNode, type PlacedPod, type Placement, place } from './placement.ts';
import { isReady, NODE, NOT_SUCCEEDED, POD } from './pod-facts.ts';
import './views.css';

const COLOURINGS = [
  { value: '', label: 'Health' },
  { value: 'workload', label: 'Workload' },
];
const HEALTH_KEY = [
  ['ok', 'Ready'],
  ['progress', 'Starting or ending'],
  ['warning', 'Not ready'],
  ['error', 'Failing'],
];

export function PlacementPage() {
  const [colouring, setColouring] = useParam('colour');
  const [filter, setFilter] = useParam('text');
  const nodes = useList<Node>(NODE);
  const pods = useList<Pod>({ ...POD, namespace: namespace.value, fieldSelector: NOT_SUCCEEDED });
  const data = useMemo(
    () => (pods.data && !nodes.loading ? place(nodes.data ?? [], pods.data, filter) : undefined),
    [nodes, pods.data, filter],
  );
  return (
    <Page
      title="Placement"
      subtitle={`Pods in ${namespace.value || 'all namespaces'}, and what they request.`}
    >
      <div class="toolbar">
        <SelectField label="Colour" value={colouring} onValue={setColouring} options={COLOURINGS} />
        <TextField label="Node or zone" type="search" value={filter} onValue={setFilter} />
      </div>
      {hasCode(nodes.error, 403) && (
        <p class="notice">Zones and capacities are missing: you may not list nodes.</p>
      )}
      <Loaded of={{ ...pods, data }}>
        {(placement) => <Zones placement={placement} byWorkload={colouring === 'workload'} />}
      </Loaded>
    </Page>
  );
}

function Zones(props: { readonly placement: Placement; readonly byWorkload: boolean }) {
  const { zones, hiddenNodes, largest } = props.placement;
  if (zones.length === 0) return <Empty title="No node or pod to show" icon="grid" />;
  const colourOf = ({ tone, workload }: PlacedPod) =>
    props.byWorkload ? `series-${largest.indexOf(workload) + 1}` : tone;
  const key = props.byWorkload
    ? [...largest.map((name, index) => [`series-${index + 1}`, name]), ['series-0', 'Other']]
    : HEALTH_KEY;
  return (
    <>
      <p class="view-key muted">
        {key.map(([colour, label]) => (
          <span key={label}>
            <span class={`pod-square ${colour}`} /> {label}
          </span>
        ))}
      </p>
      {zones.map(({ name, nodes }) => (
        <section key={name} class="stack">
          <h2>{name}</h2>
          <div class="placed-nodes">
            {nodes.map((one) => (
              <NodeCard key={one.name} placed={one} colourOf={colourOf} />
            ))}
          </div>
        </section>
      ))}
      {hiddenNodes > 0 && <p class="notice">{hiddenNodes} more nodes: filter by name or zone.</p>}
    </>
  );
}

function NodeCard(props: {
  readonly placed: PlacedNode;
  readonly colourOf: (pod: PlacedPod) => string;
}) {
  const { name, node, pods, podCount, unhealthy } = props.placed;
  const table = listHref(POD, {
    namespace: namespace.value || '*',
    fields: `spec.nodeName=${name}`,
  });
  return (
    <div class="card stack placed-node">
      <div class="row">
        <h3>{name === '' ? 'Waiting for a node' : <ObjectLink to={{ ...NODE, name }} />}</h3>
        {node && !isReady(node.status?.conditions) && <Badge tone="error">NotReady</Badge>}
        {node?.spec?.unschedulable && <Badge tone="warning">Cordoned</Badge>}
        <a class="count" href={table}>
          {podCount} {podCount === 1 ? 'pod' : 'pods'}
          {unhealthy > 0 && `, ${unhealthy} not ready`}
        </a>
      </div>
      <Requested placed={props.placed} resource="cpu" />
      <Requested placed={props.placed} resource="memory" />
      <div
        class="squares"
        role="toolbar"
        aria-label={name === '' ? 'Pods without a node' : `Pods on ${name}`}
        onKeyDown={(event) => moveFocus(event, ['ArrowLeft', 'ArrowRight'])}
      >
        {pods.map((pod, index) => {
          const label = `${pod.ref.namespace}/${pod.ref.name}: ${pod.status}`;
          return (
            <a
              key={`${pod.ref.namespace}/${pod.ref.name}`}
              class={`pod-square ${props.colourOf(pod)}`}
              href={objectHref(pod.ref)}
              title={label}
              tabIndex={index === 0 ? 0 : -1}
            >
              <span class="visually-hidden">{label}</span>
            </a>
          );
        })}
      </div>
      {podCount > pods.length && <span class="muted">and {podCount - pods.length} more</span>}
    </div>
  );
}

function Requested({
  placed,
  resource,
}: {
  readonly placed: PlacedNode;
  readonly resource: Resource;
}) {
  const allocatable = amountOf(placed.node?.status?.allocatable?.[resource]);
  const share = allocatable > 0 ? Math.min(1, placed[resource] / allocatable) : 0;
  return (
    <div class="requested">
      <span class="muted">{resource === 'cpu' ? 'CPU' : 'Memory'}</span>
      <span>
        {formatAmount(resource, placed[resource])}
        {allocatable > 0 && ` of ${formatAmount(resource, allocatable)}`}
      </span>
      {allocatable > 0 && (
        <span class={share >= 0.9 ? 'share full' : 'share'}>
          <span style={{ width: `${share * 100}%` }} />
        </span>
      )}
    </div>
  );
}
