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
 * Noise finds the end of its input by an exception with a stack trace, once per packet. A length
 * that has not arrived makes it wait as well.
 */
export function spareExceptions(encrypted: MessageStream): void {
  const { decoder } = encrypted as { decoder?: { lengthDecoder?: unknown } };
  invariant(typeof decoder?.lengthDecoder === 'function', 'Noise has decoder.lengthDecoder');
  decoder.lengthDecoder = (received: Uint8ArrayList<ArrayBufferLike>) =>
    received.byteLength < 2 ? NOISE_MESSAGE_BYTES_MAX : received.get(0) * 256 + received.get(1);
}

/** Makes yamux widen the windows of its streams by a round trip that it has not measured itself. */
export function supplyRoundTrip(yamux: { getRTT(): number }, roundTripMs: () => number): void {
  invariant(yamux.getRTT() === -1, "yamux's getRTT returns -1 before the first ping");
  yamux.getRTT = roundTripMs;
}

/** Gossipsub's `stop` leaves the timer of its next upkeep running; that of the result clears it. */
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
