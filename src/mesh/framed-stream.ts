/**
 * A MeshStream over one libp2p stream: whole frames, batched per turn of the event loop, with
 * backpressure both ways. libp2p reports a lost connection as an ordinary close, so the stream
 * ended cleanly only if the other side announced the end and no frame is truncated.
 */

import type { Stream } from '@libp2p/interface';
import { SkeinError } from '../lib/errors.ts';
import { invariant } from '../lib/invariant.ts';
import type { MeshLimits } from './limits.ts';
import { MuxedStream } from './muxed-stream.ts';
import { BUFFER_OVERHEAD_BYTES, type RecordSplitter } from './record-splitter.ts';
import { StreamBase } from './stream-base.ts';
import { createFrameDecoder, encodeFrames, FRAME_HEADER_BYTES } from './stream-frames.ts';
import type { PeerId } from './types.ts';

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

/** Pending bytes that are sent at once, before the turn ends. */
const BATCH_BYTES_MAX = 128 * 1024;

export class FramedStream extends StreamBase {
  readonly peer: PeerId;
  readonly protocol: string;
  readonly #stream: MuxedStream;
  readonly #options: FramedStreamOptions;
  readonly #decoder: RecordSplitter;
  readonly #closed = new AbortController();

  #isWriteClosed = false;
  /** True while `#endBatch` is due at the end of the turn. */
  #isBatching = false;
  #outgoing: Uint8Array[] = [];
  #outgoingBytes = 0;
  /** Exists while a sender waits for room. */
  #room: PromiseWithResolvers<void> | undefined;

  /** The peer has announced its end; libp2p may still hold bytes from before it. */
  #isEndAnnounced = false;
  /** Guards against a pause from inside `stream.resume()`; see #resumeIfLow. */
  #resuming = false;

