/** What a container may use of processor and memory, which can be changed while it runs. Pure; after KEP 1287. */

import { milliOf, quantityOf, unitsOf } from '../../../../src/resources/common/quantity.ts';
import { qosClassOf } from '../../../../src/resources/core/pod/qos.ts';
import type { Container, Pod } from '../kinds.ts';
import type { AnyContainer } from './pod-spec.ts';

/** As the runtime has it; 0 stands for no limit. */
export type ContainerLimits = {
  /** Its weight among others, 1024 for one processor requested. */
  readonly cpuShares: number;
  /** Microseconds of each period. */
  readonly cpuQuotaUs: number;
  readonly memoryBytes: number;
};

export const CPU_PERIOD_US = 100_000;
const CPU_SHARES_PER_CPU = 1024;
const CPU_SHARES_MIN = 2;
const CPU_QUOTA_US_MIN = 1_000;

const OOM_SCORE_BEST_EFFORT = 1000;
const OOM_SCORE_GUARANTEED = -997;
/** Of the class system-node-critical. */
const NODE_CRITICAL_PRIORITY = 2_000_001_000;

/** What decides how readily a node ends containers when memory runs out. */
export type OomSettings = {
  readonly memoryBytes: number;
  /** The lowest score that this node may give; a negative one needs a right that not every node has. */
  readonly oomScoreMin: number;
};

/** What the definition of a container allows it. */
export function limitsOf(spec: AnyContainer): ContainerLimits {
  const request = cpuMilli(spec, 'requests') ?? cpuMilli(spec, 'limits') ?? 0;
  return {
    cpuShares: cpuSharesOf(request),
    cpuQuotaUs: cpuQuotaOf(cpuMilli(spec, 'limits') ?? 0),
    memoryBytes: memoryBytes(spec, 'limits') ?? 0,
  };
}

/** The weight for so many thousandths of a processor asked for. */
export function cpuSharesOf(milli: number): number {
  return Math.max(CPU_SHARES_MIN, Math.floor((milli * CPU_SHARES_PER_CPU) / 1000));
}

/** Microseconds of each period for so many thousandths of a processor allowed; 0 for 0, which is no limit. */
export function cpuQuotaOf(milli: number): number {
  const quota = Math.floor((milli * CPU_PERIOD_US) / 1000);
  return milli === 0 ? 0 : Math.max(CPU_QUOTA_US_MIN, quota);
}

/** True if both allow the same. */
export function sameLimits(one: ContainerLimits, other: ContainerLimits): boolean {
  return sameCpu(one, other) && one.memoryBytes === other.memoryBytes;
}

/** Whether the container wants to be started anew for this change. */
export function restartsFor(
  spec: AnyContainer,
  from: ContainerLimits,
  to: ContainerLimits,
): boolean {
  const { resizePolicy = [] } = spec as Container;
  return resizePolicy.some(({ resourceName, restartPolicy }) => {
    if (restartPolicy !== 'RestartContainer') return false;
    return resourceName === 'cpu' ? !sameCpu(from, to) : from.memoryBytes !== to.memoryBytes;
  });
}

function sameCpu(one: ContainerLimits, other: ContainerLimits): boolean {
  return one.cpuShares === other.cpuShares && one.cpuQuotaUs === other.cpuQuotaUs;
}

/** Milli-CPU asked for or allowed; undefined when not stated. */
function cpuMilli(spec: AnyContainer, which: 'requests' | 'limits'): number | undefined {
  const value = spec.resources?.[which]?.['cpu'];
  return value === undefined ? undefined : milliOf(quantityOf(value));
}

/** Bytes of memory asked for or allowed; undefined when not stated. */
export function memoryBytes(spec: AnyContainer, which: 'requests' | 'limits'): number | undefined {
  const value = spec.resources?.[which]?.['memory'];
  return value === undefined ? undefined : unitsOf(quantityOf(value));
}

/**
 * How readily the kernel ends a container when memory runs out, by upstream's formula: the less of the memory it asked
 * for, the sooner. A sidecar lives at least as long as the most modest of the containers it serves.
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
  const request = Math.max(requestOf(spec), served);
  const score = 1000 - Math.floor((1000 * request) / Math.max(1, nodeBytes));
  return Math.min(OOM_SCORE_BEST_EFFORT - 1, Math.max(1000 + OOM_SCORE_GUARANTEED, score));
}
