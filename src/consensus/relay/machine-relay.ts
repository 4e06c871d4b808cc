/**
 * The state machine for consensus, while the state is in another thread. Pages of entries go there
 * one way, without an answer. Snapshot requests and all other messages follow in the same order, so
 * that a snapshot has exactly the index at which it was requested. machine-server.ts is the other
 * side.
 */

import type { LogIndex } from '../../../raft/types.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import type { ThreadCalls } from '../../lib/event-loop/thread-calls.ts';
import type { CommittedEntry, LeanData, OnLean, SnapshotSource, StateMachine } from '../types.ts';
import type { StoredEntries } from '../wal/stored-entries.ts';

/** Recently applied entries kept in memory, for members that lag a little. */
const RECENT_ENTRIES = 2048;
const RECENT_BYTES = 4 * 1024 * 1024;
/** Interval of probes whether the other thread answers. */
const PROBE_MS = 500;
/**
 * No further page is sent while the other thread has not confirmed this much load. That bounds the
 * memory between the threads, and the length of the other thread's turns. An entry's load is 1, plus
 * 1 for each LOAD_BYTES of its data.
 */
const WINDOW_LOAD = 256;
const LOAD_BYTES = 4096;
/**
 * Waking the other thread costs more than an apply. So a page that nobody waits for, and that follows
 * another page within this time, waits this long for further pages.
 */
const LINGER_MS = 10;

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
  /** The load of all pages that were sent, and of those that the other thread has applied. */
  #sentLoad = 0;
  #confirmedLoad = 0;
  /** The unanswered probe. Its answer confirms the pages that were sent before it. */
  #probe: { readonly askedMs: number; readonly answered: Promise<void> } | undefined;
  #nextProbeMs = 0;
  #lastPageMs = Number.NEGATIVE_INFINITY;
  #linger: Timer | undefined;
  #isAwaited: (index: LogIndex) => boolean = () => true;

  /**
   * @param stored finds the data of entries on disk, so that the log need not hold it in memory.
   * Default: the log holds it.
   */
  constructor(calls: ThreadCalls, clock: Clock, stored?: Pick<StoredEntries, 'take'>) {
    this.#calls = calls;
    this.#clock = clock;
    this.#stored = stored;
  }

  /** Sets the test whether someone in the other thread waits for the page that begins at `index`. */
  hurryIf(isAwaited: (index: LogIndex) => boolean): void {
    this.#isAwaited = isAwaited;
  }

  apply(
    entries: readonly CommittedEntry[],
    onLean?: OnLean,
  ): readonly undefined[] | Promise<readonly undefined[]> {
    const [first] = entries;
    if (first === undefined) return [];
    if (this.#sentLoad - this.#confirmedLoad >= WINDOW_LOAD) {
      return this.#ask().then(() => this.apply(entries, onLean));
    }
    const page = entries.map(({ index, term, data }) => [index, term, data]);
    this.#calls.tellLater('machine.apply', page);
    for (const { data } of entries) this.#sentLoad += 1 + Math.floor(data.length / LOAD_BYTES);
    if (this.#sentLoad - this.#confirmedLoad >= WINDOW_LOAD / 2) this.#ask();
    this.#sendOrLinger(first.index);
    if (onLean !== undefined) this.#release(entries, onLean);
    return entries.map(() => undefined);
  }

  resultAt(index: LogIndex): Promise<unknown> {
    return this.#calls.call('machine.result', [index]);
  }

  #sendOrLinger(index: LogIndex): void {
    const formerMs = this.#lastPageMs;
    this.#lastPageMs = this.#clock.monotonicMs();
    if (this.#lastPageMs - formerMs >= LINGER_MS || this.#isAwaited(index)) {
      this.#calls.send();
      return;
    }
    this.#linger ??= this.#clock.after(LINGER_MS, () => {
      this.#linger = undefined;
      this.#calls.send();
    });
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

  /** How long the probe of the other thread has been unanswered. */
  silentMs(): number {
    const nowMs = this.#clock.monotonicMs();
    if (this.#probe !== undefined) return nowMs - this.#probe.askedMs;
    if (nowMs >= this.#nextProbeMs) this.#ask();
    return 0;
  }

  /** Sends a probe, unless one is unanswered. Resolves with its answer. */
  #ask(): Promise<void> {
    if (this.#probe !== undefined) return this.#probe.answered;
    const askedMs = this.#clock.monotonicMs();
    const load = this.#sentLoad;
    const answered = this.#calls.call('machine.probe', []).then(() => {
      this.#probe = undefined;
      this.#confirmedLoad = load;
    });
    // A probe fails only if the state machine has failed or its thread has ended. It then stays
    // unanswered, and an `apply` that waits for it rejects.
    answered.catch(() => {});
    this.#probe = { askedMs, answered };
    this.#nextProbeMs = askedMs + PROBE_MS;
    return answered;
  }
}
