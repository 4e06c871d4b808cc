/** The node's settings that apply to every pod. */

import type { Pod } from '../../../common/kinds.ts';
import type { FieldContext } from './downward-api.ts';
import type { OomSettings } from './resources.ts';

export type RestartBackoffOptions = {
  /** Delay before the second restart. Default 10 s. */
  readonly initialMs: number;
  /** Longest delay. Default 300 s. */
  readonly maxMs: number;
};

/** The cluster's DNS, for pods with policy ClusterFirst. */
export type ClusterDns = {
  readonly servers: readonly string[];
  /** Default cluster.local. */
  readonly domain?: string;
  /** Why the node has no cluster DNS at present; new pods then get the policy Default. */
  readonly missing?: () => string | undefined;
  /** True if the node's resolver is installed and does not run. May take seconds; never rejects. */
  readonly isDown?: () => Promise<boolean>;
};

export type NodeSettings = OomSettings & {
  readonly nodeName: string;
  readonly clusterDns?: ClusterDns | undefined;
};

export type PodSettings = NodeSettings & {
  /** The agent's directory on the node. */
  readonly root: string;
  readonly hostIPs: readonly string[];
  /** The labels with which the Node is registered. */
  readonly initialLabels: Readonly<Record<string, string>>;
  readonly allocatable: FieldContext['allocatable'];
  readonly sandboxImage: string;
  readonly backoff: RestartBackoffOptions;
  /** The node's own resolv.conf. */
  readonly resolvConfPath: string;
  readonly hostsPath: string;
  /** Holds the node's seccomp profiles. */
  readonly seccompRoot: string;
  /** Whether AppArmor is enabled in the kernel. */
  readonly appArmor: boolean;
  /** The patterns of the kubelet's allowedUnsafeSysctls. Default none. */
  readonly unsafeSysctls?: readonly string[] | undefined;
  /** The kubelet's maxPods. Default: what the Node says. */
  readonly podsMax?: number | undefined;
  /** The memory subtracted from `allocatable` for the runtime's per-pod cost. Default 0. */
  readonly runtimeReserveBytes?: number | undefined;
};

/** The downward API context. A hostNetwork pod gets the node's IPs. */
export function fieldsOf(settings: PodSettings, pod: Pod, podIPs: readonly string[]): FieldContext {
  const { nodeName, hostIPs, allocatable } = settings;
  return { pod, nodeName, hostIPs, allocatable, podIPs: pod.spec.hostNetwork ? hostIPs : podIPs };
}
