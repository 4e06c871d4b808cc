/**
 * Bounds the memory of one connection's streams. Yamux's windows do not: a peer can send single bytes
 * that each take a buffer, or ask for answers that it never reads.
 */

import type { Stream } from '@libp2p/interface';
import { SkeinError } from '../../lib/errors.ts';
import type { FramedStream } from '../framed-stream.ts';
import { BUFFER_OVERHEAD_BYTES } from '../record-splitter.ts';
import { FRAME_TYPE, type YamuxFrame } from '../yamux-frames.ts';

/**
 * `buffers` counts the frames in libp2p's read buffer, because libp2p reports only that buffer's
 * size in bytes.
 */
type Held = { readonly framed: FramedStream; readonly stream: Stream; buffers: number };

export class HeldMemory {
  readonly #bytesMax: number;
  /** By `Stream.id`, which is yamux's number of the stream. */
  readonly #streams = new Map<string, Held>();

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Counts a stream until it closes. */
  add(framed: FramedStream, stream: Stream): void {
    if (framed.closed.aborted) return;
    const held = { framed, stream, buffers: 0 };
    this.#streams.set(stream.id, held);
    stream.addEventListener('close', () => this.#streams.delete(stream.id));
  }

  /** Counts a frame before its stream gets it. */
  count({ type, stream, length }: YamuxFrame): void {
    const held = this.#streams.get(String(stream));
    if (held === undefined || type !== FRAME_TYPE.data || length === 0) return;
    held.buffers = held.stream.readBufferLength > 0 ? held.buffers + 1 : 1;
  }

  /** Resets the fullest stream if all together hold too much. */
  maybeShed(): void {
    let totalBytes = 0;
    let mostBytes = 0;
    let fullest: FramedStream | undefined;
    for (const { framed, stream, buffers } of this.#streams.values()) {
      const unread = stream.readBufferLength;
      const bytes = framed.heldBytes + (unread > 0 ? unread + buffers * BUFFER_OVERHEAD_BYTES : 0);
      totalBytes += bytes;
      if (bytes > mostBytes) [mostBytes, fullest] = [bytes, framed];
    }
    if (fullest === undefined || totalBytes <= this.#bytesMax) return;
    const text = `the streams with ${fullest.peer} hold more than ${this.#bytesMax} unread bytes`;
    fullest.abort(new SkeinError('stream-closed', text, { retryable: true }));
  }
}
