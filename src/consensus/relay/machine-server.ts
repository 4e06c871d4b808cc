/** Serves the state machine to consensus in another thread: apply, snapshot and restore. */

import type { LogIndex, Term } from '../../../raft/types.ts';
import { SkeinError } from '../../lib/errors.ts';
import type { ThreadCalls } from '../../lib/event-loop/thread-calls.ts';
import type { SnapshotSource, StateMachine } from '../types.ts';

type View = { readonly source: SnapshotSource; readonly chunks: AsyncIterator<Uint8Array> };

/** Serves `machine` over `calls`. `onProgress` receives the index of the last applied entry. */
export function serveMachine(
  calls: ThreadCalls,
  machine: StateMachine,
  onProgress: (index: LogIndex) => void,
): void {
  const views = new Map<number, View>();
  const feeds = new Map<number, Feed>();
  calls.serve('machine.apply', ([page]) => {
    const entries = (page as readonly (readonly [LogIndex, Term, Uint8Array])[]).map(
      ([index, term, data]) => ({ index, term, data }),
    );
    const results = machine.apply(entries);
    const last = entries.at(-1);
    if (last !== undefined) onProgress(last.index);
    return results;
  });
  calls.serve('machine.probe', () => null);
  calls.listen('machine.snapshot', ([id, level]) => {
    const source = machine.snapshot(level as number | undefined);
    // A chunk's memory may be reused: the other thread has its copy before it asks for the next.
    const chunks = source.chunks({ overwrite: true })[Symbol.asyncIterator]();
    views.set(id as number, { source, chunks });
  });
  calls.serve('machine.chunk', async ([id]) => {
    const step = await views.get(id as number)?.chunks.next();
    return step === undefined || step.done ? null : step.value;
  });
  calls.listen('machine.release', ([id]) => {
    const view = views.get(id as number);
    views.delete(id as number);
    view?.source.release();
  });
  calls.serve('machine.restore', async ([id, level]) => {
    const feed = new Feed();
    feeds.set(id as number, feed);
    try {
      await machine.restore(feed, level as number | undefined);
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
