/** An open WebSocket of a client: backpressure in both directions, and how it was closed. */

import { Duplex } from 'node:stream';
import type { WebSocket } from 'ws';
import type { Clock } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';
import { READER_PATIENCE_MS } from '../http/paused-readers.ts';
import type { ByteChannel } from './byte-channel.ts';
import { ORDERLY_CLOSE, PROBE_MS, probeDuring } from './lifetime.ts';

/** High-water mark of the socket's buffer: writers wait above it. */
const BUFFERED_BYTES_HIGH = 256 * 1024;
const NORMAL_CLOSURE = 1000;
/** The code that stands for a connection that ended without a close message. */
const ABNORMAL_CLOSURE = 1006;

export class ClientWebSocket {
  /** The negotiated subprotocol; '' for none. */
  readonly protocol: string;
  /** Fires after the last message; see `isOrderly`. */
  readonly closed: AbortSignal;
  readonly #socket: WebSocket;
  readonly #connection: Duplex;
  readonly #clock: Clock;
  /** Channels that are full. */
  readonly #awaited = new Set<ByteChannel>();
  #isPongUnsent = false;
  /** The payload of the last ping that arrived while a pong was unsent. */
  #unansweredPing: Buffer | undefined;

  constructor(socket: WebSocket, connection: Duplex, protocol: string, clock: Clock) {
    this.#socket = socket;
    this.#connection = connection;
    this.protocol = protocol;
    this.#clock = clock;
    const controller = new AbortController();
    this.closed = controller.signal;
    socket.on('error', () => socket.terminate());
    socket.on('ping', (payload) => this.#answerPing(payload));
    socket.once('close', (code) =>
      controller.abort(code === ABNORMAL_CLOSURE ? undefined : ORDERLY_CLOSE),
    );
  }

  onMessage(listener: (message: Buffer) => void): void {
    this.#socket.on('message', listener);
  }

  /** Adds data to `input`. While that is full, further messages stay in the network. */
  feed(input: ByteChannel, data: Uint8Array, probeMs: number = PROBE_MS): void {
    if (input.push(data) || this.#awaited.has(input)) return;
    const socket = this.#socket;
    this.#awaited.add(input);
    socket.pause();
    const pace = { clock: this.#clock, intervalMs: probeMs };
    void probeDuring(input.drained(), pace, () => socket.pong()).then(() => {
      this.#awaited.delete(input);
      if (this.#awaited.size === 0) socket.resume();
    });
  }

  /**
   * Sends one message, text or bytes by its type; resolves when there is room for the next. Rejects
   * with stream-closed.
   */
  send(message: Uint8Array | string): Promise<void> {
    const socket = this.#socket;
    return new Promise((resolve, reject) => {
      if (socket.readyState !== socket.OPEN) {
        reject(new SkeinError('stream-closed', 'the client closed the connection'));
        return;
      }
      const isFull = socket.bufferedAmount > BUFFERED_BYTES_HIGH;
      const timer = isFull ? this.#clock.after(READER_PATIENCE_MS, () => this.abort()) : undefined;
      socket.send(message, { binary: typeof message !== 'string' }, (error) => {
        timer?.cancel();
        if (error) reject(new SkeinError('stream-closed', error.message));
        else resolve();
      });
      if (!isFull) resolve();
    });
  }

  /**
   * Sends the close message after all others, and ends the connection's output without waiting for
   * the answer. Ansible reads only while its TCP socket is readable, so it would never see the last
   * messages if they share a TLS record.
   */
  close(): void {
    this.#socket.close(NORMAL_CLOSURE);
    this.#connection.end();
  }

  /** Cuts the connection. The missing close message shows the client that the stream broke. */
  abort(): void {
    this.#socket.terminate();
  }

  /** The messages as one stream of bytes, for a protocol that is tunnelled. */
  bytes(): Duplex {
    const socket = this.#socket;
    const stream = new Duplex({
      read: () => socket.resume(),
      // A failed write must not destroy the stream, which may hold input that is still unread.
      write: (chunk: Buffer, _encoding, done) => socket.send(chunk, () => done()),
      final: (done) => {
        this.close();
        done();
      },
      destroy: (error, done) => {
        this.abort();
        done(error);
      },
    });
    socket.on('message', (message: Buffer) => {
      if (!stream.push(message)) socket.pause();
    });
    socket.once('close', (code) => {
      if (code === ABNORMAL_CLOSURE) stream.destroy();
      else stream.push(null);
    });
    return stream;
  }

  /**
   * Queues one pong at a time, so that a client that pings and never reads costs no memory. Of
   * several pings, only the last needs an answer (RFC 6455, 5.5.3).
   */
  #answerPing(payload: Buffer): void {
    this.#unansweredPing = this.#isPongUnsent ? payload : undefined;
    if (this.#isPongUnsent) return;
    this.#isPongUnsent = true;
    this.#socket.pong(payload, false, () => {
      this.#isPongUnsent = false;
      if (this.#unansweredPing !== undefined) this.#answerPing(this.#unansweredPing);
    });
  }
}
