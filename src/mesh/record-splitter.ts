/**
 * Splits a byte stream into records, each a header of fixed size and a payload whose length the
 * header states. Noise's messages, yamux's frames and a stream's frames are such records. A record
 * within one chunk is not copied, and any other is copied once, however it was split.
 */

export type RecordFormat = {
  readonly headerBytes: number;
  /** Returns the payload's length from the header at `at`. Throws to refuse the record. */
  payloadBytesOf(bytes: Uint8Array, at: number): number;
  /** Copies the parts of an incomplete record, as a view keeps its whole chunk. Default false. */
  readonly copiesParts?: boolean;
};

/** Gets the record from `start` to `end` of `bytes`, with its header. */
export type OnRecord = (bytes: Uint8Array, start: number, end: number) => void;

/** About the memory that a buffer takes besides its bytes. */
export const BUFFER_OVERHEAD_BYTES = 200;

export class RecordSplitter {
  readonly #format: RecordFormat;
  readonly #onRecord: OnRecord;
  /** The parts of the incomplete record, and their total size. */
  #parts: Uint8Array[] = [];
  #partsBytes = 0;
  /** The size of the incomplete record, or of a header while its header is incomplete. */
  #awaitedBytes = 0;

  constructor(format: RecordFormat, onRecord: OnRecord) {
    this.#format = format;
    this.#onRecord = onRecord;
  }

  /** True between two records: the byte stream may end here. */
  get atBoundary(): boolean {
    return this.#partsBytes === 0;
  }

  /** The memory that the incomplete record takes. */
  get heldBytes(): number {
    return this.#partsBytes + this.#parts.length * BUFFER_OVERHEAD_BYTES;
  }

  /** Takes received bytes, and passes on each record that they complete. */
  push(chunk: Uint8Array): void {
    const format = this.#format;
    const { length } = chunk;
    let at = this.#partsBytes > 0 ? this.#continueRecord(chunk) : 0;
    while (at < length) {
      let size = format.headerBytes;
      if (at + size <= length) size += format.payloadBytesOf(chunk, at);
      if (at + size > length) {
        this.#awaitedBytes = size;
        this.#keep(chunk.subarray(at));
        return;
      }
      this.#onRecord(chunk, at, at + size);
      at += size;
    }
  }

  /** Adds the first bytes of `chunk` to the incomplete record, and returns how many it took. */
  #continueRecord(chunk: Uint8Array): number {
    let at = 0;
    while (this.#partsBytes > 0 && at < chunk.length) {
      const part = chunk.subarray(at, at + this.#awaitedBytes - this.#partsBytes);
      at += part.length;
      this.#keep(part);
      if (this.#partsBytes < this.#awaitedBytes) break;
      const joined = this.#takeParts();
      this.#awaitedBytes = this.#format.headerBytes + this.#format.payloadBytesOf(joined, 0);
      if (joined.length < this.#awaitedBytes) this.#keep(joined);
      else this.#onRecord(joined, 0, joined.length);
    }
    return at;
  }

  #keep(part: Uint8Array): void {
    this.#parts.push(this.#format.copiesParts ? new Uint8Array(part) : part);
    this.#partsBytes += part.length;
  }

  #takeParts(): Uint8Array {
    // Not from Buffer's pool, whose whole slab a kept record would hold in memory.
    const joined = Buffer.allocUnsafeSlow(this.#partsBytes);
    let at = 0;
    for (const part of this.#parts) {
      joined.set(part, at);
      at += part.length;
    }
    this.#parts = [];
    this.#partsBytes = 0;
    return joined;
  }
}
