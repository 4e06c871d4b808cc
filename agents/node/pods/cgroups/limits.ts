/** Computes cgroup limits by the kubelet's rules. Pure. */

import {
  type Amounts,
  addAmounts,
  podAmounts,
  readAmounts,
} from '../../../../src/resources/common/amounts.ts';
import { milliOf, quantityOf, unitsOf } from '../../../../src/resources/common/quantity.ts';
import type { Pod, PodSpec } from '../../../common/kinds.ts';
import { cpuQuotaOf, cpuSharesOf } from '../common/resources.ts';

/** Absent: unchanged. 0: unlimited, except in `hugePages`, where it allows none. */
export type GroupLimits = {
  /** Relative weight; 1024 per CPU. */
  readonly cpuShares?: number;
  /** Microseconds of each period of 100 ms. */
  readonly cpuQuotaUs?: number;
  readonly memoryBytes?: number;
  readonly pidsMax?: number;
  /** Keeps the memory of the cgroup and its descendants out of the swap space. */
  readonly noSwap?: true;
  /** Bytes by size of page, as resources name it: 2Mi. */
  readonly hugePages?: Readonly<Record<string, number>>;
};

export type PodGroupOptions = {
  /** Most processes of one pod; 0: no limit. */
  readonly podPidsMax: number;
  /** Sizes of huge pages that the machine has, as resources name them. */
  readonly hugePageSizes: readonly string[];
};

const HUGE_PAGES = 'hugepages-';
const CPU_SHARES_MIN = 2;

/**
 * The pod cgroup's limits: the sum over its containers. A resource is limited only if the pod or
 * every container has a limit.
 */
export function podGroupLimits(pod: Pod, options: PodGroupOptions): GroupLimits {
  const { spec } = pod;
  const { podPidsMax, hugePageSizes } = options;
  const requests = withOverhead(pod, podAmounts(spec, 'requests'));
  const limits = withOverhead(pod, podAmounts(spec, 'limits'));
  const containers = [...(spec.initContainers ?? []), ...spec.containers];
  const isLimited = ({ resources }: Pick<PodSpec, 'resources'>, name: string) =>
    quantityOf(resources?.limits?.[name]).nanos > 0n;
  const limited = (name: string) =>
    isLimited(spec, name) ||
    (containers.length > 0 && containers.every((container) => isLimited(container, name)));
  const hugePages = hugePageSizes.map((size) => [size, unitsIn(limits, `${HUGE_PAGES}${size}`)]);
  return {
    cpuShares: cpuSharesOf(cpuMilliIn(requests)),
    cpuQuotaUs: limited('cpu') ? cpuQuotaOf(cpuMilliIn(limits)) : 0,
    memoryBytes: limited('memory') ? unitsIn(limits, 'memory') : 0,
    pidsMax: podPidsMax,
    // Docker can forbid swap only together with a memory limit.
    noSwap: true,
    ...(hugePages.length > 0 ? { hugePages: Object.fromEntries(hugePages) } : {}),
  };
}

/** The pod's CPU request in millicores, including overhead. */
export function podCpuMilli(pod: Pod): number {
  return cpuMilliIn(withOverhead(pod, podAmounts(pod.spec, 'requests')));
}

/** The Burstable cgroup has only a CPU weight: the sum of its pods' requests. */
export function burstableLimits(cpuMilli: number): GroupLimits {
  return { cpuShares: cpuSharesOf(cpuMilli) };
}

/** BestEffort pods get the minimum CPU weight. */
export const BEST_EFFORT_LIMITS: GroupLimits = { cpuShares: CPU_SHARES_MIN };

/**
 * The larger of each limit, used for the duration of a resize. If `one` has no `memoryBytes`,
 * neither has the result.
 */
export function widest(one: GroupLimits, other: GroupLimits): GroupLimits {
  const larger = (a = 0, b = 0) => (a === 0 || b === 0 ? 0 : Math.max(a, b));
  const { memoryBytes, ...rest } = other;
  return {
    ...rest,
    cpuShares: Math.max(one.cpuShares ?? 0, other.cpuShares ?? 0),
    cpuQuotaUs: larger(one.cpuQuotaUs, other.cpuQuotaUs),
    ...(one.memoryBytes !== undefined && { memoryBytes: larger(one.memoryBytes, memoryBytes) }),
  };
}

function withOverhead({ spec }: Pod, amounts: Amounts): Amounts {
  return spec.overhead === undefined ? amounts : addAmounts(amounts, readAmounts(spec.overhead));
}

function cpuMilliIn(amounts: Amounts): number {
  const amount = amounts.get('cpu');
  return amount === undefined ? 0 : milliOf(amount);
}

function unitsIn(amounts: Amounts, name: string): number {
  const amount = amounts.get(name);
  return amount === undefined ? 0 : unitsOf(amount);
}
