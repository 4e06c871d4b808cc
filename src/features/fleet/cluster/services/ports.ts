/** What the sharing of Services between clusters needs from the node. */

import type { Steps } from '../../../../lib/event-loop/time-budget.ts';
import type { NetworkPolicy, Node, Pod } from '../../../../resources/generated/kinds.ts';

/** A connection from a node to a pod. */
export type Dial = {
  readonly node: Node | undefined;
  readonly pod: Pod;
  readonly address: string;
  readonly protocol: string;
  readonly port: number;
};

export type ServicePorts = {
  readonly nodeName: string;
  /**
   * Returns the key of a NetworkPolicy that would block the connection if the pod ran on another
   * node, or undefined if none would.
   */
  findDenyingPolicy(dial: Dial, policies: Iterable<NetworkPolicy>): Steps<string | undefined>;
};
