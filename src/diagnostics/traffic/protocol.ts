/** What a replica asks of a node to test the path of clients. */

import type { ClusterAddresses } from '../../contracts/cluster-addresses.ts';
import type { Clock } from '../../lib/clock.ts';

export type Probe = {
  /**
   * `port`: a SYN. `entry`: the same, unless the address is the node's own by then. `input` and
   * `forward`: no packet; whether that hook of the node's firewalls refuses every client. `resolver`:
   * likewise for UDP to the node from `address`, which is then its podCIDR.
   */
  readonly kind: 'port' | 'entry' | 'input' | 'forward' | 'resolver';
  readonly address: string;
  readonly port: number;
};

export const OUTCOMES = ['open', 'refused', 'unreachable', 'timeout'] as const;
export type Outcome = (typeof OUTCOMES)[number];

export type Host = {
  /** Its addresses outside the pod network, with their prefix lengths. */
  readonly cidrs: readonly string[];
  /** Of its nftables ruleset: any program's change increments it. */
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
/** A probe fails if nothing has accepted it for this long, which outlasts the move of an address. */
export const PROBE_MS = 4000;
/** Of one node at a time. */
export const PROBES_MAX = 256;
