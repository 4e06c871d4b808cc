/**
 * A pod's requests to a node: resources (cpu in thousandths, everything else in its own unit) and
 * host ports. Computed once when a pod enters the scheduler, since filters and scores read them for
 * each node.
 */

import { keyOf } from '../../../src/client/keys.ts';
import { type Combination, combineContainers } from '../../../src/resources/common/amounts.ts';
import { milliOf, quantityOf, unitsOf } from '../../../src/resources/common/quantity.ts';
import { type HostPort, hostPortsOf } from '../../../src/resources/core/pod/host-ports.ts';
import { heldSpec, isResizeInfeasible } from '../../../src/resources/core/pod/resize.ts';
import type { Container, Pod } from '../../common/kinds.ts';
import { controllerOf } from '../../common/owners.ts';
import { claimKeysOf } from '../common/volume-index.ts';

export type Amounts = ReadonlyMap<string, number>;

/** A pod with everything that scheduling derives from it. */
export type PodInfo = {
  readonly pod: Pod;
  readonly key: string;
  readonly uid: string;
  readonly priority: number;
  readonly requests: Amounts;
  /** Requests with a minimum for cpu and memory, so that pods without requests still spread. */
  readonly scoring: { readonly cpu: number; readonly memory: number };
  readonly hostPorts: readonly HostPort[];
  /** `<namespace>/<name>` of its PersistentVolumeClaims. */
  readonly claims: readonly string[];
  /** True if the pod has required anti-affinity, which later pods must respect. */
  readonly podsWithRequiredAntiAffinity: boolean;
};

/**
 * The fields of a scheduled pod that the scheduler needs: few, since there are many such pods and
 * every member keeps them.
 */
export type PlacedInfo = Omit<PodInfo, 'pod'> & {
  readonly pod: Pick<Pod, 'metadata'> & { readonly spec: Pick<Pod['spec'], 'affinity'> };
};

/** Assumed for scoring when a container asks for no cpu (thousandths) or memory (bytes), as upstream. */
const CPU_FLOOR = 100;
const MEMORY_FLOOR = 200 * 1024 * 1024;

const NO_AFFINITY = {};

/** Computes everything that scheduling needs of `pod`. */
export function podInfo(pod: Pod): PodInfo {
  return {
    pod,
    key: keyOf(pod),
    uid: pod.metadata.uid ?? '',
    priority: pod.spec.priority ?? 0,
    requests: podRequests(pod, false),
    scoring: scoringRequests(pod),
    hostPorts: hostPortsOf(pod.spec),
    claims: claimKeysOf(pod),
    podsWithRequiredAntiAffinity: hasRequiredAntiAffinity(pod),
  };
}

/** Computes what counts of a scheduled pod. Does not reference the object itself. */
export function placedInfo(pod: Pod): PlacedInfo {
  const { name, namespace, uid, labels, deletionTimestamp } = pod.metadata;
  const owner = controllerOf(pod);
  const metadata = {
    name,
    namespace,
    uid,
    labels,
    ...(deletionTimestamp !== undefined && { deletionTimestamp }),
    ...(owner && { ownerReferences: [owner] }),
  };
  const info = podInfo({ ...pod, spec: heldSpec(pod, { ignoreDesired: isResizeInfeasible(pod) }) });
  const spec = info.podsWithRequiredAntiAffinity ? { affinity: pod.spec.affinity } : NO_AFFINITY;
  return { ...info, pod: { metadata, spec } };
}

/** Amounts of a node's allocatable (capacity when absent), in the units of pod requests. */
export function amountsOf(
  resources: Readonly<Record<string, string | number>>,
): Map<string, number> {
  return new Map(
    Object.entries(resources).map(([name, quantity]) => [name, amount(name, quantity)]),
  );
}

const SUMS: Combination<Amounts> = {
  none: new Map(),
  add: (a, b) => merged(a, b, (one, other) => one + other),
  max: (a, b) => merged(a, b, Math.max),
};

function podRequests({ spec }: Pod, floors: boolean): Amounts {
  const together = combineContainers(spec, (one) => containerRequests(one, floors), SUMS);
  // Pod-level requests take precedence over those of the containers.
  const total = merged(together, amountsOf(spec.resources?.requests ?? {}), (_, own) => own);
  return spec.overhead === undefined ? total : SUMS.add(total, amountsOf(spec.overhead));
}

function scoringRequests(pod: Pod): { cpu: number; memory: number } {
  const amounts = podRequests(pod, true);
  return { cpu: amounts.get('cpu') ?? 0, memory: amounts.get('memory') ?? 0 };
}

function hasRequiredAntiAffinity(pod: Pod): boolean {
  const required =
    pod.spec.affinity?.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  return required !== undefined && required.length > 0;
}

function containerRequests(container: Container, floors: boolean): Map<string, number> {
  const amounts = amountsOf(container.resources?.requests ?? {});
  if (floors) {
    if (!amounts.get('cpu')) amounts.set('cpu', CPU_FLOOR);
    if (!amounts.get('memory')) amounts.set('memory', MEMORY_FLOOR);
  }
  return amounts;
}

function amount(name: string, text: string | number): number {
  const quantity = quantityOf(text);
  return name === 'cpu' ? milliOf(quantity) : unitsOf(quantity);
}

function merged(a: Amounts, b: Amounts, both: (a: number, b: number) => number): Amounts {
  if (a.size === 0) return b;
  if (b.size === 0) return a;
  const total = new Map(a);
  for (const [name, value] of b) total.set(name, both(a.get(name) ?? 0, value));
  return total;
}
