/** Translates the requests for sandboxes and containers into CRI's messages. Pure. */

import { join } from 'node:path';
import type { MessageInitShape } from '@bufbuild/protobuf';
import { CPU_PERIOD_US } from '../../common/resources.ts';
import {
  type ContainerConfigSchema,
  type LinuxContainerResourcesSchema,
  type LinuxContainerSecurityContextSchema,
  MountPropagation,
  type MountSchema,
  NamespaceMode,
  type NamespaceOptionSchema,
  type PodSandboxConfigSchema,
  SecurityProfile_ProfileType as ProfileType,
  SupplementalGroupsPolicy,
} from '../../plugins/generated/cri.generated.ts';
import type {
  ContainerRequest,
  RuntimeMount,
  RuntimeResources,
  SandboxConfig,
  SandboxRequest,
  UserNamespace,
} from '../../ports.ts';
import { plainCapability } from '../../security/security-context.ts';
import { SANDBOX_CPU_SHARES } from '../sandbox-image.ts';

/** Holds a container's `lifecycle.stopSignal`, which containerd does not send by itself. */
export const STOP_SIGNAL = 'dev.skein.stop-signal';

/** What a kubelet hides from a container. containerd hides nothing unless it is told to. */
const MASKED_PATHS = [
  '/proc/acpi',
  '/proc/asound',
  '/proc/interrupts',
  '/proc/kcore',
  '/proc/keys',
  '/proc/latency_stats',
  '/proc/sched_debug',
  '/proc/scsi',
  '/proc/timer_list',
  '/proc/timer_stats',
  '/sys/devices/virtual/powercap',
  '/sys/firmware',
];
const READ_ONLY_PATHS = ['/proc/bus', '/proc/fs', '/proc/irq', '/proc/sys', '/proc/sysrq-trigger'];

const PID_MODES = {
  container: NamespaceMode.CONTAINER,
  pod: NamespaceMode.POD,
  host: NamespaceMode.NODE,
} as const;
const PROPAGATIONS = {
  rprivate: MountPropagation.PROPAGATION_PRIVATE,
  rslave: MountPropagation.PROPAGATION_HOST_TO_CONTAINER,
  rshared: MountPropagation.PROPAGATION_BIDIRECTIONAL,
} as const;

/** The directory of a pod's logs, as a kubelet names it. `logRoot`: such as /var/log. */
export function podLogDirectory(logRoot: string, { pod }: Pick<SandboxConfig, 'pod'>): string {
  return join(logRoot, 'pods', `${pod.namespace}_${pod.name}_${pod.uid}`);
}

/** The log file of a container, relative to its pod's directory. */
export const containerLogFile = ({ name, attempt }: ContainerRequest): string =>
  `${name}/${attempt}.log`;

/** CRI wants this with the sandbox, and again with each of its containers. */
export function podSandboxConfig(
  sandbox: SandboxConfig & Partial<SandboxRequest>,
  logRoot: string,
): MessageInitShape<typeof PodSandboxConfigSchema> {
  const { pod, attempt = 0, seLinux = [] } = sandbox;
  return {
    metadata: { ...pod, attempt },
    hostname: sandbox.hostname ?? '',
    logDirectory: podLogDirectory(logRoot, sandbox),
    labels: sandbox.labels ?? {},
    annotations: sandbox.annotations ?? {},
    linux: {
      cgroupParent: sandbox.parentGroup ?? '',
      sysctls: sandbox.sysctls ?? {},
      resources: { cpuShares: BigInt(SANDBOX_CPU_SHARES) },
      securityContext: {
        namespaceOptions: namespacesOf(sandbox),
        privileged: sandbox.isPrivileged ?? false,
        seccomp: { profileType: ProfileType.RuntimeDefault },
        ...seLinuxOf(seLinux),
      },
    },
  };
}

export function containerConfig(
  request: ContainerRequest,
  imageId: string,
): MessageInitShape<typeof ContainerConfigSchema> {
  const { name, attempt, image, sandbox, stopSignal } = request;
  return {
    metadata: { name, attempt },
    image: { image: imageId, userSpecifiedImage: image },
    command: [...(request.command ?? [])],
    args: [...(request.args ?? [])],
    workingDir: request.workingDir ?? '',
    envs: (request.env ?? []).map((entry) => {
      const [key = '', ...value] = entry.split('=');
      return { key, value: value.join('=') };
    }),
    mounts: (request.mounts ?? []).map((mount) => mountOf(mount, sandbox.userNamespace)),
    devices: [...(request.devices ?? [])],
    CDIDevices: (request.cdiDevices ?? []).map((device) => ({ name: device })),
    labels: request.labels,
    annotations: stopSignal ? { [STOP_SIGNAL]: stopSignal } : {},
    logPath: containerLogFile(request),
    stdin: request.stdin ?? false,
    stdinOnce: request.stdinOnce ?? false,
    tty: request.tty ?? false,
    linux: { resources: resourcesOf(request.resources), securityContext: securityOf(request) },
  };
}

