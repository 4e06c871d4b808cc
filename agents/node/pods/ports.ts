/**
 * The pod agent's interfaces to the runtime, CNI, cgroups and the API. Tests use in-memory
 * fakes; the runtime's fake passes the same conformance suite as Docker and containerd.
 */

import type {
  ByteDuplex,
  ExecOptions,
  ExecSession,
  LogOptions,
} from '../../../src/contracts/container-streams.ts';
import type {
  ClusterTrustBundle,
  ConfigMap,
  LinuxContainerUser,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  RuntimeClass,
  Secret,
  Service,
} from '../../common/kinds.ts';
import type {
  CniNetwork,
  CniResult,
  ExpectedAttachment,
  PodNetworkAttachment,
  PodNetworkTarget,
} from '../common/pod-attachment.ts';

/** Connects a pod's network namespace. Never called for pods on the host's network. */
export interface PodNetwork {
  /**
   * For a runtime that runs the CNI plugins itself. Call it before the runtime creates the sandbox,
   * and dispose of the result after `attach`. Rejects while the node has no pod network.
   */
  expect?(signal: AbortSignal): Promise<ExpectedAttachment>;
  /** Idempotent: the same containerId gets the same IPs. Rejects with network-failed. */
  attach(target: PodNetworkTarget, signal: AbortSignal): Promise<PodNetworkAttachment>;
  /** Idempotent: releases addresses and rules even when the namespace is gone or was never attached. */
  detach(target: PodNetworkTarget, signal: AbortSignal): Promise<void>;
  /** Detaches every sandbox whose container id is not in `alive`. Default: nothing outlives a sandbox. */
  collect?(alive: ReadonlySet<string>, signal: AbortSignal): Promise<unknown>;
}

/** A device of the host in a container. */
export type RuntimeDevice = {
  readonly hostPath: string;
  readonly containerPath: string;
  /** Access granted by the device cgroup: any of r (read), w (write) and m (mknod). */
  readonly permissions: string;
};

/** A bind mount into a container. */
export type RuntimeMount = {
  readonly hostPath: string;
  readonly containerPath: string;
  readonly readOnly: boolean;
  /** The submounts of a read-only mount are read-only too. Default false. */
  readonly recursive?: boolean;
  readonly propagation?: 'rprivate' | 'rslave' | 'rshared';
};

/** The scheme of `containerID` and of `nodeInfo.containerRuntimeVersion`. */
export type RuntimeName = 'docker' | 'containerd';

export type RuntimeResources = Partial<ContainerLimits> & {
  readonly oomScoreAdj?: number;
  /** Limits in bytes by page size, such as `2MB`. Docker cannot apply them. Default none. */
  readonly hugePages?: Readonly<Record<string, number>>;
};

export type RuntimeSecurity = {
  readonly user?: string;
  readonly groups?: readonly string[];
  /** Leaves out the groups of the image's /etc/group. Default false. */
  readonly hasStrictGroups?: boolean;
  readonly capAdd?: readonly string[];
  readonly capDrop?: readonly string[];
  readonly privileged?: boolean;
  /**
   * Capabilities to leave out of `privileged` and of the added capability ALL, because the runtime
   * lacks them and would ask the kernel for them anyway. Default none.
   */
  readonly withheld?: readonly string[];
  readonly readOnlyRoot?: boolean;
  readonly noNewPrivileges?: boolean;
  /** A seccomp profile's JSON, or `unconfined`; the runtime's default when absent. */
  readonly seccomp?: string;
  /** The file from which the JSON in `seccomp` was read. */
  readonly seccompPath?: string;
  /** Leaves all of /proc visible and writable. Needs a user namespace. Default false. */
  readonly isProcUnmasked?: boolean;
  readonly appArmor?: string;
  /** Parts of a label: `user:...`, `role:...`, `type:...`, `level:...`. */
  readonly seLinux?: readonly string[];
};

/** The SELinux labels of a container. `process` is '' if the runtime does not confine it. */
export type SeLinuxLabels = { readonly process: string; readonly mount: string };

/** The ids of a user namespace: 0 in the pod is `hostId` on the node, for users and for groups. */
export type UserNamespace = { readonly hostId: number; readonly length: number };

