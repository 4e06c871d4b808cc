/**
 * Configures yamux, and puts our layers between it and Noise:
 *
 *   yamux -> frame-scheduler.ts -> frame-merger.ts -> Noise
 *   yamux <- whole frames, without the answers to pings <- Noise
 */

import { yamux } from '@chainsafe/libp2p-yamux';
import type { MessageStream } from '@libp2p/interface';
import type { Clock } from '../lib/clock.ts';
import { BUFFER_OVERHEAD_BYTES } from './frame-decoder.ts';
import { mergeFrames } from './frame-merger.ts';
import { FrameScheduler } from './frame-scheduler.ts';
import { decorate } from './libp2p-adapters.ts';
import { spareExceptions, supplyRoundTrip } from './libp2p-internals.ts';
import {
  decodeHeader,
  frameBytesOf,
  isPingAnswer,
  type YamuxFrame,
  type YamuxHeader,
} from './yamux-frames.ts';

export type MuxerOptions = {
  /** Open streams in each direction. Default 4096. */
  readonly streamsMax?: number;
  /** Bytes in flight per stream; must fit the read buffer. Default 1 MiB. */
  readonly windowBytesMax?: number;
  /** Copies the input, since a view keeps its whole packet in memory, uncounted. Default false. */
  readonly copiesInput?: boolean;
  /** Called for each received frame; false drops it. Default: all are accepted. */
  readonly accepts?: (header: YamuxHeader) => boolean;
};

const READ_BUFFER_BYTES_MAX = 4 * 1024 * 1024;

export class Muxer {
  readonly yamux: ReturnType<ReturnType<ReturnType<typeof yamux>>['createStreamMuxer']>;
  readonly scheduler: FrameScheduler;
  readonly #encrypted: MessageStream;
  readonly #options: MuxerOptions;
  /**
   * The chunks of an incomplete frame, their total size, and the size at which parsing is tried
   * again.
   */
  #input: Uint8Array[] = [];
  #inputBytes = 0;
  #awaitedBytes = 0;
  /** The number of buffers passed to Noise since its write buffer was last empty. */
  #outputBuffers = 0;
  #roundTripMs = -1;

  constructor(encrypted: MessageStream, clock: Clock, options: MuxerOptions = {}) {
    const { streamsMax = 4096, windowBytesMax = 1024 * 1024 } = options;
    this.#encrypted = encrypted;
    this.#options = options;
    const merger = mergeFrames((bytes) => this.#write(bytes));
    this.scheduler = new FrameScheduler(merger, clock);
    spareExceptions(encrypted);
    encrypted.addEventListener('message', (event) => {
      // Yamux adds its listener after this one, so it does not see the event. `#onFrame` passes it
      // whole frames instead.
      event.stopImmediatePropagation();
      try {
        this.#receive(event.data.subarray());
      } catch (error) {
        this.yamux.abort(error as Error);
        encrypted.abort(error as Error);
      }
    });
    const send = (frame: YamuxFrame): boolean => {
      this.scheduler.send(frame);
      // Returning false makes yamux wait for a drain event, which only the connection emits. So the
      // result must reflect the connection's state, not the scheduler's queues.
      return !encrypted.writableNeedsDrain;
    };
    this.yamux = yamux({
      // The link's probes detect a dead peer, and the scheduler's pings measure the round trip.
      enableKeepAlive: false,
      maxInboundStreams: streamsMax,
      maxOutboundStreams: streamsMax,
      maxEarlyStreams: 64,
      streamOptions: {
        maxStreamWindowSize: windowBytesMax,
        maxReadBufferLength: READ_BUFFER_BYTES_MAX,
      },
    })().createStreamMuxer(decorate(encrypted, { send }));
    supplyRoundTrip(this.yamux, () => this.#roundTripMs);
  }

  /** The memory of the incomplete frame, and of the frames that wait here or in Noise. */
  get heldBytes(): number {
    const unsentBytes = this.#encrypted.writeBufferLength;
    const buffers = this.#input.length + (unsentBytes > 0 ? this.#outputBuffers : 0);
    const bytes = this.#inputBytes + this.scheduler.queuedBytes + unsentBytes;
    return bytes + buffers * BUFFER_OVERHEAD_BYTES;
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
    this.#inputBytes += bytes.byteLength;
    if (this.#inputBytes < this.#awaitedBytes) {
      this.#input.push(this.#maybeCopy(bytes));
      return;
    }
    let rest = this.#input.length === 0 ? bytes : Buffer.concat([...this.#input, bytes]);
    [this.#input, this.#inputBytes] = [[], 0];
    let size = frameBytesOf(rest);
    for (; size <= rest.byteLength; size = frameBytesOf(rest)) {
      this.#onFrame(rest.subarray(0, size));
      rest = rest.subarray(size);
    }
    if (rest.byteLength > 0) this.#input.push(this.#maybeCopy(rest));
    [this.#inputBytes, this.#awaitedBytes] = [rest.byteLength, size];
  }

  #onFrame(frame: Uint8Array): void {
    const header = decodeHeader(frame);
    if (this.#options.accepts?.(header) === false) return;
    // Answers to pings go to the scheduler, which sent the pings. Yamux would close the connection
    // on an answer to a ping that it did not send.
    if (!isPingAnswer(header)) this.yamux.onData(this.#maybeCopy(frame));
    else this.#roundTripMs = this.scheduler.answered(header.length) ?? this.#roundTripMs;
  }

  #maybeCopy(bytes: Uint8Array): Uint8Array {
    return this.#options.copiesInput ? new Uint8Array(bytes) : bytes;
  }
}
