/**
 * The client side of a SPDY/3.1 connection to a Kubernetes streaming server. As in Kubernetes' own
 * clients, TCP is the only flow control. The client sends no window updates: the server ignores
 * them, and one that reaches a server which has closed would discard the data still on its way.
 */

import type { Socket } from 'node:net';
import { SkeinError } from '../errors.ts';
import { FrameReader } from './frame-reader.ts';
import {
  CONTROL,
  DATA_BYTES_MAX,
  dataFrame,
  type FrameHead,
  pingFrame,
  streamIdOf,
  synStreamFrame,
} from './frames.ts';
import { HeaderCodec, type Headers } from './headers.ts';

/** The client's half of a stream. */
export interface SpdyWriter {
  /** Resolves when the socket took the bytes. Rejects with stream-closed after the connection. */
  write(data: Uint8Array): Promise<void>;
  end(): void;
}

/** Takes data of the server's half. The whole connection is paused until the promise resolves. */
export type SpdyReceiver = (data: Buffer) => Promise<void> | void;

type Stream = { readonly receive: SpdyReceiver; readonly accepted: PromiseWithResolvers<void> };

export class SpdyClient {
  /** Resolves when the connection has ended and all its data is received. Never rejects. */
  readonly closed: Promise<void>;
  readonly #socket: Socket;
  readonly #codec = new HeaderCodec();
  readonly #streams = new Map<number, Stream>();

  /** `socket` has been upgraded. */
  constructor(socket: Socket) {
    this.#socket = socket;
    this.closed = this.#read();
  }

  /** Resolves when the server has accepted the stream. Not to be called concurrently. */
  async open(headers: Headers, receive: SpdyReceiver = () => {}): Promise<SpdyWriter> {
    const block = await this.#codec.encode(headers);
    const id = 2 * this.#streams.size + 1;
    const accepted = Promise.withResolvers<void>();
    this.#streams.set(id, { receive, accepted });
    void this.closed.then(() => accepted.reject(closedError()));
    await Promise.all([this.#send(synStreamFrame(id, block)), accepted.promise]);
    return {
      write: (data) => this.#write(id, data),
      end: () => void this.#send(dataFrame(id, new Uint8Array(0), true)).catch(() => {}),
    };
  }

  abort(): void {
    this.#socket.destroy();
  }

  async #read(): Promise<void> {
    const reader = new FrameReader({
      receiveData: async (id, data) => {
        if (data.length > 0) await this.#streams.get(id)?.receive(data);
      },
      receiveControl: (head, body) => this.#receiveControl(head, body),
    });
    try {
      for await (const chunk of chunksOf(this.#socket)) await reader.read(chunk);
    } catch {
      // The server has broken the protocol. Callers see a connection that ended too early.
    }
    this.#socket.destroy();
    this.#codec.close();
  }

  /** The headers of replies are empty, so none is decoded. */
  async #receiveControl(head: FrameHead & { kind: 'control' }, body: Buffer): Promise<void> {
    const id = streamIdOf(body);
    if (head.type === CONTROL.synReply) this.#streams.get(id)?.accepted.resolve();
    if (head.type === CONTROL.rstStream) this.#streams.get(id)?.accepted.reject(closedError());
    // Even IDs are the server's pings.
    if (head.type === CONTROL.ping && id % 2 === 0) this.#send(pingFrame(id)).catch(() => {});
  }

  async #write(id: number, data: Uint8Array): Promise<void> {
    const frames: Buffer[] = [];
    for (let offset = 0; offset < data.length; offset += DATA_BYTES_MAX) {
      frames.push(dataFrame(id, data.subarray(offset, offset + DATA_BYTES_MAX), false));
    }
    // All frames are queued at once, so that a later write or the end cannot overtake them.
    await Promise.all(frames.map((frame) => this.#send(frame)));
  }

  #send(frame: Buffer): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#socket.write(frame, (error) => (error ? reject(closedError()) : resolve()));
    });
  }
}

/**
 * Unlike a socket's own iterator, this one also yields what is buffered when the connection is
 * reset. A server resets it by closing with unread input, just after it has sent its result.
 */
async function* chunksOf(socket: Socket): AsyncGenerator<Buffer> {
  let wake = (): void => {};
  for (const event of ['readable', 'end', 'error', 'close']) socket.on(event, () => wake());
  for (;;) {
    const chunk = socket.read() as Buffer | null;
    if (chunk !== null) yield chunk;
    else if (socket.destroyed || socket.readableEnded) return;
    else await new Promise<void>((resolve) => (wake = resolve));
  }
}

const closedError = (): SkeinError => new SkeinError('stream-closed', 'the connection has closed');
