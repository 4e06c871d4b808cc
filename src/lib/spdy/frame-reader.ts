/** Splits the bytes of a SPDY connection into frames. */

import { SkeinError } from '../errors.ts';
import { FRAME_HEAD_BYTES, type FrameHead, readHead } from './frames.ts';

export interface FrameSink {
  /** A piece of a data frame's payload. The reader waits for the promise. */
  receiveData(streamId: number, data: Buffer, fin: boolean): Promise<void>;
  /** A whole control frame. Rejects when the protocol is broken. */
  receiveControl(head: FrameHead & { kind: 'control' }, body: Buffer): Promise<void>;
}

const CONTROL_BYTES_MAX = 64 * 1024;

/** Data is passed on as it arrives, control frames whole. */
export class FrameReader {
  readonly #sink: FrameSink;
  #held: Buffer = Buffer.alloc(0);
  /** The data frame being received, and its remaining bytes. */
  #data: { streamId: number; fin: boolean; rest: number } | undefined;

  constructor(sink: FrameSink) {
    this.#sink = sink;
  }

  async read(chunk: Buffer): Promise<void> {
    let bytes = this.#held.length === 0 ? chunk : Buffer.concat([this.#held, chunk]);
    for (;;) {
      if (this.#data !== undefined) {
        bytes = await this.#readData(this.#data, bytes);
        if (this.#data !== undefined) break;
      }
      if (bytes.length < FRAME_HEAD_BYTES) break;
      const head = readHead(bytes);
      if (head.kind === 'data') {
        this.#data = { streamId: head.streamId, fin: head.fin, rest: head.length };
        bytes = bytes.subarray(FRAME_HEAD_BYTES);
        continue;
      }
      if (head.version !== 3) throw new SkeinError('stream-closed', 'SPDY: not version 3');
      if (head.length > CONTROL_BYTES_MAX) {
        throw new SkeinError('frame-too-large', `SPDY: a control frame of ${head.length} bytes`);
      }
      const end = FRAME_HEAD_BYTES + head.length;
      if (bytes.length < end) break;
      await this.#sink.receiveControl(head, bytes.subarray(FRAME_HEAD_BYTES, end));
      bytes = bytes.subarray(end);
    }
    this.#held = bytes;
  }

  async #readData(
    data: { streamId: number; fin: boolean; rest: number },
    bytes: Buffer,
  ): Promise<Buffer> {
    if (bytes.length === 0 && data.rest > 0) return bytes;
    const piece = bytes.subarray(0, data.rest);
    data.rest -= piece.length;
    const last = data.rest === 0;
    if (last) this.#data = undefined;
    await this.#sink.receiveData(data.streamId, piece, data.fin && last);
    return bytes.subarray(piece.length);
  }
}
