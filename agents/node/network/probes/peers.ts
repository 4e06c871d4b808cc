/** Chooses the nodes whose tunnels a node probes. Pure. */

import { cidrAddress, type IpFamily } from '../../../../src/lib/ip.ts';
import type { Node } from '../../../../src/resources/generated/kinds.ts';
import { isNodeReady, lacksPodNetwork } from '../../../common/host-state.ts';
import { byName } from '../../../common/owners.ts';
import { isUndialable } from '../../../common/undialable.ts';
import { nodeNetwork } from '../plan.ts';

/** One end of a tunnel. */
export type Peer = {
  readonly name: string;
  /** Where its tunnels start. */
  readonly address: string;
  /** The address of its tunnel device. */
  readonly tunnel: string;
  /** Neither cordoned nor tainted, except for its pod network. */
  readonly takesPods: boolean;
  /**
   * True if other nodes cannot dial the node, so its address is not expected to answer. Default
   * false.
   */
  readonly isUndialable?: boolean;
};

/** The most peers probed in one round, whatever the cluster's size. */
const PEERS_MAX = 3;
const OWN_TAINT = 'node.kubernetes.io/network-unavailable';

/** Undefined while the node lacks an address or a podCIDR. */
export function peerOf(node: Node, families: readonly IpFamily[]): Peer | undefined {
  const { name, addresses, podCidrs } = nodeNetwork(node, families);
  const [address, podCidr] = [addresses[0], podCidrs[0]];
  if (address === undefined || podCidr === undefined) return undefined;
  const { unschedulable = false, taints = [] } = node.spec ?? {};
  const repels = taints.some(
    ({ key, effect }) => key !== OWN_TAINT && effect !== 'PreferNoSchedule',
  );
  const takesPods = !unschedulable && !repels;
  return {
    name,
    address,
    tunnel: cidrAddress(podCidr),
    takesPods,
    isUndialable: isUndialable(node),
  };
}

/** The other nodes that should answer, by name, beginning after `self`. */
export function ringOf(nodes: readonly Node[], self: string): Node[] {
  const others = nodes
    .filter((node) => node.metadata.name !== self && isNodeReady(node) && !lacksPodNetwork(node))
    .sort(byName);
  return [
    ...others.filter(({ metadata }) => metadata.name > self),
    ...others.filter(({ metadata }) => metadata.name < self),
  ];
}

/**
 * Chooses the nodes to probe in a round. The node that is `likely` to answer is always included, so
 * that a node with a working tunnel does not conclude that it is isolated. The others take turns,
 * so that every pair is probed eventually. The first round has both neighbours by name, of which
 * one is probably at the same site.
 */
export function choosePeers(ring: readonly Node[], round: number, likely?: string): Node[] {
  const start = (round * (PEERS_MAX - 1) - 1) % ring.length;
  const known = ring.filter(({ metadata }) => metadata.name === likely);
  return [...new Set([...known, ...ring.slice(start), ...ring.slice(0, start)])].slice(
    0,
    PEERS_MAX,
  );
}
