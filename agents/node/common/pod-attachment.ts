/** What the pod agent asks of the pod network, and what it gets. */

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
  /** True if the pod requests bandwidth shaping that this node cannot provide. */
  readonly unshaped?: boolean;
};
