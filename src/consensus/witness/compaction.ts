/**
 * Compacts a witness's log. A witness has no state to take a snapshot of, so it asks the leader for
 * one. It asks after a number of entries or bytes. It also asks in order to delete everything that
 * a former key can decrypt: when the key of the entries changes, or when a replica reports that the
 * data key has changed.
 */

import type { Entry, LogIndex, SnapshotMeta } from '../../../raft/types.ts';
import { askPeer } from '../../actors/messages/message.ts';
import { backoffMs } from '../../lib/backoff.ts';
import type { Timer } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { DISCARD_LOG, SEND_SNAPSHOT } from '../messages.ts';
import type { SnapshotterOptions } from '../snapshot/snapshotter.ts';
import { thresholdOf } from '../snapshot/threshold.ts';
import type { KeeperComponents, SnapshotKeeper } from '../snapshot-parts.ts';
import { type OldestStored, storedUpTo } from '../storage.ts';
import { decodeWrapped } from '../witness-boundary/entry-format.ts';

/**
 * Backoff between requests for a snapshot. A leader that is still sending the previous snapshot
 * ignores a request. Any other request costs the leader a snapshot and the link a transfer, and a
 * witness with a full disk would repeat that without end.
 */
const ASK_AGAIN = { initialMs: 2_000, maxMs: 300_000 };

/** Notices that consecutive entries or snapshots have different keys. */
export class KeyChanges {
  #last: string | undefined;
  #changed = false;

  /** Notes the key of the next snapshot or entry; undefined for an empty entry. */
  note(keyId: string | undefined): void {
    if (keyId === undefined) return;
    this.#changed ||= this.#last !== undefined && keyId !== this.#last;
    this.#last = keyId;
  }

  /** True once after each change. */
  take(): boolean {
    const changed = this.#changed;
    this.#changed = false;
    return changed;
  }
}

/** The snapshots of a witness. */
export class WitnessCompaction implements SnapshotKeeper {
  readonly #components: KeeperComponents & { readonly keyChanges: KeyChanges };
  readonly #options: Omit<SnapshotterOptions, 'trailingBytes'>;
  /** The index of the snapshot that the log was compacted with. */
  #last: LogIndex;
  /** A snapshot on disk that is newer than `#last`, and whose entries are not applied yet. */
  #received: SnapshotMeta | undefined;
  #bytes = 0;
  /** No entry up to this index may stay on disk. */
  #purgeUpTo: LogIndex | undefined;
  /** A replica wants the log up to this index deleted; it may not have arrived yet. */
  #discardAt: number | undefined;
  /** Requests since the last snapshot arrived. */
  #asked = 0;
  #timer: Timer | undefined;
  #work = Promise.resolve();
  #stopped = false;

