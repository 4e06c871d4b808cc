/**
 * Translates a container request into the body of Docker's create call. Pure. Every setting that
 * Kubernetes defines is set explicitly, so that no default in daemon.json changes it.
 */

import type Docker from 'dockerode';
import { INT32_MAX } from '../../../../../src/resources/common/values-validation.ts';
import type { RuntimeDevice, RuntimeMount, RuntimeSecurity } from '../../ports.ts';
import type { LogRotation } from '../options.ts';
import type { ContainerSpec, NamespaceMode } from './container-spec.ts';
import { limitsConfig } from './docker-limits.ts';

/** What a container's configuration depends on besides its request. */
export type CreateSettings = {
  readonly logRotation: LogRotation;
  readonly cgroupVersion: 1 | 2;
  /** Default: the daemon's. */
  readonly openFiles?: Docker.Ulimit | undefined;
  /** The paths of the node's devices, if `imitatesPrivileged` holds. Default none. */
  readonly hostDevices?: readonly string[];
};

/** The options of a bind mount, of which dockerode's types know only the first. */
export type BindOptions = {
  readonly Propagation?: string;
  readonly ReadOnlyNonRecursive?: boolean;
  readonly ReadOnlyForceRecursive?: boolean;
};

/** With the fields that dockerode's types lack. */
type HostConfig = Docker.HostConfig & {
  readonly CgroupnsMode: 'private' | 'host';
  readonly Annotations?: Readonly<Record<string, string>>;
};

/**
 * Names the container whose shim also serves this one, as containerd does for the kubelet. A shim
 * takes about 4 MiB. Docker before 24 ignores annotations.
 */
const SHIM_GROUP = 'io.containerd.runc.v2.group';

/**
 * The minimum StopTimeout, which is Docker's default. Docker also uses StopTimeout as its wait for
 * the exit of a process that was already dead when it was signalled. If a busy machine takes
 * longer, Docker records the exit twice, and the second record has lost the exit code: it says 255
 * in Docker 20.10, and 0 in 26.
 */
const STOP_TIMEOUT_SECONDS_MIN = 10;

/** Body of POST /containers/create; names are given as a query by the caller. */
export function createBody(
  request: ContainerSpec,
  settings: CreateSettings,
): Docker.ContainerCreateOptions & { readonly HostConfig: HostConfig } {
  const { command, args, env, workingDir, hostname, security, stopSeconds = 0 } = request;
  return {
    Image: request.image,
    Labels: { ...request.labels },
    ...(command ? { Entrypoint: [...command] } : {}),
    // `command` replaces the image's Entrypoint and Cmd; Docker would keep Cmd.
    ...(args ? { Cmd: [...args] } : command ? { Cmd: [] } : {}),
    ...(env ? { Env: [...env] } : {}),
    ...(workingDir ? { WorkingDir: workingDir } : {}),
    ...(hostname === undefined ? {} : { Hostname: hostname }),
    ...(security?.user ? { User: security.user } : {}),
    ...(request.stopSignal ? { StopSignal: request.stopSignal } : {}),
    StopTimeout: stopTimeout(Math.max(stopSeconds, STOP_TIMEOUT_SECONDS_MIN)),
    ...(request.stdin ? { OpenStdin: true, StdinOnce: request.stdinOnce ?? false } : {}),
    ...(request.tty ? { Tty: true } : {}),
    Healthcheck: { Test: ['NONE'] },
    // CNI configures the network namespace. Without this flag Docker runs dockerd as a hook to
    // register the namespace, which doubles the start time of a sandbox.
    ...(request.network === 'private' ? { NetworkDisabled: true } : {}),
    HostConfig: hostConfig(request, settings),
  };
}

/** Rounds up to whole seconds, capped so that Docker's 64-bit nanoseconds do not overflow. */
export function stopTimeout(seconds: number): number {
  return Math.min(Math.ceil(seconds), INT32_MAX);
}

function hostConfig(request: ContainerSpec, settings: CreateSettings): HostConfig {
  const { fileMib, files } = settings.logRotation;
  const { resources = {}, security = {}, sysctls, sandboxId } = request;
  const { parentGroup, oomScoreAdj } = resources;
  const devices = devicesOf(request, settings);
  return {
    NetworkMode: namespaceMode(request.network, sandboxId, 'none'),
    IpcMode:
      request.ipc === 'shareable' ? 'shareable' : namespaceMode(request.ipc, sandboxId, 'private'),
    PidMode: pidMode(request),
    ...(request.network === 'host' ? { UTSMode: 'host' } : {}),
    // As containerd does for the kubelet.
    CgroupnsMode: settings.cgroupVersion === 2 && !security.privileged ? 'private' : 'host',
    Init: false,
    LogConfig: {
      Type: 'json-file',
      Config: { 'max-size': `${fileMib}m`, 'max-file': String(files) },
    },
    RestartPolicy: { Name: 'no' },
    ...(request.runtime ? { Runtime: request.runtime } : {}),
    ...(request.mounts ? { Mounts: request.mounts.map(bindMount) } : {}),
    ...(devices.length > 0 ? { Devices: devices.map(deviceMapping) } : {}),
    ...(request.cdiDevices?.length
      ? { DeviceRequests: [{ Driver: 'cdi', DeviceIDs: [...request.cdiDevices] }] }
      : {}),
    ...(sysctls ? { Sysctls: { ...sysctls } } : {}),
    ...(sandboxId && !request.runtime ? { Annotations: { [SHIM_GROUP]: sandboxId } } : {}),
    ...limitsConfig(resources),
    ...(settings.openFiles && { Ulimits: [settings.openFiles] }),
    ...(parentGroup === undefined ? {} : { CgroupParent: parentGroup }),
    ...(oomScoreAdj === undefined ? {} : { OomScoreAdj: oomScoreAdj }),
    ...(imitatesPrivileged(security) ? privilegedParts(security) : securityConfig(security)),
  };
}

