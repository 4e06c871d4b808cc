/** Translates a container's limits to Docker's settings, and back. Pure. */

import type Docker from 'dockerode';
import { CPU_PERIOD_US } from '../../common/resources.ts';
import type { ContainerLimits } from '../../ports.ts';
import type { DockerInfo } from './containerd-store.ts';

/**
 * The kernel's largest memory limit, which means "no limit". Docker refuses -1, the usual way to say
 * so.
 */
const UNLIMITED_BYTES = 2 ** 63 - 4096;

/** The first major version of Docker in which every release leaves unset limits out of an update. */
const OMITS_UNSET_LIMITS = 25;

/** The limits of a new container. */
export function limitsConfig(limits: Partial<ContainerLimits>): Docker.HostConfig {
  const { cpuShares, cpuQuotaUs, memoryBytes } = limits;
  return {
    ...(cpuShares ? { CpuShares: cpuShares } : {}),
    ...(cpuQuotaUs ? { CpuQuota: cpuQuotaUs, CpuPeriod: CPU_PERIOD_US } : {}),
    // MemorySwap equal to Memory disables swap.
    ...(memoryBytes ? { Memory: memoryBytes, MemorySwap: memoryBytes } : {}),
  };
}

/**
 * The new limits of a running container. If Docker would pass a missing memory limit on as 0, the
 * largest limit takes its place: runc ignores a 0, but crun writes it to the cgroup. Cgroup v1
 * refuses that write, and cgroup v2 kills the container. A container whose `ociRuntime` is runc
 * gets no substitute, because after a downgrade release 0.5.0 would take it for a real limit.
 */
export function resizeConfig(
  limits: ContainerLimits,
  info: DockerInfo,
  ociRuntime: string | undefined,
): Docker.HostConfig {
  const needsLimit = limits.memoryBytes === 0 && ociRuntime !== 'runc' && sendsUnsetLimits(info);
  return limitsConfig(needsLimit ? { ...limits, memoryBytes: UNLIMITED_BYTES } : limits);
}

/** The limits of an inspected container. */
export function limitsIn(config: Docker.HostConfig): ContainerLimits {
  const { CpuShares = 0, CpuQuota = 0, Memory = 0 } = config;
  const memoryBytes = Memory >= UNLIMITED_BYTES ? 0 : Memory;
  return { cpuShares: CpuShares, cpuQuotaUs: CpuQuota, memoryBytes };
}

/**
 * The fault that every crun has under this Docker, if any. The unset limits that an old Docker sends
 * include one for kernel memory, and crun refuses that limit with cgroup v2.
 */
export function crunFaultUnder(info: DockerInfo): string | undefined {
  if (info.CgroupVersion !== '2' || !sendsUnsetLimits(info)) return undefined;
  return `pods cannot be resized in place (fixed in Docker ${OMITS_UNSET_LIMITS})`;
}

/** True if this Docker, when it updates a container, tells the OCI runtime 0 for each unset limit. */
function sendsUnsetLimits({ ServerVersion = '' }: DockerInfo): boolean {
  return Number.parseInt(ServerVersion, 10) < OMITS_UNSET_LIMITS;
}
