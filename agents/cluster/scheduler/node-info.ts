/** A node in the scheduler's snapshot: the object, and the sums over its pods. */

import { type HostPort, portsClash } from '../../../src/resources/core/pod/host-ports.ts';
import type { Node } from '../../common/kinds.ts';
import { controllerOf } from '../../common/owners.ts';
import { amountsOf, type PlacedInfo } from './requests.ts';

export class NodeInfo {
  readonly name: string;
  readonly node: Node;
  readonly labels: Readonly<Record<string, string>>;
  readonly allocatable: ReadonlyMap<string, number>;
  /** Image sizes in bytes, by name. */
  readonly images: ReadonlyMap<string, number>;
  readonly pods: Map<string, PlacedInfo>;
  /** Its pods with required anti-affinity, which may exclude others. */
  readonly podsWithRequiredAntiAffinity = new Map<string, PlacedInfo>();
  readonly requested: Map<string, number>;
  /** Number of pods by controller (uid), without terminating ones. */
  readonly ofController = new Map<string, number>();
  scoringCpu = 0;
  scoringMemory = 0;

  constructor(node: Node, pods: Iterable<PlacedInfo> = []) {
    this.name = node.metadata.name;
    this.node = node;
    this.labels = node.metadata.labels ?? {};
    this.allocatable = amountsOf(node.status?.allocatable ?? node.status?.capacity ?? {});
    this.images = imagesOf(node);
    this.pods = new Map();
    this.requested = new Map();
    for (const pod of pods) this.add(pod);
  }

  add(info: PlacedInfo): void {
    this.remove(info.uid);
    this.pods.set(info.uid, info);
    if (info.podsWithRequiredAntiAffinity) this.podsWithRequiredAntiAffinity.set(info.uid, info);
    this.#count(info, 1);
  }

  remove(uid: string): void {
    const info = this.pods.get(uid);
    if (!info) return;
    this.pods.delete(uid);
    this.podsWithRequiredAntiAffinity.delete(uid);
    this.#count(info, -1);
  }

  /** A copy from which pods can be removed to simulate preemption. */
  clone(): NodeInfo {
    return new NodeInfo(this.node, this.pods.values());
  }

  free(resource: string): number {
    return (this.allocatable.get(resource) ?? 0) - (this.requested.get(resource) ?? 0);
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
