/** Runs libp2p's Noise handshake on a socket or WebSocket of our own. */

import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type NoiseComponents, noise } from '@chainsafe/libp2p-noise';
import type { MessageStream } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import { AbstractMessageStream, type MessageStreamInit, type SendResult } from '@libp2p/utils';
import type { Uint8ArrayList } from 'uint8arraylist';
import type { Logger } from '../../lib/logger.ts';
import type { Identity } from '../identity.ts';
import { adaptLogger } from '../libp2p-adapters.ts';
import { NOISE_CRYPTO } from '../noise-ciphers.ts';
import { NoiseStream } from '../noise-stream.ts';
import type { Turnstile } from './turnstile.ts';

type Carried = {
  /** The TCP connection, which may lead to a proxy. Only its address and its counters are read. */
  readonly socket: Socket;
  /** Carries Noise's bytes: either `socket` itself, or a WebSocket on `socket`. */
  readonly carrier: Duplex;
};

/** The layers of an authenticated connection, from the lowest. */
export type Wire = Carried & {
  readonly tcp: MessageStream;
  readonly encrypted: NoiseStream;
  readonly peerId: string;
};

export type Handshaker = {
  /** Rejects unless the other side proves `peerId`, if given. Destroying the carrier cancels it. */
  initiate(carried: Carried, peerId: string | undefined): Promise<Wire>;
  /** `received` is what has been read from the carrier already. */
  respond(carried: Carried, received: Uint8Array): Promise<Wire>;
};

/** Part of the handshake's hash, so that it cannot be completed with a peer of another protocol. */
const PROLOGUE = Buffer.from('/skein/fleet/1');
const ONLY_YAMUX = { skipStreamMuxerNegotiation: true };

/** Returns both roles of the handshake for one key. */
export function createHandshaker(
  { privateKey }: Identity,
  { log, turnstile }: { readonly log: Logger; readonly turnstile: Turnstile },
): Handshaker {
  const logger = adaptLogger(log);
  // Noise uses its other components only to negotiate a muxer.
  const components = { privateKey, logger } as NoiseComponents;
  const encrypter = noise({ crypto: NOISE_CRYPTO, prologueBytes: PROLOGUE })(components);
  const streamLog = logger.forComponent('fleet');
  // Otherwise each layer and stream of each connection has a logger of its own.
  streamLog.newScope = () => streamLog;
  return {
    async initiate({ socket, carrier }, peerId) {
      const tcp = new SocketStream(carrier, turnstile, { log: streamLog, direction: 'outbound' });
      const expected = peerId === undefined ? {} : { remotePeer: peerIdFromString(peerId) };
      const options = { ...ONLY_YAMUX, ...expected };
      const { connection, remotePeer } = await NoiseStream.secure(tcp, 'initiator', (stream) =>
        encrypter.secureOutbound(stream, options),
      );
      return { socket, carrier, tcp, encrypted: connection, peerId: remotePeer.toString() };
    },
    async respond({ socket, carrier }, received) {
      const tcp = new SocketStream(carrier, turnstile, { log: streamLog, direction: 'inbound' });
      tcp.onData(received);
      const { connection, remotePeer } = await NoiseStream.secure(tcp, 'responder', (stream) =>
        encrypter.secureInbound(stream, ONLY_YAMUX),
      );
      return { socket, carrier, tcp, encrypted: connection, peerId: remotePeer.toString() };
    },
  };
}

/**
 * Adapts a socket to a libp2p stream. libp2p's TCP transport cannot take over a socket that other
 * code has accepted.
 */
class SocketStream extends AbstractMessageStream {
  readonly #socket: Duplex;

  constructor(socket: Duplex, turnstile: Turnstile, init: MessageStreamInit) {
    super(init);
    this.#socket = socket;
    socket.on('data', (packet: Buffer) => this.onData(packet)).resume();
    socket.on('drain', () => this.safeDispatchEvent('drain'));
    // An error also closes the socket.
    socket.on('error', () => {});
    socket.on('close', async () => {
      await turnstile.pass();
      this.abort(socket.errored ?? new Error('the connection was closed'));
    });
  }

  sendData(data: Uint8ArrayList): SendResult {
    return { sentBytes: data.byteLength, canSendMore: this.#socket.write(data.subarray()) };
  }

  sendReset(): void {
    this.#socket.destroy();
  }

  sendPause(): void {
    this.#socket.pause();
  }

  sendResume(): void {
    this.#socket.resume();
  }

  async close(): Promise<void> {
    this.#socket.end(this.writeBuffer.subarray());
  }
}
