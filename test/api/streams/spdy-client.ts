/** The client's side of SPDY/3.1, frame by frame. */

import type { Duplex } from 'node:stream';
import { constants, createDeflate } from 'node:zlib';
import { CONTROL, FRAME_HEAD_BYTES, readHead } from '../../../src/lib/spdy/frames.ts';
import { SPDY_DICTIONARY } from '../../../src/lib/spdy/headers.ts';

export class SpdyClient {
  readonly #deflate = createDeflate({ dictionary: SPDY_DICTIONARY, flush: constants.Z_SYNC_FLUSH });
  readonly end: Duplex;
  readonly frames: { head: ReturnType<typeof readHead>; body: Buffer }[] = [];
  #held = Buffer.alloc(0);

  constructor(end: Duplex) {
    this.end = end;
    end.on('error', () => undefined);
    end.on('data', (chunk: Buffer) => {
      this.#held = Buffer.concat([this.#held, chunk]);
      for (;;) {
        if (this.#held.length < FRAME_HEAD_BYTES) return;
        const head = readHead(this.#held);
        if (this.#held.length < FRAME_HEAD_BYTES + head.length) return;
        const body = this.#held.subarray(FRAME_HEAD_BYTES, FRAME_HEAD_BYTES + head.length);
        this.frames.push({ head, body });
        this.#held = this.#held.subarray(FRAME_HEAD_BYTES + head.length);
      }
    });
  }

  async synStream(id: number, headers: Record<string, string>, fin = false): Promise<Buffer> {
    const entries = Object.entries(headers);
    const word = (value: number) => {
      const bytes = Buffer.alloc(4);
      bytes.writeUInt32BE(value);
      return bytes;
    };
    const pairs = entries.flat().flatMap((text) => [word(text.length), Buffer.from(text)]);
    const block = await new Promise<Buffer>((resolve) => {
      this.#deflate.write(Buffer.concat([word(entries.length), ...pairs]), () =>
        resolve(this.#deflate.read() as Buffer),
      );
    });
    const frame = Buffer.concat([Buffer.alloc(18), block]);
    frame.writeUInt16BE(0x8003, 0);
    frame.writeUInt16BE(CONTROL.synStream, 2);
    frame.writeUInt32BE((fin ? 0x0100_0000 : 0) | (10 + block.length), 4);
    frame.writeUInt32BE(id, 8);
    return frame;
  }
}
