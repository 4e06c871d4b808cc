/** Counts the entries and bytes of a tar archive while it is streamed. Pure. */

import { SkeinError } from '../../../lib/errors.ts';

const BLOCK_BYTES = 512;
const SIZE_FIELD = [124, 136] as const;
const TYPE_OFFSET = 156;
/** Header types that only describe the following entry: pax records, and GNU's long names. */
const PREAMBLES = 'xgLK';
const PAX_BYTES_MAX = 16 * 1024 * 1024;

export class TarCounter {
  /** The number of entries so far, not counting the root `./`. */
  entries = 0;
  /** The size of the files as stored in the archive: holes and repeated hard links add nothing. */
  bytes = 0;
  /** The block that ends an archive has been seen. */
  hasEnded = false;

  #expected: 'header' | 'pax' | 'content' = 'header';
  #missingBytes = BLOCK_BYTES;
  #pieces: Uint8Array[] = [];
  /** The size of the next entry, if it is too large for its header. */
  #paxSize: number | undefined;

  /** Consumes the next chunk, of any size. Throws data-damaged if the data is not a tar archive. */
  add(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length && !this.hasEnded; ) {
      const piece = chunk.subarray(at, at + this.#missingBytes);
      if (this.#expected !== 'content') this.#pieces.push(piece);
      at += piece.length;
      this.#missingBytes -= piece.length;
      if (this.#missingBytes === 0) this.#take(Buffer.concat(this.#pieces.splice(0)));
    }
  }

  #take(blocks: Buffer): void {
    const taken = this.#expected;
    [this.#expected, this.#missingBytes] = ['header', BLOCK_BYTES];
    if (taken === 'pax') this.#paxSize = sizeInPax(blocks.toString('latin1'));
    if (taken === 'header') this.#takeHeader(blocks);
  }

  #takeHeader(header: Buffer): void {
    this.hasEnded = header.every((byte) => byte === 0);
    if (this.hasEnded) return;
    const type = header.toString('latin1', TYPE_OFFSET, TYPE_OFFSET + 1);
    const size = this.#paxSize ?? numberIn(header.subarray(...SIZE_FIELD));
    this.#paxSize = undefined;
    if (!(size >= 0) || (type === 'x' && size > PAX_BYTES_MAX)) {
      throw new SkeinError('data-damaged', 'its archive is malformed');
    }
    if (!PREAMBLES.includes(type) && header.toString('latin1', 0, 3) !== './\0') {
      this.entries++;
      this.bytes += size;
    }
    if (size === 0) return;
    this.#expected = type === 'x' ? 'pax' : 'content';
    this.#missingBytes = Math.ceil(size / BLOCK_BYTES) * BLOCK_BYTES;
  }
}

/** Yields `archive`, and throws data-damaged if that stops before its end. */
export async function* wholeArchive(
  archive: AsyncIterable<Uint8Array>,
  counter = new TarCounter(),
): AsyncGenerator<Uint8Array> {
  for await (const chunk of archive) {
    counter.add(chunk);
    yield chunk;
  }
  if (!counter.hasEnded) throw new SkeinError('data-damaged', 'its archive is cut short');
}

/** Octal digits, or binary if the first bit is set. */
function numberIn(field: Buffer): number {
  if (field.readUInt8(0) & 0x80) return Number(field.readBigUInt64BE(field.length - 8));
  return Number.parseInt(field.toString('latin1'), 8);
}

/** A record is `<its length> <key>=<value>\n`, and a value may have line breaks. */
function sizeInPax(records: string): number | undefined {
  for (let rest = records; ; ) {
    const [, length, size] = /^([1-9]\d*) (?:size=(\d+)\n)?/.exec(rest) ?? [];
    if (length === undefined) return undefined;
    if (size !== undefined) return Number(size);
    rest = rest.slice(Number(length));
  }
}