/** True if Docker's privileged mode cannot be used, since it ignores dropped capabilities. */
export function imitatesPrivileged({ privileged, withheld = [] }: RuntimeSecurity = {}): boolean {
  return privileged === true && withheld.length > 0;
}

/** All parts of the privileged mode that have a setting of their own. A writable /sys has none. */
function privilegedParts(security: RuntimeSecurity): Docker.HostConfig {
  return {
    ...securityConfig({
      ...security,
      privileged: false,
      capAdd: ['ALL'],
      capDrop: [],
      seccomp: 'unconfined',
      appArmor: 'unconfined',
      seLinux: ['disable'],
    }),
    MaskedPaths: [],
    ReadonlyPaths: [],
    DeviceCgroupRules: ['a *:* rwm'],
  };
}

function devicesOf(
  { devices = [] }: ContainerSpec,
  { hostDevices = [] }: CreateSettings,
): RuntimeDevice[] {
  const ofHost = hostDevices
    .filter((path) => !devices.some(({ containerPath }) => containerPath === path))
    .map((path) => ({ hostPath: path, containerPath: path, permissions: 'rwm' }) as const);
  return [...ofHost, ...devices];
}

function securityConfig(security: RuntimeSecurity): Docker.HostConfig {
  const { groups, capAdd, withheld = [], privileged, readOnlyRoot } = security;
  const capDrop = [...(security.capDrop ?? []), ...withheld];
  const options = [
    // Never `=false`, which would undo the hardening of a daemon that has it on.
    ...(security.noNewPrivileges ? ['no-new-privileges'] : []),
    ...(security.seccomp ? [`seccomp=${security.seccomp}`] : []),
    ...(security.appArmor ? [`apparmor=${security.appArmor}`] : []),
    ...(security.seLinux ?? []).map((part) => `label=${part}`),
  ];
  return {
    ...(groups && groups.length > 0 ? { GroupAdd: [...groups] } : {}),
    ...(capAdd && capAdd.length > 0 ? { CapAdd: [...capAdd] } : {}),
    ...(capDrop.length > 0 ? { CapDrop: capDrop } : {}),
    ...(privileged ? { Privileged: true } : {}),
    ...(readOnlyRoot ? { ReadonlyRootfs: true } : {}),
    ...(options.length > 0 ? { SecurityOpt: options } : {}),
  };
}

function namespaceMode(mode: NamespaceMode, sandboxId: string | undefined, priv: string): string {
  if (mode === 'sandbox' && sandboxId) return `container:${sandboxId}`;
  return mode === 'host' ? 'host' : priv;
}

function pidMode({ pid, sandboxId }: ContainerSpec): string {
  if (typeof pid === 'object') return `container:${pid.containerId}`;
  return namespaceMode(pid, sandboxId, '');
}

function deviceMapping({
  hostPath,
  containerPath,
  permissions,
}: RuntimeDevice): Docker.DeviceMapping {
  return { PathOnHost: hostPath, PathInContainer: containerPath, CgroupPermissions: permissions };
}

/** Mounts, not Binds: a path may hold a colon, and a missing source is an error instead of a new directory. */
function bindMount(mount: RuntimeMount): Docker.MountSettings {
  const { hostPath, containerPath, readOnly, recursive = false, propagation } = mount;
  const options: BindOptions = {
    // Set propagation only if requested. Docker's default is private, except for mounts that
    // contain its own directory (such as `/`), which it refuses to make private.
    ...(propagation && { Propagation: propagation }),
    // Since API 1.44 the default is recursive where possible. Older daemons ignore both fields.
    ...(readOnly &&
      (recursive ? { ReadOnlyForceRecursive: true } : { ReadOnlyNonRecursive: true })),
  };
  return {
    Type: 'bind',
    Source: hostPath,
    Target: containerPath,
    ReadOnly: readOnly,
    BindOptions: options as Docker.MountSettings['BindOptions'],
  };
}