/** For a new container or one that runs. */
export function resourcesOf(
  resources: RuntimeResources = {},
): MessageInitShape<typeof LinuxContainerResourcesSchema> {
  const { cpuShares = 0, cpuQuotaUs = 0, memoryBytes = 0, oomScoreAdj = 0 } = resources;
  return {
    cpuShares: BigInt(cpuShares),
    cpuQuota: BigInt(cpuQuotaUs),
    cpuPeriod: BigInt(cpuQuotaUs && CPU_PERIOD_US),
    memoryLimitInBytes: BigInt(memoryBytes),
    // This limit counts memory and swap together, so the same value disables swap.
    memorySwapLimitInBytes: BigInt(memoryBytes),
    oomScoreAdj: BigInt(oomScoreAdj),
    hugepageLimits: Object.entries(resources.hugePages ?? {}).map(([pageSize, bytes]) => ({
      pageSize,
      limit: BigInt(bytes),
    })),
  };
}

function securityOf({
  sandbox,
  targetId,
  security = {},
}: ContainerRequest): MessageInitShape<typeof LinuxContainerSecurityContextSchema> {
  const { seccomp, seccompPath, appArmor, isProcUnmasked = false } = security;
  const target = targetId === undefined ? {} : { pid: NamespaceMode.TARGET, targetId };
  return {
    namespaceOptions: { ...namespacesOf(sandbox), ...target },
    ...userOf(security.user),
    supplementalGroups: (security.groups ?? []).map(BigInt),
    supplementalGroupsPolicy:
      SupplementalGroupsPolicy[security.hasStrictGroups ? 'Strict' : 'Merge'],
    capabilities: {
      addCapabilities: (security.capAdd ?? []).map(plainCapability),
      dropCapabilities: (security.capDrop ?? []).map(plainCapability),
    },
    privileged: security.privileged ?? false,
    readonlyRootfs: security.readOnlyRoot ?? false,
    noNewPrivs: security.noNewPrivileges ?? false,
    maskedPaths: isProcUnmasked ? [] : MASKED_PATHS,
    readonlyPaths: isProcUnmasked ? [] : READ_ONLY_PATHS,
    // A container without a profile is confined, as it is on Docker.
    seccomp: profileOf(seccomp === 'unconfined' ? seccomp : seccompPath),
    // containerd applies its own profile where none is named and the machine has AppArmor.
    ...(appArmor === undefined ? {} : { apparmor: profileOf(appArmor) }),
    ...seLinuxOf(security.seLinux ?? []),
  };
}

/** `name`: `unconfined`, the name or path of a profile, or undefined for the runtime's profile. */
function profileOf(name: string | undefined) {
  if (name === undefined) return { profileType: ProfileType.RuntimeDefault };
  if (name === 'unconfined') return { profileType: ProfileType.Unconfined };
  return { profileType: ProfileType.Localhost, localhostRef: name };
}

/** `user`: a name or an id, and optionally a colon and a group's id. */
function userOf(user: string | undefined) {
  if (user === undefined) return {};
  const [name = '', group] = user.split(':');
  return {
    ...(/^\d+$/.test(name) ? { runAsUser: { value: BigInt(name) } } : { runAsUsername: name }),
    ...(group ? { runAsGroup: { value: BigInt(group) } } : {}),
  };
}

function seLinuxOf(parts: readonly string[]) {
  if (parts.length === 0) return {};
  // A level has colons of its own.
  const entries = parts.map((part) => /^(\w+):(.*)$/s.exec(part)?.slice(1) ?? []);
  return { selinuxOptions: Object.fromEntries(entries) as Record<string, string> };
}

function namespacesOf(sandbox: SandboxConfig): MessageInitShape<typeof NamespaceOptionSchema> {
  const ids = idMappingsOf(sandbox.userNamespace);
  return {
    network: sandbox.hostNetwork ? NamespaceMode.NODE : NamespaceMode.POD,
    ipc: sandbox.hostIpc ? NamespaceMode.NODE : NamespaceMode.POD,
    pid: PID_MODES[sandbox.pid],
    ...(ids.length > 0 && { usernsOptions: { mode: NamespaceMode.POD, uids: ids, gids: ids } }),
  };
}

/** In a user namespace a mount is ID-mapped, so that its files keep their owners in the pod. */
function mountOf(
  { hostPath, containerPath, readOnly, recursive = false, propagation = 'rprivate' }: RuntimeMount,
  userNamespace: UserNamespace | undefined,
): MessageInitShape<typeof MountSchema> {
  const ids = idMappingsOf(userNamespace);
  return {
    hostPath,
    containerPath,
    readonly: readOnly,
    recursiveReadOnly: readOnly && recursive,
    propagation: PROPAGATIONS[propagation],
    uidMappings: ids,
    gidMappings: ids,
  };
}

const idMappingsOf = (ids: UserNamespace | undefined) => (ids ? [{ ...ids, containerId: 0 }] : []);
