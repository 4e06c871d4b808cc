/**
 * Hints on ready endpoints, by which proxies keep traffic near its source: from
 * `spec.trafficDistribution` (KEP-4444, KEP-3015), or from `topology-mode: Auto` (KEP-2433), which
 * takes precedence and shares the endpoints among zones in proportion to their CPU. Pure.
 */

import { isConditionTrue } from '../../../src/resources/common/conditions.ts';
import { milliOf, quantityOf } from '../../../src/resources/common/quantity.ts';
import type { Endpoint, Node, Service } from '../../common/kinds.ts';

/** A node's weight in `topology-mode: Auto`. */
type Capacity = { readonly name: string; readonly zone: string; readonly milliCpu: number };

/** A zone's exact share of the endpoints, and the whole number that it gets. */
type Quota = { readonly zone: string; readonly share: number; count: number };

const MODE_ANNOTATIONS = [
  'service.kubernetes.io/topology-aware-hints',
  'service.kubernetes.io/topology-mode',
];
const ZONE_LABEL = 'topology.kubernetes.io/zone';
/** Nodes of these roles are assumed to run no clients. */
const EXCLUDED_ROLES = ['node-role.kubernetes.io/control-plane', 'node-role.kubernetes.io/master'];
/** The highest expected load of an endpoint that is allowed, relative to an even distribution. */
const LOAD_MAX = 1.2;

/** True if the Service asks for hints in proportion to the zones' CPU. */
export function isTopologyAuto({ metadata }: Service): boolean {
  return MODE_ANNOTATIONS.some((name) => /^[Aa]uto$/.test(metadata.annotations?.[name] ?? ''));
}

/** The zone of a node, if it has one. */
export function zoneOfNode(node: Node | undefined): string | undefined {
  return node?.metadata.labels?.[ZONE_LABEL];
}

/** The weight of a node; undefined if it does not count. */
export function capacityOf(node: Node): Capacity | undefined {
  const { name, labels = {} } = node.metadata;
  const { allocatable } = node.status ?? {};
  if (!isConditionTrue(node, 'Ready') || EXCLUDED_ROLES.some((role) => role in labels)) return;
  return {
    name,
    zone: zoneOfNode(node) ?? '',
    milliCpu: milliOf(quantityOf(allocatable?.['cpu'])),
  };
}

/**
 * Sets the hints of all endpoints of one family. Returns the reason if `topology-mode: Auto` can
 * set none. Mutates the endpoints.
 */
export function addHints(
  service: Service,
  endpoints: readonly Endpoint[],
  nodes: () => readonly Node[],
): string | undefined {
  const ready = endpoints.filter(({ conditions }) => conditions?.ready);
  if (isTopologyAuto(service)) {
    return addProportionalHints(
      ready,
      nodes().flatMap((node) => capacityOf(node) ?? []),
    );
  }
  const { trafficDistribution } = service.spec;
  if (trafficDistribution === undefined) return undefined;
  for (const endpoint of ready) {
    const { zone, nodeName } = endpoint;
    if (zone) endpoint.hints = { forZones: [{ name: zone }] };
    if (nodeName && trafficDistribution === 'PreferSameNode') {
      endpoint.hints = { ...endpoint.hints, forNodes: [{ name: nodeName }] };
    }
  }
  return undefined;
}

function addProportionalHints(
  ready: readonly Endpoint[],
  nodes: readonly Capacity[],
): string | undefined {
  const unknown =
    nodes.find(({ zone, milliCpu }) => zone === '' || milliCpu === 0)?.name ??
    ready.find(({ zone }) => !zone)?.nodeName;
  if (unknown !== undefined)
    return `node ${unknown} lacks the label ${ZONE_LABEL} or allocatable CPU`;
  const quotas = minimumQuotas(nodes, ready.length);
  if (quotas.length < 2) return 'the ready nodes are in fewer than two zones';
  const spare = ready.length - sum(quotas.map(({ count }) => count));
  if (spare < 0 || ready.length === 0) {
    return `${ready.length} ready endpoints cannot serve ${quotas.length} zones with at most 20% overload; add replicas, or use spec.trafficDistribution`;
  }
  const local = Map.groupBy(ready, ({ zone }) => zone);
  const surplus = ({ zone, count }: Quota) => (local.get(zone)?.length ?? 0) - count;
  const need = ({ share, count }: Quota) => share - count;
  // Spare endpoints go to the zone furthest below its share. In a tie, prefer the zone with the
  // most unassigned endpoints of its own, so that endpoints stay local.
  for (let left = spare; left > 0; left--) {
    const [next] = quotas.toSorted((a, b) => need(b) - need(a) || surplus(b) - surplus(a));
    if (next !== undefined) next.count++;
  }
  // A zone takes its own endpoints first, then those that other zones have left over.
  const own = quotas.map(({ zone, count }) => local.get(zone)?.splice(0, count) ?? []);
  const leftOver = [...local.values()].flat();
  for (const [index, { zone, count }] of quotas.entries()) {
    const kept = own[index] ?? [];
    for (const endpoint of [...kept, ...leftOver.splice(0, count - kept.length)]) {
      endpoint.hints = { forZones: [{ name: zone }] };
    }
  }
  return undefined;
}

/** The fewest endpoints that each zone needs, sorted by zone name. */
function minimumQuotas(nodes: readonly Capacity[], endpoints: number): Quota[] {
  const cpuOf = (some: readonly Capacity[]) => sum(some.map(({ milliCpu }) => milliCpu));
  const total = cpuOf(nodes);
  return [...Map.groupBy(nodes, ({ zone }) => zone)]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([zone, members]) => {
      const share = (endpoints * cpuOf(members)) / total;
      return { zone, share, count: Math.ceil(share / LOAD_MAX) };
    });
}

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);
