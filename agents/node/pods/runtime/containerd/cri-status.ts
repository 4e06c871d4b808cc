/** Translates containerd's descriptions of containers and sandboxes. Pure. */

import { type Clock, fromMachineMs } from '../../../../../src/lib/clock.ts';
import { jsonOrUndefined } from '../../../../../src/lib/json-or-undefined.ts';
import {
  type Container,
  ContainerState,
  type ContainerStatus,
  type PodSandbox,
  PodSandboxState,
  type PodSandboxStatus,
} from '../../plugins/generated/cri.generated.ts';
import type { ContainerInspection, ContainerSummary, SeLinuxLabels } from '../../ports.ts';
import type { OciUser } from '../oci-user.ts';

/** The fields that Skein uses of the JSON which containerd adds to a verbose status. */
export type VerboseInfo = {
  readonly pid?: number;
  readonly sandboxID?: string;
  readonly config?: {
    readonly tty?: boolean;
    readonly stdin?: boolean;
    readonly image?: { readonly user_specified_image?: string };
  };
  readonly runtimeOptions?: { readonly binary_name?: string } | null;
  readonly runtimeSpec?: {
    readonly process?: {
      readonly user?: OciUser;
      readonly selinuxLabel?: string;
      readonly oomScoreAdj?: number;
    };
    readonly linux?: { readonly mountLabel?: string };
  };
};

/** The reasons that containerd gives for an exit. */
const OOM_KILLED = 'OOMKilled';
const FOUND_DEAD = 'Unknown';

export function verboseInfoOf(info: Readonly<Record<string, string>>): VerboseInfo {
  return (jsonOrUndefined(info['info'] ?? '') ?? {}) as VerboseInfo;
}

export function seLinuxLabelsOf({ runtimeSpec }: VerboseInfo): SeLinuxLabels {
  const mount = runtimeSpec?.linux?.mountLabel ?? '';
  // The sandbox of a pod with a privileged container has no label of its own, but containerd
  // still confines the other containers at the level of the sandbox's files.
  return { process: runtimeSpec?.process?.selinuxLabel || mount, mount };
}

export function containerSummary(container: Container | ContainerStatus): ContainerSummary {
  const { id, labels, state, createdAt } = container;
  // containerd does not know the state of a container whose shim did not answer. Its processes may
  // still run, so it must not be started a second time.
  const known = state === ContainerState.CONTAINER_EXITED ? 'exited' : 'running';
  const isNew = state === ContainerState.CONTAINER_CREATED;
  return { id, labels, state: isNew ? 'created' : known, createdAtMs: msOf(createdAt) };
}

export function sandboxSummary(sandbox: PodSandbox | PodSandboxStatus): ContainerSummary {
  const { id, labels, state, createdAt } = sandbox;
  const isReady = state === PodSandboxState.SANDBOX_READY;
  return { id, labels, state: isReady ? 'running' : 'exited', createdAtMs: msOf(createdAt) };
}

/**
 * The start and the end are converted to the time of `clock`. The creation time is not, since it
 * orders containers and their log entries.
 */
export function containerInspection(
  status: ContainerStatus,
  info: VerboseInfo,
  clock: Clock,
): ContainerInspection {
  const summary = containerSummary(status);
  // 0 stands for "not yet", and must stay 0.
  const converted = (stamp: bigint) => (stamp > 0n ? fromMachineMs(clock, msOf(stamp)) : 0);
  const startedAtMs = converted(status.startedAt);
  const finishedAtMs = converted(status.finishedAt);
  const limits = status.resources?.linux;
  return {
    ...summary,
    pid: summary.state === 'running' ? (info.pid ?? 0) : 0,
    exitCode: status.exitCode,
    oomKilled: status.reason === OOM_KILLED,
    wasFoundDead: summary.state === 'exited' && status.reason === FOUND_DEAD,
    error: status.message,
    imageId: status.imageRef,
    tty: info.config?.tty ?? false,
    hasRecursiveMounts: status.mounts.some(({ recursiveReadOnly }) => recursiveReadOnly),
    limits: {
      cpuShares: Number(limits?.cpuShares ?? 0),
      cpuQuotaUs: Math.max(0, Number(limits?.cpuQuota ?? 0)),
      memoryBytes: Math.max(0, Number(limits?.memoryLimitInBytes ?? 0)),
    },
    startedAtMs,
    // For a process that exits at once, the end may be recorded before the start.
    finishedAtMs: finishedAtMs === 0 ? 0 : Math.max(startedAtMs, finishedAtMs),
    kept: {
      name: status.id,
      image: info.config?.image?.user_specified_image ?? status.image?.image ?? '',
      logPath: status.logPath,
      layerPath: '',
    },
  };
}

/** CRI tells neither when a sandbox has ended, nor how. */
export function sandboxInspection(
  status: PodSandboxStatus,
  info: VerboseInfo,
  clock: Clock,
): ContainerInspection {
  const summary = sandboxSummary(status);
  return {
    ...summary,
    pid: summary.state === 'running' ? (info.pid ?? 0) : 0,
    exitCode: 0,
    oomKilled: false,
    error: '',
    imageId: '',
    tty: false,
    limits: { cpuShares: 0, cpuQuotaUs: 0, memoryBytes: 0 },
    startedAtMs: fromMachineMs(clock, summary.createdAtMs),
    finishedAtMs: 0,
  };
}

const msOf = (nanoseconds: bigint): number => Number(nanoseconds / 1_000_000n);
