/**
 * Every use of libp2p beyond its public interfaces. The README's table has the reason for each, and
 * test/mesh/libp2p-internals.test.ts fails if a library changes one or makes it unnecessary.
 */

import { Socket } from 'node:net';
import type { Connection, MessageStream, Startable } from '@libp2p/interface';
import { invariant } from '../lib/invariant.ts';

/** The two directions of a connection after Noise's handshake. Each call uses up a nonce. */
export type NoiseCiphers = {
  encrypt(text: Uint8Array): Uint8Array;
  /** May write the text into `target`. Throws if the authentication fails. */
  decrypt(ciphertext: Uint8Array, target: Uint8Array): Uint8Array;
};

/** Returns the TCP socket of a connection; undefined for a relayed one. */
export function socketOf(connection: Connection): Socket | undefined {
  if (!connection.direct) return undefined;
  const socket = (connection as { maConn?: { socket?: unknown } }).maConn?.socket;
  invariant(socket instanceof Socket, "libp2p's connection has maConn.socket");
  return socket;
}

/**
 * If `carrier` is libp2p's TCP connection and has no buffered bytes, passes the socket's packets to
 * `onPacket` instead of `carrier`, and returns the socket. `carrier` still reports drain and close.
 */
export function maybeTakeSocket(
  carrier: MessageStream,
  onPacket: (packet: Uint8Array) => void,
): Socket | undefined {
  const { socket } = carrier as { socket?: unknown };
  if (!(socket instanceof Socket)) return undefined;
  if (carrier.readBufferLength > 0 || carrier.writeBufferLength > 0) return undefined;
  invariant(socket.listenerCount('data') === 1, "libp2p's TCP connection has one data listener");
  return socket.removeAllListeners('data').on('data', onPacket);
}

/** Returns the ciphers of the stream that Noise's handshake resolves with. */
export function ciphersOf(encrypted: MessageStream): NoiseCiphers {
  const { handshake } = encrypted as { handshake?: Partial<NoiseCiphers> };
  const { encrypt, decrypt } = handshake ?? {};
  invariant(!!encrypt && !!decrypt, 'Noise has handshake.encrypt and handshake.decrypt');
  return { encrypt, decrypt };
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
