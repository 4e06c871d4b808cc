/** Docker has no sandboxes, so a pause container stands for one. Translates both requests. Pure. */

import type {
  ContainerRequest,
  RuntimeResources,
  SandboxConfig,
  SandboxRequest,
} from '../../ports.ts';
import { PAUSE_COMMAND, PAUSE_REAPING_COMMAND, SANDBOX_CPU_SHARES } from '../sandbox-image.ts';

/** Network, IPC and PID namespaces of a container. `sandbox` joins the pause container's. */
export type NamespaceMode = 'private' | 'host' | 'sandbox';

/** One Docker container: of a pod, a pause container, or one that only gives access to an image. */
export type ContainerSpec = Omit<
  ContainerRequest,
  'sandbox' | 'sandboxId' | 'attempt' | 'targetId' | 'resources'
> & {
  readonly hostname?: string;
  /** See `SandboxConfig.stopSeconds`. */
  readonly stopSeconds?: number;
  /** The pause container whose namespaces are joined. */
  readonly sandboxId?: string;
  /** `host` also shares the host's UTS namespace. */
  readonly network: NamespaceMode;
  readonly ipc: NamespaceMode | 'shareable';
  readonly pid: NamespaceMode | { readonly containerId: string };
  readonly sysctls?: Readonly<Record<string, string>>;
  readonly resources?: RuntimeResources & Pick<SandboxConfig, 'parentGroup'>;
  /** See `SandboxConfig.handler`. */
  readonly runtime?: string;
};

const PID_MODES = { container: 'private', pod: 'sandbox', host: 'host' } as const;

export function pauseContainerOf(request: SandboxRequest): ContainerSpec {
  const { image, labels, hostname, sysctls = {}, seLinux = [], oomScoreAdj, stopSeconds } = request;
  const resources = {
    // Outside a pod's cgroup, the lowest weight would make the sandbox starve on a busy machine.
    ...(request.parentGroup === undefined ? {} : { cpuShares: SANDBOX_CPU_SHARES }),
    ...(oomScoreAdj === undefined ? {} : { oomScoreAdj }),
  };
  return {
    name: dockerName(request, 'POD', request.attempt),
    image,
    labels,
    // A Docker daemon that shuts down signals all containers at once. With a shared PID namespace
    // the sandbox is process 1, and its exit would kill the other containers, so it gets the pod's
    // grace period. Any other sandbox would ignore SIGTERM and delay the daemon, so it gets
    // SIGKILL.
    ...(request.pid === 'pod'
      ? { command: PAUSE_REAPING_COMMAND, ...(stopSeconds === undefined ? {} : { stopSeconds }) }
      : { command: PAUSE_COMMAND, stopSignal: 'SIGKILL' }),
    ...(hostname === undefined ? {} : { hostname }),
    network: request.hostNetwork ? 'host' : 'private',
    ipc: request.hostIpc ? 'host' : 'shareable',
    pid: request.pid === 'host' ? 'host' : 'private',
    ...(Object.keys(sysctls).length > 0 ? { sysctls } : {}),
    ...(seLinux.length > 0 ? { security: { seLinux } } : {}),
    ...placed(request, resources),
  };
}

export function podContainerOf(request: ContainerRequest): ContainerSpec {
  const { sandbox, attempt, targetId, resources = {}, ...own } = request;
  const { stopSeconds } = sandbox;
  return {
    ...own,
    name: dockerName(sandbox, request.name, attempt),
    ...(stopSeconds === undefined ? {} : { stopSeconds }),
    network: sandbox.hostNetwork ? 'host' : 'sandbox',
    ipc: sandbox.hostIpc ? 'host' : 'sandbox',
    pid: targetId === undefined ? PID_MODES[sandbox.pid] : { containerId: targetId },
    ...placed(sandbox, resources),
  };
}

function placed(
  { parentGroup, handler }: SandboxConfig,
  resources: RuntimeResources,
): Pick<ContainerSpec, 'resources' | 'runtime'> {
  return {
    resources: { ...resources, ...(parentGroup === undefined ? {} : { parentGroup }) },
    ...(handler ? { runtime: handler } : {}),
  };
}

function dockerName({ pod }: SandboxConfig, container: string, attempt: number): string {
  return `skein_${container}_${pod.name}_${pod.namespace}_${pod.uid}_${attempt}`;
}
