/** Ranks pods for eviction, in the kubelet's order. Pure. */

import type { FilesDetails, NodeDetails } from '../../../../src/contracts/node-details.ts';
import { addAmounts, podAmounts, readAmounts } from '../../../../src/resources/common/amounts.ts';
import { unitsOf } from '../../../../src/resources/common/quantity.ts';
import type { Pod } from '../../../common/kinds.ts';
import { isStatic } from '../common/static-pods.ts';
import type { Starved } from './pressure.ts';

export type DiskUse = { readonly bytes: number; readonly inodes: number };

export type ContainerUse = {
  readonly name: string;
  readonly memoryBytes: number;
  readonly processes: number;
  /** The container's writable layer. */
  readonly layer: DiskUse;
  readonly logs: DiskUse;
};

/** A pod's resource usage; 0 where it was not measured. */
export type PodUse = {
  readonly containers: readonly ContainerUse[];
  /** Volumes that live on the node's disk, by name. */
  readonly volumes: ReadonlyMap<string, DiskUse>;
};

/** The parts of a pod's disk usage. */
export type DiskPart = 'layer' | 'logs' | 'volumes';

/** The priority of system-cluster-critical. */
export const SYSTEM_CRITICAL_PRIORITY = 2_000_000_000;

const NOTHING: DiskUse = { bytes: 0, inodes: 0 };

/** Static and system-critical pods are never evicted. */
export function isCriticalPod(pod: Pod): boolean {
  return isStatic(pod) || (pod.spec.priority ?? 0) >= SYSTEM_CRITICAL_PRIORITY;
}

/**
 * Eviction order: pods above their requests, then lower priority, then the largest excess. A pod
 * without statistics counts as using infinitely much.
 */
export function rankPods(
  pods: readonly Pod[],
  uses: ReadonlyMap<string, PodUse>,
  how: { readonly starved: Starved; readonly parts: readonly DiskPart[] },
): Pod[] {
  const ranked = pods.map((pod) => {
    const use = uses.get(pod.metadata.uid ?? '');
    const used = use === undefined ? Number.POSITIVE_INFINITY : usedBy(use, how);
    const over = used - requestOf(pod, how.starved);
    // There are no requests for pids or inodes.
    const exceeds = how.starved === 'pids' || over > 0;
    return { pod, over, exceeds, priority: pod.spec.priority ?? 0 };
  });
  ranked.sort(
    (a, b) =>
      Number(b.exceeds) - Number(a.exceeds) ||
      a.priority - b.priority ||
      descending(a.over, b.over),
  );
  return ranked.map(({ pod }) => pod);
}

/** Bytes of a pod's parts on disk. */
export function diskBytes(use: PodUse, parts: readonly DiskPart[]): number {
  return sumOf(use, parts, 'bytes');
}

function usedBy(
  use: PodUse,
  { starved, parts }: { readonly starved: Starved; readonly parts: readonly DiskPart[] },
): number {
  const total = (of: (one: ContainerUse) => number) =>
    use.containers.reduce((sum, one) => sum + of(one), 0);
  if (starved === 'memory') return total(({ memoryBytes }) => memoryBytes);
  if (starved === 'pids') return total(({ processes }) => processes);
  return sumOf(use, parts, starved === 'inodes' ? 'inodes' : 'bytes');
}

function sumOf(use: PodUse, parts: readonly DiskPart[], field: keyof DiskUse): number {
  let sum = 0;
  for (const { layer, logs } of use.containers) {
    if (parts.includes('layer')) sum += layer[field];
    if (parts.includes('logs')) sum += logs[field];
  }
  if (parts.includes('volumes')) for (const volume of use.volumes.values()) sum += volume[field];
  return sum;
}

function requestOf({ spec }: Pod, starved: Starved): number {
  const requests = addAmounts(podAmounts(spec, 'requests'), readAmounts(spec.overhead));
  const amount = requests.get(starved);
  return amount === undefined ? 0 : unitsOf(amount);
}

/** A descending comparator that, unlike `b - a`, treats two infinite values as equal. */
function descending(a: number, b: number): number {
  return a === b ? 0 : b > a ? 1 : -1;
}

/** Resource usage by pod uid; 0 where it was not measured. */
export function podUses({ pods }: Pick<NodeDetails, 'pods'>): ReadonlyMap<string, PodUse> {
  return new Map(
    pods.map(({ uid, containers, volumes }) => [
      uid,
      {
        containers: containers.map(({ name, memory, processes, layer, logs }) => ({
          name,
          memoryBytes: memory.workingSetBytes,
          processes,
          layer: diskUse(layer),
          logs: diskUse(logs),
        })),
        volumes: new Map(
          volumes.filter(({ onDisk }) => onDisk).map((one) => [one.name, diskUse(one)]),
        ),
      },
    ]),
  );
}

function diskUse(found: FilesDetails | undefined): DiskUse {
  return found === undefined ? NOTHING : { bytes: found.bytes, inodes: found.files };
}
