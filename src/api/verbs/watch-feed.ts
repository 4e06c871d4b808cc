/**
 * The events of one watch. A feed holds a position and no events: the reader takes them at its own
 * pace from the store's shared window of recent events. A slow reader costs only its position; when
 * the window has moved past that, the feed ends with 410, and the client lists again.
 *
 *     initial ──(all objects sent)──► following ──(no more events)──► caught-up
 *                                         ▲                               │ an event under the prefix
 *                                         └───────────────────────────────┘
 *     any state ──(close, finish, 410)──► ended
 */

import { setImmediate } from 'node:timers/promises';
import { invariant } from '../../lib/invariant.ts';
import type {
  Revision,
  Store,
  StoredObject,
  StoreEvent,
  StoreView,
  StoreWatch,
} from '../../store/types.ts';
import { gone } from '../status.ts';
import type { WatchEvent, WatchHandle } from '../types.ts';
import type { WakeQueue } from './wake-queue.ts';

/** Events in one batch, so that a reader can apply backpressure in between. */
const BATCH_EVENTS = 500;
const NOTHING: readonly WatchEvent[] = [];

export type FeedComponents = {
  readonly store: Pick<Store, 'watch' | 'eventsSince' | 'oldestRevision' | 'revision'>;
  readonly wakeQueue: WakeQueue;
};

export type FeedOptions = {
  /** `/<group>/<plural>/`, one namespace of it, or one key. */
  readonly prefix: string;
  /** Existing objects to send first, as ADDED; the watch continues from there. */
  readonly initial?: StoreView;
  /** Without initial objects: events after this revision. */
  readonly from: Revision;
  /** Translates store events for this watch, in order; irrelevant ones are dropped. */
  readonly translate: (events: readonly StoreEvent[]) => readonly WatchEvent[];
  readonly wants: (item: StoredObject) => boolean;
  /** Present: bookmarks are requested; after the initial objects, too, if `initialEnd`. */
  readonly bookmark?: (revision: Revision, initialEnd: boolean) => WatchEvent;
  readonly markInitialEnd?: boolean;
  /** Called once, when the feed ends for any reason. */
  readonly onEnd: () => void;
};

type FeedState =
  /** Sends the existing objects, as ADDED. */
  | { readonly kind: 'initial'; readonly items: Iterator<StoredObject> }
  /** The store may have events under the prefix after the position. */
  | { readonly kind: 'following' }
  /** There is no event under the prefix after the position. */
  | { readonly kind: 'caught-up' }
  | { readonly kind: 'ended' };

/** The step that is due once the events so far are delivered. */
type Pending =
  | { readonly kind: 'none' }
  | { readonly kind: 'bookmark' }
  /** The regular end at this revision, after a last bookmark if bookmarks are requested. */
  | { readonly kind: 'finish'; readonly revision: Revision };

// Shared constants, to avoid allocations: every event moves every feed under its prefix through
// both states.
const FOLLOWING: FeedState = { kind: 'following' };
const CAUGHT_UP: FeedState = { kind: 'caught-up' };

/** The events of one watch. */
export class WatchFeed implements WatchHandle {
  readonly #components: FeedComponents;
  readonly #options: FeedOptions;
  #state: FeedState;
  #pending: Pending = { kind: 'none' };
  /** All events up to here were delivered, or did not concern this watch. */
  #position: Revision;
  /** Revision of the newest delivered bookmark or event. */
  #deliveredRevision: Revision;
  readonly #storeWatch: StoreWatch;
  /** Resumes the reader, while it waits. */
  #wake: (() => void) | undefined;

  constructor(components: FeedComponents, options: FeedOptions) {
    this.#components = components;
    this.#options = options;
    const items = options.initial?.values();
    this.#state = items === undefined ? FOLLOWING : { kind: 'initial', items };
    this.#position = options.initial?.revision ?? options.from;
    this.#deliveredRevision = this.#position;
    const watching = components.store.watch(options.prefix, undefined, (events) => {
      this.#notice(events);
    });
    invariant(watching.kind === 'watching', 'a watch of future events cannot be too old');
    this.#storeWatch = watching.watch;
  }

  /** Revision from which the client can resume. */
  get deliveredRevision(): Revision {
    return this.#deliveredRevision;
  }

