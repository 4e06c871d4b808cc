/**
 * Schedule of watch bookmarks: regularly, and earlier for a watch without events for so long that
 * its position may soon leave the window of recent events. One timer for all watches of a process.
 */

import type { Timer } from '../../lib/clock.ts';
import { type AfterWriteComponents, afterWrite } from '../../store/after-write.ts';
import type { Revision } from '../../store/types.ts';

/** The interface of a watch for the schedule. */
export interface Bookmarked {
  /** Revision from which its client can resume. */
  readonly deliveredRevision: Revision;
  requestBookmark(): void;
}

/** Interval of bookmarks. */
const BOOKMARK_INTERVAL_MS = 60_000;
/** Interval of the schedule's check while there are writes: only they move the window quickly. */
const TICK_MS = 1_000;

export type BookmarkComponents = AfterWriteComponents & {
  readonly store: { endangeredRevision(): Revision | 0 };
};

/** Requests bookmarks from each watch. */
export class BookmarkSchedule {
  readonly #components: BookmarkComponents;
  readonly #dueMs = new Map<Bookmarked, number>();
  #timer: Timer | undefined;

  constructor(components: BookmarkComponents) {
    this.#components = components;
  }

  /** Schedules bookmarks for `watch` until the returned function is called. */
  add(watch: Bookmarked): () => void {
    this.#dueMs.set(watch, this.#components.clock.monotonicMs() + BOOKMARK_INTERVAL_MS);
    this.#timer ??= this.#startTimer(TICK_MS);
    return () => {
      this.#dueMs.delete(watch);
      if (this.#dueMs.size > 0) return;
      this.#timer?.cancel();
      this.#timer = undefined;
    };
  }

  #startTimer(latestMs: number): Timer {
    return afterWrite(this.#components, { earliestMs: TICK_MS, latestMs }, () => this.#tick());
  }

  #tick(): void {
    const { clock, store } = this.#components;
    const nowMs = clock.monotonicMs();
    const endangered = store.endangeredRevision();
    const due: Bookmarked[] = [];
    let nextMs = nowMs + BOOKMARK_INTERVAL_MS;
    for (const [watch, dueMs] of this.#dueMs) {
      if (nowMs < dueMs && watch.deliveredRevision >= endangered) nextMs = Math.min(nextMs, dueMs);
      else due.push(watch);
    }
    for (const watch of due) this.#dueMs.set(watch, nowMs + BOOKMARK_INTERVAL_MS);
    this.#timer = this.#startTimer(nextMs - nowMs);
    for (const watch of due) watch.requestBookmark();
  }
}
