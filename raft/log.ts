/**
 * One member's log: the entries and four cursors, `applied <= handed <= commit <= last` and
 * `stable <= last`. Entries up to `handed` were given to the driver to apply. The driver moves two
 * of the cursors: `stable` is durable, `applied` has reached the state machine. Writes are
 * acknowledged in the order they were handed out.
 */

import { failInvariant } from './invariant.ts';
import type { LogPosition } from './log-tail.ts';
import { entryBytes, LogTail } from './log-tail.ts';
import type { Entry, InitialState, LogIndex, SnapshotMeta } from './types.ts';

/** One batch being written: `through` is the last index that is durable once the write ends. */
type Write = { through: number };

/** The log of one member with its cursors. */
export class RaftLog {
  readonly tail: LogTail;
  /** The newest snapshot of the state machine; sent to peers that are behind the retained log. */
  snapshot: SnapshotMeta;
  #commit: LogIndex;
  #applied: LogIndex;
  #handed: LogIndex;
  #stable: LogIndex;
  /** Membership changes up to this index are in effect, even if they are not applied yet. */
  #configured = 0 as LogIndex;
  /** The last entry handed out for writing. */
  #writing: LogIndex;
  readonly #writes: Write[] = [];
  /**
   * A snapshot received from the leader that is not durable yet; `handed` once the driver has it.
   */
  #incoming: { readonly meta: SnapshotMeta; handed: boolean } | undefined;
  /** Bytes of the entries in (applied, handed], oldest first. */
  #applyingBytes = 0;

  constructor(initial: InitialState) {
    const { snapshot, entries, hardState, retained } = initial;
    this.tail = new LogTail(retained?.base ?? snapshot, retained?.entries ?? []);
    if (!this.tail.matches(snapshot.index, snapshot.term) || snapshot.index < this.lastIndex) {
      failInvariant('retained entries end at the index of the snapshot', {
        snapshot: snapshot.index,
        lastIndex: this.lastIndex,
      });
    }
    this.tail.append(entries);
    this.snapshot = snapshot;
    this.#applied = snapshot.index;
    this.#handed = snapshot.index;
    this.#stable = this.tail.lastIndex;
    this.#writing = this.tail.lastIndex;
    this.#commit = Math.max(hardState.commit, snapshot.index) as LogIndex;
    if (this.#commit > this.tail.lastIndex) {
      failInvariant('a member still holds every entry it knew to be committed', {
        commit: this.#commit,
        lastIndex: this.tail.lastIndex,
      });
    }
  }

  get firstIndex(): LogIndex {
    return this.tail.firstIndex;
  }
  get lastIndex(): LogIndex {
    return this.tail.lastIndex;
  }
  get commit(): LogIndex {
    return this.#commit;
  }
  get applied(): LogIndex {
    return this.#applied;
  }
  get configured(): LogIndex {
    return this.#configured;
  }
  get stable(): LogIndex {
    return this.#stable;
  }

  /** True until a snapshot from the leader is durable. */
  get restoring(): boolean {
    return this.#incoming !== undefined;
  }

  /** Section 5.4.1: a log is up to date if its last term is higher, or equal and it is not shorter. */
  isUpToDate(last: LogPosition): boolean {
    const { lastTerm, lastIndex } = this.tail;
    return last.term > lastTerm || (last.term === lastTerm && last.index >= lastIndex);
  }