/** What a sandbox shares with its containers, like CRI's PodSandboxConfig. */
export type SandboxConfig = {
  readonly pod: { readonly namespace: string; readonly name: string; readonly uid: string };
  /** Absent with `hostNetwork`, which also shares the host's UTS namespace. */
  readonly hostname?: string;
  readonly hostNetwork: boolean;
  readonly hostIpc: boolean;
  /** The PID namespace of the containers: one for each, one for the pod, or the host's. */
  readonly pid: 'container' | 'pod' | 'host';
  /** Default: the host's users. Needs a handler in `RuntimeInfo.userNamespaces`. */
  readonly userNamespace?: UserNamespace;
  /** True if a container of the pod is privileged. Default false. */
  readonly isPrivileged?: boolean;
  /** The pod's cgroup, in the format of the runtime's cgroup driver. Default: the runtime's. */
  readonly parentGroup?: string;
  /** The name of the OCI runtime in the daemon. Default: the daemon's default. */
  readonly handler?: string;
  /** The least time from stop signal to SIGKILL when the runtime shuts down. Default: the runtime's. */
  readonly stopSeconds?: number;
};

export type SandboxRequest = SandboxConfig & {
  /** Counts the sandboxes of the pod. */
  readonly attempt: number;
  /** The image that `ensureSandboxImage` was given. */
  readonly image: string;
  readonly labels: Readonly<Record<string, string>>;
  /** The pod's annotations, which a runtime may pass to CNI plugins and to its handlers. */
  readonly annotations?: Readonly<Record<string, string>>;
  readonly sysctls?: Readonly<Record<string, string>>;
  /** As `RuntimeSecurity.seLinux`. */
  readonly seLinux?: readonly string[];
  readonly oomScoreAdj?: number;
};

/** The configuration of one container. */
export type ContainerRequest = {
  readonly sandboxId: string;
  readonly sandbox: SandboxConfig;
  /** The container's name in its pod. */
  readonly name: string;
  /** Counts the runs of this container. */
  readonly attempt: number;
  readonly image: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Replaces the image's entrypoint when present. */
  readonly command?: readonly string[];
  /** Replaces the image's arguments when present. */
  readonly args?: readonly string[];
  readonly env?: readonly string[];
  readonly workingDir?: string;
  readonly stdin?: boolean;
  readonly stdinOnce?: boolean;
  readonly tty?: boolean;
  readonly stopSignal?: string;
  /** The container whose PID namespace this one joins. Default: as the sandbox says. */
  readonly targetId?: string;
  readonly devices?: readonly RuntimeDevice[];
  readonly mounts?: readonly RuntimeMount[];
  /** Qualified CDI names that the runtime resolves itself. Docker does since version 25. */
  readonly cdiDevices?: readonly string[];
  readonly resources?: RuntimeResources;
  readonly security?: RuntimeSecurity;
};

export type RuntimeContainerState = 'created' | 'running' | 'exited';

/** A container or a sandbox in the runtime's list. */
export type ContainerSummary = {
  readonly id: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly state: RuntimeContainerState;
  /** True for a running container whose processes are frozen. Default false. */
  readonly paused?: boolean;
  readonly createdAtMs: number;
};

export type ContainerInspection = {
  readonly id: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly state: RuntimeContainerState;
  /** Process id on the node; 0 when not running. */
  readonly pid: number;
  readonly exitCode: number;
  readonly oomKilled: boolean;
  /** The runtime says that it found the container dead when it started. Default false. */
  readonly wasFoundDead?: boolean;
  /** The runtime's error for a container that never started. */
  readonly error: string;
  readonly imageId: string;
  readonly tty: boolean;
  /** True if any of its mounts is `recursive`. Default false. */
  readonly hasRecursiveMounts?: boolean;
  readonly limits: ContainerLimits;
  readonly createdAtMs: number;
  /** 0 if the container never started. */
  readonly startedAtMs: number;
  readonly finishedAtMs: number;
  /** What the CNI plugins answered, for a running sandbox that the runtime has connected itself. */
  readonly cniResult?: CniResult;
  /** The runtime was so far behind at the exit that it may have dropped output. Default false. */
  readonly mayLackLastLines?: boolean;
  /** For usage statistics; absent if the runtime stores nothing on disk. */
  readonly kept?: {
    /** The runtime's name for the container, and the requested image. */
    readonly name: string;
    readonly image: string;
    /** The current log file, and the directory of the writable layer if the runtime names it. */
    readonly logPath: string;
    readonly layerPath: string;
  };
};

export type ContainerEvent = {
  readonly kind: 'started' | 'paused' | 'exited' | 'removed';
  readonly id: string;
  readonly labels: Readonly<Record<string, string>>;
};

