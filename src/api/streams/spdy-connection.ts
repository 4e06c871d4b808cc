/**
 * The server side of a SPDY/3.1 connection: the client opens streams, bytes flow both ways on each.
 * Kubernetes clients neither send nor respect window updates, so TCP limits the memory: a slow
 * reader of one stream pauses the whole connection, and writers wait for the socket. Window updates
 * are sent all the same, for clients that count.
 */

import type { Duplex } from 'node:stream';
import type { Clock } from '../../lib/clock.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import { FrameReader } from '../../lib/spdy/frame-reader.ts';
import {
  CONTROL,
  DATA_BYTES_MAX,
  dataFrame,
  FLAG_FIN,
  type FrameHead,
  goAwayFrame,
  pingFrame,
  RST,
  rstStreamFrame,
  streamIdOf,
  synReplyFrame,
  windowUpdateFrame,
} from '../../lib/spdy/frames.ts';
import { HeaderCodec, type Headers } from '../../lib/spdy/headers.ts';
import { drained } from '../http/drain.ts';
import { READER_PATIENCE_MS } from '../http/paused-readers.ts';
import { ByteChannel } from './byte-channel.ts';
import { ORDERLY_CLOSE, PROBE_MS, probeDuring } from './lifetime.ts';

/** One stream that the client opened. */
export interface SpdyStream {
  readonly id: number;
  readonly headers: Headers;
  /** Data from the client; ends with its half of the stream, throws when it resets it. */
  readonly input: ByteChannel;
  /** Accepts the stream. Must be called before anything is written. */
  reply(): Promise<void>;
  /** Resolves when the connection took the bytes. Rejects with stream-closed. */
  write(data: Uint8Array): Promise<void>;
  /** Ends the server's half. */
  end(): void;
  /** Ends both halves at once. */
  reset(reason?: number): void;
}

export type SpdyOptions = {
  /** Streams open at once. Default 512. */
  readonly streamsMax?: number;
  /**
   * A client that reads nothing for this long is disconnected. Default one hour: people read logs.
   */
  readonly drainDeadlineMs?: number;
};

const WINDOW_UPDATE_BYTES = 32 * 1024;
/**
 * Frames queued on a full socket, above which the client is not read. Writers of data wait by
 * themselves, but replies to a client that sends and never reads would pile up.
 */
const QUEUED_FRAMES_MAX = 4096;
/** The server's pings have even IDs. */
const PROBE_ID = 2;

type Open = {
  readonly stream: SpdyStream;
  readonly input: ByteChannel;
  remoteEnded: boolean;
  localEnded: boolean;
};

/** A SPDY connection on an established transport. `onStream` is called for every stream the client opens. */
export class SpdyConnection {
  readonly #transport: Duplex;
  readonly #clock: Clock;
  readonly #onStream: (stream: SpdyStream) => void;
  readonly #streamsMax: number;
  readonly #drainDeadlineMs: number;
  readonly #codec = new HeaderCodec();
  readonly #streams = new Map<number, Open>();
  #encoding: Promise<unknown> = Promise.resolve();
  #lastStreamId = 0;
  #closed = false;
  readonly #ending = new AbortController();
  #hasGoAway = false;
  /** Frames written since the socket last had room. */
  #queuedFrames = 0;
  /** Ends the reader's wait for room in a stream. */
  #readOn: () => void = () => undefined;

