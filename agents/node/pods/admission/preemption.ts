/**
 * Selects the victims for a critical pod: as few as possible, BestEffort before Burstable before
 * Guaranteed, smaller requests first. Pure; the order is the kubelet's.
 */

import { type QosClass, qosClassOf } from '../../../../src/resources/core/pod/qos.ts';
import type { Pod } from '../../../common/kinds.ts';
import { isCriticalPod } from '../eviction/rank.ts';
import type { PodInfo, PredicateFailure } from './fit.ts';

/** The shortfall by resource. */
type Shortfall = ReadonlyMap<string, number>;

/** The pods to preempt for `pod`; undefined if all preemptable pods together free too little. */
export function selectVictims(
  pod: Pod,
  others: readonly PodInfo[],
  shortages: readonly Extract<PredicateFailure, { kind: 'resource' }>[],
): readonly PodInfo[] | undefined {
  const missing = new Map(
    shortages.map((one) => [one.name, one.requested - one.capacity + one.used]),
  );
  const classes: Record<QosClass, PodInfo[]> = { BestEffort: [], Burstable: [], Guaranteed: [] };
  for (const other of others) {
    if (isPreemptable(other.pod, pod)) classes[qosClassOf(other.pod)].push(other);
  }
  const { BestEffort, Burstable, Guaranteed } = classes;
  if (shortfallAfter(missing, [...BestEffort, ...Burstable, ...Guaranteed]).size > 0)
    return undefined;
  const guaranteed = pickByDistance(
    Guaranteed,
    shortfallAfter(missing, [...BestEffort, ...Burstable]),
  );
  const burstable = pickByDistance(
    Burstable,
    shortfallAfter(missing, [...BestEffort, ...guaranteed]),
  );
  const bestEffort = pickByDistance(
    BestEffort,
    shortfallAfter(missing, [...burstable, ...guaranteed]),
  );
  return [...bestEffort, ...burstable, ...guaranteed];
}

function isPreemptable(other: Pod, pod: Pod): boolean {
  if (!isCriticalPod(other)) return true;
  const [least, most] = [other.spec.priority, pod.spec.priority];
  return least !== undefined && most !== undefined && most > least;
}

/** Greedily picks the pod that covers most of the remaining shortfall. */
function pickByDistance(candidates: readonly PodInfo[], missing: Shortfall): PodInfo[] {
  const left = [...candidates];
  const chosen: PodInfo[] = [];
  let rest = missing;
  while (rest.size > 0 && left.length > 0) {
    const now = rest;
    left.sort((a, b) => distance(a, now) - distance(b, now) || bySize(a, b));
    const [best] = left.splice(0, 1);
    if (best === undefined) break;
    chosen.push(best);
    rest = shortfallAfter(rest, [best]);
  }
  return chosen;
}

/**
 * How much of the shortfall would remain without this pod. Each resource is normalized, so that all
 * have the same weight.
 */
function distance(podInfo: PodInfo, missing: Shortfall): number {
  let sum = 0;
  for (const [name, amount] of missing) {
    sum += (Math.max(0, amount - freedBy(podInfo, name)) / amount) ** 2;
  }
  return sum;
}

function bySize(a: PodInfo, b: PodInfo): number {
  return freedBy(a, 'memory') - freedBy(b, 'memory') || freedBy(a, 'cpu') - freedBy(b, 'cpu');
}

function shortfallAfter(missing: Shortfall, victims: readonly PodInfo[]): Shortfall {
  const rest = new Map<string, number>();
  for (const [name, amount] of missing) {
    const left = victims.reduce((sum, podInfo) => sum - freedBy(podInfo, name), amount);
    if (left > 0) rest.set(name, left);
  }
  return rest;
}

/** Every pod frees one unit of the resource `pods`. */
function freedBy({ requests }: PodInfo, name: string): number {
  return name === 'pods' ? 1 : (requests.get(name) ?? 0);
}