export type ImageInfo = {
  /** Content id: sha256:... */
  readonly id: string;
  readonly sizeBytes: number;
  /** The architecture in the image's configuration, if it names one. */
  readonly architecture?: string | undefined;
  /** The image's user, '' when none is set. */
  readonly user: string;
  /** The image's `name@sha256:...` references in the registries that it came from. */
  readonly digests: readonly string[];
};

export type ImageSummary = {
  readonly id: string;
  readonly names: readonly string[];
  readonly sizeBytes: number;
};

export type RegistryAuth = {
  readonly username?: string;
  readonly password?: string;
  readonly identitytoken?: string;
  readonly serveraddress?: string;
};

/**
 * `refused`: the registry itself has said that the image is missing or not allowed.
 * `unreachable`: any other failure, which is an outage (`verdictOf`).
 * `answered` (default false): the registry did respond, so other images may work.
 * `limited` (default false): the pull hit a rate limit, which other credentials may not have.
 * `mayBeProvoked` (default false): the credentials may have caused this outage.
 * `isPage` (default false): the refusal is a web page, which may also be a firewall's.
 */
export type PullOutcome =
  | { readonly kind: 'pulled' }
  | {
      readonly kind: 'unreachable';
      readonly message: string;
      readonly answered?: boolean;
      readonly limited?: boolean;
      readonly mayBeProvoked?: boolean;
    }
  | { readonly kind: 'refused'; readonly message: string; readonly isPage?: boolean };

/** Covers the layers started so far: the total may still grow. */
export type PullProgress = { readonly doneBytes: number; readonly totalBytes: number };

export type ExecSyncOptions = {
  /** The output is truncated here. Default 10 KiB. */
  readonly outputBytesMax?: number;
  /** The command is run again and again, and is expected to leave no process. Default false. */
  readonly isProbe?: boolean;
};

export type ExecResult = { readonly exitCode: number; readonly output: string };

/** The texts of an image's /etc/passwd and /etc/group; empty for a missing file. */
export type ImageAccounts = { readonly passwd: string; readonly group: string };

export type RuntimeInfo = {
  /** As nodeInfo.containerRuntimeVersion: docker://20.10.24. */
  readonly version: string;
  /** Where images and container layers are stored. */
  readonly rootDir: string;
  /** The runtime's cgroup driver. */
  readonly groupDriver: 'cgroupfs' | 'systemd';
  /** The names of the runtime handlers; '' is the default handler. */
  readonly handlers: readonly string[];
  /** The runtime handlers that support `RuntimeMount.recursive`; '' is the default handler. */
  readonly recursiveReadOnly: readonly string[];
  /** The runtime handlers that support `SandboxConfig.userNamespace`. Default none. */
  readonly userNamespaces?: readonly string[];
  /** True if the runtime cannot apply `RuntimeSecurity.hasStrictGroups`. Default false. */
  readonly lacksStrictGroups?: boolean;
  /** True if the runtime pulls through a proxy of its own. Default false. */
  readonly hasProxy?: boolean;
  /** True if the runtime has mirrors of its own for the default registry. Default false. */
  readonly hasMirrors?: boolean;
};

/**
 * A container runtime. As in CRI, each container runs in the sandbox of its pod. Unlike in CRI,
 * `list`, `watch`, `inspect` and `remove` cover sandboxes too, and labels tell the two apart.
 *
 * Every call rejects with runtime-failed (retryable while the daemon is down) and aborts with its
 * signal; the caller sets the timeout.
 */
