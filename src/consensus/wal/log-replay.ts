/** Builds the stored state from the records of a log. */

import type {
  Entry,
  HardState,
  LogIndex,
  RetainedEntries,
  SnapshotMeta,
  Term,
} from '../../../raft/types.ts';
import { invariant } from '../../lib/invariant.ts';
import type { StoredState } from '../storage.ts';
import type { WalRecord } from './format.ts';

type Position = { readonly index: LogIndex; readonly term: Term };

const BEGINNING: Position = { index: 0 as LogIndex, term: 0 as Term };

/** Replays records in order. */
export class LogReplay {
  #entries: Entry[] = [];
  /** The position right before the first entry, if the log contains it. */
  #base: Position | undefined = BEGINNING;
  #hardState: HardState | undefined;

  add(record: WalRecord): void {
    switch (record.type) {
      case 'hard-state':
        this.#hardState = record.hardState;
        return;
      case 'reset':
        this.#entries = [];
        this.#base = record.snapshot;
        return;
      default:
        this.#addEntry(record.entry);
    }
  }

  /**
   * Returns the state after `snapshot`, the newest one on disk. A crash may have come between a
   * leader's snapshot and its record in the log: then entries that do not match the snapshot are
   * void. Undefined when entries are missing.
   */
  finish(snapshot: SnapshotMeta | undefined): StoredState | undefined {
    const hardState = atLeast(this.#hardState, snapshot);
    const base = snapshot?.index ?? (0 as LogIndex);
    const first = this.#entries[0];
    if (first === undefined || this.isVoid(snapshot)) return { hardState, snapshot, entries: [] };
    if (first.index > base + 1) return undefined;
    const behind = base + 1 - first.index;
    const retained = this.#retained(this.#entries.slice(0, behind));
    return {
      hardState,
      snapshot,
      entries: this.#entries.slice(behind),
      ...(retained === undefined ? {} : { retained }),
    };
  }

  /**
   * True if the entries do not match `snapshot`. Then a reset must be written before anything else:
   * the next restart would read old and new entries as one log.
   */
  isVoid(snapshot: SnapshotMeta | undefined): boolean {
    const first = this.#entries[0];
    if (first === undefined || snapshot === undefined) return false;
    if (snapshot.index < first.index) return false;
    return this.#entries[snapshot.index - first.index]?.term !== snapshot.term;
  }

  /** Without the position before it, the first entry only provides the base of the others. */
  #retained(entries: readonly Entry[]): RetainedEntries | undefined {
    const first = entries[0];
    if (first === undefined) return undefined;
    const { index, term } = this.#base ?? first;
    const rest = this.#base === undefined ? entries.slice(1) : entries;
    return rest.length === 0 ? undefined : { base: { index, term }, entries: rest };
  }

  /** An entry at or before the end of the log truncates it there first. */
  #addEntry(entry: Entry): void {
    const first = this.#entries[0];
    if (first === undefined || entry.index < first.index) {
      // Earlier segments were deleted, or all entries are replaced.
      if (this.#base?.index !== entry.index - 1) this.#base = undefined;
      this.#entries = [entry];
      return;
    }
    const at = entry.index - first.index;
    invariant(at <= this.#entries.length, 'the log has no gaps', {
      index: entry.index,
      last: first.index + this.#entries.length - 1,
    });
    this.#entries.length = at;
    this.#entries.push(entry);
  }
}

/** A snapshot is committed: its index and its term are lower bounds of the hard state's. */
function atLeast(
  hardState: HardState | undefined,
  snapshot: SnapshotMeta | undefined,
): HardState | undefined {
  if (snapshot === undefined) return hardState;
  const { term, vote, commit } = hardState ?? { term: snapshot.term, vote: undefined, commit: 0 };
  const newer = snapshot.term > term;
  return {
    term: newer ? snapshot.term : term,
    vote: newer ? undefined : vote,
    commit: commit > snapshot.index ? (commit as LogIndex) : snapshot.index,
  };
}
