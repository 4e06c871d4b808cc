/** Translates limits into the interface files of cgroup v1 and v2. Pure. */

import { CPU_PERIOD_US } from '../common/resources.ts';
import type { GroupLimits } from './limits.ts';

/** One write; the file is relative to the group's directory in the hierarchy of `controller`. */
export type GroupFile = {
  readonly controller: 'cpu' | 'memory' | 'pids' | 'hugetlb';
  readonly file: string;
  readonly value: string;
};

const SHARES_MIN = 2;
const SHARES_MAX = 262_144;
const WEIGHT_MAX = 10_000;

/** The writes that set a cgroup's limits, in the order the kernel requires. */
export function filesOf(limits: GroupLimits, version: 1 | 2): GroupFile[] {
  const files = version === 1 ? filesV1(limits) : filesV2(limits);
  return files.concat(hugePages(limits, version));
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
  }));
}

/** Converts cpu.shares (2 to 262144) to cpu.weight (1 to 10000), as in KEP 2254. */
export function weightOf(cpuShares: number): number {
  const shares = Math.min(SHARES_MAX, Math.max(SHARES_MIN, cpuShares));
  return 1 + Math.floor(((shares - SHARES_MIN) * (WEIGHT_MAX - 1)) / (SHARES_MAX - SHARES_MIN));
}
