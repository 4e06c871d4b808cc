/**
 * A MeshStream over one libp2p stream: whole frames, batched per turn of the event loop, with
 * backpressure both ways. libp2p reports a lost connection as an ordinary close, so the stream
 * ended cleanly only if the other side announced the end and no frame is truncated.
 */

import type { Stream } from '@libp2p/interface';
import { Uint8ArrayList } from 'uint8arraylist';
import { SkeinError } from '../lib/errors.ts';
import { atTurnEnd } from '../lib/event-loop/turn-end.ts';
import { BUFFER_OVERHEAD_BYTES, FRAME_HEADER_BYTES, FrameDecoder } from './frame-decoder.ts';
import type { MeshLimits } from './limits.ts';
import type { MeshStream, PeerId } from './types.ts';

export type FramedStreamOptions = {
  readonly peer: PeerId;
  readonly protocol: string;
  readonly frameBytesMax: number;
  /** Largest frame the other side may send. Default `frameBytesMax`. */
  readonly receiveBytesMax?: number;
  readonly limits: MeshLimits;
  /** Called when bytes arrive: they show that the peer is alive. */
  readonly onTraffic?: () => void;
  /** Called when a frame is complete. */
  readonly onFrame?: () => void;
  /** Called when a frame is queued. */
  readonly onSend?: () => void;
};

/** Frames up to this size are copied into one write; larger ones are passed by reference. */
const COALESCED_FRAME_BYTES = 16 * 1024;

/** Pending bytes that are sent at once, before the turn ends. */
const BATCH_BYTES_MAX = 128 * 1024;

const TAKEN: Promise<void> = Promise.resolve();

type Reader = {
  readonly resolve: (result: IteratorResult<Uint8Array, undefined>) => void;
  readonly reject: (error: Error) => void;
};
type Waiter = { readonly resolve: () => void; readonly reject: (error: Error) => void };

/**
 * The read half. Frames that are buffered here are delivered in every state, before the end.
 *
 *   open --the peer closes its half--> draining --libp2p has no more bytes--> ended
 *     \------- reset, lost connection, truncated frame --------> broken
 */
type ReadState = { readonly kind: 'open' | 'draining'; reader: Reader | undefined } | ReadEnd;
type ReadEnd = { readonly kind: 'ended' } | { readonly kind: 'broken'; readonly error: SkeinError };

/** The write half; while `batching`, a flush is scheduled for the end of the turn. */
type WriteState = 'idle' | 'batching' | 'closed';

export class FramedStream implements MeshStream {
  readonly peer: PeerId;
  readonly protocol: string;
  readonly frames: AsyncIterable<Uint8Array>;
  readonly #stream: Stream;
  readonly #options: FramedStreamOptions;
  readonly #decoder: FrameDecoder;
  readonly #closed = new AbortController();

  #write: WriteState = 'idle';
  #outgoing: Uint8Array[] = [];
  #outgoingBytes = 0;
  #sendWaiters: Waiter[] = [];

  #read: ReadState = { kind: 'open', reader: undefined };
  #received: Uint8Array[] = [];
  #receivedHead = 0;
  #receivedBytes = 0;
  /** Guards against a pause from inside `stream.resume()`; see #resumeIfLow. */
  #resuming = false;

