/**
 * The interfaces of scheduler plugins. A plugin is called once per pod; if it applies, it returns a
 * function for single nodes, and computes its sums over the cluster beforehand.
 */

import type { Node, Pod, Service } from '../../common/kinds.ts';
import type { DevicePlans } from './devices/plan-devices.ts';
import type { NodeInfo } from './node-info.ts';
import type { PodInfo } from './requests.ts';
import type { StorageView } from './storage.ts';
import type { ZoneCounts } from './zone-counts.ts';

/** Why a node is not feasible, with upstream's message, as users and tools know it. */
export type Refusal = {
  readonly reason: string;
  /** True if preemption on the node could change the result. */
  readonly resolvable: boolean;
};

/** Cluster state for plugins: the nodes with their pods, and related objects. */
export interface ClusterView {
  readonly nodeCount: number;
  nodes(): readonly NodeInfo[];
  /**
   * Pod counts by zone. They exclude the reservations for preemptors, which `nodes` may include.
   */
  readonly zones: Pick<ZoneCounts, 'ofController' | 'passing'>;
  /** False if no pod on these nodes has required anti-affinity. Default: some may. */
  readonly hasAntiAffinity?: boolean;
  services(namespace: string): readonly Service[];
  namespaceLabels(namespace: string): Readonly<Record<string, string>>;
  /** The handler of a RuntimeClass. Default, and for an unknown class: undefined. */
  runtimeHandler?(runtimeClass: string): string | undefined;
  readonly storage: StorageView;
  /** The plans for the pod's ResourceClaims. Absent: devices exclude no node. */
  readonly devices?: DevicePlans | undefined;
}

/** A change of the cluster that may make an unschedulable pod schedulable. */
export type ClusterEvent =
  | { readonly kind: 'node-updated'; readonly node: Node; readonly previous: Node }
  /** A pod was bound, or a bound pod changed. */
  | { readonly kind: 'pod-placed' }
  /** A bound pod was deleted or has finished. */
  | { readonly kind: 'pod-left' }
  | { readonly kind: 'namespace-changed' }
  /** A ResourceClaim, ResourceSlice, DeviceClass or DeviceTaintRule changed. */
  | { readonly kind: 'devices-changed'; readonly helps: (pod: Pod) => boolean }
  /** A PersistentVolume became available, or an object of `STORAGE_KINDS` changed. */
  | { readonly kind: 'storage-changed' }
  /** A node has gained room, or the usable copies of a volume changed. `helps` takes a claim's key. */
  | { readonly kind: 'disks-changed'; readonly helps: (claim: string) => boolean }
  /** A PersistentVolumeClaim (`<namespace>/<name>`) was created, deleted, bound or given a node. */
  | { readonly kind: 'claim-changed'; readonly key: string };

/** Called once per event: selects the waiting pods that it can help; undefined for none. */
export type QueueingHint = (event: ClusterEvent) => ((info: PodInfo) => boolean) | undefined;

export type FilterPlugin = {
  readonly name: string;
  /**
   * The changes that can lift a refusal of this filter: upstream's EventsToRegister. An added or
   * deleted node and a change of the pod itself always requeue.
   */
  readonly requeueOn: readonly QueueingHint[];
  /**
   * Undefined if the plugin does not apply to this pod. An empty list of refusals means that the
   * node is feasible.
   */
  readonly begin: (
    info: PodInfo,
    cluster: ClusterView,
  ) => ((node: NodeInfo) => readonly Refusal[]) | undefined;
};

export type ScorePlugin = {
  readonly name: string;
  readonly weight: number;
  /**
   * Normalization of raw scores to 0..100. `none`: they are normalized already; `highest`: relative
   * to the highest node; `lowest`: relative as well, and less is better.
   */
  readonly scale: 'none' | 'highest' | 'lowest';
  /** `candidates` are the feasible nodes. */
  readonly begin: (
    info: PodInfo,
    cluster: ClusterView,
    candidates: readonly NodeInfo[],
  ) => ((node: NodeInfo) => number) | undefined;
};

/** The result of a filter for a feasible node. */
export const PASSES: readonly Refusal[] = [];

/** A refusal that preemption cannot resolve. */
export function refuse(reason: string): readonly Refusal[] {
  return [{ reason, resolvable: false }];
}

/** A refusal that preemption on the node could resolve. */
export function refuseForNow(reason: string): readonly Refusal[] {
  return [{ reason, resolvable: true }];
}

/** Requeues every waiting pod when the part of a Node that `read` returns has changed. */
export function onNodeChange(read: (node: Node) => unknown): QueueingHint {
  return (event) => {
    if (event.kind !== 'node-updated') return undefined;
    const same = JSON.stringify(read(event.node)) === JSON.stringify(read(event.previous));
    return same ? undefined : () => true;
  };
}

/** Requeues the waiting pods that `helps` selects (default: all) at each event of `kind`. */
export function onEvent(
  kind: ClusterEvent['kind'],
  helps: (info: PodInfo) => boolean = () => true,
): QueueingHint {
  return (event) => (event.kind === kind ? helps : undefined);
}

export const ON_NODE_LABELS = onNodeChange(({ metadata }) => metadata.labels);
export const ON_NODE_TAINTS = onNodeChange(({ spec }) => spec.taints);
