/**
 * The yamux protocol on one connection, as a muxer of libp2p:
 *
 *   muxed-stream.ts -> frame-scheduler.ts -> frame-merger.ts -> noise-stream.ts
 *   muxed-stream.ts <- whole frames <- noise-stream.ts
 *
 * It sends no keep-alive pings: the link's probes detect a dead peer, and the scheduler's pings
 * measure the round trip.
 */

import type { MessageStreamDirection } from '@libp2p/interface';
import { AbstractStreamMuxer } from '@libp2p/utils';
import type { Uint8ArrayList } from 'uint8arraylist';
import type { Clock } from '../lib/clock.ts';
import { FrameMerger } from './frame-merger.ts';
import { FrameScheduler } from './frame-scheduler.ts';
import { MuxedStream, type StreamConnection } from './muxed-stream.ts';
import type { NoiseStream } from './noise-stream.ts';
import { BUFFER_OVERHEAD_BYTES, RecordSplitter } from './record-splitter.ts';
import {
  connectionFrame,
  decodeFrame,
  FLAG,
  FRAME_TYPE,
  GO_AWAY,
  HEADER_BYTES,
  payloadBytesOf,
  windowUpdate,
  type YamuxFrame,
} from './yamux-frames.ts';

export type MuxerOptions = {
  /** Open streams in each direction. Default 4096. */
  readonly streamsMax?: number;
  /** Bytes in flight per stream, from 256 KiB to 4 MiB. Default 1 MiB. */
  readonly windowBytesMax?: number;
  /** Copies the input, since a view keeps its whole packet in memory, uncounted. Default false. */
  readonly copiesInput?: boolean;
  /** Called for each received frame; false drops it. Default: all are accepted. */
  readonly accepts?: (frame: YamuxFrame) => boolean;
};

export const YAMUX_PROTOCOL = '/yamux/1.0.0';

/** Streams that the peer may open before libp2p listens for them. */
const EARLY_STREAMS_MAX = 64;
/** A receive window doubles if a grant is used within this many round trips. */
const GROWTH_ROUND_TRIPS = 4;
/**
 * The most memory of the incomplete frame and of the bytes that wait in Noise. The scheduler's
 * window keeps data far below it, but no window limits the answers to pings or the resets.
 */
const WIRE_BYTES_MAX = 64 * 1024 * 1024;

export class Muxer extends AbstractStreamMuxer<MuxedStream> {
  readonly scheduler: FrameScheduler;
  readonly #encrypted: NoiseStream;
  readonly #options: MuxerOptions;
  readonly #streamsMax: number;
  readonly #merger = new FrameMerger((bytes) => this.#write(bytes));
  readonly #input: RecordSplitter;
  readonly #connection: StreamConnection;
  readonly #byNumber = new Map<number, MuxedStream>();
  readonly #counts = { inbound: 0, outbound: 0 };
  /** The side that dialled gives its streams odd numbers, the other side even ones. */
  #nextNumber: number;
  /** The number of buffers passed to Noise since its write buffer was last empty. */
  #outputBuffers = 0;
  #roundTripMs: number | undefined;