export interface ContainerRuntime {
  readonly name: RuntimeName;
  info(signal: AbortSignal): Promise<RuntimeInfo>;
  /** The daemon's process, for its usage statistics. Undefined if it is not known. */
  daemonPid?(signal: AbortSignal): Promise<number | undefined>;
  /** Builds the pause image locally if it is missing. */
  ensureSandboxImage(image: string, signal: AbortSignal): Promise<void>;
  /**
   * Present if `ensureSandboxImage` may also build a stand-in for a pause image that the runtime's
   * own settings name. No other call shows that image.
   */
  removeSandboxStandIn?(signal: AbortSignal): Promise<void>;
  /**
   * Present if the runtime runs the CNI plugins itself, as part of `runSandbox`. Resolves once new
   * sandboxes get this network. Rejects with the remedy if the runtime's settings prevent that.
   */
  useNetwork?(network: CniNetwork, signal: AbortSignal): Promise<void>;
  /**
   * Creates and starts a sandbox, and returns its id. A sandbox of the same pod and attempt is
   * removed first. If the start fails, the new sandbox is removed too.
   */
  runSandbox(request: SandboxRequest, signal: AbortSignal): Promise<string>;
  /**
   * All containers and sandboxes, in any state, that carry the label, given as `key=value`. A list by
   * a pod's uid may first wait for the calls that are creating or removing parts of that pod.
   */
  list(label: string, signal: AbortSignal): Promise<readonly ContainerSummary[]>;
  /**
   * Streams the events of containers with the label until the signal aborts. `onConnected` is
   * called on every (re)connect: earlier events may have been missed.
   */
  watch(
    label: string,
    listener: { onConnected(): void; onEvent(event: ContainerEvent): void },
    signal: AbortSignal,
  ): Promise<void>;
  /** A container of the same pod, name and attempt is removed first. */
  create(request: ContainerRequest, signal: AbortSignal): Promise<string>;
  start(id: string, signal: AbortSignal): Promise<void>;
  inspect(id: string, signal: AbortSignal): Promise<ContainerInspection | undefined>;
  /**
   * Undefined if the container is absent. Also undefined, without a call to the runtime, on a
   * machine without SELinux.
   */
  seLinuxLabels(id: string, signal: AbortSignal): Promise<SeLinuxLabels | undefined>;
  /** The capabilities, without `CAP_`, that the runtime cannot give to a sandbox's containers. */
  withheldCapabilities(sandboxId: string, signal: AbortSignal): Promise<readonly string[]>;
  /** The user that a container was started as; undefined unless it is running. */
  processUser(id: string, signal: AbortSignal): Promise<LinuxContainerUser | undefined>;
  /**
   * Reads a local image, given by its id. `labels` go on a container that exists meanwhile. Absent
   * if the runtime applies `hasStrictGroups` itself.
   */
  imageAccounts?(
    image: string,
    labels: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ): Promise<ImageAccounts>;
  /**
   * Updates the limits of a running container. Rejects if the kernel refuses, for example a memory
   * limit below the usage.
   */
  resize(id: string, limits: ContainerLimits, signal: AbortSignal): Promise<void>;
  /** Sends the stop signal, then SIGKILL after the grace period. Resolves on exit or if absent. */
  stop(id: string, graceSeconds: number, signal: AbortSignal): Promise<void>;
  kill(id: string, signal: AbortSignal): Promise<void>;
  /** Succeeds also if the container is not paused or absent. */
  unpause(id: string, signal: AbortSignal): Promise<void>;
  /**
   * Force-removes a container or a sandbox. Succeeds if it is absent. The exited containers of a
   * sandbox stay, and the sandbox may be listed as exited until the last of them is removed.
   */
  remove(id: string, signal: AbortSignal): Promise<void>;
  image(name: string, signal: AbortSignal): Promise<ImageInfo | undefined>;
  images(signal: AbortSignal): Promise<readonly ImageSummary[]>;
  pull(
    name: string,
    auth: RegistryAuth | undefined,
    signal: AbortSignal,
    onProgress?: (progress: PullProgress) => void,
  ): Promise<PullOutcome>;
  /** Runs a command to completion. */
  execSync(
    id: string,
    command: readonly string[],
    options: ExecSyncOptions,
    signal: AbortSignal,
  ): Promise<ExecResult>;
  exec(id: string, options: ExecOptions, signal: AbortSignal): Promise<ExecSession>;
  attach(
    id: string,
    options: Omit<ExecOptions, 'command'>,
    signal: AbortSignal,
  ): Promise<ExecSession>;
  logs(
    id: string,
    options: Omit<LogOptions, 'previous'>,
    signal: AbortSignal,
  ): Promise<AsyncIterable<Uint8Array>>;
}

