/** A node in the scheduler's snapshot: the object, and the sums over its pods. */

import { type HostPort, portsClash } from '../../../src/resources/core/pod/host-ports.ts';
import type { Node } from '../../common/kinds.ts';
import { controllerOf } from '../../common/owners.ts';
import { amountsOf, type PlacedInfo } from './requests.ts';

/**
 * A test that selects which pods to count. Tests with the same key must give the same results,
 * because nodes cache a test and its count by key. `holds` must not refer to a ClusterView, since
 * the cache would then keep old nodes in memory. A test without a key is not cached.
 */
export type PodTest = {
  readonly key: string | undefined;
  readonly holds: (info: PlacedInfo) => boolean;
};

type Tally = { readonly holds: PodTest['holds']; count: number };

/** The most cached counts per node. Each is updated for every pod that is added or removed. */
const TALLIES_MAX = 16;

export class NodeInfo {
  readonly name: string;
  readonly node: Node;
  readonly labels: Readonly<Record<string, string>>;
  readonly allocatable: ReadonlyMap<string, number>;
  /**
   * These three values are copied from `allocatable`, because every decision reads them for every
   * node.
   */
  readonly cpuMax: number;
  readonly memoryMax: number;
  readonly podsMax: number;
  readonly zone: string | undefined;
  /** Image sizes in bytes, by name. */
  readonly images: ReadonlyMap<string, number>;
  readonly pods: Map<string, PlacedInfo>;
  /** Its pods with required anti-affinity, which may exclude others. */
  readonly podsWithRequiredAntiAffinity = new Map<string, PlacedInfo>();
  readonly podsWithClaims = new Map<string, PlacedInfo>();
  readonly requested: Map<string, number>;
  /** Number of pods by controller (uid), without terminating ones. */
  readonly ofController = new Map<string, number>();
  scoringCpu = 0;
  scoringMemory = 0;
  /** The cached counts by the key of their PodTest, oldest first. */
  readonly #tallies = new Map<string, Tally>();

  constructor(node: Node, pods: Iterable<PlacedInfo> = []) {
    this.name = node.metadata.name;
    this.node = node;
    this.labels = node.metadata.labels ?? {};
    this.allocatable = amountsOf(node.status?.allocatable ?? node.status?.capacity ?? {});
    this.cpuMax = this.allocatable.get('cpu') ?? 0;
    this.memoryMax = this.allocatable.get('memory') ?? 0;
    this.podsMax = this.allocatable.get('pods') ?? 0;
    this.zone = this.labels['topology.kubernetes.io/zone'];
    this.images = imagesOf(node);
    this.pods = new Map();
    this.requested = new Map();
    for (const pod of pods) this.add(pod);
  }

  add(info: PlacedInfo): void {
    this.remove(info.uid);
    this.pods.set(info.uid, info);
    if (info.podsWithRequiredAntiAffinity) this.podsWithRequiredAntiAffinity.set(info.uid, info);
    if (info.claims.length > 0) this.podsWithClaims.set(info.uid, info);
    this.#count(info, 1);
  }

  remove(uid: string): void {
    const info = this.pods.get(uid);
    if (!info) return;
    this.pods.delete(uid);
    this.podsWithRequiredAntiAffinity.delete(uid);
    this.podsWithClaims.delete(uid);
    this.#count(info, -1);
  }

  /** A copy from which pods can be removed to simulate preemption. */
  clone(): NodeInfo {
    return new NodeInfo(this.node, this.pods.values());
  }

  free(resource: string): number {
    return (this.allocatable.get(resource) ?? 0) - (this.requested.get(resource) ?? 0);
  }

  /**
   * The number of the node's pods that pass the test. The most recent counts are cached and kept up
   * to date, so that only a workload's first replica causes a scan of all pods in the cluster.
   */
  count({ key, holds }: PodTest): number {
    const known = key === undefined ? undefined : this.#tallies.get(key);
    if (known !== undefined) return known.count;
    let count = 0;
    for (const info of this.pods.values()) if (holds(info)) count++;
    if (key === undefined) return count;
    const tallies = this.#tallies.set(key, { holds, count });
    if (tallies.size > TALLIES_MAX) tallies.delete(tallies.keys().next().value ?? '');
    return count;
  }

  /** True if a pod of the node uses a host port that conflicts with `wanted`. */
  portTaken(wanted: HostPort): boolean {
    for (const info of this.pods.values()) {
      if (info.hostPorts.some((held) => portsClash(held, wanted))) return true;
    }
    return false;
  }

  #count(info: PlacedInfo, sign: 1 | -1): void {
    for (const [name, value] of info.requests) {
      this.requested.set(name, (this.requested.get(name) ?? 0) + sign * value);
    }
    for (const tally of this.#tallies.values()) if (tally.holds(info)) tally.count += sign;
    this.scoringCpu += sign * info.scoring.cpu;
    this.scoringMemory += sign * info.scoring.memory;
    const owner = controllerOf(info.pod);
    if (owner === undefined || info.pod.metadata.deletionTimestamp !== undefined) return;
    const count = (this.ofController.get(owner.uid) ?? 0) + sign;
    if (count > 0) this.ofController.set(owner.uid, count);
    else this.ofController.delete(owner.uid);
  }
}

function imagesOf(node: Node): Map<string, number> {
  const sizes = new Map<string, number>();
  for (const image of node.status?.images ?? []) {
    for (const name of image.names ?? []) sizes.set(name, Number(image.sizeBytes ?? 0));
  }
  return sizes;
}