  constructor(stream: Stream, options: FramedStreamOptions) {
    this.peer = options.peer;
    this.protocol = options.protocol;
    this.#stream = stream;
    this.#options = options;
    this.#decoder = new FrameDecoder(options.receiveBytesMax ?? options.frameBytesMax);
    this.frames = { [Symbol.asyncIterator]: () => ({ next: () => this.#next() }) };
    stream.addEventListener('remoteCloseWrite', () => this.#onRemoteCloseWrite());
    stream.addEventListener('end', () => this.#endReading());
    stream.addEventListener('close', (event) => this.#onClose(event.error));
    // libp2p sends its queue in its own listener and a microtask, so check after both.
    const drained = () => {
      if (this.#sendWaiters.length > 0) queueMicrotask(() => this.#releaseSenders());
    };
    stream.addEventListener('drain', drained);
    stream.addEventListener('idle', drained);
    stream.addEventListener('message', (event) => this.#onBytes(event.data));
    // Events that fired before this constructor ran show only in the stream's status. A reset or a
    // lost connection also closes the remote half, so a closed remote half counts as a clean end
    // only while the stream is alive.
    const alive = stream.status === 'open' || stream.status === 'closing';
    if (alive && stream.remoteWriteStatus === 'closed') this.#onRemoteCloseWrite();
    if (stream.readableEnded) this.#endReading();
    if (!alive) this.#onClose(undefined);
  }

  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  /** Bytes accepted by `send` that are not sent yet. */
  get unsentBytes(): number {
    return this.#outgoingBytes + this.#stream.writeBufferLength;
  }

  /** The memory that unsent and unread frames take, without libp2p's read buffer. */
  get heldBytes(): number {
    const overhead = (this.#received.length - this.#receivedHead) * BUFFER_OVERHEAD_BYTES;
    return this.unsentBytes + this.#receivedBytes + overhead + this.#decoder.heldBytes;
  }

  send(frame: Uint8Array): Promise<void> {
    if (this.#write === 'closed' || this.#closed.signal.aborted)
      return Promise.reject(this.#closedError());
    if (frame.byteLength > this.#options.frameBytesMax) {
      return Promise.reject(
        new SkeinError(
          'frame-too-large',
          `a frame of ${frame.byteLength} bytes exceeds the limit of ${this.#options.frameBytesMax} of ${this.protocol}`,
        ),
      );
    }
    this.#options.onSend?.();
    this.#outgoing.push(frame);
    this.#outgoingBytes += frame.byteLength + FRAME_HEADER_BYTES;
    if (this.#outgoingBytes >= BATCH_BYTES_MAX) this.#flush();
    else if (this.#write === 'idle') {
      this.#write = 'batching';
      // Responses to requests that arrived in one packet are sent in one packet.
      atTurnEnd(() => this.#flush());
    }
    const { sendHighWaterBytes, sendBytesMax } = this.#options.limits;
    const unsent = this.unsentBytes;
    if (unsent > sendBytesMax) {
      const error = new SkeinError(
        'stream-closed',
        `${unsent} bytes wait on ${this.protocol} to ${this.peer}, limit ${sendBytesMax}`,
      );
      this.abort(error);
      return Promise.reject(error);
    }
    if (unsent < sendHighWaterBytes && !this.#stream.writableNeedsDrain) return TAKEN;
    return new Promise((resolve, reject) => this.#sendWaiters.push({ resolve, reject }));
  }

  async closeWrite(): Promise<void> {
    if (this.#write === 'closed') return;
    this.#write = 'closed';
    this.#flush();
    try {
      await this.#stream.close();
    } catch (cause) {
      throw new SkeinError('stream-closed', `${this.protocol} to ${this.peer} broke`, { cause });
    }
  }

  abort(reason?: Error): void {
    const error =
      reason instanceof SkeinError
        ? reason
        : new SkeinError('stream-closed', reason?.message ?? `${this.protocol} was aborted`, {
            cause: reason,
          });
    this.#finish({ kind: 'broken', error });
    this.#dropReceived();
    this.#stream.abort(error);
    this.#onClose(error);
  }

  #flush(): void {
    if (this.#write === 'batching') this.#write = 'idle';
    const frames = this.#outgoing;
    if (frames.length === 0) return;
    this.#outgoing = [];
    this.#outgoingBytes = 0;
    if (this.#closed.signal.aborted) return;
    try {
      this.#stream.send(assemble(frames));
    } catch (cause) {
      this.abort(new SkeinError('stream-closed', `cannot write ${this.protocol}`, { cause }));
      return;
    }
    this.#releaseSenders();
  }

  #releaseSenders(): void {
    if (this.#sendWaiters.length === 0) return;
    if (this.#stream.writableNeedsDrain) return;
    if (this.unsentBytes >= this.#options.limits.sendHighWaterBytes) return;
    const waiters = this.#sendWaiters;
    this.#sendWaiters = [];
    for (const waiter of waiters) waiter.resolve();
  }

  #onBytes(bytes: Uint8Array | Uint8ArrayList<ArrayBufferLike>): void {
    this.#options.onTraffic?.();
    if (isEnd(this.#read)) return;
    try {
      const chunks = bytes instanceof Uint8Array ? [bytes] : bytes;
      for (const chunk of chunks) this.#decoder.push(chunk, (frame) => this.#onFrame(frame));
    } catch (error) {
      this.abort(error instanceof Error ? error : new Error(String(error)));
      return;
    }
    this.#pauseIfHigh();
  }

  #onFrame(frame: Uint8Array): void {
    this.#options.onFrame?.();
    const read = this.#read;
    if (!isEnd(read) && read.reader !== undefined) {
      read.reader.resolve({ done: false, value: frame });
      read.reader = undefined;
      return;
    }
    this.#received.push(frame);
    this.#receivedBytes += frame.byteLength + FRAME_HEADER_BYTES;
  }

  #next(): Promise<IteratorResult<Uint8Array, undefined>> {
    const frame = this.#received[this.#receivedHead];
    if (frame !== undefined) {
      this.#receivedHead++;
      this.#receivedBytes -= frame.byteLength + FRAME_HEADER_BYTES;
      if (this.#receivedHead === this.#received.length) {
        this.#received = [];
        this.#receivedHead = 0;
      } else if (this.#receivedHead > 1024) {
        this.#received = this.#received.slice(this.#receivedHead);
        this.#receivedHead = 0;
      }
      this.#resumeIfLow();
      return Promise.resolve({ done: false, value: frame });
    }
    const read = this.#read;
    if (read.kind === 'broken') return Promise.reject(read.error);
    if (read.kind === 'ended') return Promise.resolve({ done: true, value: undefined });
    if (read.reader !== undefined) {
      return Promise.reject(new Error('frames of a stream are read by one reader at a time'));
    }
    return new Promise((resolve, reject) => {
      read.reader = { resolve, reject };
      this.#resumeIfLow();
    });
  }

  #pauseIfHigh(): void {
    if (this.#resuming || this.#receivedBytes < this.#options.limits.readHighWaterBytes) return;
    try {
      this.#stream.pause();
    } catch {
      // The stream is closing: nothing more arrives, so there is nothing to pause.
    }
  }

  #resumeIfLow(): void {
    if (this.#stream.readStatus !== 'paused') return;
    if (this.#receivedBytes > this.#options.limits.readHighWaterBytes / 4) return;
    // `resume` delivers libp2p's buffered bytes, and then reopens the window even if `pause` was
    // called during that delivery. After such a pause the window would stay open while nobody
    // reads, until the buffer overflows and the stream is reset. So pausing is put off until
    // `resume` has returned.
    this.#resuming = true;
    try {
      this.#stream.resume();
    } catch {
      // The stream is closing; its buffered bytes were delivered before the window update failed.
    }
    this.#resuming = false;
    this.#pauseIfHigh();
    if (this.#closed.signal.aborted) this.#endReading();
  }

  #onRemoteCloseWrite(): void {
    if (this.#read.kind === 'open') this.#read = { kind: 'draining', reader: this.#read.reader };
  }

  #endReading(): void {
    if (isEnd(this.#read)) return;
    if (this.#read.kind === 'draining' && this.#decoder.atBoundary) this.#finish({ kind: 'ended' });
    else this.#finish({ kind: 'broken', error: this.#closedError() });
  }

  #onClose(error: Error | undefined): void {
    if (error !== undefined) {
      const closed = new SkeinError('stream-closed', `${this.protocol} to ${this.peer} was reset`, {
        cause: error,
        retryable: true,
      });
      this.#finish({ kind: 'broken', error: closed });
    } else if (this.#stream.readBufferLength === 0) {
      this.#endReading();
    }
    const waiters = this.#sendWaiters;
    this.#sendWaiters = [];
    for (const waiter of waiters) waiter.reject(this.#closedError());
    if (!this.#closed.signal.aborted) this.#closed.abort(this.#closedError());
  }

  /** Sets the end of the frames, once; complete frames are still delivered before it. */
  #finish(end: ReadEnd): void {
    if (isEnd(this.#read)) return;
    const { reader } = this.#read;
    this.#read = end;
    if (end.kind === 'broken') reader?.reject(end.error);
    else reader?.resolve({ done: true, value: undefined });
  }

  #dropReceived(): void {
    this.#received = [];
    this.#receivedHead = 0;
    this.#receivedBytes = 0;
  }

  #closedError(): SkeinError {
    if (this.#read.kind === 'broken') return this.#read.error;
    return new SkeinError('stream-closed', `${this.protocol} to ${this.peer} is closed`, {
      retryable: true,
    });
  }
}

function isEnd(read: ReadState): read is ReadEnd {
  return read.kind === 'ended' || read.kind === 'broken';
}

/**
 * Encodes frames with their length prefixes: small ones copied together, large ones by reference.
 */
function assemble(frames: readonly Uint8Array[]): Uint8Array | Uint8ArrayList<ArrayBufferLike> {
  const parts: Uint8Array[] = [];
  let index = 0;
  while (index < frames.length) {
    let end = index;
    let bytes = 0;
    while (end < frames.length) {
      const length = frames[end]?.byteLength ?? 0;
      bytes += FRAME_HEADER_BYTES;
      end++;
      if (length > COALESCED_FRAME_BYTES) break;
      bytes += length;
    }
    const block = Buffer.allocUnsafe(bytes);
    let offset = 0;
    let large: Uint8Array | undefined;
    for (; index < end; index++) {
      const frame = frames[index];
      if (frame === undefined) continue;
      offset = block.writeUInt32BE(frame.byteLength, offset);
      if (frame.byteLength > COALESCED_FRAME_BYTES) large = frame;
      else {
        block.set(frame, offset);
        offset += frame.byteLength;
      }
    }
    parts.push(block);
    if (large !== undefined) parts.push(large);
  }
  const only = parts[0];
  return parts.length === 1 && only !== undefined ? only : new Uint8ArrayList(...parts);
}
