/**
 * What the pod agent needs from the world, as narrow interfaces. Each has a real implementation and
 * an in-memory twin; both pass one conformance suite.
 */

import type {
  ByteDuplex,
  ExecOptions,
  ExecSession,
  LogOptions,
} from '../../../src/lib/container-streams.ts';
import type { ContainerLimits } from './common/resources.ts';
import type {
  ClusterTrustBundle,
  ConfigMap,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  RuntimeClass,
  Secret,
  Service,
} from './kinds.ts';

/** A port that a pod publishes on its node. */
export type HostPort = {
  readonly containerPort: number;
  readonly hostPort: number;
  readonly protocol: 'TCP' | 'UDP' | 'SCTP';
  /** Address of the node to publish on; every address when absent. */
  readonly hostIP?: string;
};

export type PodNetworkTarget = {
  readonly podUid: string;
  readonly namespace: string;
  readonly name: string;
  /** Id of the sandbox container: the CNI container id. */
  readonly containerId: string;
  /** Path of the network namespace: /proc/<pid>/ns/net. Empty on detach when the process is gone. */
  readonly netnsPath: string;
  readonly hostPorts: readonly HostPort[];
  /** Limits in bits per second, from the kubernetes.io/*-bandwidth annotations. */
  readonly bandwidth?: { readonly ingressBits?: number; readonly egressBits?: number };
};

export type PodNetworkAttachment = {
  /** The pod's addresses, the primary one first; at least one. */
  readonly ips: readonly string[];
  /** True if limits were asked for that this node cannot keep. */
  readonly unshaped?: boolean;
};

/** Connects a pod's network namespace. Never called for pods on the host's network. */
export interface PodNetwork {
  /** Idempotent: attaching the same containerId again answers the same addresses. Rejects with network-failed. */
  attach(target: PodNetworkTarget, signal: AbortSignal): Promise<PodNetworkAttachment>;
  /** Idempotent: releases addresses and rules even when the namespace is gone or was never attached. */
  detach(target: PodNetworkTarget, signal: AbortSignal): Promise<void>;
}

/** A bind mount into a container. */
export type RuntimeMount = {
  readonly hostPath: string;
  readonly containerPath: string;
  readonly readOnly: boolean;
  readonly propagation?: 'rprivate' | 'rslave' | 'rshared';
};

/** Network, IPC and PID namespaces of a container. `sandbox` joins the sandbox container's. */
export type NamespaceMode = 'private' | 'host' | 'sandbox';

export type RuntimeResources = Partial<ContainerLimits> & {
  readonly oomScoreAdj?: number;
  /** The control group to make the container's in, as the runtime's driver names it. Default: the runtime's own. */
  readonly parentGroup?: string;
};

export type RuntimeSecurity = {
  readonly user?: string;
  readonly groups?: readonly string[];
  readonly capAdd?: readonly string[];
  readonly capDrop?: readonly string[];
  readonly privileged?: boolean;
  readonly readOnlyRoot?: boolean;
  readonly noNewPrivileges?: boolean;
  /** A seccomp profile's JSON, or `unconfined`; the runtime's default when absent. */
  readonly seccomp?: string;
  readonly appArmor?: string;
  /** Parts of a label: `user:...`, `role:...`, `type:...`, `level:...`. */
  readonly seLinux?: readonly string[];
};

/** Everything the runtime must know to make one container, sandbox or not. */
export type ContainerRequest = {
  readonly name: string;
  readonly image: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Replaces the image's entrypoint when present. */
  readonly command?: readonly string[];
  /** Replaces the image's arguments when present. */
  readonly args?: readonly string[];
  readonly env?: readonly string[];
  readonly workingDir?: string;
  readonly hostname?: string;
  readonly stdin?: boolean;
  readonly stdinOnce?: boolean;
  readonly tty?: boolean;
  readonly stopSignal?: string;
  /** Id of the sandbox container whose namespaces are joined. */
  readonly sandboxId?: string;
  readonly network: NamespaceMode;
  readonly ipc: NamespaceMode | 'shareable';
  /** `sandbox` joins the sandbox's; a container id joins that container's. */
  readonly pid: NamespaceMode | { readonly containerId: string };
  readonly mounts?: readonly RuntimeMount[];
  readonly sysctls?: Readonly<Record<string, string>>;
  readonly resources?: RuntimeResources;
  readonly security?: RuntimeSecurity;
  /** The OCI runtime that runs it, by the name the daemon knows it under. Default: the daemon's default. */
  readonly runtime?: string;
};