  constructor(encrypted: NoiseStream, clock: Clock, options: MuxerOptions = {}) {
    super(encrypted, {
      protocol: YAMUX_PROTOCOL,
      name: 'yamux',
      maxEarlyStreams: EARLY_STREAMS_MAX,
    });
    const { streamsMax = 4096, windowBytesMax = 1024 * 1024, copiesInput = false } = options;
    this.#encrypted = encrypted;
    this.#options = options;
    this.#streamsMax = streamsMax;
    this.#nextNumber = encrypted.direction === 'outbound' ? 1 : 2;
    this.scheduler = new FrameScheduler(this.#merger, clock);
    this.#connection = {
      merger: this.#merger,
      windowBytesMax,
      send: (frame) => this.scheduler.send(frame),
      // Only the connection emits a drain event, so the scheduler's queues must not count here.
      isFull: () => encrypted.writableNeedsDrain,
      isRecent: (sinceMs) =>
        this.#roundTripMs !== undefined &&
        clock.monotonicMs() - sinceMs <= GROWTH_ROUND_TRIPS * this.#roundTripMs,
      nowMs: () => clock.monotonicMs(),
    };
    const checkedBytesOf = (bytes: Uint8Array, at: number): number => {
      const length = payloadBytesOf(bytes, at);
      if (length <= windowBytesMax) return length;
      throw new Error(`a frame of ${length} bytes exceeds every window`);
    };
    this.#input = new RecordSplitter(
      { headerBytes: HEADER_BYTES, payloadBytesOf: checkedBytesOf, copiesParts: copiesInput },
      (bytes, start, end) => this.#onFrame(decodeFrame(bytes, start, end)),
    );
    encrypted.onBytes = (bytes) => this.#receive(bytes);
  }

  /** The memory of the incomplete frame, and of the frames that wait here or in Noise. */
  get heldBytes(): number {
    return this.#wireBytes + this.scheduler.queuedBytes;
  }

  onCreateStream(): MuxedStream {
    if (this.#counts.outbound >= this.#streamsMax) {
      throw new Error(`${this.#streamsMax} streams are open`);
    }
    const number = this.#nextNumber;
    this.#nextNumber += 2;
    return this.#addStream(number, 'outbound');
  }

  /** Takes the bytes that arrived before this muxer was made. */
  onData(data: Uint8Array | Uint8ArrayList): void {
    this.#receive(data.subarray());
  }

  override async close(...options: Parameters<AbstractStreamMuxer['close']>): Promise<void> {
    if (this.status !== 'open') return;
    await super.close(...options);
    this.scheduler.send(connectionFrame(FRAME_TYPE.goAway, 0, GO_AWAY.normal));
    // libp2p closes the connection next.
    this.#merger.flush();
  }

  override abort(error: Error): void {
    if (this.status !== 'open') return;
    super.abort(error);
    this.scheduler.send(connectionFrame(FRAME_TYPE.goAway, 0, GO_AWAY.error));
  }

  get #wireBytes(): number {
    const unsentBytes = this.#encrypted.writeBufferLength;
    const overheadBytes = unsentBytes > 0 ? this.#outputBuffers * BUFFER_OVERHEAD_BYTES : 0;
    return this.#input.heldBytes + unsentBytes + overheadBytes;
  }

  #write(bytes: Uint8Array): void {
    this.#outputBuffers = this.#encrypted.writeBufferLength > 0 ? this.#outputBuffers + 1 : 1;
    try {
      this.#encrypted.send(bytes);
    } catch {
      // The connection just closed. Frames are written from microtasks and event listeners, where
      // the exception would end the process.
    }
  }

  #receive(bytes: Uint8Array): void {
    // All that these frames cause at once leaves in one message: replies, grants, answers to pings.
    try {
      this.#merger.collect(() => this.#input.push(bytes));
      if (this.#wireBytes > WIRE_BYTES_MAX) throw new Error('too much data waits');
    } catch (error) {
      this.abort(error as Error);
      this.#encrypted.abort(error as Error);
    }
  }

  #onFrame(frame: YamuxFrame): void {
    const { accepts, copiesInput } = this.#options;
    if (accepts?.(frame) === false) return;
    if (frame.stream === 0) {
      this.#onConnectionFrame(frame);
      return;
    }
    if (frame.type > FRAME_TYPE.windowUpdate) throw unexpected(frame);
    // A frame of an unknown stream is no error: it may have crossed our reset.
    const stream =
      this.#byNumber.get(frame.stream) ??
      (frame.flags & FLAG.syn ? this.#maybeAccept(frame.stream) : undefined);
    stream?.onFrame(copiesInput ? { ...frame, payload: new Uint8Array(frame.payload) } : frame);
  }

  #onConnectionFrame(frame: YamuxFrame): void {
    const { type, flags, length } = frame;
    if (type === FRAME_TYPE.ping && flags === FLAG.syn) {
      this.scheduler.send(connectionFrame(FRAME_TYPE.ping, FLAG.ack, length));
    } else if (type === FRAME_TYPE.ping && flags === FLAG.ack) {
      this.#roundTripMs = this.scheduler.answered(length) ?? this.#roundTripMs;
    } else if (type !== FRAME_TYPE.goAway) throw unexpected(frame);
    else if (length === GO_AWAY.normal) this.onTransportClosed();
    else this.abort(new Error('the peer has given up the connection'));
  }

  /** Returns the stream that the peer opens, unless the stream is refused or closed at once. */
  #maybeAccept(number: number): MuxedStream | undefined {
    if (number % 2 === this.#nextNumber % 2) throw new Error(`stream ${number} is ours to open`);
    if (this.status !== 'open' || this.#counts.inbound >= this.#streamsMax) {
      this.scheduler.send(windowUpdate(number, FLAG.rst, 0));
    } else this.onRemoteStream(this.#addStream(number, 'inbound'));
    return this.#byNumber.get(number);
  }

  #addStream(number: number, direction: MessageStreamDirection): MuxedStream {
    const stream = new MuxedStream(this.#connection, { number, direction, log: this.log });
    this.#byNumber.set(number, stream);
    this.#counts[direction]++;
    const onClose = () => {
      this.#byNumber.delete(number);
      this.#counts[direction]--;
    };
    stream.addEventListener('close', onClose, { once: true });
    return stream;
  }
}

function unexpected({ type, flags, stream }: YamuxFrame): Error {
  return new Error(`a frame of type ${type} with flags ${flags} is not valid on stream ${stream}`);
}
