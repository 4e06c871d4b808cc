/** The pod agent's dependencies and options. */

import type { NodeDetails } from '../../../src/contracts/node-details.ts';
import type { Evidence } from '../../../src/contracts/node-health.ts';
import { SANDBOX_IMAGE } from '../../../src/resources/core/pod/image-name.ts';
import type { ReplicatedMounts } from '../common/managed-volumes.ts';
import type { NodeAgentDeps } from '../common/node-agent.ts';
import type { GiveUpWhile } from '../common/volume-disk.ts';
import type { ClusterDns, PodSettings, RestartBackoffOptions } from './common/settings.ts';
import { RESTART_BACKOFF_DEFAULTS } from './containers/restart-policy.ts';
import type { CollectionPolicy } from './images/gc-policy.ts';
import type { ImagePullFallback } from './images/images.ts';
import type { PeerImages } from './images/peer-images.ts';
import type { ImagePins } from './images/pins.ts';
import type { ImageStore } from './images/store.ts';
import type { NodeFacts } from './node-object/facts.ts';
import { nodeLabels } from './node-object/node-object.ts';
import type { Registration } from './node-object/registration.ts';
import type { NodeResources, ResourceOptions } from './node-object/resources.ts';
import type { VolumeSpaceReporter } from './node-object/volume-space.ts';
import type { ContainerRuntime, Dialer, PodNetwork, ServiceAccountTokens, Vault } from './ports.ts';
import type { Mounter } from './volumes/mounter.ts';

export type PodsAgentDeps = Omit<NodeAgentDeps, 'nodeName'> & {
  readonly runtime: ContainerRuntime;
  readonly network: PodNetwork;
  readonly tokens: ServiceAccountTokens;
  readonly vault: Vault;
  /** For image garbage collection, mirrors and image volumes. Default none. */
  readonly imageStore?: ImageStore;
  /** Images of other nodes. Default none: registries only. */
  readonly peerImages?: PeerImages;
  /** Images that are never collected. Default none. */
  readonly imagePins?: ImagePins;
  /** Resource usage of the node and its pods (usage/details.ts). */
  readonly details: () => Promise<NodeDetails>;
  /** Reads the node's available memory in bytes. Default: MemAvailable of /proc/meminfo. */
  readonly availableMemory?: () => Promise<number | undefined>;
  /** Tells whether the machine's processors are overloaded now. Default: they never are. */
  readonly isCrowded?: () => boolean;
  /** Default: TCP from this process's network namespace. */
  readonly dialer?: Dialer;
  /** Default none: the runtime and the start of sandboxes are not probed. */
  readonly evidence?: Evidence;
  /** Returns the network to which a test sandbox may connect. Default: none. */
  readonly probeNetwork?: () => Promise<PodNetwork | undefined>;
  /** Default: mount(8). */
  readonly mounter?: Mounter;
  /** Default none: replicated volumes are refused. */
  readonly replicated?: ReplicatedMounts;
  /** Default none: the Node does not say how much room it has for volumes. */
  readonly volumeSpace?: VolumeSpaceReporter;
  /** Frees the space held by deleted volumes while a disk is short. Default: nothing to free. */
  readonly giveUpWhile?: GiveUpWhile;
};

export type PodsAgentOptions = ResourceOptions &
  Registration & {
    readonly nodeName: string;
    /** The node's addresses, the primary one first. */
    readonly hostIPs: readonly string[];
    /** The agent's own directory. */
    readonly root: string;
    /** Sockets and mounts of plugins, such as /var/lib/kubelet. Default: no plugin can register. */
    readonly kubeletDir?: string;
    /** The directories of CDI specs. Default: /etc/cdi and /var/run/cdi. */
    readonly cdiDirs?: readonly string[];
    /** As nodeInfo.kubeletVersion: v1.32.0-skein.1. */
    readonly version: string;
    /** Additional Node labels. Default none. */
    readonly nodeLabels?: Readonly<Record<string, string>>;
    /** The kubelet's allowedUnsafeSysctls. Default none. */
    readonly unsafeSysctls?: readonly string[];
    /** Default local: an image that is present is used when no registry answers. */
    readonly imagePullFallback?: ImagePullFallback;
    /** The kubelet's maxParallelImagePulls. Default 3. */
    readonly imagePullsMax?: number;
    /** The node's own credentials for registries. Default /root/.docker/config.json. */
    readonly registryConfigPath?: string;
    /** The path of `registries.yaml`; needs `imageStore`. Default none. */
    readonly registriesPath?: string;
    /** Image GC policy. Default upstream's: thresholds 85 % and 80 %, minimum age 2 min. */
    readonly imageCollection?: Partial<CollectionPolicy>;
    /** Maximum age of dead containers. Default unlimited. */
    readonly deadContainerMsMax?: number;
    /** CrashLoopBackOff delays. Default upstream's: 10 s doubling to 300 s. */
    readonly restartBackoff?: RestartBackoffOptions;
    /** Default skein/pause:1. */
    readonly sandboxImage?: string;
    /** Default none: pods use the node's name servers. */
    readonly clusterDns?: ClusterDns;
    /** Directory of manifests of static pods, or one such file. Default: `manifests` below `root`. */
    readonly manifestPath?: string;
    /** The directory for container log symlinks, such as /var/log. Default: no symlinks. */
    readonly logDirectory?: string;
    /** Directory of seccomp profiles that pods may ask for (type Localhost). Default: `seccomp` below `root`. */
    readonly seccompRoot?: string;
    /** The node's own files. Defaults /etc/resolv.conf and /etc/hosts. */
    readonly resolvConfPath?: string;
    readonly hostsPath?: string;
  };

/** The settings that all pods share, with defaults applied. */
export function podSettings(
  options: PodsAgentOptions,
  resources: NodeResources,
  facts: NodeFacts,
): PodSettings {
  const { nodeName, hostIPs, root, clusterDns } = options;
  return {
    ...resources.settings,
    nodeName,
    hostIPs,
    initialLabels: { ...options.startLabels, ...nodeLabels(options, facts) },
    root,
    sandboxImage: options.sandboxImage ?? SANDBOX_IMAGE,
    backoff: options.restartBackoff ?? RESTART_BACKOFF_DEFAULTS,
    clusterDns,
    resolvConfPath: options.resolvConfPath ?? '/etc/resolv.conf',
    hostsPath: options.hostsPath ?? '/etc/hosts',
    seccompRoot: options.seccompRoot ?? `${root}/seccomp`,
    appArmor: facts.appArmor,
    unsafeSysctls: options.unsafeSysctls,
    podsMax: options.podsMax,
    runtimeReserveBytes: resources.reserved.runtimeBytes,
  };
}
