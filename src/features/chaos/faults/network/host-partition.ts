/** Partitions a whole host from some addresses: its own programs, its tunnels and its pods alike. */

import type { FaultLease } from '../../../../faults/types.ts';
import {
  type Chain,
  checkAddresses,
  NEIGHBOUR_DISCOVERY,
  replaceTables,
  SYNTAX,
  setOf,
  UNLESS_EXPIRED,
} from './tables.ts';

export type HostPartition = {
  /** Addresses or CIDR blocks of both families. */
  readonly peers: readonly string[];
  /** `to` drops what the host sends to its peers, `from` what it receives. */
  readonly direction: 'to' | 'from' | 'both';
  /**
   * Ports of the host that are closed to every address but those in `except`. This cuts off peers
   * behind NAT, which cannot be listed in `peers`: their address can change, and other clients
   * share it. Default: none.
   */
  readonly closed?: {
    readonly ports: readonly { readonly protocol: 'tcp' | 'udp'; readonly port: number }[];
    readonly except: readonly string[];
  };
  /**
   * Exempts the host's TCP connections from the range `localPorts` to `peerPorts`. Default: none.
   */
  readonly spared?: {
    readonly localPorts: readonly [first: number, last: number];
    readonly peerPorts: readonly number[];
  };
};

type Way = Readonly<
  Record<'name' | 'hook' | 'link' | 'own' | 'peer' | 'ownPort' | 'peerPort', string>
>;

const DROP = 'counter name packetsDropped drop';

// Packets are dropped as close to the wire as possible: after NAT when sent, and before connection
// tracking when received.
const SENT: Way = {
  name: 'sent',
  hook: 'postrouting priority 450',
  link: 'oifname',
  own: 'saddr',
  peer: 'daddr',
  ownPort: 'sport',
  peerPort: 'dport',
};
const RECEIVED: Way = {
  name: 'received',
  hook: 'prerouting priority -450',
  link: 'iifname',
  own: 'daddr',
  peer: 'saddr',
  ownPort: 'dport',
  peerPort: 'sport',
};

/**
 * Creates the partition, or replaces its peers. `renewNetworkFault` extends it, and `readCounters`
 * reports its `packetsDropped`. Rejects with config-invalid for a malformed peer.
 */
export async function partitionHost(
  lease: FaultLease,
  { peers, direction, spared, closed = { ports: [], except: [] } }: HostPartition,
): Promise<void> {
  checkAddresses([...peers, ...closed.except]);
  const spare = ({ ownPort, peerPort }: Way): string[] => {
    if (spared === undefined || spared.peerPorts.length === 0) return [];
    const ports = `{ ${[...new Set(spared.peerPorts)].join(', ')} }`;
    return [`tcp ${ownPort} ${spared.localPorts.join('-')} tcp ${peerPort} ${ports} accept`];
  };
  const chain = (way: Way): Chain => ({
    name: way.name,
    hook: way.hook,
    rules: [
      UNLESS_EXPIRED,
      NEIGHBOUR_DISCOVERY,
      `${way.link} "lo" accept`,
      ...spare(way),
      ...forPeers(way, peers, DROP),
      ...forPeers(way, closed.except, 'accept'),
      ...closed.ports.map(
        ({ protocol, port }) =>
          `${protocol} ${way.ownPort} ${port} fib ${way.own} type local ${DROP}`,
      ),
    ],
  });
  const chains = { to: [SENT], from: [RECEIVED], both: [SENT, RECEIVED] }[direction].map(chain);
  await replaceTables(lease, [{ family: 'inet', objects: ['counter packetsDropped {}'], chains }]);
}

function forPeers(way: Way, addresses: readonly string[], verdict: string): string[] {
  return (['IPv4', 'IPv6'] as const).flatMap((family) => {
    const set = setOf(addresses, family);
    return set ? [`${SYNTAX[family].ip} ${way.peer} ${set} ${verdict}`] : [];
  });
}
