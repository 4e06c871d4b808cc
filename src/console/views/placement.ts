/** Groups pods by node and nodes by zone, within fixed bounds. Pure. */

import type { Node, Pod } from '../../resources/generated/kinds.ts';
import type { ObjectRef } from '../api/types.ts';
import { type Resource, requestOf } from './amounts.ts';
import { type Health, healthOf, isReady, keyOf, POD, workloadOf } from './pod-facts.ts';

export type PlacedPod = Health &
  Readonly<Record<Resource, number>> & {
    readonly ref: ObjectRef;
    /** Like `Deployment shop/web`. */
    readonly workload: string;
  };

export type PlacedNode = Readonly<Record<Resource, number>> & {
  /** Empty for the pods that have no node. */
  readonly name: string;
  /** Undefined if the Node is gone, or the user may not list nodes. */
  readonly node: Node | undefined;
  readonly podCount: number;
  readonly unhealthy: number;
  /** The pods to draw; those that are not ready come first. */
  readonly pods: readonly PlacedPod[];
};

export type Placement = {
  readonly zones: readonly { readonly name: string; readonly nodes: readonly PlacedNode[] }[];
  readonly hiddenNodes: number;
  /** The workloads with the most pods: one for each colour. */
  readonly largest: readonly string[];
};

const ZONE_LABEL = 'topology.kubernetes.io/zone';
const NODES_MAX = 120;
const SQUARES_MAX = 2400;
const COLOURS = 6;

/**
 * Caches the facts by Pod object. An unchanged pod stays the same object, so an update only parses
 * the pod that changed.
 */
const cache = new WeakMap<Pod, PlacedPod>();

/** `filter` is a part of a node's or zone's name. Nodes in trouble are the last to be hidden. */
export function place(nodes: readonly Node[], pods: readonly Pod[], filter = ''): Placement {
  const byNode = Map.groupBy(pods, ({ spec }) => spec.nodeName ?? '');
  const known = new Map(nodes.map((node) => [node.metadata.name, node]));
  const all = [...new Set([...known.keys(), ...byNode.keys()])]
    .map((name) => summarize(name, known.get(name), byNode.get(name) ?? []))
    .filter((one) => one.name.includes(filter) || zoneOf(one).includes(filter));
  const shown = all.toSorted((a, b) => troubleOf(b) - troubleOf(a)).slice(0, NODES_MAX);
  const room = Math.floor(SQUARES_MAX / shown.length);
  const cut = shown.map((one) => ({ ...one, pods: one.pods.slice(0, room) })).sort(byName);
  const workloads = Map.groupBy(pods, (pod) => factsOf(pod).workload);
  return {
    zones: [...Map.groupBy(cut, zoneOf)].map(([name, nodes]) => ({ name, nodes })).sort(byName),
    hiddenNodes: all.length - shown.length,
    largest: [...workloads]
      .sort(([, a], [, b]) => b.length - a.length)
      .slice(0, COLOURS)
      .map(([name]) => name)
      .sort(),
  };
}

function summarize(name: string, node: Node | undefined, pods: readonly Pod[]): PlacedNode {
  const facts = pods.map(factsOf);
  const unhealthy = facts.filter(({ tone }) => tone !== 'ok');
  const sum = (resource: Resource) => facts.reduce((total, pod) => total + pod[resource], 0);
  return {
    name,
    node,
    podCount: pods.length,
    unhealthy: unhealthy.length,
    cpu: sum('cpu'),
    memory: sum('memory'),
    pods: [...unhealthy, ...facts.filter(({ tone }) => tone === 'ok')],
  };
}

function factsOf(pod: Pod): PlacedPod {
  const { namespace = '', name } = pod.metadata;
  const held = (resource: Resource) =>
    pod.status?.phase === 'Failed' ? 0 : requestOf(pod, resource);
  const facts = cache.get(pod) ?? {
    ...healthOf(pod),
    cpu: held('cpu'),
    memory: held('memory'),
    ref: { ...POD, namespace, name },
    workload: keyOf(workloadOf(pod)),
  };
  cache.set(pod, facts);
  return facts;
}

function zoneOf({ name, node }: PlacedNode): string {
  if (name === '') return 'Not scheduled';
  const zone = node?.metadata.labels?.[ZONE_LABEL];
  return zone ? `Zone ${zone}` : 'Nodes';
}

function troubleOf({ node, unhealthy }: PlacedNode): number {
  return unhealthy + Number(node !== undefined && !isReady(node.status?.conditions));
}

const { compare } = new Intl.Collator('en', { numeric: true });
const byName = (a: { name: string }, b: { name: string }) => compare(a.name, b.name);
