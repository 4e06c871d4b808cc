/**
 * The write-ahead log: append-only segments with group commit, one synced write for everything
 * queued while the last one ran. A failed write or sync is final: the content of the disk is
 * unknown after it, so there are no retries.
 */

import { randomInt } from 'node:crypto';
import { type FileHandle, readdir, readFile, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import type { HardState, LogIndex } from '../../../raft/types.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';
import { syncDirectory } from '../../lib/private-file.ts';
import type { LogBatch } from '../storage.ts';
import {
  encodeRecord,
  recordBytes,
  SEGMENT_HEADER_BYTES,
  type SegmentHeader,
  type WalRecord,
} from './format.ts';
import type { LogReplay } from './log-replay.ts';
import { type LogIdentity, refuseGap, type ScannedSegment, scanSegment } from './segment.ts';
import { SegmentFile, SPARE_NAME, segmentName, segmentNumber } from './segment-file.ts';
import type { StoredEntries } from './stored-entries.ts';

export type WriteAheadLogOptions = LogIdentity & {
  readonly directory: string;
  /** Default: the system clock. */
  readonly clock?: Clock;
  /** Size of a preallocated segment. Default 16 MiB. */
  readonly segmentBytes?: number;
  /** Most record bytes in one write. Default 4 MiB; a larger batch goes alone. */
  readonly groupBytesMax?: number;
  /** Called after each group commit: batches, bytes, and how long the write and sync took. */
  readonly onCommit?: (group: { batches: number; bytes: number; ms: number }) => void;
  /**
   * Called with the location of each entry, and before a segment is deleted. Default: applied
   * entries stay in memory.
   */
  readonly stored?: Pick<StoredEntries, 'add' | 'retire'>;
};

type Waiting = {
  readonly records: readonly WalRecord[];
  readonly bytes: number;
  readonly resolve: () => void;
  readonly reject: (error: SkeinError) => void;
};
type ClosedSegment = {
  readonly segment: number;
  readonly firstIndex: number | undefined;
  /** No entry of this segment that is still part of the log has a higher index. */
  lastIndex: number;
};

type Phase =
  | { readonly kind: 'idle' }
  /** `queue` holds the batches for the next group commits; `done` resolves after the last. */
  | { readonly kind: 'flushing'; readonly queue: Waiting[]; readonly done: Promise<void> }
  /** Final: every append is rejected with `error`. */
  | { readonly kind: 'failed' | 'closed'; readonly error: SkeinError };

/** The next segment, preallocated in the background. `hurry` is aborted when a write waits for it. */
type Spare = { readonly file: Promise<FileHandle>; readonly hurry: AbortController };

/** An open log. */
export class WriteAheadLog {
  readonly #options: Required<Omit<WriteAheadLogOptions, 'onCommit' | 'stored'>>;
  readonly #stored: WriteAheadLogOptions['stored'];
  readonly #onCommit: WriteAheadLogOptions['onCommit'];
  /** Full segments, oldest first. */
  readonly #closed: ClosedSegment[] = [];
  readonly #smallGroups = Buffer.alloc(32 * 1024);
  #current: SegmentFile | undefined;
  #spare: Spare | undefined;
  #sequence = 1;
  #hardState: HardState | undefined;
  /** The segment with the newest durable hard state. */
  #hardStateSegment: number | undefined;
  #phase: Phase = { kind: 'idle' };
  /** The next write begins a new segment if the current one holds an entry up to this index. */
  #rollUpTo = 0;

  private constructor(options: WriteAheadLogOptions) {
    const segmentBytes = 16 * 1024 * 1024;
    const groupBytesMax = 4 * 1024 * 1024;
    this.#options = { clock: systemClock, segmentBytes, groupBytesMax, ...options };
    this.#onCommit = options.onCommit;
    this.#stored = options.stored;
  }

  /**
   * Reads the log in `options.directory` (which exists) into `replay`, repairs a torn tail, and
   * opens it for appending.
   */
  static async open(options: WriteAheadLogOptions, replay: LogReplay): Promise<WriteAheadLog> {
    const log = new WriteAheadLog(options);
    await log.#load(replay);
    return log;
  }

  /** Number of segments in use. */
  get segments(): number {
    return this.#closed.length + (this.#current === undefined ? 0 : 1);
  }

  /** Resolves when durable; see Storage.append. */
  append(batch: LogBatch): Promise<void> {
    const phase = this.#phase;
    if (phase.kind === 'failed' || phase.kind === 'closed') return Promise.reject(phase.error);
    const records = recordsOf(batch);
    const bytes = records.reduce((sum, record) => sum + recordBytes(record), 0);
    return new Promise((resolve, reject) => {
      const queue = phase.kind === 'flushing' ? phase.queue : [];
      queue.push({ records, bytes, resolve, reject });
      if (phase.kind === 'idle')
        this.#phase = { kind: 'flushing', queue, done: this.#flush(queue) };
    });
  }

  /** Begins a new segment if the current one holds an entry up to `upTo`. */
  roll(upTo: LogIndex): Promise<void> {
    this.#rollUpTo = upTo;
    return this.append({ entries: [] });
  }

  /** Smallest index of any entry in any segment. */
  get oldestIndex(): number | undefined {
    const firsts = [...this.#closed, ...(this.#current ? [this.#current] : [])];
    const indexes = firsts.flatMap(({ firstIndex }) => firstIndex ?? []);
    return indexes.length === 0 ? undefined : Math.min(...indexes);
  }

  /**
   * Deletes segments without live entries after `upTo`, oldest first; never the current segment,
   * nor the one with the newest hard state. These two differ after a crash before the first write
   * to a new segment.
   */
  async compact(upTo: LogIndex): Promise<void> {
    let deleted = 0;
    for (let oldest = this.#closed[0]; oldest !== undefined && oldest.lastIndex <= upTo; ) {
      if (oldest.segment === this.#hardStateSegment) break;
      this.#stored?.retire(oldest.segment);
      await unlink(join(this.#options.directory, segmentName(oldest.segment)));
      this.#closed.shift();
      deleted++;
      oldest = this.#closed[0];
    }
    if (deleted > 0) await syncDirectory(this.#options.directory);
  }

  async close(): Promise<void> {
    if (this.#phase.kind === 'flushing') await this.#phase.done;
    if (this.#phase.kind !== 'failed') {
      this.#phase = { kind: 'closed', error: new SkeinError('disk-failed', 'the log is closed') };
    }
    await this.#current?.close();
    this.#spare?.hurry.abort();
    const spare = await this.#spare?.file.catch(() => undefined);
    await spare?.close();
  }

  async #load(replay: LogReplay): Promise<void> {
    const { directory } = this.#options;
    const names = await readdir(directory);
    if (names.includes(SPARE_NAME)) await unlink(join(directory, SPARE_NAME));
    const numbers = names
      .map(segmentNumber)
      .filter((number) => number !== undefined)
      .sort((left, right) => left - right);
    let former: { readonly path: string; readonly scanned: ScannedSegment } | undefined;
    for (const [position, segment] of numbers.entries()) {
      const path = join(directory, segmentName(segment));
      const bytes = await readFile(path);
      const scanned = scanSegment(path, bytes, this.#options);
      refuseGap(path, scanned, former);
      for (const record of scanned.records) this.#replay(record, segment, replay);
      const last = position === numbers.length - 1;
      const { firstIndex, lastIndex = 0, cutAt } = indexesOf(scanned.records);
      this.#cutClosed(cutAt);
      if (!last) this.#closed.push({ segment, firstIndex, lastIndex });
      else {
        const { header, end, torn } = scanned;
        this.#current = await SegmentFile.resume({
          path,
          header,
          position: end,
          size: bytes.length,
          torn,
          firstIndex,
          lastIndex,
        });
      }
      this.#sequence = scanned.nextSequence;
      former = { path, scanned };
    }
    // As in SegmentFile.resume: a killed process may not have synced its rename of a segment.
    await syncDirectory(directory);
    this.#prepareSpare();
  }

  #replay(record: WalRecord, segment: number, replay: LogReplay): void {
    replay.add(record);
    if (record.type !== 'hard-state') return;
    this.#hardState = record.hardState;
    this.#hardStateSegment = segment;
  }

  async #flush(queue: Waiting[]): Promise<void> {
    // Everything proposed in this turn of the event loop joins the first group.
    await Promise.resolve();
    while (queue.length > 0) {
      const group = this.#takeGroup(queue);
      try {
        await this.#commit(group);
      } catch (cause) {
        this.#fail(cause, [...group, ...queue]);
        return;
      }
      for (const waiting of group) waiting.resolve();
    }
    if (this.#phase.kind === 'flushing') this.#phase = { kind: 'idle' };
  }

  #takeGroup(queue: Waiting[]): Waiting[] {
    let bytes = 0;
    let count = 0;
    for (const waiting of queue) {
      if (count > 0 && bytes + waiting.bytes > this.#options.groupBytesMax) break;
      bytes += waiting.bytes;
      count++;
    }
    return queue.splice(0, count);
  }

  async #commit(group: readonly Waiting[]): Promise<void> {
    const bytes = group.reduce((sum, waiting) => sum + waiting.bytes, 0);
    const { clock } = this.#options;
    const startMs = clock.monotonicMs();
    const segment = this.#currentFor(bytes) ?? (await this.#nextSegment());
    const carried = this.#carriedInto(segment);
    const records = [...carried, ...group.flatMap((waiting) => waiting.records)];
    const buffer = this.#zeroed(carried.reduce((sum, record) => sum + recordBytes(record), bytes));
    const batchStart = segment.position;
    let offset = 0;
    for (const record of records) {
      const place = { sequence: this.#sequence++, batchStart, salt: segment.header.salt };
      offset = encodeRecord(buffer, offset, record, place);
      if (record.type === 'hard-state') this.#hardState = record.hardState;
    }
    const { firstIndex, lastIndex, cutAt } = indexesOf(records);
    segment.firstIndex = smaller(segment.firstIndex, firstIndex);
    segment.lastIndex = lastIndex ?? segment.lastIndex;
    await segment.write(buffer);
    if (this.#hardState !== undefined) this.#hardStateSegment = segment.header.segment;
    this.#cutClosed(cutAt);
    if (this.#stored !== undefined) this.#locate(records, segment.header, batchStart);
    this.#onCommit?.({ batches: group.length, bytes, ms: clock.monotonicMs() - startMs });
  }

  /**
   * Records that the log was truncated after `index`, so that higher entries in closed segments no
   * longer count. Otherwise a former leader's long uncommitted tail would keep its segments on disk
   * until the log has grown past it, which may never happen in an idle cluster.
   */
  #cutClosed(index = Number.POSITIVE_INFINITY): void {
    for (const closed of this.#closed) closed.lastIndex = Math.min(closed.lastIndex, index);
  }

  #locate(records: readonly WalRecord[], { segment, salt }: SegmentHeader, from: number): void {
    let offset = from;
    for (const record of records) {
      const bytes = recordBytes(record);
      if (record.type === 'entry')
        this.#stored?.add(record.entry, { segment, salt, offset, bytes });
      offset += bytes;
    }
  }

  /** Every segment repeats the hard state, so that the one that held it can be deleted. */
  #carriedInto({ header }: SegmentFile): WalRecord[] {
    const hardState = this.#hardState;
    if (hardState === undefined || header.segment === this.#hardStateSegment) return [];
    return [{ type: 'hard-state', hardState }];
  }

  /** Returns zeros for one group. Only one group is written at a time, so small ones share memory. */
  #zeroed(bytes: number): Buffer {
    if (bytes > this.#smallGroups.length) return Buffer.alloc(bytes);
    return this.#smallGroups.subarray(0, bytes).fill(0);
  }

  /** Returns the current segment, unless the next `bytes` must begin a new one. */
  #currentFor(bytes: number): SegmentFile | undefined {
    const { segmentBytes } = this.#options;
    const current = this.#current;
    const rolling = (current?.firstIndex ?? Number.POSITIVE_INFINITY) <= this.#rollUpTo;
    this.#rollUpTo = 0;
    const fits = !rolling && current !== undefined && current.position + bytes <= segmentBytes;
    return fits || current?.position === SEGMENT_HEADER_BYTES ? current : undefined;
  }

  async #nextSegment(): Promise<SegmentFile> {
    const { directory, nodeId, clusterId } = this.#options;
    const current = this.#current;
    const spare = this.#spare ?? this.#prepareSpare();
    spare.hurry.abort();
    const prepared = await spare.file;
    const segment = await SegmentFile.activate(directory, prepared, {
      nodeId,
      clusterId,
      segment: (current?.header.segment ?? 0) + 1,
      salt: randomInt(2 ** 32),
      firstSequence: this.#sequence,
    });
    if (current !== undefined) {
      const { firstIndex, lastIndex, header } = current;
      this.#closed.push({ segment: header.segment, firstIndex, lastIndex });
      await current.close();
    }
    this.#current = segment;
    this.#prepareSpare();
    return segment;
  }

  /** Runs in parallel with writes; a failure shows when the spare is needed. */
  #prepareSpare(): Spare {
    const { directory, segmentBytes, clock } = this.#options;
    const hurry = new AbortController();
    const file = SegmentFile.prepare(directory, segmentBytes, { clock, hurry: hurry.signal });
    file.catch(() => {});
    this.#spare = { file, hurry };
    return this.#spare;
  }

  #fail(cause: unknown, unwritten: readonly Waiting[]): void {
    const text = `writing the log in ${this.#options.directory} failed`;
    const error = new SkeinError('disk-failed', text, { cause });
    this.#phase = { kind: 'failed', error };
    for (const waiting of unwritten) waiting.reject(error);
  }
}

/**
 * Entries precede the hard state: a torn batch must not leave a commit index without its entries.
 */
function recordsOf(batch: LogBatch): WalRecord[] {
  const records: WalRecord[] = [];
  if (batch.reset !== undefined) records.push({ type: 'reset', snapshot: batch.reset });
  for (const entry of batch.entries) records.push({ type: 'entry', entry });
  if (batch.hardState !== undefined) {
    records.push({ type: 'hard-state', hardState: batch.hardState });
  }
  return records;
}

/**
 * `firstIndex`: the smallest of any entry. `lastIndex`: the end of the log after the records.
 * `cutAt`: the smallest index at which it ends after one of them. Undefined where no record tells.
 */
function indexesOf(
  records: readonly WalRecord[],
): Record<'firstIndex' | 'lastIndex' | 'cutAt', number | undefined> {
  let firstIndex: number | undefined;
  let lastIndex: number | undefined;
  let cutAt: number | undefined;
  for (const record of records) {
    if (record.type === 'hard-state') continue;
    lastIndex = record.type === 'entry' ? record.entry.index : record.snapshot.index;
    if (record.type === 'entry') firstIndex = smaller(firstIndex, lastIndex);
    cutAt = smaller(cutAt, lastIndex);
  }
  return { firstIndex, lastIndex, cutAt };
}

function smaller(one: number | undefined, other: number | undefined): number | undefined {
  if (one === undefined || other === undefined) return one ?? other;
  return Math.min(one, other);
}