export type RuntimeContainerState = 'created' | 'running' | 'exited';

/** One line of the runtime's list. */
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
  /** The runtime's own complaint, for a container that never started. */
  readonly error: string;
  readonly imageId: string;
  readonly tty: boolean;
  readonly limits: ContainerLimits;
  readonly createdAtMs: number;
  /** 0 when never. */
  readonly startedAtMs: number;
  readonly finishedAtMs: number;
  /** For figures; absent where the runtime keeps nothing on disk. */
  readonly kept?: {
    /** The runtime's name for the container, and the image it was asked for. */
    readonly name: string;
    readonly image: string;
    /** The newest file of its log, and the directory of what it wrote into its root file system. */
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
  /** The image's user, '' when none is set. */
  readonly user: string;
  /** name@sha256:... of registries it came from. */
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
 * `unreachable`: nobody answered, or no longer; `refused`: the registry answered no. `answered`: it had answered before the pull broke
 * off, which says nothing of other images. Default false.
 */
export type PullOutcome =
  | { readonly kind: 'pulled' }
  | { readonly kind: 'unreachable'; readonly message: string; readonly answered?: boolean }
  | { readonly kind: 'refused'; readonly message: string };

/** Of the layers that have been begun: the total may still grow. */
export type PullProgress = { readonly doneBytes: number; readonly totalBytes: number };

export type ExecResult = { readonly exitCode: number; readonly output: string };

export type RuntimeInfo = {
  /** As nodeInfo.containerRuntimeVersion: docker://20.10.24. */
  readonly version: string;
  /** Where images and container layers are stored. */
  readonly rootDir: string;
  /** Who makes control groups: the runtime itself, or systemd for it. */
  readonly groupDriver: 'cgroupfs' | 'systemd';
};

/**
 * A container runtime. Every call rejects with runtime-failed (retryable when the daemon is away)
 * and ends early when its signal fires; the caller sets the deadline.
 */
export interface ContainerRuntime {
  info(signal: AbortSignal): Promise<RuntimeInfo>;
  /** Makes the image of the sandbox container if it is not there, without a registry. */
  ensureSandboxImage(image: string, signal: AbortSignal): Promise<void>;
  /** All containers, in any state, that carry the label. */
  list(label: string, signal: AbortSignal): Promise<readonly ContainerSummary[]>;
  /**
   * Streams the events of containers with the label until the signal fires. `onConnected` is called
   * whenever the stream is (again) in place: events before it may have been missed.
   */
  watch(
    label: string,
    listener: { onConnected(): void; onEvent(event: ContainerEvent): void },
    signal: AbortSignal,
  ): Promise<void>;
  /** A container of the same name that exists already is removed first: names are unique per attempt. */
  create(request: ContainerRequest, signal: AbortSignal): Promise<string>;
  start(id: string, signal: AbortSignal): Promise<void>;
  inspect(id: string, signal: AbortSignal): Promise<ContainerInspection | undefined>;
  /** Changes what a container may use while it runs. Rejects if the kernel refuses, say because more memory is in use. */
  resize(id: string, limits: ContainerLimits, signal: AbortSignal): Promise<void>;
  /** Stop signal, then SIGKILL after the grace. Resolves when the container has ended (or is gone). */
  stop(id: string, graceSeconds: number, signal: AbortSignal): Promise<void>;
  kill(id: string, signal: AbortSignal): Promise<void>;
  /** Lets a frozen container go on. Fine if it is not frozen, or gone. */
  unpause(id: string, signal: AbortSignal): Promise<void>;
  /** Kills if need be, and removes. Absent is fine. */
  remove(id: string, signal: AbortSignal): Promise<void>;
  image(name: string, signal: AbortSignal): Promise<ImageInfo | undefined>;
  images(signal: AbortSignal): Promise<readonly ImageSummary[]>;
  pull(
    name: string,
    auth: RegistryAuth | undefined,
    signal: AbortSignal,
    onProgress?: (progress: PullProgress) => void,
  ): Promise<PullOutcome>;
  /** Runs a command to its end; output is cut at `outputBytesMax` (default 10 KiB). */
  execSync(
    id: string,
    command: readonly string[],
    options: { readonly outputBytesMax?: number },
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

/** The control groups that hold a node's pods, one for each: what its containers may use together. */
export interface ControlGroups {
  /**
   * Makes the pod's group, or fits it to the pod's definition; cheap when nothing changed. Answers the parent that the
   * runtime is to be given for the pod's containers; undefined where there are no groups. `widen`: nothing gets
   * smaller yet. Rejects with runtime-failed.
   */
  ensure(pod: Pod, how?: { readonly widen?: boolean }): Promise<string | undefined>;
  /** What is left of the memory that all pods may use together; undefined where that is not limited. */
  memory(): Promise<{ readonly available: number; readonly capacity: number } | undefined>;
  /**
   * Processes of the pod that the kernel has killed for want of memory and that no other container's end has explained; to be asked
   * at each end. Undefined where that is not known.
   */
  oomKills(podUid: string, containerId: string): Promise<number | undefined>;
  /**
   * Lets the kernel end all processes of a running container when it ends one for want of memory (version 2), as a kubelet asks its
   * runtime to. Never rejects: the container may have ended.
   */
  killTogether(podUid: string, containerId: string): Promise<void>;
  /** Removes the group, once nothing runs in it. Absent is fine; rejects while it is in use. */
  remove(podUid: string): Promise<void>;
}

export type NfsShare = {
  readonly server: string;
  /** The exported directory. */
  readonly path: string;
  readonly readOnly: boolean;
  /** Further options, as in spec.mountOptions of a persistent volume. */
  readonly options: readonly string[];
};

/** Mounts on the node, beyond what a container brings along. */
export interface Mounter {
  /** Mounts a tmpfs at an existing directory; nothing happens if one is mounted there already. */
  mountTmpfs(
    path: string,
    options: { readonly sizeBytes?: number; readonly mode: number },
  ): Promise<void>;
  /** Mounts memory in pages of this size at an existing directory; nothing happens if that has been done. */
  mountHugePages(
    path: string,
    options: { readonly pageBytes: number; readonly sizeBytes?: number; readonly mode: number },
  ): Promise<void>;
  /**
   * Shows at `path`, an existing file or directory like it, what lies at `source`. The source is taken as it
   * stands: the path of an open descriptor names what is open, wherever that has been moved.
   */
  bind(source: string, path: string): Promise<void>;
  /** Mounts a share at an existing directory; nothing happens if something is mounted there already. */
  mountNfs(path: string, share: NfsShare, signal: AbortSignal): Promise<void>;
  /** Unmounts everything at and below `path`. */
  unmountBelow(path: string): Promise<void>;
}

export type TokenRequest = {
  readonly namespace: string;
  readonly serviceAccount: string;
  /** The API server's own audience when empty. */
  readonly audiences: readonly string[];
  readonly expirationSeconds: number;
  readonly pod: { readonly name: string; readonly uid: string };
};

/** serviceaccounts/token of the API. */
export interface ServiceAccountTokens {
  create(
    request: TokenRequest,
    signal: AbortSignal,
  ): Promise<{ readonly token: string; readonly expiresAtMs: number }>;
}

/** Seals what the agent keeps on disk: Secrets are in it. What was sealed for one place opens at no other. */
export interface Vault {
  seal(place: string, value: Uint8Array): Uint8Array;
  /** Undefined when it was changed, or sealed elsewhere. */
  open(place: string, sealed: Uint8Array): Uint8Array | undefined;
}

/** What pods refer to, as this node knows it: the informers, or what was saved while cut off. */
export interface ObjectSource {
  configMap(namespace: string, name: string): ConfigMap | undefined;
  secret(namespace: string, name: string): Secret | undefined;
  services(namespace: string): readonly Service[];
}

export interface RuntimeClasses {
  runtimeClass(name: string): RuntimeClass | undefined;
}

/** What leads from a pod's claims to the volumes behind them; from the same sources. */
export interface ClaimSource {
  claim(namespace: string, name: string): PersistentVolumeClaim | undefined;
  persistentVolume(name: string): PersistentVolume | undefined;
  node(name: string): Node | undefined;
}

/** Roots of trust of the cluster. */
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
