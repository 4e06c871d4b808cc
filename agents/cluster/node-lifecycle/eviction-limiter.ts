/**
 * Limits how fast nodes that are not ready get their NoExecute taint, with the zone states and rates
 * of Kubernetes' node controller. When many nodes fail at once the cause is rarely in the nodes, and
 * their pods have nowhere to go. Takes monotonic time as an input.
 */

import { isNodeReady } from '../../common/host-state.ts';
import type { Node } from '../../common/kinds.ts';
import { TAINT_NOT_READY, TAINT_UNREACHABLE } from '../../common/taints.ts';

/** Whether a node that is not ready may have its NoExecute taint. */
export type EvictionPermit =
  | { readonly kind: 'granted' }
  | { readonly kind: 'queued'; readonly inMs: number }
  /** The node does not get the taint while its zone stays as it is. */
  | { readonly kind: 'zone-unhealthy' }
  /** No node has the taint. */
  | { readonly kind: 'no-node-ready' };

/** A zone's node counts. `next` is its first node that is not ready and has no NoExecute taint. */
type Zone = { size: number; notReady: number; next?: string };

/** Nodes with this label do not count for the health of their zone. */
const EXCLUDE_LABEL = 'node.kubernetes.io/exclude-disruption';
const ZONE_LABELS = ['topology.kubernetes.io/region', 'topology.kubernetes.io/zone'];

/** The time between two taints in a zone (`--node-eviction-rate`). */
const INTERVAL_MS = 10_000;
/** The time between two taints in a large, unhealthy zone (`--secondary-node-eviction-rate`). */
const UNHEALTHY_INTERVAL_MS = 100_000;
/** An unhealthy zone up to this size evicts nothing (`--large-cluster-size-threshold`). */
const SMALL_ZONE_NODES = 50;
/** A zone is unhealthy from this share of nodes that are not ready (`--unhealthy-zone-threshold`). */
const UNHEALTHY_PERCENT = 55;
const UNHEALTHY_NODES_MIN = 3;

/**
 * Grants permits for one leader. A new leader starts without a wait, as a restarted Kubernetes node
 * controller does.
 */
export class EvictionLimiter {
  /** By zone, the node that was last granted its taint. */
  readonly #last = new Map<string, { readonly node: string; readonly atMs: number }>();
  #zoneStates = '';
  #haveZonesChanged = false;
  /** The `next` of all zones at the last call of `affected`. */
  #next = new Set<string | undefined>();
  #observed:
    | { readonly nodes: readonly Node[]; readonly zones: ReadonlyMap<string, Zone> }
    | undefined;

  /**
   * The permit of `node`, which is one of `nodes` and not ready. A grant starts the interval that
   * the other nodes of its zone must wait.
   */
  permit(node: Node, nodes: readonly Node[], nowMs: number): EvictionPermit {
    const zones = this.#observe(nodes);
    if (isNoNodeReady(zones)) return { kind: 'no-node-ready' };
    if (hasEvictingTaint(node)) return { kind: 'granted' };
    const key = zoneKey(node);
    const intervalMs = intervalOf(zones.get(key));
    if (intervalMs === undefined) return { kind: 'zone-unhealthy' };
    const last = this.#last.get(key);
    // Wait only if the last grant went to another node that is still not ready. The same node may
    // have to repeat the write of its taint, and a node that has recovered loses no pods.
    const isTaken =
      last !== undefined &&
      last.node !== node.metadata.name &&
      nodes.some((other) => other.metadata.name === last.node && !isNodeReady(other));
    const inMs = isTaken ? Math.ceil(last.atMs + intervalMs - nowMs) : 0;
    if (inMs > 0) return { kind: 'queued', inMs };
    this.#last.set(key, { node: node.metadata.name, atMs: nowMs });
    return { kind: 'granted' };
  }

  /**
   * True if `node` is next in its zone, and so should ask again when the interval ends. The other
   * queued nodes wait until `affected` returns them; otherwise hundreds would ask at each interval.
   */
  isNext(node: Node, nodes: readonly Node[]): boolean {
    const name = node.metadata.name;
    const isNext = (this.#observe(nodes).get(zoneKey(node))?.next ?? name) === name;
    // The node may have been next before. Forget that, so that `affected` returns it when it is
    // next again.
    if (!isNext) this.#next.delete(name);
    return isNext;
  }

  /**
   * The nodes that should ask for a permit again: those that have become next in their zone since
   * the last call, or all nodes that are not ready if a zone's state has changed.
   */
  affected(nodes: readonly Node[]): Node[] {
    const before = this.#next;
    const next = new Set(
      this.#observe(nodes)
        .values()
        .map((zone) => zone.next),
    );
    const isAll = this.#haveZonesChanged;
    this.#next = next;
    this.#haveZonesChanged = false;
    const isNew = ({ metadata: { name } }: Node) => next.has(name) && !before.has(name);
    return nodes.filter((node) => (isAll ? !isNodeReady(node) : isNew(node)));
  }

  #observe(nodes: readonly Node[]): ReadonlyMap<string, Zone> {
    if (this.#observed?.nodes === nodes) return this.#observed.zones;
    const zones = zonesOf(nodes);
    this.#observed = { nodes, zones };
    const intervals = [...zones].map(([key, zone]) => [key, intervalOf(zone)]);
    const states = JSON.stringify([isNoNodeReady(zones), intervals]);
    if (states !== this.#zoneStates) this.#haveZonesChanged = true;
    this.#zoneStates = states;
    return zones;
  }
}

function hasEvictingTaint({ spec }: Node): boolean {
  return (spec.taints ?? []).some(
    ({ key, effect }) =>
      effect === 'NoExecute' && (key === TAINT_NOT_READY || key === TAINT_UNREACHABLE),
  );
}

function zoneKey({ metadata }: Node): string {
  return ZONE_LABELS.map((label) => metadata.labels?.[label] ?? '').join('/');
}

function zonesOf(nodes: readonly Node[]): ReadonlyMap<string, Zone> {
  const zones = new Map<string, Zone>();
  for (const node of nodes) {
    const key = zoneKey(node);
    const zone: Zone = zones.get(key) ?? { size: 0, notReady: 0 };
    const isReady = isNodeReady(node);
    zones.set(key, zone);
    if (!isReady && !hasEvictingTaint(node)) zone.next ??= node.metadata.name;
    if (node.metadata.labels?.[EXCLUDE_LABEL] !== undefined) continue;
    zone.size++;
    if (!isReady) zone.notReady++;
  }
  return zones;
}

function isNoNodeReady(zones: ReadonlyMap<string, Zone>): boolean {
  const counted = [...zones.values()].filter(({ size }) => size > 0);
  return counted.length > 0 && counted.every(({ size, notReady }) => notReady === size);
}

/**
 * The time between two taints in a zone; undefined if no node there may be tainted. A zone without
 * any ready node is evicted at the normal rate, so that its pods move to other zones.
 */
function intervalOf(zone: Zone | undefined): number | undefined {
  const { size = 0, notReady = 0 } = zone ?? {};
  const isUnhealthy =
    notReady < size &&
    notReady >= UNHEALTHY_NODES_MIN &&
    100 * notReady >= UNHEALTHY_PERCENT * size;
  if (!isUnhealthy) return INTERVAL_MS;
  return size > SMALL_ZONE_NODES ? UNHEALTHY_INTERVAL_MS : undefined;
}
