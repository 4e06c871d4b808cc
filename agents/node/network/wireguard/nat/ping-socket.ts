/**
 * The socket of the pings. A NAT router maps each port separately, so the pings have to use
 * WireGuard's own port, which this socket cannot bind. Therefore nftables rewrites the port of
 * datagrams that begin with PING_MAGIC, on the way out and in.
 */

import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { messageOf, SkeinError } from '../../../../../src/lib/errors.ts';
import { familyOf, type IpFamily, joinHostPort } from '../../../../../src/lib/ip.ts';
import { anyOf, type NftChain } from '../../../common/nftables/table.ts';
import { PING_PORT, WIREGUARD_PORTS } from '../../encryption.ts';
import { PING_MAGIC } from './ping-format.ts';

export type Receiver = (datagram: Buffer, from: string) => void;

const MAGIC = `0x${PING_MAGIC.toString('hex')}`;
const IS_PING = `udp dport ${anyOf(WIREGUARD_PORTS.map(String))} @th,64,24 ${MAGIC}`;

/** Connection tracking and the host's firewall see WireGuard's port in both directions. */
export const PING_CHAINS: readonly NftChain[] = [
  {
    name: 'pings-out',
    hook: 'type filter hook output priority raw',
    rules: WIREGUARD_PORTS.map(
      (port, device) => `udp sport ${PING_PORT} @th,64,32 ${MAGIC}0${device} udp sport set ${port}`,
    ),
  },
  {
    name: 'pings-in',
    hook: 'type filter hook input priority 200',
    rules: [`${IS_PING} udp dport set ${PING_PORT}`],
  },
  {
    // Drop fragmented probes, which would make a size look as if it fits. A kernel that has learned
    // the path's MTU fragments a larger probe, and Node.js cannot forbid that.
    name: 'fragmented-probes',
    // Before reassembly, which has priority -400.
    hook: 'type filter hook prerouting priority -450',
    rules: ['ip frag-off & 0x2000 != 0', 'frag more-fragments 1'].map(
      (isFragment) => `${isFragment} ${IS_PING} drop`,
    ),
  },
];

/** The reverse of `joinHostPort`. It checks nothing. */
export function splitEndpoint(endpoint: string): { host: string; port: number } {
  const at = endpoint.lastIndexOf(':');
  const host = endpoint.slice(0, at).replace(/^\[|\]$/g, '');
  return { host, port: Number.parseInt(endpoint.slice(at + 1), 10) };
}

export class PingSocket {
  readonly #sockets = new Map<IpFamily, Socket>();
  readonly #receive: Receiver;

  constructor(receive: Receiver) {
    this.#receive = receive;
  }

  /** Listens in `family`, unless it does already. Rejects with network-failed. */
  async open(family: IpFamily): Promise<void> {
    if (this.#sockets.has(family)) return;
    const socket = createSocket(
      family === 'IPv4' ? { type: 'udp4' } : { type: 'udp6', ipv6Only: true },
    );
    try {
      await once(socket.unref().bind(PING_PORT), 'listening');
    } catch (cause) {
      socket.close();
      const text = `UDP port ${PING_PORT}, which finds paths through NAT, cannot be opened: ${messageOf(cause)}`;
      throw new SkeinError('network-failed', text, { cause });
    }
    socket.on('error', lost);
    socket.on('message', (datagram, { address, port }) =>
      this.#receive(datagram, joinHostPort(address, port)),
    );
    this.#sockets.set(family, socket);
  }

  /** `endpoint` is an IP address with a port other than 0. */
  send(datagram: Buffer, endpoint: string): void {
    const { host, port } = splitEndpoint(endpoint);
    this.#sockets.get(familyOf(host))?.send(datagram, port, host, lost);
  }

  close(): void {
    for (const socket of this.#sockets.values()) socket.close();
    this.#sockets.clear();
  }
}

/**
 * Ignores a socket error. A datagram that cannot be sent is treated like any other unanswered one.
 */
function lost(): void {}