  constructor(
    transport: Duplex,
    components: { readonly clock: Clock; readonly onStream: (stream: SpdyStream) => void },
    options: SpdyOptions = {},
  ) {
    this.#transport = transport;
    // Every stream that writes may wait for the socket to drain.
    transport.setMaxListeners(0);
    transport.once('close', () => this.#readOn());
    this.#clock = components.clock;
    this.#onStream = components.onStream;
    this.#streamsMax = options.streamsMax ?? 512;
    this.#drainDeadlineMs = options.drainDeadlineMs ?? READER_PATIENCE_MS;
  }

  /** Fires when the connection has ended; see `isOrderly`. */
  get closed(): AbortSignal {
    return this.#ending.signal;
  }

  /**
   * Reads until the client closes or violates the protocol. Never rejects; all streams have ended
   * afterwards.
   */
  async run(head: Buffer = Buffer.alloc(0)): Promise<void> {
    try {
      const reader = new FrameReader(this);
      if (head.length > 0) await reader.read(head);
      for await (const chunk of this.#transport) {
        await reader.read(chunk as Buffer);
        const isFull = this.#transport.writableNeedDrain;
        if (isFull && this.#queuedFrames > QUEUED_FRAMES_MAX) await this.#drained();
      }
      this.#end();
    } catch (error) {
      this.#end(new SkeinError('stream-closed', messageOf(error), { cause: error }));
    }
  }

  /** Sends GOAWAY, and closes when everything is sent. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#transport.end(goAwayFrame(this.#lastStreamId));
    this.#end();
  }

  /** Cuts the connection. */
  abort(): void {
    this.#end();
    this.#transport.destroy();
  }

  /** @internal A piece of a data frame's payload. */
  async receiveData(streamId: number, data: Buffer, fin: boolean): Promise<void> {
    const open = this.#streams.get(streamId);
    if (open === undefined) {
      // The client may not know yet that the stream has ended.
      if (data.length > 0) this.#taken(0, data.length);
      return;
    }
    const room = open.input.push(data);
    if (fin) this.#remoteEnded(streamId, open);
    // Of a closed transport, only the chunk that is being read is left.
    if (room || this.#transport.destroyed) return;
    const wait = new Promise<void>((resolve) => {
      this.#readOn = resolve;
      void open.input.drained().then(resolve);
    });
    const pace = { clock: this.#clock, intervalMs: PROBE_MS };
    await probeDuring(wait, pace, () => this.#send(pingFrame(PROBE_ID)));
  }

  /** @internal A whole control frame. Rejects when the protocol is broken. */
  async receiveControl(head: FrameHead & { kind: 'control' }, body: Buffer): Promise<void> {
    switch (head.type) {
      case CONTROL.synStream:
        return this.#synStream(head.flags, body);
      case CONTROL.headers:
        // Late headers are ignored, but the block must pass the decoder: compression has one state
        // for the connection.
        await this.#codec.decode(body.subarray(4));
        return;
      case CONTROL.rstStream:
        return this.#forget(streamIdOf(body), 'the client reset the stream');
      case CONTROL.ping: {
        const id = body.length < 4 ? 0 : body.readUInt32BE(0);
        // Odd IDs are the client's pings; even ones would be replies to the server's.
        if (id % 2 === 1) this.#send(pingFrame(id));
        return;
      }
      case CONTROL.goAway:
        // The client opens no more streams; open ones continue to their end.
        this.#hasGoAway = true;
        return;
      case CONTROL.settings:
      case CONTROL.windowUpdate:
        return;
      default:
        throw new SkeinError('stream-closed', `SPDY: unexpected frame of type ${head.type}`);
    }
  }

  async #synStream(flags: number, body: Buffer): Promise<void> {
    if (body.length < 10) throw new SkeinError('stream-closed', 'SPDY: SYN_STREAM is too short');
    const id = streamIdOf(body);
    const headers = await this.#codec.decode(body.subarray(10));
    if (id % 2 === 0 || id <= this.#lastStreamId) {
      this.#send(rstStreamFrame(id, RST.protocolError));
      return;
    }
    this.#lastStreamId = id;
    if (this.#streams.size >= this.#streamsMax || this.#closed) {
      this.#send(rstStreamFrame(id, RST.refusedStream));
      return;
    }
    const open = this.#open(id, headers);
    if ((flags & FLAG_FIN) !== 0) this.#remoteEnded(id, open);
    this.#onStream(open.stream);
  }

  #open(id: number, headers: Headers): Open {
    const input = new ByteChannel();
    let unreported = 0;
    input.onTaken = (bytes) => {
      unreported += bytes;
      if (unreported < WINDOW_UPDATE_BYTES) return;
      this.#taken(id, unreported);
      unreported = 0;
    };
    const stream: SpdyStream = {
      id,
      headers,
      input,
      reply: () => this.#reply(id),
      write: (data) => this.#write(id, data),
      end: () => this.#endLocal(id),
      reset: (reason = RST.cancel) => {
        if (!this.#streams.has(id)) return;
        this.#send(rstStreamFrame(id, reason));
        this.#forget(id, 'the stream was reset');
      },
    };
    const open = { stream, input, remoteEnded: false, localEnded: false };
    this.#streams.set(id, open);
    return open;
  }

  /** Header blocks are encoded one after the other, in the order in which their frames are sent. */
  #reply(id: number): Promise<void> {
    const sent = this.#encoding.then(async () => {
      const block = await this.#codec.encode(new Map());
      this.#send(synReplyFrame(id, block));
    });
    this.#encoding = sent.catch(() => undefined);
    return sent;
  }

  async #write(id: number, data: Uint8Array): Promise<void> {
    for (let offset = 0; offset < data.length; offset += DATA_BYTES_MAX) {
      const open = this.#streams.get(id);
      if (open === undefined || open.localEnded) {
        throw new SkeinError('stream-closed', 'the client closed the stream');
      }
      const piece = data.subarray(offset, offset + DATA_BYTES_MAX);
      if (!this.#send(dataFrame(id, piece, false))) {
        await this.#drained();
      }
    }
  }

  async #drained(): Promise<void> {
    try {
      await drained(this.#transport, this.#clock, { deadlineMs: this.#drainDeadlineMs });
    } catch (error) {
      this.#transport.destroy();
      throw error;
    }
  }

  #endLocal(id: number): void {
    const open = this.#streams.get(id);
    if (open === undefined || open.localEnded) return;
    open.localEnded = true;
    this.#send(dataFrame(id, new Uint8Array(0), true));
    this.#dropIfOver(id, open);
  }

  #remoteEnded(id: number, open: Open): void {
    open.remoteEnded = true;
    open.input.end();
    this.#dropIfOver(id, open);
  }

  #dropIfOver(id: number, open: Open): void {
    if (open.localEnded && open.remoteEnded) this.#streams.delete(id);
  }

  #forget(id: number, why: string): void {
    const open = this.#streams.get(id);
    if (open === undefined) return;
    this.#streams.delete(id);
    // client-go also resets streams that it has ended, whose input is complete.
    if (!open.remoteEnded) open.input.abort(new SkeinError('stream-closed', why));
  }

  #taken(streamId: number, bytes: number): void {
    if (streamId !== 0 && this.#streams.has(streamId))
      this.#send(windowUpdateFrame(streamId, bytes));
    this.#send(windowUpdateFrame(0, bytes));
  }

  /** False when the socket is full. */
  #send(frame: Buffer): boolean {
    if (!this.#transport.writable) return true;
    this.#queuedFrames = this.#transport.writableNeedDrain ? this.#queuedFrames + 1 : 0;
    return this.#transport.write(frame);
  }

  #end(error?: Error): void {
    this.#closed = true;
    this.#ending.abort(this.#hasGoAway ? ORDERLY_CLOSE : error);
    for (const { input, remoteEnded } of this.#streams.values()) {
      if (remoteEnded || this.#hasGoAway) input.end();
      else
        input.abort(error ?? new SkeinError('stream-closed', 'the client closed the connection'));
    }
    this.#streams.clear();
    this.#codec.close();
    if (this.#transport.writable) this.#transport.end();
  }
}
