/**
 * One open segment of the write-ahead log: a preallocated file of zeros, so that a write changes no
 * metadata.
 */

import { constants } from 'node:fs';
import { type FileHandle, open, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { sleep } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import { syncDirectory } from '../../lib/private-file.ts';
import { encodeSegmentHeader, SEGMENT_HEADER_BYTES, type SegmentHeader } from './format.ts';

/** Zeros written at a time while a spare segment is prepared, between pauses. */
const ZEROS = Buffer.alloc(128 * 1024);
const PIECE_PAUSE_MS = 4;
/**
 * A write returns when it is durable. That is one trip to libuv's pool, where a write and an
 * fdatasync are two.
 */
const SYNCED_WRITES = constants.O_RDWR | constants.O_DSYNC;
const SEGMENT_NAME = /^(\d{12})\.wal$/;

/** File name of a prepared segment that has no number yet. */
export const SPARE_NAME = 'spare.tmp';

/** `000000000007.wal`. */
export function segmentName(segment: number): string {
  return `${String(segment).padStart(12, '0')}.wal`;
}

/** Returns the number in a segment's file name, or undefined for other files. */
export function segmentNumber(name: string): number | undefined {
  const match = SEGMENT_NAME.exec(name);
  return match === null ? undefined : Number(match[1]);
}

/** A segment open for appending. Positions are byte offsets in the file. */
export class SegmentFile {
  readonly header: SegmentHeader;
  readonly #handle: FileHandle;
  /** Offset of the next record. */
  position: number;
  /**
   * Smallest index of any entry in this segment, even a replaced one; undefined without entries.
   */
  firstIndex: number | undefined;
  /**
   * The last index of the log after this segment's records. Entries in the segment with a higher
   * index have been truncated.
   */
  lastIndex = 0;

  private constructor(handle: FileHandle, header: SegmentHeader, position: number) {
    this.#handle = handle;
    this.header = header;
    this.position = position;
  }

  /**
   * Prepares a zeroed file under the spare name. Written and synced in small pieces with pauses
   * between, because the log's own syncs queue behind them at the disk. `hurry` fires when the log
   * is waiting for this file; the rest is then written without pauses and synced once.
   */
  static async prepare(
    directory: string,
    bytes: number,
    { clock, hurry }: { readonly clock: Clock; readonly hurry: AbortSignal },
  ): Promise<FileHandle> {
    const path = join(directory, SPARE_NAME);
    const handle = await open(path, 'w+', 0o600);
    try {
      for (let done = 0; done < bytes; done += ZEROS.length) {
        await writeZeros(handle, done, Math.min(ZEROS.length, bytes - done));
        if (hurry.aborted) continue;
        await handle.datasync();
        await sleep(PIECE_PAUSE_MS, clock, hurry).catch(() => {});
      }
      await handle.sync();
    } finally {
      await handle.close();
    }
    return open(path, SYNCED_WRITES);
  }

  /** Writes the header of a prepared file, and renames the file to its segment name. */
  static async activate(
    directory: string,
    prepared: FileHandle,
    header: SegmentHeader,
  ): Promise<SegmentFile> {
    await prepared.write(encodeSegmentHeader(header), 0, SEGMENT_HEADER_BYTES, 0);
    const path = join(directory, segmentName(header.segment));
    await rename(join(directory, SPARE_NAME), path);
    await syncDirectory(directory);
    return new SegmentFile(prepared, header, SEGMENT_HEADER_BYTES);
  }

  /**
   * Continues an existing segment at `position`. With `torn` everything after it is zeroed first:
   * otherwise it could be read as records once new ones precede it.
   */
  static async resume(options: {
    readonly path: string;
    readonly header: SegmentHeader;
    readonly position: number;
    readonly size: number;
    readonly torn: boolean;
    readonly firstIndex: number | undefined;
    readonly lastIndex: number;
  }): Promise<SegmentFile> {
    const { path, header, position, size, torn } = options;
    const repaired = await open(path, 'r+');
    try {
      if (torn) await writeZeros(repaired, position, size - position);
      // The previous process may have been killed before its sync. We would read its writes from
      // the page cache and acknowledge them, and a power failure would then lose them. So sync
      // everything that was read before acknowledging it.
      await repaired.sync();
    } finally {
      await repaired.close();
    }
    const segment = new SegmentFile(await open(path, SYNCED_WRITES), header, position);
    segment.firstIndex = options.firstIndex;
    segment.lastIndex = options.lastIndex;
    return segment;
  }

  /** Appends bytes; resolves when they are durable. */
  async write(bytes: Buffer): Promise<void> {
    for (let done = 0; done < bytes.length; ) {
      const at = this.position + done;
      const { bytesWritten } = await this.#handle.write(bytes, done, bytes.length - done, at);
      done += bytesWritten;
    }
    this.position += bytes.length;
  }

  close(): Promise<void> {
    return this.#handle.close();
  }
}

async function writeZeros(handle: FileHandle, from: number, length: number): Promise<void> {
  for (let done = 0; done < length; ) {
    const size = Math.min(ZEROS.length, length - done);
    const { bytesWritten } = await handle.write(ZEROS, 0, size, from + done);
    done += bytesWritten;
  }
}
