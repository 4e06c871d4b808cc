/**
 * The kubelet's admission predicates: the scheduler's filters, applied again because a pod can set
 * spec.nodeName itself. Pure; rules, order and messages are upstream's.
 */

import { addAmounts, podAmounts, readAmounts } from '../../../../src/resources/common/amounts.ts';
import { milliOf, type Quantity, unitsOf } from '../../../../src/resources/common/quantity.ts';
import {
  type HostPort,
  hostPortsOf,
  portsClash,
} from '../../../../src/resources/core/pod/host-ports.ts';
import type { Node, Pod } from '../../../common/kinds.ts';
import { admitsNode } from '../../../common/node-selectors.ts';
import { firstUntolerated } from '../../../common/taints.ts';
import { isStatic } from '../common/static-pods.ts';
import type { ResizePending } from '../state/pod.ts';

/** CPU in millicores, every other resource in its base unit. */
export type Requests = ReadonlyMap<string, number>;

/** A pod with its requests and host ports. */
export type PodInfo = {
  readonly pod: Pod;
  readonly requests: Requests;
  readonly hostPorts: readonly HostPort[];
};

export type NodeInfo = {
  /**
   * Undefined until the informer has the Node; until then `allocatable` has only CPU and memory.
   */
  readonly node: Node | undefined;
  /** Used while `node` is undefined. Not used for static pods, which must also start offline. */
  readonly initialNode: Node;
  readonly allocatable: Requests;
};

export type PredicateFailure =
  | {
      readonly kind: 'resource';
      readonly name: string;
      readonly requested: number;
      readonly used: number;
      readonly capacity: number;
    }
  | {
      readonly kind: 'predicate';
      readonly name: 'NodeAffinity' | 'NodePorts' | 'TaintToleration';
      readonly why: string;
    };

const PODS = 'pods';
/** Shortages of these resources are reported first, in this order. */
const FIRST = ['cpu', 'memory', 'ephemeral-storage'];
const NATIVE = /^(?:cpu|memory|ephemeral-storage|hugepages-.+)$/;

export function podInfoOf(pod: Pod): PodInfo {
  const { spec } = pod;
  const amounts = addAmounts(podAmounts(spec, 'requests'), readAmounts(spec.overhead));
  return { pod, requests: requestsOf(amounts), hostPorts: hostPortsOf(spec) };
}

/** Converts quantities to `Requests`. */
export function requestsOf(amounts: ReadonlyMap<string, Quantity>): Requests {
  const numberOf = (name: string, amount: Quantity) =>
    name === 'cpu' ? milliOf(amount) : unitsOf(amount);
  return new Map([...amounts].map(([name, amount]) => [name, numberOf(name, amount)]));
}

/** All predicates that `podInfo` fails; the first one is reported. */
export function failedPredicates(
  podInfo: PodInfo,
  others: readonly PodInfo[],
  nodeInfo: NodeInfo,
): PredicateFailure[] {
  const { pod, hostPorts } = podInfo;
  const { node = isStatic(pod) ? undefined : nodeInfo.initialNode } = nodeInfo;
  const failures = insufficientResources(podInfo, others, nodeInfo);
  const add = (name: Extract<PredicateFailure, { kind: 'predicate' }>['name'], why: string) =>
    failures.push({ kind: 'predicate', name, why });
  if (node !== undefined && !admitsNode(pod.spec, node)) {
    add('NodeAffinity', "node(s) didn't match Pod's node affinity/selector");
  }
  const taken = others.flatMap((other) => other.hostPorts);
  if (hostPorts.some((port) => taken.some((other) => portsClash(port, other)))) {
    add('NodePorts', "node(s) didn't have free ports for the requested pod ports");
  }
  const { tolerations = [] } = pod.spec;
  const taints = isStatic(pod) ? [] : (node?.spec.taints ?? []);
  if (firstUntolerated(taints, tolerations, ['NoExecute']) !== undefined) {
    add('TaintToleration', "node(s) had taints that the pod didn't tolerate");
  }
  return failures;
}

/** The status.reason and status.message for a failed predicate. */
export function rejectionFor(failure: PredicateFailure): {
  readonly reason: string;
  readonly message: string;
} {
  if (failure.kind === 'predicate') {
    const { name, why } = failure;
    return { reason: name, message: `Predicate ${name} failed: ${why}` };
  }
  const { name, requested, used, capacity } = failure;
  const message = `Node didn't have enough resource: ${name}, requested: ${requested}, used: ${used}, capacity: ${capacity}`;
  return { reason: `OutOf${name}`, message };
}

/** The reason why a pod cannot go from `allocated` to `desired` now, if any. A decrease always fits. */
export function checkResize(
  { allocated, desired }: { readonly allocated: PodInfo; readonly desired: PodInfo },
  others: readonly PodInfo[],
  nodeInfo: NodeInfo,
): ResizePending | undefined {
  const shortages = insufficientResources(desired, others, nodeInfo)
    .filter((one) => one.kind === 'resource')
    .filter(({ name }) => (desired.requests.get(name) ?? 0) > (allocated.requests.get(name) ?? 0));
  const beyond = shortages.findLast(({ requested, capacity }) => requested > capacity);
  if (beyond === undefined) {
    return shortages[0] && { reason: 'Deferred', message: rejectionFor(shortages[0]).message };
  }
  const message = `Node didn't have enough capacity: ${beyond.name}, requested: ${beyond.requested}, capacity: ${beyond.capacity}`;
  return { reason: 'Infeasible', message };
}

function insufficientResources(
  { requests }: PodInfo,
  others: readonly PodInfo[],
  { node, allocatable }: NodeInfo,
): PredicateFailure[] {
  const failures: PredicateFailure[] = [];
  const podsMax = allocatable.get(PODS);
  if (podsMax !== undefined && others.length + 1 > podsMax) {
    const used = others.length;
    failures.push({ kind: 'resource', name: PODS, requested: 1, used, capacity: podsMax });
  }
  const names = new Set([...FIRST, ...requests.keys()]);
  for (const name of names) {
    const requested = requests.get(name) ?? 0;
    // An extended resource that the node does not advertise is a cluster-level resource.
    const counts = allocatable.has(name) || (node !== undefined && NATIVE.test(name));
    if (requested === 0 || !counts) continue;
    const capacity = allocatable.get(name) ?? 0;
    const used = others.reduce((sum, other) => sum + (other.requests.get(name) ?? 0), 0);
    if (requested > capacity - used) {
      failures.push({ kind: 'resource', name, requested, used, capacity });
    }
  }
  return failures;
}
