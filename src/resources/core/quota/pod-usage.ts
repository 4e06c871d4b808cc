/** Quota usage of pods. */
import { type Amounts, addAmounts, podAmounts, readAmounts } from '../../common/amounts.ts';
import { type Quantity, quantityFromUnits } from '../../common/quantity.ts';
import { isExtended } from '../../common/resource-names.ts';
import type { Container, Pod } from '../../generated/kinds.ts';
import { heldSpec } from '../pod/resize.ts';

/** The largest difference between the clocks of nodes that is assumed to be normal. */
const CLOCK_SKEW_MS_MAX = 60_000;
const ONE = quantityFromUnits(1, 'DecimalSI');
const COMPUTE = ['cpu', 'memory', 'ephemeral-storage'] as const;
/** Resources that a quota requires every container to specify. */
const REQUIRED_PER_CONTAINER: readonly string[] = [
  'cpu',
  'memory',
  'requests.cpu',
  'requests.memory',
  'limits.cpu',
  'limits.memory',
];

/**
 * Usage of one pod. `count/pods` counts stored pods; all other usage ends when the pod has
 * terminated, or its deletion grace period is over.
 */
export function podUsage(pod: Pod, nowMs: number): Amounts {
  const counted = new Map([['count/pods', ONE]]);
  if (chargedUntilMs(pod) <= nowMs || wasDeletedAhead(pod, nowMs)) return counted;
  // The desired resources count even if the resize is infeasible. An update that corrects the
  // resize is charged only the difference from them, so they must have been counted.
  const spec = heldSpec(pod);
  const overhead = readAmounts(pod.spec.overhead);
  const requests = addAmounts(podAmounts(spec, 'requests'), overhead);
  const limits = podAmounts(spec, 'limits');
  // Overhead does not add a limit where there is none.
  const limited = new Map([...overhead].filter(([name]) => limits.has(name)));
  return addAmounts(counted, computeUsage(requests, addAmounts(limits, limited)));
}

/**
 * The time at which a pod stops counting against quotas, except for `count/pods`. It is 0 for a
 * terminated pod, and infinity for any other pod that is not being deleted.
 */
export function chargedUntilMs({ metadata, status }: Pod): number {
  if (status?.phase === 'Succeeded' || status?.phase === 'Failed') return 0;
  const { deletionTimestamp, deletionGracePeriodSeconds } = metadata;
  if (deletionTimestamp === undefined || deletionGracePeriodSeconds === undefined) {
    return Number.POSITIVE_INFINITY;
  }
  // Stop charging after the grace period even if the pod still exists. Its node may be lost, and
  // the pod's replacement must not have to wait for that node.
  return Date.parse(deletionTimestamp) + deletionGracePeriodSeconds * 1_000;
}

/**
 * True if deletionTimestamp is further in the future than the grace period can explain. That means
 * that the clock that set it was ahead, and the pod must not use up quota until that time.
 */
function wasDeletedAhead({ metadata }: Pod, nowMs: number): boolean {
  const { deletionTimestamp, deletionGracePeriodSeconds = 0 } = metadata;
  const latestMs = nowMs + deletionGracePeriodSeconds * 1_000 + CLOCK_SKEW_MS_MAX;
  return deletionTimestamp !== undefined && Date.parse(deletionTimestamp) > latestMs;
}

/** True if a quota's resource `name` is measured in pods. */
export function isPodResource(name: string): boolean {
  if (name === 'pods' || name === 'count/pods' || name.startsWith('hugepages-')) return true;
  const [prefix = '', rest = ''] = split(name);
  if ((COMPUTE as readonly string[]).includes(rest)) return true;
  return prefix === 'requests.' && (rest.startsWith('hugepages-') || isExtended(rest));
}

/**
 * Upstream's message for resources that a quota bounds and containers do not specify; undefined if
 * all are specified. Pod-level resources stand for those of the containers.
 */
export function unspecified(pod: Pod, bounded: readonly string[]): string | undefined {
  const wanted = REQUIRED_PER_CONTAINER.filter(
    (name) => bounded.includes(name) && !specifies(pod.spec, name),
  ).sort();
  const containers = [...pod.spec.containers, ...(pod.spec.initContainers ?? [])];
  const missing = wanted.flatMap((name) => {
    const without = containers.filter((container) => !specifies(container, name));
    if (without.length === 0) return [];
    return [`${name} for: ${without.map((container) => container.name).join(',')}`];
  });
  return missing.length === 0 ? undefined : `must specify ${missing.join('; ')}`;
}

function specifies({ resources }: Pick<Container, 'resources'>, name: string): boolean {
  const [prefix = '', rest = ''] = split(name);
  const amounts = prefix === 'limits.' ? resources?.limits : resources?.requests;
  return amounts?.[rest] !== undefined;
}

function computeUsage(requests: Amounts, limits: Amounts): Amounts {
  const usage = new Map<string, Quantity>([['pods', ONE]]);
  for (const name of COMPUTE) {
    const request = requests.get(name);
    const limit = limits.get(name);
    if (request !== undefined) usage.set(name, request).set(`requests.${name}`, request);
    if (limit !== undefined) usage.set(`limits.${name}`, limit);
  }
  for (const [name, request] of requests) {
    if (name.startsWith('hugepages-')) usage.set(name, request);
    if (name.startsWith('hugepages-') || isExtended(name)) usage.set(`requests.${name}`, request);
  }
  return usage;
}

/** Splits a resource name into its prefix (`requests.`, `limits.` or empty) and the rest. */
function split(name: string): readonly string[] {
  return (
    /^(requests\.|limits\.)?(.*)$/
      .exec(name)
      ?.slice(1)
      .map((part) => part ?? '') ?? []
  );
}