  /** @param last index of the newest snapshot on disk. */
  constructor(
    components: KeeperComponents & { readonly keyChanges: KeyChanges },
    last: LogIndex,
    options: SnapshotterOptions = {},
  ) {
    this.#components = components;
    this.#last = last;
    this.#options = options;
    components.inbox.serve(DISCARD_LOG, (index) => this.#serveDiscard(index));
  }

  begin(retained: readonly Entry[]): void {
    for (const { data } of retained) this.#components.keyChanges.note(decodeWrapped(data)?.keyId);
  }

  count(_index: LogIndex, bytes: number): void {
    this.#bytes += bytes;
  }

  wants(index: LogIndex): boolean {
    return index > (this.#received?.index ?? this.#last);
  }

  received(meta: SnapshotMeta): void {
    if (!this.wants(meta.index)) return;
    this.#received = meta;
    this.#asked = 0;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#reconsider();
  }

  installed(index: LogIndex): void {
    this.#last = index;
    this.#bytes = 0;
    if (this.#received !== undefined && this.#received.index <= index) this.#received = undefined;
    this.#deleteUpTo(index);
  }

  consider(applied: LogIndex): void {
    if (this.#stopped) return;
    const { keyChanges, raft } = this.#components;
    const isOrdered = this.#discardAt !== undefined && this.#discardAt <= applied;
    if (isOrdered) this.#discardAt = undefined;
    if (keyChanges.take() || isOrdered) this.#then(() => this.discard(raft.status().lastIndex));
    const received = this.#received;
    if (received !== undefined && received.index <= applied) this.#compact(received);
    // A leader may have truncated the log since, so that it now ends before `#purgeUpTo`.
    const purgeUpTo = this.#purgeUpTo && Math.min(this.#purgeUpTo, raft.status().lastIndex);
    if (purgeUpTo !== undefined && purgeUpTo <= this.#last) this.#purge();
    else if (this.#received !== undefined) return;
    else if (purgeUpTo !== undefined) this.#ask(purgeUpTo);
    else if (this.#isDue(applied)) this.#ask(applied);
  }

  async discard(upTo: LogIndex): Promise<void> {
    const { storage, raft } = this.#components;
    await storage.roll(upTo);
    // The file that has just been closed may hold later entries as well.
    this.#purgeUpTo = raft.status().lastIndex;
    this.#reconsider();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#timer?.cancel();
    await this.#work;
  }

  async #serveDiscard(index: number): Promise<OldestStored> {
    const oldest = await this.#components.storage.oldest();
    const isNews = index > (this.#purgeUpTo ?? 0);
    if (isNews && storedUpTo(oldest, index) !== undefined) {
      this.#discardAt = index;
      this.#reconsider();
    }
    return oldest;
  }

  #reconsider(): void {
    const { engine } = this.#components;
    if (engine.running && !engine.installing) this.consider(engine.applied);
  }

  #isDue(applied: LogIndex): boolean {
    const stateBytes = this.#components.storage.snapshotBytes();
    const { snapshotEntries, snapshotBytes } = thresholdOf('witness', stateBytes, this.#options);
    return applied - this.#last >= snapshotEntries || this.#bytes >= snapshotBytes;
  }

  #ask(index: number): void {
    if (this.#timer !== undefined) return;
    const { mesh, raft, clock, random, logger } = this.#components;
    const { leader } = raft.status();
    const canAsk = leader !== undefined && leader !== mesh.self;
    this.#timer = clock.after(backoffMs(canAsk ? this.#asked++ : 0, ASK_AGAIN, random), () => {
      this.#timer = undefined;
      this.#reconsider();
    });
    if (!canAsk) return;
    askPeer(mesh, SEND_SNAPSHOT, { peer: leader, body: index }).catch((error) => {
      logger.debug({ leader, reason: messageOf(error) }, 'no answer to a request for a snapshot');
    });
  }

  /**
   * Keeps the newest entries before the snapshot, so that a lagging replica that outlives the
   * leader rarely needs the snapshot.
   */
  #compact(meta: SnapshotMeta): void {
    const { use, logger } = this.#components;
    const { trailingEntries = 2_000 } = this.#options;
    const keepAfter = Math.max(this.#last, meta.index - trailingEntries) as LogIndex;
    this.#last = meta.index;
    this.#received = undefined;
    this.#bytes = 0;
    use((core) => core.compact(meta, (keepAfter + 1) as LogIndex));
    logger.info({ index: meta.index, keepAfter }, "compacted the log with the leader's snapshot");
    this.#deleteUpTo(keepAfter);
  }

  #purge(): void {
    const index = this.#last;
    this.#purgeUpTo = undefined;
    this.#components.use((core) => core.compact({ index }, (index + 1) as LogIndex));
    this.#deleteUpTo(index);
  }

  #deleteUpTo(index: LogIndex): void {
    this.#then(() => this.#components.storage.compact(index));
  }

  /**
   * Queues `work`. A failure is only logged: old segments only cost disk space, and a failed disk
   * is detected by the next append.
   */
  #then(work: () => Promise<void>): void {
    this.#work = this.#work
      .then(() => (this.#stopped ? undefined : work()))
      .catch((error: unknown) => {
        const reason = messageOf(error);
        this.#components.logger.warn({ reason }, 'old log segments could not be deleted');
      });
  }
}
