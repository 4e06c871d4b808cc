/**
 * Applied entries whose data the log keeps on disk only. Members rarely lag so far that it is
 * needed; then it is read back, mostly from the page cache, and verified like everything read from
 * a log.
 */

import { closeSync, openSync, readSync } from 'node:fs';
import { join } from 'node:path';
import type { Entry, LogIndex, Term } from '../../../raft/types.ts';
import type { Clock } from '../../lib/clock.ts';
import { invariant } from '../../lib/invariant.ts';
import type { LeanData } from '../types.ts';
import { decodeRecord, findRecord } from './format.ts';
import { LogDamage } from './segment.ts';
import { segmentName } from './segment-file.ts';

/** The place of a record on disk. */
export type RecordLocation = {
  readonly segment: number;
  readonly salt: number;
  readonly offset: number;
  /** Length of the whole record. */
  readonly bytes: number;
};

/** Smaller data stays in memory, where it takes less room than a reference to the disk. */
const DATA_BYTES_MIN = 256;
/**
 * How long a deleted segment can still be read: entries in it may be in the middle of being sent.
 */
const RETIRED_MS = 60_000;

/** The entries in one directory of segments. */
export class StoredEntries {
  readonly #directory: string;
  readonly #clock: Clock;
  readonly #segments = new Map<number, OpenSegment>();
  /** Entries that are durable, and not applied yet. */
  readonly #waiting = new Map<LogIndex, StoredData>();

  /** @param directory directory of the log's segments. */
  constructor(directory: string, clock: Clock) {
    this.#directory = directory;
    this.#clock = clock;
  }

  /** Records that an entry is durable at `location`; an older one of its index is void. */
  add({ index, term, kind, data }: Entry, location: RecordLocation): void {
    this.#waiting.delete(index);
    if (kind !== 'data' || data.length < DATA_BYTES_MIN) return;
    const { segment, salt } = location;
    const known = this.#segments.get(segment);
    const file = known ?? new OpenSegment(join(this.#directory, segmentName(segment)), salt);
    if (known === undefined) this.#segments.set(segment, file);
    this.#waiting.set(index, new StoredData(file, term, data.length, location));
  }

  /**
   * Returns the data of an applied entry as a reference to the disk, or undefined if it should stay
   * in memory. Answers once per entry.
   */
  take({ index, term }: Pick<Entry, 'index' | 'term'>): LeanData | undefined {
    const data = this.#waiting.get(index);
    this.#waiting.delete(index);
    return data?.term === term ? data : undefined;
  }

  /** Must be called before a segment is deleted. */
  retire(segment: number): void {
    const file = this.#segments.get(segment);
    if (file === undefined) return;
    this.#segments.delete(segment);
    file.open();
    this.#clock.after(RETIRED_MS, () => file.close());
  }
}

class OpenSegment {
  readonly path: string;
  readonly salt: number;
  #descriptor: number | undefined;

  constructor(path: string, salt: number) {
    this.path = path;
    this.salt = salt;
  }

  open(): number {
    this.#descriptor ??= openSync(this.path, 'r');
    return this.#descriptor;
  }

  close(): void {
    if (this.#descriptor !== undefined) closeSync(this.#descriptor);
    this.#descriptor = undefined;
  }
}

class StoredData implements LeanData {
  readonly term: Term;
  readonly length: number;
  readonly #file: OpenSegment;
  readonly #offset: number;
  readonly #bytes: number;

  constructor(
    file: OpenSegment,
    term: Term,
    length: number,
    { offset, bytes }: Pick<RecordLocation, 'offset' | 'bytes'>,
  ) {
    this.#file = file;
    this.term = term;
    this.length = length;
    this.#offset = offset;
    this.#bytes = bytes;
  }

  bytes(): Uint8Array {
    const { path, salt } = this.#file;
    const buffer = Buffer.allocUnsafeSlow(this.#bytes);
    const read = readSync(this.#file.open(), buffer, 0, this.#bytes, this.#offset);
    const found = read === this.#bytes ? findRecord(buffer, 0, salt) : undefined;
    if (found === undefined) {
      throw new LogDamage(path, this.#offset, 'an entry that was written cannot be read back');
    }
    const record = decodeRecord(found);
    invariant(record.type === 'entry', 'an entry is where it was written', { path });
    return record.entry.data;
  }
}
