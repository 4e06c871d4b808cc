/** Serves the state machine to consensus in another thread: apply, snapshot and restore. */

import type { LogIndex, Term } from '../../../raft/types.ts';
import { SkeinError, toOperational } from '../../lib/errors.ts';
import type { ThreadCalls } from '../../lib/event-loop/thread-calls.ts';
import type { CommittedEntry, SnapshotSource, StateMachine } from '../types.ts';

/** A state machine in this thread, which has its results at once. */
export type LocalMachine = Pick<StateMachine, 'snapshot' | 'restore'> & {
  apply(entries: readonly CommittedEntry[]): readonly unknown[];
};

type Page = readonly (readonly [LogIndex, Term, Uint8Array])[];
type View = { readonly source: SnapshotSource; readonly chunks: AsyncIterator<Uint8Array> };

/**
 * The number of recent results that are kept. A result is needed when the page of its entry has
 * arrived, or a tick later for a follower that lags (proposals/server.ts).
 */
const RESULTS_KEPT = 2048;

export class MachineServer {
  readonly #calls: ThreadCalls;
  readonly #machine: LocalMachine;
  readonly #onProgress: (index: LogIndex) => void;
  /** A ring: an entry's place is its index modulo RESULTS_KEPT. */
  readonly #indexes = new Float64Array(RESULTS_KEPT);
  readonly #results: unknown[] = Array.from({ length: RESULTS_KEPT });
  #failure: SkeinError | undefined;

  /** @param onProgress receives the index of the last applied entry. */
  constructor(calls: ThreadCalls, machine: LocalMachine, onProgress: (index: LogIndex) => void) {
    this.#calls = calls;
    this.#machine = machine;
    this.#onProgress = onProgress;
    calls.listen('machine.apply', ([page]) => this.#guard(() => this.#apply(page as Page)));
    calls.serve('machine.result', ([index]) => this.resultAt(index as LogIndex));
    calls.serve('machine.probe', () => this.#requireHealthy());
    this.#serveSnapshots();
    serveRestore(calls, (chunks, level) => {
      this.#requireHealthy();
      return machine.restore(chunks, level);
    });
  }

  /**
   * True after the state machine has thrown. Consensus learns of that later, and meanwhile counts
   * entries as applied that this state lacks. So nothing that consensus says may be believed.
   */
  get hasFailed(): boolean {
    return this.#failure !== undefined;
  }

  /** Returns the result of a recently applied entry. Throws outcome-unknown if it is not kept. */
  resultAt(index: LogIndex): unknown {
    if (this.#indexes[index % RESULTS_KEPT] === index) return this.#results[index % RESULTS_KEPT];
    throw new SkeinError('outcome-unknown', `the result of entry ${index} is not kept`);
  }

  #apply(page: Page): void {
    const entries = page.map(([index, term, data]) => ({ index, term, data }));
    const results = this.#machine.apply(entries);
    for (const [at, { index }] of entries.entries()) {
      this.#indexes[index % RESULTS_KEPT] = index;
      this.#results[index % RESULTS_KEPT] = results[at];
    }
    const last = entries.at(-1);
    if (last !== undefined) this.#onProgress(last.index);
  }

  #serveSnapshots(): void {
    const calls = this.#calls;
    const views = new Map<number, View>();
    calls.listen('machine.snapshot', ([id, level]) =>
      this.#guard(() => {
        const source = this.#machine.snapshot(level as number | undefined);
        // A chunk's memory may be reused: the other thread has its copy before it asks for the next.
        const chunks = source.chunks({ overwrite: true })[Symbol.asyncIterator]();
        views.set(id as number, { source, chunks });
      }),
    );
    calls.serve('machine.chunk', async ([id]) => {
      // Without this error, a snapshot that was never begun would be stored as an empty one.
      this.#requireHealthy();
      const step = await views.get(id as number)?.chunks.next();
      return step === undefined || step.done ? null : step.value;
    });
    calls.listen('machine.release', ([id]) => {
      const view = views.get(id as number);
      views.delete(id as number);
      view?.source.release();
    });
  }

  /** Runs work whose end consensus does not wait for. After a failure no such work runs. */
  #guard(work: () => void): void {
    if (this.#failure !== undefined) return;
    try {
      work();
    } catch (error) {
      this.#failure = toOperational(error, 'the state machine');
      this.#calls.tell('machine.failed', this.#failure.code, this.#failure.message);
    }
  }

  #requireHealthy(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }
}

function serveRestore(calls: ThreadCalls, restore: StateMachine['restore']): void {
  const feeds = new Map<number, Feed>();
  calls.serve('machine.restore', async ([id, level]) => {
    const feed = new Feed();
    feeds.set(id as number, feed);
    try {
      await restore(feed, level as number | undefined);
    } finally {
      feed.leave();
      feeds.delete(id as number);
    }
  });
  calls.serve('machine.feed', ([id, chunk]) => {
    return feeds.get(id as number)?.give(chunk as Uint8Array) ?? false;
  });
  calls.listen('machine.fed', ([id, complete]) => feeds.get(id as number)?.end(complete === true));
}

/** The chunks of a snapshot, received one by one from the other thread. */
class Feed implements AsyncIterable<Uint8Array> {
  #given: { readonly chunk: Uint8Array; readonly taken: (wanted: boolean) => void } | undefined;
  #ended: 'complete' | 'broken' | undefined;
  #reading: (wanted: boolean) => void = () => {};
  #left = false;
  #wake: () => void = () => {};

  /** Resolves when the next chunk is wanted; false if reading has ended. */
  give(chunk: Uint8Array): Promise<boolean> {
    if (this.#left) return Promise.resolve(false);
    return new Promise((taken) => {
      this.#given = { chunk, taken };
      this.#wake();
    });
  }

  end(complete: boolean): void {
    this.#ended = complete ? 'complete' : 'broken';
    this.#wake();
  }

  /** Reading has ended, perhaps with an error on the last chunk: release the sender that waits. */
  leave(): void {
    this.#left = true;
    this.#reading(false);
    this.#given?.taken(false);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array, void> {
    for (;;) {
      const given = this.#given;
      if (given !== undefined) {
        this.#given = undefined;
        this.#reading = given.taken;
        yield given.chunk;
        given.taken(true);
      } else if (this.#ended === 'complete') return;
      else if (this.#ended === 'broken') {
        throw new SkeinError('data-damaged', 'the snapshot could not be read to its end');
      } else {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    }
  }
}
