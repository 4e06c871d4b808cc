/**
 * The load generator's HTTP/2 client: one connection with many requests in flight, like Go's
 * clients.
 */

import { connect, type TLSSocket } from 'node:tls';
import type { LoadRequest, LoadTarget } from './load-request.ts';
import {
  encodeFrame,
  FLAG,
  FRAME,
  type Frame,
  FrameReader,
  openingFrames,
  PREFACE,
  replyTo,
  requestHead,
  statusOf,
} from './wire.ts';

type Waiting = { resolve: (code: number) => void; reject: (error: Error) => void };

/** Writes the requests of one turn of the event loop in one batch, so that the responses come back batched too. */
export class Http2LoadConnection {
  readonly #socket: TLSSocket;
  readonly #authority: string;
  readonly #reader = new FrameReader({ pieces: true });
  readonly #waiting = new Map<number, Waiting>();
  readonly #codes = new Map<number, number>();
  #frames: Buffer[] = [];
  #nextStream = 1;

  private constructor(socket: TLSSocket, authority: string) {
    this.#socket = socket;
    this.#authority = authority;
    socket.on('data', (chunk: Buffer) => this.#reader.push(chunk, (frame) => this.#onFrame(frame)));
    const fail = (error: Error) => {
      for (const { reject } of this.#waiting.values()) reject(error);
    };
    socket.on('error', fail);
    socket.on('close', () => fail(new Error('the server closed a connection')));
    this.#write(PREFACE);
    // No HPACK dynamic table, so that a response's status can be decoded without state.
    this.#write(openingFrames({ headerTableBytes: 0 }));
  }

  static open(target: LoadTarget): Promise<Http2LoadConnection> {
    return new Promise((resolve, reject) => {
      const { host, port, ca, cert, key } = target;
      const socket = connect({ host, port, ca, cert, key, ALPNProtocols: ['h2'] }, () => {
        socket.off('error', reject);
        socket.setNoDelay(true);
        resolve(new Http2LoadConnection(socket, `${host}:${port}`));
      });
      socket.once('error', reject);
    });
  }

  send(request: LoadRequest): Promise<number> {
    const stream = this.#nextStream;
    this.#nextStream += 2;
    const { body } = request;
    const flags = FLAG.endHeaders | (body === undefined ? FLAG.endStream : 0);
    this.#write(encodeFrame(FRAME.headers, flags, stream, requestHead(this.#authority, request)));
    if (body !== undefined) {
      this.#write(encodeFrame(FRAME.data, FLAG.endStream, stream, Buffer.from(body)));
    }
    return new Promise((resolve, reject) => this.#waiting.set(stream, { resolve, reject }));
  }

  close(): void {
    this.#waiting.clear();
    this.#socket.destroy();
  }

  #write(bytes: Buffer): void {
    if (this.#frames.push(bytes) > 1) return;
    setImmediate(() => {
      this.#socket.write(Buffer.concat(this.#frames));
      this.#frames = [];
    });
  }

  #onFrame(frame: Frame): void {
    const { type, flags, stream, payload } = frame;
    const reply = replyTo(frame);
    if (reply !== undefined) this.#write(reply);
    if (type === FRAME.headers) this.#codes.set(stream, statusOf(payload));
    const waiting = this.#waiting.get(stream);
    if (waiting === undefined) return;
    const ended = (type === FRAME.headers || type === FRAME.data) && (flags & FLAG.endStream) !== 0;
    if (type === FRAME.reset) waiting.reject(new Error('the server reset a request'));
    else if (ended) waiting.resolve(this.#codes.get(stream) ?? 0);
    else return;
    this.#waiting.delete(stream);
    this.#codes.delete(stream);
  }
}
