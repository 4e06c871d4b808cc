/**
 * Every use of libp2p beyond its public interfaces. The README's table has the reason for each, and
 * test/mesh/libp2p-internals.test.ts fails if a library changes one or makes it unnecessary.
 */

import { Socket } from 'node:net';
import type { Connection, MessageStream, Startable } from '@libp2p/interface';
import type { Uint8ArrayList } from 'uint8arraylist';
import { invariant } from '../lib/invariant.ts';

const NOISE_MESSAGE_BYTES_MAX = 65_535;

/** Returns the TCP socket of a connection; undefined for a relayed one. */
export function socketOf(connection: Connection): Socket | undefined {
  if (!connection.direct) return undefined;
  const socket = (connection as { maConn?: { socket?: unknown } }).maConn?.socket;
  invariant(socket instanceof Socket, "libp2p's connection has maConn.socket");
  return socket;
}

/**
 * Keeps Noise from throwing an exception, with a costly stack trace, once per packet. Its length
 * decoder throws when fewer than two bytes are buffered. The replacement returns the largest
 * message length instead, which also makes Noise wait for more input.
 */
export function spareExceptions(encrypted: MessageStream): void {
  const { decoder } = encrypted as { decoder?: { lengthDecoder?: unknown } };
  invariant(typeof decoder?.lengthDecoder === 'function', 'Noise has decoder.lengthDecoder');
  decoder.lengthDecoder = (received: Uint8ArrayList<ArrayBufferLike>) =>
    received.byteLength < 2 ? NOISE_MESSAGE_BYTES_MAX : received.get(0) * 256 + received.get(1);
}

/**
 * Supplies yamux with a round trip time measured outside it. Yamux needs that time to widen the
 * windows of its streams.
 */
export function supplyRoundTrip(yamux: { getRTT(): number }, roundTripMs: () => number): void {
  invariant(yamux.getRTT() === -1, "yamux's getRTT returns -1 before the first ping");
  yamux.getRTT = roundTripMs;
}

/**
 * Wraps gossipsub so that `stop` also clears the timer of its next heartbeat, which gossipsub's own
 * `stop` leaves running.
 */
export function withCleanStop(gossipsub: object): Startable {
  const service = gossipsub as Startable & { status?: { heartbeatTimeout?: NodeJS.Timeout } };
  return {
    async start() {
      await service.start();
      invariant(!!service.status?.heartbeatTimeout, 'gossipsub has status.heartbeatTimeout');
    },
    stop() {
      clearTimeout(service.status?.heartbeatTimeout);
      return service.stop();
    },
  };
}
