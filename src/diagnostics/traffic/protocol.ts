/** What a replica asks of a node to test the path of clients. */

import * as v from 'valibot';
import { declareMessage, NO_BODY } from '../../actors/messages/message.ts';
import type { ClusterAddresses } from '../../contracts/cluster-addresses.ts';
import type { Clock } from '../../lib/clock.ts';
import { parseCidr } from '../../lib/ip.ts';
import { count, listOf } from '../../lib/schema.ts';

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

const OUTCOMES = ['open', 'refused', 'unreachable', 'timeout'] as const;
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

/**
 * A probe fails if nothing has accepted it for this long. That is longer than a virtual address
 * takes to move to another node.
 */
export const PROBE_MS = 4000;
/** The most probes that one node runs at a time. */
export const PROBES_MAX = 256;

const CIDRS_MAX = 1024;
const ASK_DEADLINE_MS = 2000;

/** A worker's answer is not trusted, so whatever is no CIDR is left out. */
const CIDRS = v.pipe(
  v.array(v.unknown()),
  v.transform((all) =>
    all
      .slice(0, CIDRS_MAX)
      .filter((one): one is string => typeof one === 'string' && parseCidr(one) !== undefined),
  ),
);

/** Returns a node's Host. */
export const TRAFFIC_HOST = declareMessage({
  method: 'node.traffic-host',
  senders: ['replica'],
  body: NO_BODY,
  answer: v.object({ cidrs: CIDRS, generation: v.number() }),
  deadlineMs: ASK_DEADLINE_MS,
});

/** Takes Probes, and answers each with an Outcome, or with null if it was not made. */
export const TRAFFIC_PROBES = declareMessage({
  method: 'node.traffic-probes',
  senders: ['replica'],
  body: listOf(
    v.object({
      kind: v.picklist(['port', 'entry', 'input', 'forward', 'resolver']),
      address: v.string(),
      port: count,
    }),
    PROBES_MAX,
  ),
  answer: listOf(v.fallback(v.nullable(v.picklist(OUTCOMES)), null), PROBES_MAX),
  deadlineMs: ASK_DEADLINE_MS + PROBE_MS,
});
