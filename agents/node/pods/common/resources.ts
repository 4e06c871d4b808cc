/** Converts requests and limits to CPU shares, CFS quota, memory limit and oom_score_adj. Pure. */

import { podAmounts } from '../../../../src/resources/common/amounts.ts';
import { milliOf, quantityOf, unitsOf } from '../../../../src/resources/common/quantity.ts';
import { qosClassOf } from '../../../../src/resources/core/pod/qos.ts';
import type { Container, Pod } from '../../../common/kinds.ts';
import type { ContainerLimits, RuntimeResources } from '../ports.ts';
import type { AnyContainer } from './pod-spec.ts';

export const CPU_PERIOD_US = 100_000;
const CPU_SHARES_PER_CPU = 1024;
const CPU_SHARES_MIN = 2;
const CPU_QUOTA_US_MIN = 1_000;

const OOM_SCORE_BEST_EFFORT = 1000;
const OOM_SCORE_GUARANTEED = -997;
const OOM_SCORE_SANDBOX = -998;
/** The value of the PriorityClass system-node-critical. */
const NODE_CRITICAL_PRIORITY = 2_000_001_000;

/** A container, or the spec of a pod. */
type Sized = Pick<AnyContainer, 'resources'>;

/** The node's inputs to oom_score_adj. */
export type OomSettings = {
  readonly memoryBytes: number;
  /** The lowest oom_score_adj allowed here; a negative one needs CAP_SYS_RESOURCE. */
  readonly oomScoreMin: number;
};

/** The limits of a container. A limit that it does not set comes from `ofPod`, its pod's spec. */
export function limitsOf(spec: AnyContainer, ofPod: Sized = {}): ContainerLimits {
  const cpuLimit = cpuMilli(spec, 'limits') || cpuMilli(ofPod, 'limits') || 0;
  const memoryRequestBytes = memoryBytes(spec, 'requests');
  return {
    cpuShares: cpuSharesOf(cpuMilli(spec, 'requests') ?? cpuLimit),
    cpuQuotaUs: cpuQuotaOf(cpuLimit),
    memoryBytes: memoryBytes(spec, 'limits') || memoryBytes(ofPod, 'limits') || 0,
    ...(memoryRequestBytes ? { memoryRequestBytes } : {}),
  };
}

/** A container's own limits of huge pages, if it has any. */
export function hugePageLimitsOf({ resources }: Sized): Pick<RuntimeResources, 'hugePages'> {
  const limits = Object.entries(resources?.limits ?? {}).flatMap(([name, amount]) => {
    // The kernel writes 2MB where resources say 2Mi.
    const size = /^hugepages-(\d+[KMG])i$/.exec(name)?.[1];
    return size ? [[`${size}B`, unitsOf(quantityOf(amount))] as const] : [];
  });
  return limits.length > 0 ? { hugePages: Object.fromEntries(limits) } : {};
}

/** Converts millicores to CPU shares. */
export function cpuSharesOf(milli: number): number {
  return Math.max(CPU_SHARES_MIN, Math.floor((milli * CPU_SHARES_PER_CPU) / 1000));
}

/** Converts millicores to a CFS quota in microseconds; 0 stays unlimited. */
export function cpuQuotaOf(milli: number): number {
  const quota = Math.floor((milli * CPU_PERIOD_US) / 1000);
  return milli === 0 ? 0 : Math.max(CPU_QUOTA_US_MIN, quota);
}

/** True if CPU shares, quota, memory limit and memory request are equal. */
export function sameLimits(one: ContainerLimits, other: ContainerLimits): boolean {
  return sameCpu(one, other) && sameMemory(one, other);
}

/** True if resizePolicy requires a restart for this resize. */
export function resizeNeedsRestart(
  spec: AnyContainer,
  from: ContainerLimits,
  to: ContainerLimits,
): boolean {
  const { resizePolicy = [] } = spec as Container;
  return resizePolicy.some(({ resourceName, restartPolicy }) => {
    if (restartPolicy !== 'RestartContainer') return false;
    return resourceName === 'cpu' ? !sameCpu(from, to) : !sameMemory(from, to);
  });
}

function sameCpu(one: ContainerLimits, other: ContainerLimits): boolean {
  return one.cpuShares === other.cpuShares && one.cpuQuotaUs === other.cpuQuotaUs;
}

function sameMemory(one: ContainerLimits, other: ContainerLimits): boolean {
  const isSameRequest = (one.memoryRequestBytes ?? 0) === (other.memoryRequestBytes ?? 0);
  return isSameRequest && one.memoryBytes === other.memoryBytes;
}

/** The CPU request or limit in millicores; undefined if unset. */
function cpuMilli(spec: Sized, which: 'requests' | 'limits'): number | undefined {
  const value = spec.resources?.[which]?.['cpu'];
  return value === undefined ? undefined : milliOf(quantityOf(value));
}

/** The memory request or limit in bytes; undefined if unset. */
export function memoryBytes(spec: Sized, which: 'requests' | 'limits'): number | undefined {
  const value = spec.resources?.[which]?.['memory'];
  return value === undefined ? undefined : unitsOf(quantityOf(value));
}

/** oom_score_adj of a sandbox: below that of every container, since the whole pod dies with it. */
export function sandboxOomScoreAdj({ oomScoreMin }: OomSettings): number {
  return Math.max(oomScoreMin, OOM_SCORE_SANDBOX);
}

/**
 * oom_score_adj by upstream's formula: the smaller the memory request, the higher the score. A
 * sidecar never scores higher than the main container with the smallest request.
 */
export function oomScoreAdj(pod: Pod, spec: AnyContainer, settings: OomSettings): number {
  const { memoryBytes: nodeBytes, oomScoreMin } = settings;
  const protectedScore = Math.max(oomScoreMin, OOM_SCORE_GUARANTEED);
  if ((pod.spec.priority ?? 0) >= NODE_CRITICAL_PRIORITY) return protectedScore;
  const qos = qosClassOf(pod);
  if (qos === 'Guaranteed') return protectedScore;
  if (qos === 'BestEffort') return OOM_SCORE_BEST_EFFORT;
  const requestOf = (one: AnyContainer) => memoryBytes(one, 'requests') ?? 0;
  const sidecar = pod.spec.initContainers?.some(
    ({ name, restartPolicy }) => name === spec.name && restartPolicy === 'Always',
  );
  const served = sidecar ? Math.min(...pod.spec.containers.map(requestOf)) : 0;
  const request = Math.max(requestOf(spec), served) + shareOfPodRequest(pod);
  const score = 1000 - Math.floor((1000 * request) / Math.max(1, nodeBytes));
  return Math.min(OOM_SCORE_BEST_EFFORT - 1, Math.max(1000 + OOM_SCORE_GUARANTEED, score));
}

/** The bytes of the pod-level memory request that no container requests, split evenly among them. */
function shareOfPodRequest({ spec }: Pod): number {
  const ofPod = memoryBytes(spec, 'requests');
  if (ofPod === undefined) return 0;
  const together = podAmounts({ ...spec, resources: undefined }, 'requests').get('memory');
  const count = spec.containers.length + (spec.initContainers?.length ?? 0);
  return Math.floor((ofPod - (together ? unitsOf(together) : 0)) / count);
}