  constructor(stream: Stream, options: FramedStreamOptions) {
    super();
    invariant(stream instanceof MuxedStream, 'every stream comes from our muxer');
    this.peer = options.peer;
    this.protocol = options.protocol;
    this.#stream = stream;
    this.#options = options;
    this.#decoder = createFrameDecoder(
      options.receiveBytesMax ?? options.frameBytesMax,
      (frame) => {
        options.onFrame?.();
        this.inbox.push(frame);
      },
    );
    stream.addEventListener('remoteCloseWrite', () => this.#onRemoteCloseWrite());
    stream.addEventListener('end', () => this.#endReading());
    stream.addEventListener('close', (event) => this.#onClose(event.error));
    // libp2p sends its queue in its own listener and a microtask, so check after both.
    const drained = () => {
      if (this.#room !== undefined) queueMicrotask(() => this.#releaseSenders());
    };
    stream.addEventListener('drain', drained);
    stream.addEventListener('idle', drained);
    stream.onBytes = (bytes) => this.#onBytes(bytes);
    stream.addEventListener('message', ({ data }) => {
      for (const bytes of data instanceof Uint8Array ? [data] : data) this.#onBytes(bytes);
      this.#maybeEndReading();
    });
    // Events that fired before this constructor ran show only in the stream's status. A reset or a
    // lost connection also closes the remote half, so a closed remote half counts as a clean end
    // only while the stream is alive.
    const alive = stream.status === 'open' || stream.status === 'closing';
    if (alive && stream.remoteWriteStatus === 'closed') this.#onRemoteCloseWrite();
    this.#maybeEndReading();
    if (!alive) this.#onClose(undefined);
  }

  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  /** Bytes accepted by `write` that are not sent yet. */
  get unsentBytes(): number {
    return this.#outgoingBytes + this.#stream.writeBufferLength;
  }

  /** The memory that unsent and unread frames take, without libp2p's read buffer. */
  get heldBytes(): number {
    const unreadBytes = this.#unreadBytes + this.inbox.length * BUFFER_OVERHEAD_BYTES;
    return this.unsentBytes + unreadBytes + this.#decoder.heldBytes;
  }

  write(frame: Uint8Array): boolean {
    if (this.#isWriteClosed) throw this.closedError();
    this.checkSize(frame, this.#options.frameBytesMax);
    this.#options.onSend?.();
    this.#outgoing.push(frame);
    this.#outgoingBytes += frame.length + FRAME_HEADER_BYTES;
    if (this.#outgoingBytes >= BATCH_BYTES_MAX) this.#flush();
    else if (!this.#isBatching) {
      // Responses to requests that arrived in one packet are sent in one packet, together with the
      // frames of the connection's other streams.
      this.#isBatching = true;
      this.#stream.merger.addAtTurnEnd(this.#endBatch);
    }
    const { sendBytesMax } = this.#options.limits;
    const unsent = this.unsentBytes;
    if (unsent <= sendBytesMax) return this.#hasRoom;
    const text = `${unsent} bytes wait on ${this.protocol} to ${this.peer}, limit ${sendBytesMax}`;
    const error = new SkeinError('stream-closed', text);
    this.abort(error);
    throw error;
  }

  drained(): Promise<void> {
    if (this.#closed.signal.aborted) return Promise.reject(this.closedError());
    if (this.#hasRoom) return Promise.resolve();
    this.#room ??= Promise.withResolvers();
    return this.#room.promise;
  }

  async closeWrite(): Promise<void> {
    if (this.#isWriteClosed) return;
    this.#isWriteClosed = true;
    this.#flush();
    try {
      await this.#stream.close();
      // The caller may end the connection next.
      this.#stream.merger.flush();
    } catch (cause) {
      throw new SkeinError('stream-closed', `${this.protocol} to ${this.peer} broke`, { cause });
    }
  }

  abort(reason?: Error): void {
    const error = this.abortError(reason);
    this.inbox.clear();
    this.inbox.finish(error);
    this.#stream.abort(error);
    this.#onClose(error);
  }

  protected onTake(): void {
    this.#resumeIfLow();
  }

  get #hasRoom(): boolean {
    const { sendHighWaterBytes } = this.#options.limits;
    return this.unsentBytes < sendHighWaterBytes && !this.#stream.writableNeedsDrain;
  }

  get #unreadBytes(): number {
    return this.inbox.bytes + this.inbox.length * FRAME_HEADER_BYTES;
  }

  readonly #endBatch = (): void => {
    this.#isBatching = false;
    this.#flush();
  };

  #flush(): void {
    const frames = this.#outgoing;
    if (frames.length === 0) return;
    this.#outgoing = [];
    this.#outgoingBytes = 0;
    if (this.#closed.signal.aborted) return;
    try {
      encodeFrames(frames, this.#stream);
    } catch (cause) {
      this.abort(new SkeinError('stream-closed', `cannot write ${this.protocol}`, { cause }));
      return;
    }
    this.#releaseSenders();
  }

  #releaseSenders(): void {
    if (this.#room === undefined || !this.#hasRoom) return;
    this.#room.resolve();
    this.#room = undefined;
  }

  #onBytes(bytes: Uint8Array): void {
    this.#options.onTraffic?.();
    if (this.inbox.end !== undefined) return;
    try {
      this.#decoder.push(bytes);
    } catch (error) {
      this.abort(error instanceof Error ? error : new Error(String(error)));
      return;
    }
    this.#pauseIfHigh();
  }

  #pauseIfHigh(): void {
    if (this.#resuming || this.#unreadBytes < this.#options.limits.readHighWaterBytes) return;
    try {
      this.#stream.pause();
    } catch {
      // The stream is closing: nothing more arrives, so there is nothing to pause.
    }
  }

  #resumeIfLow(): void {
    if (this.#stream.readStatus !== 'paused') return;
    if (this.#unreadBytes > this.#options.limits.readHighWaterBytes / 4) return;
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
    this.#isEndAnnounced = true;
  }

  /**
   * libp2p's protocol negotiation reads ahead, and later puts the surplus back. If the peer closed
   * its half in between, libp2p has reported the end although those bytes are still to be read.
   */
  #maybeEndReading(): void {
    if (this.#stream.readableEnded && this.#stream.readBufferLength === 0) this.#endReading();
  }

  #endReading(): void {
    if (this.inbox.end !== undefined) return;
    const isClean = this.#isEndAnnounced && this.#decoder.atBoundary;
    this.inbox.finish(isClean ? 'clean' : this.closedError());
  }

  #onClose(error: Error | undefined): void {
    if (error !== undefined) {
      const closed = new SkeinError('stream-closed', `${this.protocol} to ${this.peer} was reset`, {
        cause: error,
        retryable: true,
      });
      this.inbox.finish(closed);
    } else if (this.#stream.readBufferLength === 0) {
      this.#endReading();
    }
    this.#isWriteClosed = true;
    this.#room?.reject(this.closedError());
    this.#room = undefined;
    if (!this.#closed.signal.aborted) this.#closed.abort(this.closedError());
  }
}
