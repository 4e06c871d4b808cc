/** What the pod agent asks of the pod network, and what it gets. */

/** A port that a pod publishes on its node. */
export type HostPort = {
  readonly containerPort: number;
  readonly hostPort: number;
  readonly protocol: 'TCP' | 'UDP' | 'SCTP';
  /** Address of the node to publish on; every address when absent. */
  readonly hostIP?: string;
};

/** What CNI plugins answer to ADD. */
export type CniResult = {
  readonly ips?: readonly { readonly address: string; readonly gateway?: string }[];
  /** Interfaces inside the pod have `sandbox` set. */
  readonly interfaces?: readonly { readonly name: string; readonly sandbox?: string }[];
  readonly [key: string]: unknown;
};

/** The network of new pods, for a runtime that runs the CNI plugins itself. */
export type CniNetwork = {
  readonly name: string;
  readonly plugins: readonly { readonly type: string; readonly [key: string]: unknown }[];
  /** The directory that holds the network's file. */
  readonly confDir: string;
  /** The directories in which the node looks for plugins. */
  readonly binDirs: readonly string[];
};

/** Until it is disposed of, an address that the runtime's ADD reserves is not taken for a leak. */
export type ExpectedAttachment = Disposable & { readonly network: CniNetwork };

export type PodNetworkTarget = {
  readonly podUid: string;
  readonly namespace: string;
  readonly name: string;
  /** Id of the sandbox container: the CNI container id. */
  readonly containerId: string;
  /** Path of the network namespace: /proc/<pid>/ns/net. Empty on detach when the process is gone. */
  readonly netnsPath: string;
  readonly hostPorts: readonly HostPort[];
  /**
   * Present if the runtime has run ADD itself. Without `result` the outcome is not trusted, and the
   * sandbox is connected anew. `isFixed`: the sandbox would not notice a new interface, as under
   * gVisor or Kata. Default false.
   */
  readonly byRuntime?: { readonly result?: CniResult | undefined; readonly isFixed?: boolean };
  /** Limits in bits per second, from the kubernetes.io/*-bandwidth annotations. */
  readonly bandwidth?: { readonly ingressBits?: number; readonly egressBits?: number };
};

export type PodNetworkAttachment = {
  /** The pod's addresses, the primary one first; at least one. */
  readonly ips: readonly string[];
  /** True if the pod requests bandwidth shaping that this node cannot provide. */
  readonly unshaped?: boolean;
};
