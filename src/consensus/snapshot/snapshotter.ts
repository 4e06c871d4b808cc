/**
 * Decides when to take a snapshot, and which log entries to keep before it. A snapshot is due after
 * a number of entries or bytes; the newest entries before it stay in the log, so that a member that
 * was away for a moment catches up from them.
 */

import type { Entry, LogIndex, RaftStatus, SnapshotMeta } from '../../../raft/types.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Storage } from '../storage.ts';
import type { StateMachine } from '../types.ts';
import { thresholdOf } from './threshold.ts';

export type SnapshotterOptions = {
  /** Entries applied since the last snapshot that make the next one due. Default: `thresholdOf`. */
  readonly snapshotEntries?: number;
  /** Bytes of these entries. Default: `thresholdOf`. */
  readonly snapshotBytes?: number;
  /** Entries kept in the log before a snapshot's index. Default 10 000. */
  readonly trailingEntries?: number;
  /** Bytes of these entries. Default 32 MiB. */
  readonly trailingBytes?: number;
};

export type SnapshotterComponents = {
  readonly storage: Storage;
  readonly machine: StateMachine;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the applied index; undefined while a leader's snapshot is being installed. */
  readonly applied: () => LogIndex | undefined;
  /** Calls `action` in a turn in which the state is exactly that of `applied`. */
  readonly whenSettled: (action: () => void) => void;
  /** Returns the lowest matchIndex of all members that answer. */
  readonly lowestMatchIndex: () => number;
  /** Returns the metadata of a snapshot at `index`, the applied index. */
  readonly metaAt: (index: LogIndex) => SnapshotMeta;
  /** Returns the index after which entries must stay for a snapshot transfer. */
  readonly retain: () => number;
  /** Tells the core that entries before `keepFrom` are not needed. */
  readonly compact: (snapshot: SnapshotMeta, keepFrom: LogIndex) => void;
  readonly onFatal: (error: unknown) => void;
};

/** Interval of recorded log positions, which convert a number of bytes to an index. */
const MARK_BYTES = 1024 * 1024;

/** The snapshots of one member's own state. */
export class Snapshotter {
  readonly #components: SnapshotterComponents;
  readonly #options: SnapshotterOptions;
  #last: LogIndex;
  #previous = 0;
  #bytes = 0;
  #bytesAtLast = 0;
  #marks: { readonly index: LogIndex; readonly bytes: number }[] = [];
  #running: Promise<void> | undefined;
  #stopped = false;

  /** @param last index of the newest snapshot on disk. */
  constructor(components: SnapshotterComponents, last: LogIndex, options: SnapshotterOptions = {}) {
    this.#components = components;
    this.#last = last;
    this.#options = options;
  }

  /** The index of the snapshot before the last one taken; 0 until one is taken. */
  get previous(): number {
    return this.#previous;
  }

  /**
   * Counts the entries that a restarted member retained before its snapshot: they belong to the
   * tail of the next one.
   */
  begin(retained: readonly Entry[]): void {
    for (const { index, data } of retained) this.count(index, data.length);
    this.#bytesAtLast = this.#bytes;
  }

  /** Counts an applied entry. */
  count(index: LogIndex, bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes - (this.#marks.at(-1)?.bytes ?? 0) >= MARK_BYTES) {
      this.#marks.push({ index, bytes: this.#bytes });
    }
  }