/** The pod-level cgroups, which limit a pod's containers together. */
export interface ControlGroups {
  /**
   * Creates or updates the pod cgroup; cheap if nothing changed. Returns the cgroup parent for the
   * pod's containers, or undefined without pod cgroups. `widen`: only raise limits. Rejects with
   * runtime-failed.
   */
  ensure(pod: Pod, how?: { readonly widen?: boolean }): Promise<string | undefined>;
  /**
   * Rejects if the new memory limit of a pod, or of its running container, is not above the working
   * set. cgroup v2 would accept such a limit and then OOM-kill the processes.
   */
  checkMemoryLimit(
    pod: Pod,
    container?: { readonly id: string; readonly name: string; readonly limitBytes: number },
  ): Promise<void>;
  /** True if the kernel's log has an OOM kill in the container's cgroup. Never rejects. */
  hasLoggedOomKill(containerId: string): Promise<boolean>;
  /** The memory of the cgroup of all pods; undefined if it is unlimited. */
  memory(): Promise<{ readonly available: number; readonly capacity: number } | undefined>;
  /**
   * The OOM kills in the pod cgroup not yet attributed to another container. Call it at every exit.
   * Undefined if unknown.
   */
  oomKills(podUid: string, containerId: string): Promise<number | undefined>;
  /**
   * Sets memory.oom.group and memory.swap.max of a running container (cgroup v2), as the kubelet
   * does. Call it after a start and after a resize. Never rejects: the container may have exited.
   */
  configureContainer(podUid: string, containerId: string): Promise<void>;
  /** Sets oom_score_adj of a running container's processes. Never rejects. */
  setOomScore(podUid: string, containerId: string, score: number): Promise<void>;
  /**
   * Kills what still runs in the cgroup of an ended container. Without `containerId`, kills every
   * process in the pod's cgroup. If a container's shim is killed, containerd may report an exit
   * although the processes go on.
   */
  killLeftovers(podUid: string, containerId?: string): Promise<void>;
  /** Retries limits that could not be set, and restores what systemd has reset. Never rejects. */
  repair(): Promise<void>;
  /**
   * Kills what is left in the pod cgroup, and removes the cgroup. Succeeds if the cgroup is absent,
   * and rejects while it still has processes.
   */
  remove(podUid: string): Promise<void>;
}

export type TokenRequest = {
  readonly namespace: string;
  readonly serviceAccount: string;
  /** The API server's own audience when empty. */
  readonly audiences: readonly string[];
  readonly expirationSeconds: number;
  readonly pod: { readonly name: string; readonly uid: string };
};

/** The TokenRequest API. */
export interface ServiceAccountTokens {
  /**
   * Identifies the signing key. Tokens signed by another key are replaced. Default: the key never
   * changes.
   */
  keyId?(): string | undefined;
  /** If the API is unreachable, this may resolve with an earlier token and that token's `keyId`. */
  create(
    request: TokenRequest,
    signal: AbortSignal,
  ): Promise<{
    readonly token: string;
    readonly expiresAtMs: number;
    readonly keyId?: string | undefined;
  }>;
}

/** Encrypts checkpoints, which contain Secrets. A ciphertext is bound to its `place`. */
export interface Vault {
  encrypt(place: string, value: Uint8Array): Uint8Array;
  /** Undefined if the ciphertext was modified or belongs to another place or key. */
  decrypt(place: string, encrypted: Uint8Array): Uint8Array | undefined;
}

/** The objects that pods reference, from the informers or from checkpoints. */
export interface ObjectSource {
  configMap(namespace: string, name: string): ConfigMap | undefined;
  secret(namespace: string, name: string): Secret | undefined;
  services(namespace: string): readonly Service[];
}

export interface RuntimeClasses {
  runtimeClass(name: string): RuntimeClass | undefined;
}

/** The objects needed to resolve a PersistentVolumeClaim. */
export interface ClaimSource {
  claim(namespace: string, name: string): PersistentVolumeClaim | undefined;
  persistentVolume(name: string): PersistentVolume | undefined;
  node(name: string): Node | undefined;
}

/** The cluster's ClusterTrustBundles. */
export interface TrustSource {
  trustBundles(): readonly ClusterTrustBundle[];
}

/** Opens TCP connections from the node to a pod. */
export interface Dialer {
  connect(host: string, port: number, signal: AbortSignal): Promise<ByteDuplex>;
  /** As `connect`, to a loopback address within the network namespace that `path` names. */
  connectInside(
    path: string,
    to: { readonly host: '127.0.0.1' | '::1'; readonly port: number },
    signal: AbortSignal,
  ): Promise<ByteDuplex>;
}

/** In the runtime's units; 0 means unlimited. */
export type ContainerLimits = {
  /** 1024 per requested CPU. */
  readonly cpuShares: number;
  /** The CFS quota per `CPU_PERIOD_US`. */
  readonly cpuQuotaUs: number;
  readonly memoryBytes: number;
  /** Default 0. The runtime neither uses nor keeps it, but its change is a resize too. */
  readonly memoryRequestBytes?: number;
};
