/**
 * Tickles, as in Samba's CTDB: they make an idle TCP client notice that its server is gone. A reset
 * counts only with the exact sequence number, which only the two ends know. But a client answers a
 * stray SYN-ACK with an acknowledgement (RFC 5961, 4.2), and whichever machine has the server's
 * address now answers that with a valid reset. A connection whose server still has it is unharmed.
 *
 * Connection tracking creates no entry for a SYN-ACK, and lets it pass on an existing entry.
 */

import type { Clock } from '../clock.ts';
import { SkeinError } from '../errors.ts';
import { TimeBudget } from '../event-loop/time-budget.ts';
import { familyOf } from '../ip.ts';
import { koffi } from './ffi.ts';
import { ADDRESS_FAMILY, addressBytes, socketAddress } from './socket-address.ts';

type End = { readonly ip: string; readonly port: number };

/** A connection as its client sees it. Both addresses are of one family. */
export type TcpConnection = { readonly client: End; readonly server: End };

const SOCK_RAW_NONBLOCK_CLOEXEC = 0x80803;
/** With this protocol the sender writes the IP header, and so chooses the source address. */
const IPPROTO_RAW = 255;
const IPPROTO_TCP = 6;
const TCP_HEADER_BYTES = 20;
const SYN_ACK = 0x12;
const HOP_LIMIT = 64;

let libc: ReturnType<typeof load> | undefined;

/**
 * Sends one tickle to each client. A tickle that cannot be sent is lost like any packet. Rejects
 * with network-failed if the process may not open a raw socket.
 */
export async function tickle(connections: readonly TcpConnection[], clock: Clock): Promise<void> {
  libc ??= load();
  const { socket, sendTo, close } = libc;
  const timeBudget = new TimeBudget(clock);
  for (const [family, ofFamily] of Map.groupBy(connections, ({ client }) => familyOf(client.ip))) {
    const fd: number = socket(ADDRESS_FAMILY[family], SOCK_RAW_NONBLOCK_CLOEXEC, IPPROTO_RAW);
    if (fd < 0) {
      throw new SkeinError(
        'network-failed',
        `the kernel gives no raw socket: error ${koffi.errno()}`,
      );
    }
    try {
      for (const connection of ofFamily) {
        const packet = ticklePacket(connection);
        const to = socketAddress(connection.client.ip, 0);
        sendTo(fd, packet, packet.length, 0, to, to.length);
        if (timeBudget.isSpent) await timeBudget.yieldNow();
      }
    } finally {
      close(fd);
    }
  }
}

function load() {
  const library = koffi.load('libc.so.6');
  return {
    socket: library.func('int socket(int domain, int type, int protocol)'),
    close: library.func('int close(int fd)'),
    sendTo: library.func(
      'intptr_t sendto(int fd, const void *data, size_t size, int flags, const void *to, uint32_t bytes)',
    ),
  };
}

/** The IP packet from the server to the client. The kernel completes an IPv4 header. */
function ticklePacket({ client, server }: TcpConnection): Buffer {
  const addresses = Buffer.concat([addressBytes(server.ip), addressBytes(client.ip)]);
  const tcp = Buffer.alloc(TCP_HEADER_BYTES);
  tcp.writeUInt16BE(server.port, 0);
  tcp.writeUInt16BE(client.port, 2);
  tcp[12] = (TCP_HEADER_BYTES / 4) << 4;
  tcp[13] = SYN_ACK;
  const pseudoHeader = [addresses, Buffer.of(0, IPPROTO_TCP, 0, TCP_HEADER_BYTES)];
  tcp.writeUInt16BE(checksumOf(Buffer.concat([...pseudoHeader, tcp])), 16);
  const head =
    familyOf(client.ip) === 'IPv4'
      ? Buffer.of(0x45, 0, 0, 0, 0, 0, 0, 0, HOP_LIMIT, IPPROTO_TCP, 0, 0)
      : Buffer.of(0x60, 0, 0, 0, 0, TCP_HEADER_BYTES, IPPROTO_TCP, HOP_LIMIT);
  return Buffer.concat([head, addresses, tcp]);
}

/** The Internet checksum (RFC 1071) of an even number of bytes. */
function checksumOf(bytes: Buffer): number {
  let sum = 0;
  for (let at = 0; at < bytes.length; at += 2) sum += bytes.readUInt16BE(at);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  return ~sum & 0xffff;
}