  /** Takes a snapshot if one is due. Called when everything up to `index` is applied. */
  consider(index: LogIndex): void {
    if (this.#running !== undefined || this.#stopped) return;
    const stateBytes = this.#components.storage.snapshotBytes();
    const { snapshotEntries, snapshotBytes } = thresholdOf('replica', stateBytes, this.#options);
    const due =
      index - this.#last >= snapshotEntries || this.#bytes - this.#bytesAtLast >= snapshotBytes;
    if (due) this.#begin(index, (taken) => this.#keepFrom(taken));
  }

  /**
   * Takes a snapshot and deletes the log up to `upTo`, including the last file with such an entry.
   * Entries that are not applied yet, that an active member lacks, or that a transfer needs stay:
   * the caller checks `Storage.oldest` and retries.
   */
  async discard(upTo: LogIndex): Promise<void> {
    // First, so that entries written meanwhile do not share a file with those to be deleted.
    await this.#components.storage.roll(upTo);
    const { lowestMatchIndex } = this.#components;
    await this.#takeNow((taken) =>
      this.#retainForTransfers(Math.min(taken, lowestMatchIndex()) + 1),
    );
  }

  /**
   * Resolves with true when the stored snapshot covers `index`; takes a new snapshot if necessary.
   */
  async reach(index: number): Promise<boolean> {
    while (this.#running !== undefined) await this.#running;
    if (this.#last < index && index <= (this.#components.applied() ?? 0)) {
      await this.#takeNow((taken) => this.#keepFrom(taken));
    }
    return this.#last >= index;
  }

  async #takeNow(keepFrom: (taken: LogIndex) => LogIndex): Promise<void> {
    while (this.#running !== undefined) await this.#running;
    const { applied, whenSettled } = this.#components;
    await new Promise<void>((resolve) => {
      whenSettled(() => {
        resolve();
        const index = applied();
        if (index === undefined || index === 0 || this.#stopped || this.#running) return;
        this.#begin(index, keepFrom);
      });
    });
    await this.#running;
  }

  /** The state was restored from a leader's snapshot. */
  installed(index: LogIndex): void {
    this.#last = index;
    this.#bytesAtLast = this.#bytes;
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#running;
  }

  /** Takes the view at once, in the turn in which `index` is the applied index. */
  #begin(index: LogIndex, keepFrom: (taken: LogIndex) => LogIndex): void {
    const { machine, metaAt } = this.#components;
    const meta = metaAt(index);
    const source = machine.snapshot();
    this.#bytesAtLast = this.#bytes;
    this.#previous = this.#last;
    this.#last = index;
    this.#running = this.#write(meta, source.chunks({ overwrite: true }), keepFrom)
      .catch((error: unknown) => this.#components.onFatal(error))
      .finally(() => {
        source.release();
        this.#running = undefined;
      });
  }

  async #write(
    meta: SnapshotMeta,
    chunks: AsyncIterable<Uint8Array>,
    keepFromOf: (taken: LogIndex) => LogIndex,
  ): Promise<void> {
    const { storage, clock, logger, compact } = this.#components;
    const startMs = clock.monotonicMs();
    const writer = await storage.writeSnapshot(meta);
    let bytes = 0;
    try {
      for await (const chunk of chunks) {
        if (this.#stopped) return await writer.abort();
        await writer.write(chunk);
        bytes += chunk.length;
      }
      await writer.commit();
    } catch (error) {
      await writer.abort().catch(() => {});
      throw error;
    }
    if (this.#stopped) return;
    const ms = Math.round(clock.monotonicMs() - startMs);
    const keepFrom = keepFromOf(meta.index);
    logger.info({ index: meta.index, bytes, ms, keepFrom }, 'took a snapshot');
    compact(meta, keepFrom);
    await storage.compact((keepFrom - 1) as LogIndex).catch((error: unknown) => {
      // Old segments only cost disk space; the next snapshot tries again.
      logger.warn({ reason: messageOf(error) }, 'old log segments could not be deleted');
    });
  }

  #keepFrom(index: LogIndex): LogIndex {
    const { trailingEntries = 10_000, trailingBytes = 32 * 1024 * 1024 } = this.#options;
    this.#marks = this.#marks.filter(
      (mark) => mark.bytes > this.#bytes - trailingBytes - MARK_BYTES,
    );
    const byBytes = this.#marks.find((mark) => mark.bytes > this.#bytes - trailingBytes);
    const oldest = Math.max(index - trailingEntries, byBytes?.index ?? 0);
    return this.#retainForTransfers(Math.min(oldest, index) + 1);
  }

  /** Lowers `keepFrom` to the entries that a snapshot transfer needs. */
  #retainForTransfers(keepFrom: number): LogIndex {
    return Math.max(1, Math.min(keepFrom, this.#components.retain() + 1)) as LogIndex;
  }
}

/**
 * Returns the lowest matchIndex of all members that answer; no limit where this member does not
 * lead.
 */
export function lowestMatchIndex({ id, role, progress }: RaftStatus): number {
  if (role !== 'leader') return Number.POSITIVE_INFINITY;
  const others = progress.filter(({ node, recentlyActive }) => node !== id && recentlyActive);
  return Math.min(...others.map(({ match }) => match));
}
