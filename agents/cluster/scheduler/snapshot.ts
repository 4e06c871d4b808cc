/**
 * The scheduler's snapshot of the cluster, updated object by object from informers, never rebuilt.
 * A scheduled pod whose binding is not visible yet is *assumed*: it counts on its node, so that the
 * next pod of the same batch does not take the same resources.
 */

import { invariant } from '../../../src/lib/invariant.ts';
import type { Node } from '../../common/kinds.ts';
import { NodeInfo } from './node-info.ts';
import type { PlacedInfo, PodInfo } from './requests.ts';
import { ZoneCounts } from './zone-counts.ts';

export type PlacedPod = { readonly info: PlacedInfo; readonly node: string };

export class Snapshot {
  readonly zones = new ZoneCounts(() => this.#nodes.values());
  readonly #nodes = new Map<string, NodeInfo>();
  readonly #placed = new Map<string, PlacedPod>();
  /** Uids of pods whose binding is not visible yet. */
  readonly #assumed = new Set<string>();
  readonly #reserved = new Map<string, { readonly info: PodInfo; readonly node: string }>();
  /** The pods of nodes that do not exist, by node and uid. */
  readonly #stranded = new Map<string, Map<string, PlacedInfo>>();
  /** The cached result of `nodes`; reset when a node changes. */
  #ordered: readonly NodeInfo[] | undefined;
  /** The number of placed pods with required anti-affinity. */
  #antiAffine = 0;

  /**
   * Nodes in a stable order in which the zones alternate, so that a partial search sees nodes of
   * each zone.
   */
  nodes(): readonly NodeInfo[] {
    this.#ordered ??= interleave([
      ...Map.groupBy(this.#nodes.values(), ({ zone }) => zone).values(),
    ]);
    return this.#ordered;
  }

  node(name: string): NodeInfo | undefined {
    return this.#nodes.get(name);
  }

  get nodeCount(): number {
    return this.#nodes.size;
  }

  /** False if no placed pod has required anti-affinity, and nothing is reserved. */
  get hasAntiAffinity(): boolean {
    return this.#antiAffine > 0 || this.#reserved.size > 0;
  }

  setNode(node: Node): void {
    const name = node.metadata.name;
    const former = this.#nodes.get(name);
    const info = new NodeInfo(node, (former?.pods ?? this.#stranded.get(name))?.values());
    this.#move(info.pods.values(), former?.zone, info.zone);
    this.#nodes.set(name, info);
    this.#stranded.delete(name);
    this.#ordered = undefined;
  }

  removeNode(name: string): void {
    const { pods, zone } = this.#nodes.get(name) ?? {};
    if (pods?.size) this.#stranded.set(name, new Map(pods));
    this.#move(pods?.values() ?? [], zone, undefined);
    this.#nodes.delete(name);
    this.#ordered = undefined;
  }

  /** Adds a scheduled pod. A visible binding replaces any assumption. */
  setPod(placed: PlacedPod): void {
    this.#take(placed.info.uid);
    this.#put(placed);
  }

  removePod(uid: string): void {
    this.#take(uid);
  }

  /** Counts `info` on `node` until the binding is visible or `forget` is called. */
  assume(info: PodInfo, node: string): void {
    invariant(!this.#placed.has(info.uid), 'a pod is assumed once', { pod: info.key, node });
    this.#reserved.delete(info.uid);
    this.#put({ info, node });
    this.#assumed.add(info.uid);
  }

  /** Reverts the assumption that was made with this same `info` object. A visible binding stays. */
  forget(info: PodInfo): void {
    if (this.#assumed.has(info.uid) && this.#placed.get(info.uid)?.info === info) {
      this.#take(info.uid);
    }
  }

  /** Reverts all assumptions and reservations. */
  abandon(): void {
    for (const uid of [...this.#assumed]) this.#take(uid);
    this.#reserved.clear();
  }

  /** Reserves resources on `node` for a preemptor, until it is scheduled or released. */
  reserve(info: PodInfo, node: string): void {
    this.#reserved.set(info.uid, { info, node });
  }

  release(uid: string): void {
    this.#reserved.delete(uid);
  }

  /**
   * The nodes for the decision on `info`: resources reserved for pods of equal or higher priority
   * count as taken.
   */
  nodesFor(info: PodInfo): readonly NodeInfo[] {
    const others = [...this.#reserved.values()].filter(
      (held) => held.info.uid !== info.uid && held.info.priority >= info.priority,
    );
    if (others.length === 0) return this.nodes();
    const byNode = Map.groupBy(others, ({ node }) => node);
    return this.nodes().map((node) => {
      const held = byNode.get(node.name);
      if (held === undefined) return node;
      const crowded = node.clone();
      for (const other of held) crowded.add(other.info);
      return crowded;
    });
  }

  isPlaced(uid: string): boolean {
    return this.#placed.has(uid);
  }

  /** True if the pod is counted with more of some resource than `info` has. */
  isScaledDown({ uid, requests }: PlacedInfo): boolean {
    const before = this.#placed.get(uid)?.info.requests ?? [];
    return [...before].some(([name, amount]) => amount > (requests.get(name) ?? 0));
  }

  #move(pods: Iterable<PlacedInfo>, from: string | undefined, to: string | undefined): void {
    if (from === to) return;
    for (const info of pods) {
      this.zones.count(info, from, -1);
      this.zones.count(info, to, 1);
    }
  }

  #put(placed: PlacedPod): void {
    const { info, node: name } = placed;
    this.#placed.set(info.uid, placed);
    if (info.podsWithRequiredAntiAffinity) this.#antiAffine++;
    const node = this.#nodes.get(name);
    this.zones.count(info, node?.zone, 1);
    if (node) node.add(info);
    else this.#stranded.set(name, (this.#stranded.get(name) ?? new Map()).set(info.uid, info));
  }

  #take(uid: string): void {
    this.#reserved.delete(uid);
    const placed = this.#placed.get(uid);
    if (!placed) return;
    this.#placed.delete(uid);
    if (placed.info.podsWithRequiredAntiAffinity) this.#antiAffine--;
    this.#assumed.delete(uid);
    const node = this.#nodes.get(placed.node);
    this.zones.count(placed.info, node?.zone, -1);
    node?.remove(uid);
    const stranded = this.#stranded.get(placed.node);
    if (stranded?.delete(uid) && stranded.size === 0) this.#stranded.delete(placed.node);
  }
}

/** The first of each group, then the second of each, and so on. */
function interleave<T>(groups: readonly (readonly T[])[]): T[] {
  const rounds: T[][] = [];
  for (const group of groups) {
    for (const [round, item] of group.entries()) {
      rounds[round] ??= [];
      rounds[round].push(item);
    }
  }
  return rounds.flat();
}