  /** True if a committed membership change is not in effect yet. */
  hasUnappliedConfig(): boolean {
    return this.tail.has('config', this.#firstUnconfigured, this.#commit);
  }

  /** Returns the committed membership changes not in effect yet; the caller must adopt them. */
  takeUnappliedConfigs(): Entry[] {
    const configs: Entry[] = [];
    for (let index = this.#firstUnconfigured; index <= this.#commit; index++) {
      const entry = this.tail.entryAt(index);
      if (entry?.kind === 'config') configs.push(entry);
    }
    this.#configured = this.#commit;
    return configs;
  }

  get #firstUnconfigured(): LogIndex {
    return Math.max(this.#applied + 1, this.#configured + 1, this.firstIndex) as LogIndex;
  }

  /** Appends the leader's own entries. */
  append(entries: readonly Entry[]): void {
    this.tail.append(entries);
  }

  /**
   * Appends the entries of an AppendEntries message; keeps those already present. Returns the last
   * index that matches the leader's log, undefined if `previous` does not match ours.
   */
  maybeAppend(previous: LogPosition, entries: readonly Entry[]): LogIndex | undefined {
    if (!this.tail.matches(previous.index, previous.term)) return undefined;
    const fresh = entries.findIndex((entry) => !this.tail.matches(entry.index, entry.term));
    const first = fresh < 0 ? undefined : entries[fresh];
    if (first !== undefined) {
      this.#truncateAfter((first.index - 1) as LogIndex);
      this.tail.append(fresh === 0 ? entries : entries.slice(fresh));
    }
    return (previous.index + entries.length) as LogIndex;
  }

  /** Advances the commit index to `index`; never moves it back. True if it advanced. */
  commitTo(index: LogIndex): boolean {
    if (index <= this.#commit) return false;
    if (index > this.lastIndex) {
      failInvariant('a member holds every entry it acknowledged; lost data needs a new identity', {
        commit: index,
        lastIndex: this.lastIndex,
      });
    }
    this.#commit = index;
    return true;
  }

  /** True if `beginWrite` would return something. */
  get hasUnwritten(): boolean {
    return this.#writing < this.lastIndex || this.#incoming?.handed === false;
  }

  /**
   * Hands out the entries and the snapshot to write; each call is acknowledged by one `endWrite`,
   * in order.
   */
  beginWrite(): { readonly entries: Entry[]; readonly snapshot: SnapshotMeta | undefined } {
    const from = (this.#writing + 1) as LogIndex;
    const entries = this.tail.slice(from, this.lastIndex, Number.POSITIVE_INFINITY);
    this.#writing = this.lastIndex;
    this.#writes.push({ through: this.#writing });
    let snapshot: SnapshotMeta | undefined;
    if (this.#incoming?.handed === false) {
      this.#incoming.handed = true;
      snapshot = this.#incoming.meta;
    }
    return { entries, snapshot };
  }

  /** Acknowledges the oldest write; `snapshot` is the one that came with it. */
  endWrite(snapshot: SnapshotMeta | undefined): void {
    const write = this.#writes.shift();
    if (write === undefined) failInvariant('a write is acknowledged once');
    if (write.through > this.#stable) this.#stable = write.through as LogIndex;
    if (snapshot !== undefined && this.#incoming?.meta === snapshot) this.#incoming = undefined;
  }

  /** True if `nextToApply` would return something. */
  hasToApply(bytesMax: number): boolean {
    const room = this.#applyingBytes < bytesMax || this.#handed === this.#applied;
    return room && this.#handed < Math.min(this.#commit, this.#stable);
  }

  /**
   * Hands out the next committed entries that are durable here. Entries handed out and not yet
   * applied stay within `bytesMax`, except that one entry may always go.
   */
  nextToApply(bytesMax: number): Entry[] {
    if (!this.hasToApply(bytesMax)) return [];
    const to = Math.min(this.#commit, this.#stable) as LogIndex;
    const room = bytesMax - this.#applyingBytes;
    const entries = this.tail.slice((this.#handed + 1) as LogIndex, to, room);
    for (const entry of entries) this.#applyingBytes += entryBytes(entry);
    this.#handed = (this.#handed + entries.length) as LogIndex;
    return entries;
  }

  /** Advances `applied` to `index`. */
  appliedTo(index: LogIndex): void {
    if (index < this.#applied || index > this.#handed) {
      failInvariant('applied never decreases, nor passes the entries handed out', {
        index,
        applied: this.#applied,
        handed: this.#handed,
      });
    }
    for (let at = this.#applied + 1; at <= index; at++) {
      const entry = this.tail.entryAt(at as LogIndex);
      if (entry !== undefined) this.#applyingBytes -= entryBytes(entry);
    }
    this.#applied = index;
    if (this.#handed === index) this.#applyingBytes = 0;
  }

  /** Replaces the whole log by a snapshot from the leader. */
  restore(meta: SnapshotMeta): void {
    // Writes still in progress belong to the log that is replaced here.
    for (const write of this.#writes) write.through = 0;
    this.tail.reset(meta);
    this.snapshot = meta;
    this.#incoming = { meta, handed: false };
    this.#commit = meta.index;
    this.#handed = meta.index;
    this.#stable = meta.index;
    this.#writing = meta.index;
    this.#applyingBytes = 0;
  }

  /**
   * Compacts the log: the state machine has a durable snapshot, entries before `keepFrom` may go.
   */
  compact(snapshot: SnapshotMeta, keepFrom: LogIndex): void {
    if (snapshot.index > this.#applied || keepFrom > snapshot.index + 1) {
      failInvariant(
        'a snapshot covers applied entries, and the log begins right behind it or before',
        {
          snapshot: snapshot.index,
          applied: this.#applied,
          keepFrom,
        },
      );
    }
    if (snapshot.index > this.snapshot.index) this.snapshot = snapshot;
    this.tail.dropBefore(keepFrom);
  }

  /**
   * Truncates conflicting entries. Writes of those entries may still be in progress, and must not
   * advance `stable` when they end.
   *
   * Example: entry 5 of term 1 is being written. A leader of term 2 replaces the entry, and a
   * leader of term 3 brings the original back. When the first write ends, the replacement of term 2
   * is still going to overwrite it on disk. So entry 5 is durable only when the third write ends.
   */
  #truncateAfter(last: LogIndex): void {
    if (last >= this.lastIndex) return;
    if (last < this.#commit) {
      failInvariant('a committed entry is never replaced', { last, commit: this.#commit });
    }
    this.tail.truncateAfter(last);
    for (const write of this.#writes) write.through = Math.min(write.through, last);
    this.#stable = Math.min(this.#stable, last) as LogIndex;
    this.#writing = Math.min(this.#writing, last) as LogIndex;
  }
}
