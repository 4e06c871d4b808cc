/**
 * Decides on which node and link a fault is applied to the packets of a flow, so that each packet
 * is affected once in the whole cluster. Pure.
 */

import type { Effect } from '../../../../faults/network/effect.ts';

/** A pod of this node. `link` is the host's end of its veth pair. */
export type LocalPod = { readonly link: string; readonly ips: readonly string[] };

/** An address or a CIDR block, and with a `port` only TCP, UDP and SCTP at that port. */
export type Peer = { readonly address: string; readonly port?: number };

/**
 * A group of pods whose nodes all apply the fault. `addresses` are the IPs of all its pods, and
 * `local` its pods on this node.
 */
export type PodGroup = {
  readonly addresses: readonly string[];
  readonly local: readonly LocalPod[];
};

/** The packets in one direction between two groups, or between a group and others. */
export type Flow =
  | { readonly senders: PodGroup; readonly receivers: PodGroup }
  | { readonly side: Side; readonly pods: PodGroup; readonly others: readonly Peer[] | 'all' };

/** A packet's direction, as the local pod sees it. */
export type Side = 'sent' | 'received';

export type Match = {
  readonly side: Side;
  readonly pods: readonly LocalPod[];
  readonly peers: readonly Peer[] | 'all';
  /**
   * `plain`: the packets between the pods and the peers.
   * `hidden`: only the packets that the rules at the peer's link cannot recognize, because this
   * node masquerades the connection or is itself the peer.
   * `named`: a peer also matches the address that the pod dialled, such as a cluster IP.
   */
  readonly scope: 'plain' | 'hidden' | 'named';
};

/** Returns the matches that this node must install. Each has at least one pod and one peer. */
export function placeFlows(flows: readonly Flow[], effect: Effect): Match[] {
  // A rate limit belongs at the sender. Other effects are better applied at the receiver's link,
  // which packets reach after DNAT.
  const isAtSender = effect.bucket !== undefined;
  const matches = flows.flatMap((flow): Match[] => {
    if ('side' in flow) {
      return [{ side: flow.side, pods: flow.pods.local, peers: flow.others, scope: 'named' }];
    }
    const { senders, receivers } = flow;
    return isAtSender
      ? [plain('sent', senders, receivers), hidden('received', receivers, senders)]
      : [plain('received', receivers, senders), hidden('sent', senders, receivers)];
  });
  return matches.filter(({ pods, peers }) => pods.length > 0 && peers.length > 0);
}

/** The pods that have a match on `side`, each once. */
export function podsOn(matches: readonly Match[], side: Side): LocalPod[] {
  const pods = matches.filter((match) => match.side === side).flatMap((match) => match.pods);
  return [...new Map(pods.map((pod) => [pod.link, pod])).values()];
}

function plain(side: Side, { local }: PodGroup, peers: PodGroup): Match {
  // Add the IPs of local pods, which are known here before the pods' status shows them.
  const addresses = new Set([...peers.addresses, ...peers.local.flatMap(({ ips }) => ips)]);
  return { side, pods: local, peers: [...addresses].map(asPeer), scope: 'plain' };
}

/**
 * Leaves out the peers on this node: their `plain` match already recognizes packets despite this
 * node's NAT.
 */
function hidden(side: Side, { local }: PodGroup, peers: PodGroup): Match {
  const here = new Set(peers.local.flatMap(({ ips }) => ips));
  const elsewhere = peers.addresses.filter((address) => !here.has(address));
  return { side, pods: local, peers: elsewhere.map(asPeer), scope: 'hidden' };
}

const asPeer = (address: string): Peer => ({ address });
