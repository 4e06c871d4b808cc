/** What a replica asks of a node to test the path of clients. */

import type { ClusterAddresses } from '../../contracts/cluster-addresses.ts';
import type { Clock } from '../../lib/clock.ts';

export type Probe = {
  /**
   * `port` sends a SYN. `entry` does the same, but has no outcome if it fails and the address has
   * become the node's own by then.
   *
   * `input` and `forward` send no packet. They evaluate whether that hook of the node's firewalls
   * refuses every client. `resolver` does the same for UDP to the node from `address`, which is
   * then the node's podCIDR.
   */
  readonly kind: 'port' | 'entry' | 'input' | 'forward' | 'resolver';
  readonly address: string;
  readonly port: number;
};

export const OUTCOMES = ['open', 'refused', 'unreachable', 'timeout'] as const;
export type Outcome = (typeof OUTCOMES)[number];

export type Host = {
  /** The node's addresses outside the pod network, with their prefix lengths. */
  readonly cidrs: readonly string[];
  /** The generation of the node's nftables ruleset. A change by any program increments it. */
  readonly generation: number;
};

export type ProberComponents = {
  readonly clock: Clock;
  readonly clusterAddresses: () => ClusterAddresses;
};

/** Answers with a Host. */
export const HOST_METHOD = 'node.traffic-host';
/** Takes Probes, and answers each with an Outcome, or with null if it was not made. */
export const PROBE_METHOD = 'node.traffic-probes';
/**
 * A probe fails if nothing has accepted it for this long. That is longer than a virtual address
 * takes to move to another node.
 */
export const PROBE_MS = 4000;
/** The most probes that one node runs at a time. */
export const PROBES_MAX = 256;