  /** Sends a bookmark as soon as all events up to the store's current revision were delivered. */
  requestBookmark(): void {
    if (this.#options.bookmark === undefined) return;
    if (this.#pending.kind === 'none') this.#pending = { kind: 'bookmark' };
    this.#wakeUp();
  }

  /** Ends regularly: after the events so far, and a last bookmark. */
  finish(): void {
    if (this.#pending.kind === 'finish' || this.#ended) return;
    this.#pending = { kind: 'finish', revision: this.#components.store.revision() };
    this.#wakeUp();
  }

  /** Ends at once. */
  close(): void {
    if (this.#ended) return;
    this.#state = { kind: 'ended' };
    this.#storeWatch.close();
    this.#options.onEnd();
    this.#wakeUp();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<readonly WatchEvent[], void, void> {
    try {
      while (!this.#ended) {
        const state = this.#state;
        const batch = state.kind === 'initial' ? this.#nextInitial(state.items) : this.#next();
        if (batch.length > 0) yield batch;
        else if (this.#idle) await this.#wait();
        // A long range without events for this watch: yield to the event loop.
        else if (!this.#ended) await setImmediate();
      }
    } finally {
      this.close();
    }
  }

  get #ended(): boolean {
    return this.#state.kind === 'ended';
  }

  get #idle(): boolean {
    return this.#state.kind === 'caught-up' && this.#pending.kind === 'none';
  }

  /** There is an event under the prefix. Called while the store applies: only records it. */
  #notice(events: readonly StoreEvent[]): void {
    if (this.#state.kind !== 'caught-up') return;
    this.#state = FOLLOWING;
    // No event before the first of these concerned this watch; the search starts right before it.
    const first = events[0]?.object.revision ?? this.#position + 1;
    this.#position = Math.max(this.#position, first - 1) as Revision;
    this.#components.wakeQueue.wake(this.#wakeUp);
  }

  #nextInitial(items: Iterator<StoredObject>): WatchEvent[] {
    // If the view's revision has left the window, the watch cannot continue from it.
    if (this.#position < this.#components.store.oldestRevision()) return this.#tooOld();
    const batch: WatchEvent[] = [];
    for (let looked = 0; looked < BATCH_EVENTS; looked++) {
      const item = items.next();
      if (item.done === true) {
        this.#state = FOLLOWING;
        const { bookmark, markInitialEnd } = this.#options;
        if (bookmark && markInitialEnd) batch.push(bookmark(this.#position, true));
        return batch;
      }
      if (this.#options.wants(item.value)) batch.push({ type: 'ADDED', item: item.value });
    }
    return batch;
  }

  #next(): readonly WatchEvent[] {
    const { store } = this.#components;
    const { prefix, translate, bookmark } = this.#options;
    const pending = this.#pending;
    let batch = NOTHING;
    if (this.#state.kind === 'following') {
      const page = store.eventsSince(prefix, this.#position, BATCH_EVENTS);
      if (page.kind === 'too-old') return this.#tooOld();
      batch = translate(page.events);
      const last = batch.at(-1);
      if (last !== undefined && 'item' in last) this.#deliveredRevision = last.item.revision;
      this.#position = page.through;
      if (page.complete) this.#state = CAUGHT_UP;
    }
    if (this.#state.kind === 'caught-up') {
      this.#position = store.revision();
      if (pending.kind !== 'none' && bookmark) {
        if (pending.kind === 'bookmark') this.#pending = { kind: 'none' };
        this.#deliveredRevision = this.#position;
        batch = [...batch, bookmark(this.#position, false)];
      }
    }
    // The reader gets this batch, and then the end.
    if (pending.kind === 'finish' && this.#position >= pending.revision) this.close();
    return batch;
  }

  #tooOld(): WatchEvent[] {
    const oldest = this.#components.store.oldestRevision();
    const { status } = gone(`too old resource version: ${this.#position} (${oldest})`);
    this.close();
    return [{ type: 'ERROR', status }];
  }

  #wait(): Promise<void> {
    return new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
  }

  readonly #wakeUp = (): void => {
    const wake = this.#wake;
    this.#wake = undefined;
    wake?.();
  };
}
