/**
 * The state machine for consensus, while the state is in another thread. Pages of entries and
 * snapshot requests are sent in order, so that a snapshot has exactly the index at which it was
 * requested. machine-server.ts is the other side.
 */

import type { Clock } from '../../lib/clock.ts';
import type { ThreadCalls } from '../../lib/event-loop/thread-calls.ts';
import type { CommittedEntry, LeanData, OnLean, SnapshotSource, StateMachine } from '../types.ts';
import type { StoredEntries } from '../wal/stored-entries.ts';

/** Recently applied entries kept in memory, for members that lag a little. */
const RECENT_ENTRIES = 2048;
const RECENT_BYTES = 4 * 1024 * 1024;
/** Interval of probes whether the other thread answers. */
const PROBE_MS = 500;

export class MachineRelay implements StateMachine {
  readonly #calls: ThreadCalls;
  readonly #clock: Clock;
  readonly #stored: Pick<StoredEntries, 'take'> | undefined;
  /**
   * Applied entries whose data is still in the log, oldest first: lagging members are likely to
   * need them. This list holds no copy of the data, so that a compaction of the log frees it.
   */
  #recent: { readonly entry: Pick<CommittedEntry, 'index' | 'term'>; readonly data: LeanData }[] =
    [];
  #recentBytes = 0;
  #lastId = 0;
  /** When the oldest unanswered call was made. */
  #askedMs: number | undefined;
  #nextProbeMs = 0;

  /**
   * @param stored finds the data of entries on disk, so that the log need not hold it in memory.
   * Default: the log holds it.
   */
  constructor(calls: ThreadCalls, clock: Clock, stored?: Pick<StoredEntries, 'take'>) {
    this.#calls = calls;
    this.#clock = clock;
    this.#stored = stored;
  }

  async apply(entries: readonly CommittedEntry[], onLean?: OnLean): Promise<readonly unknown[]> {
    const page = entries.map(({ index, term, data }) => [index, term, data]);
    const results = await this.#calls.call('machine.apply', [page]);
    if (onLean !== undefined) this.#release(entries, onLean);
    return results as readonly unknown[];
  }

  /** Releases the data of entries that were applied a while ago. */
  #release(entries: readonly CommittedEntry[], onLean: OnLean): void {
    for (const entry of entries) {
      const data = this.#stored?.take(entry);
      if (data === undefined) continue;
      this.#recent.push({ entry: { index: entry.index, term: entry.term }, data });
      this.#recentBytes += data.length;
    }
    let released = 0;
    for (const { entry, data } of this.#recent) {
      const left = this.#recent.length - released;
      if (left <= RECENT_ENTRIES && this.#recentBytes <= RECENT_BYTES) break;
      onLean(entry, data);
      this.#recentBytes -= data.length;
      released++;
    }
    if (released > 0) this.#recent = this.#recent.slice(released);
  }

  snapshot(level?: number): SnapshotSource {
    const calls = this.#calls;
    const id = ++this.#lastId;
    calls.tell('machine.snapshot', id, level);
    return {
      async *chunks() {
        for (;;) {
          const chunk = await calls.call('machine.chunk', [id]);
          if (!(chunk instanceof Uint8Array)) return;
          yield chunk;
        }
      },
      release: () => calls.tell('machine.release', id),
    };
  }

  async restore(chunks: AsyncIterable<Uint8Array>, level?: number): Promise<void> {
    const id = ++this.#lastId;
    const restored = this.#calls.call('machine.restore', [id, level]);
    // Awaited below; if the state machine rejects the snapshot, the transfer ends first.
    restored.catch(() => {});
    let complete = false;
    try {
      for await (const chunk of chunks) {
        if ((await this.#calls.call('machine.feed', [id, chunk])) !== true) break;
      }
      complete = true;
    } finally {
      this.#calls.tell('machine.fed', id, complete);
    }
    await restored;
  }

  /** How long the oldest call to the other thread has been pending. */
  silentMs(): number {
    const nowMs = this.#clock.monotonicMs();
    if (this.#askedMs !== undefined) return nowMs - this.#askedMs;
    if (nowMs < this.#nextProbeMs) return 0;
    this.#nextProbeMs = nowMs + PROBE_MS;
    this.#askedMs = nowMs;
    const answered = () => {
      this.#askedMs = undefined;
    };
    this.#calls.call('machine.probe', []).then(answered, answered);
    return 0;
  }
}
