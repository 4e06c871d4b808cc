/** Translates limits into the interface files of cgroup v1 and v2. Pure. */

import { CPU_PERIOD_US } from '../common/resources.ts';
import type { GroupLimits } from './limits.ts';

/** One write; the file is relative to the group's directory in the hierarchy of `controller`. */
export type GroupFile = {
  readonly controller: 'cpu' | 'memory' | 'pids' | 'hugetlb';
  readonly file: string;
  readonly value: string;
  /** If true, a missing file is ignored: the kernel lacks the feature. Default false. */
  readonly optional?: boolean;
};

const SHARES_MIN = 2;
const SHARES_MAX = 262_144;
const WEIGHT_MAX = 10_000;

/**
 * v1 can limit swap only together with memory, so swappiness is set to 0 instead. A new cgroup
 * inherits the swappiness of its parent.
 */
const NO_SWAP: Readonly<Record<1 | 2, GroupFile>> = {
  1: { controller: 'memory', file: 'memory.swappiness', value: '0', optional: true },
  2: { controller: 'memory', file: 'memory.swap.max', value: '0', optional: true },
};

/**
 * The files that the kubelet sets for each container in v2 and that Docker has no setting for. An
 * OOM kill then takes all of the container's processes, and the container can see in its own cgroup
 * that it cannot swap.
 */
export const CONTAINER_FILES: readonly GroupFile[] = [
  { controller: 'memory', file: 'memory.oom.group', value: '1' },
  NO_SWAP[2],
];

/** The writes that set a cgroup's limits, in the order the kernel requires. */
export function filesOf(limits: GroupLimits, version: 1 | 2): GroupFile[] {
  const files = version === 1 ? filesV1(limits) : filesV2(limits);
  return files.concat(limits.noSwap ? [NO_SWAP[version]] : [], hugePages(limits, version));
}

function filesV1({ cpuShares, cpuQuotaUs, memoryBytes, pidsMax }: GroupLimits): GroupFile[] {
  const files: GroupFile[] = [];
  const write = (controller: GroupFile['controller'], file: string, value: number | string) =>
    files.push({ controller, file, value: String(value) });
  if (cpuShares !== undefined) write('cpu', 'cpu.shares', cpuShares);
  if (cpuQuotaUs !== undefined) {
    write('cpu', 'cpu.cfs_period_us', CPU_PERIOD_US);
    write('cpu', 'cpu.cfs_quota_us', cpuQuotaUs || -1);
  }
  if (memoryBytes !== undefined) write('memory', 'memory.limit_in_bytes', memoryBytes || -1);
  if (pidsMax !== undefined) write('pids', 'pids.max', pidsMax || 'max');
  return files;
}

function filesV2({ cpuShares, cpuQuotaUs, memoryBytes, pidsMax }: GroupLimits): GroupFile[] {
  const files: GroupFile[] = [];
  const write = (controller: GroupFile['controller'], file: string, value: number | string) =>
    files.push({ controller, file, value: String(value) });
  if (cpuShares !== undefined) write('cpu', 'cpu.weight', weightOf(cpuShares));
  if (cpuQuotaUs !== undefined) write('cpu', 'cpu.max', `${cpuQuotaUs || 'max'} ${CPU_PERIOD_US}`);
  if (memoryBytes !== undefined) write('memory', 'memory.max', memoryBytes || 'max');
  if (pidsMax !== undefined) write('pids', 'pids.max', pidsMax || 'max');
  return files;
}

function hugePages({ hugePages: sizes = {} }: GroupLimits, version: 1 | 2): GroupFile[] {
  return Object.entries(sizes).map(([size, bytes]) => ({
    controller: 'hugetlb',
    // The kernel writes 2MB where resources say 2Mi.
    file: `hugetlb.${size.replace(/i$/, 'B')}.${version === 1 ? 'limit_in_bytes' : 'max'}`,
    value: String(bytes),
    optional: true,
  }));
}

/** Converts cpu.shares (2 to 262144) to cpu.weight (1 to 10000), as in KEP 2254. */
export function weightOf(cpuShares: number): number {
  const shares = Math.min(SHARES_MAX, Math.max(SHARES_MIN, cpuShares));
  return 1 + Math.floor(((shares - SHARES_MIN) * (WEIGHT_MAX - 1)) / (SHARES_MAX - SHARES_MIN));
}
