/**
 * The informer of one kind: reads from the local replica, with indexes and listeners. There is no
 * copy: an object is parsed on access, and the parsed form is shared and cached (see
 * src/store/parse-cache.ts). Events arrive in the same turn in which the store applies them: a
 * listener's reads are never older than its event.
 *
 * A new index or listener has to see every object once. This pass runs in slices, so that a hundred
 * thousand objects do not block the event loop, and one pass serves all that were added together.
 * Changes to an object that the pass has not reached yet are left to the pass.
 *
 * `synced` means that the replica has caught up with every write acknowledged before the informer
 * started. Until then reads return the replica's older state. A node that cannot reach a quorum
 * retries. `whenSynced` waits for the pass too.
 */

import { abortableWait, sleep } from '../lib/async.ts';
import { backoffMs } from '../lib/backoff.ts';
import type { Clock } from '../lib/clock.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { TimeBudget } from '../lib/event-loop/time-budget.ts';
import { invariant } from '../lib/invariant.ts';
import type { Logger } from '../lib/logger.ts';
import type { Random } from '../lib/random.ts';
import type { KubeObject } from '../resources/types.ts';
import type { Key, StoredObject, StoreEvent, StoreReader, StoreWatch } from '../store/types.ts';
import {
  InformerIndex,
  type Reading,
  readerOf,
  TextPrefilter,
  wholeObjects,
} from './informer-index.ts';
import type { Informer, InformerEvent, ObjectKey, SubscribeOptions } from './types.ts';

export type InformerComponents = {
  readonly store: StoreReader & {
    readBarrier(options?: { readonly signal?: AbortSignal }): Promise<void>;
  };
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
};

type Listener<T> = (event: InformerEvent<T>) => void;
type Extract<T> = (object: T) => readonly string[];

/** An index or a listener: receives every existing object once, then every change. */
type Follower = {
  readonly handle: (event: StoreEvent) => void;
  /** Receives an existing object during a pass. Calling `object` parses it. */
  readonly meet: (item: StoredObject, object: () => unknown) => void;
  /** Objects that do not match are skipped, and not parsed. */
  readonly prefilter: TextPrefilter;
  /** Progress: all objects, none, or as far as the current pass. `gone`: unsubscribed. */
  seen: 'all' | 'nothing' | 'pass' | 'gone';
};

type IndexFollower<T> = Follower & { readonly index: InformerIndex<T> };

/** Backoff of the read barrier after the start. */
const SYNC_BACKOFF = { initialMs: 100, maxMs: 5_000 };
/** Objects per page of a pass. */
const PAGE_OBJECTS = 256;

/** The informer of the objects under one prefix (`/<group>/<plural>/`). */
export class StoreInformer<T extends KubeObject> implements Informer<T> {
  readonly #components: InformerComponents;
  readonly #prefix: string;
  readonly #reading: Reading<T>;
  readonly #indexes = new Map<string, IndexFollower<T>>();
  readonly #listeners = new Set<Follower>();
  readonly #stop = new AbortController();
  readonly #whenCurrent: Promise<void>;
  readonly #watch: StoreWatch;
  #current = false;
  /** The key that the current pass has reached. */
  #pass: Key | undefined;
  /** Events after this revision arrived during the current pass. */
  #passSince = 0;
  #idle = Promise.withResolvers<void>();

  constructor(
    components: InformerComponents,
    prefix: string,
    reading: Reading<T> = wholeObjects(),
  ) {
    this.#components = components;
    this.#prefix = prefix;
    this.#reading = reading;
    this.#idle.resolve();
    const watching = components.store.watch(prefix, undefined, (events) => this.#handle(events));
    invariant(watching.kind === 'watching', 'the newest revision is never too old to watch', {
      prefix,
    });
    this.#watch = watching.watch;
    this.#whenCurrent = this.#confirm();
    // Prevents an unhandled rejection when an informer is stopped before it has synced.
    this.#whenCurrent.catch(() => {});
  }

  get synced(): boolean {
    return this.#current;
  }

  async whenSynced(signal?: AbortSignal): Promise<void> {
    await abortableWait(this.#whenCurrent, signal);
    await abortableWait(this.#idle.promise, signal);
  }

  async whenIndexed(signal?: AbortSignal): Promise<void> {
    await abortableWait(this.#whenCurrent, signal);
    const isOpen = [...this.#indexes.values()].some(({ seen }) => seen !== 'all');
    if (isOpen) await abortableWait(this.#idle.promise, signal);
  }

  get(key: ObjectKey): T | undefined {
    const stored = this.#components.store.get(`${this.#prefix}${key.namespace ?? ''}/${key.name}`);
    return stored && this.#reading.keep(stored);
  }

  list(namespace?: string): readonly T[] {
    return this.#items(this.#prefixOf(namespace)).map(this.#reading.keep);
  }

  scan(namespace?: string): IteratorObject<T> {
    const view = this.#components.store.view(this.#prefixOf(namespace));
    return Iterator.from(view.values()).map(readerOf(this.#reading, view.size));
  }

  keys(namespace?: string): IteratorObject<ObjectKey> {
    const view = this.#components.store.view(this.#prefixOf(namespace));
    return Iterator.from(view.values()).map(({ key }) => this.#keyOf(key));
  }

  byIndex(name: string, value: string): readonly T[] {
    return [...this.scanIndex(name, value)];
  }

  scanIndex(name: string, value: string): IteratorObject<T> {
    const index = this.#completeIndex(name);
    const items: StoredObject[] = [];
    for (const key of index.keys(value)) {
      const stored = this.#components.store.get(key);
      if (stored !== undefined) items.push(stored);
    }
    const objects = items.values().map(readerOf(this.#reading, items.length));
    // The store is ahead of the index within a turn: leave out objects that have lost this value
    // since.
    return objects.filter((object) => index.extract(object).includes(value));
  }

  countByIndex(name: string, value: string): number {
    return this.#completeIndex(name).keys(value).size;
  }

  addIndex(name: string, extract: Extract<T>, texts?: readonly string[]): void {
    const known = this.#indexes.get(name);
    if (known !== undefined) {
      invariant(known.index.extract === extract, 'an index name means one function', { name });
      return;
    }
    const prefilter = new TextPrefilter(this.#reading.isCheap ? undefined : texts);
    const index = new InformerIndex<T>(extract, prefilter, this.#reading);
    this.#indexes.set(name, {
      index,
      prefilter,
      meet: ({ key }, object) => index.insert(key, object() as T),
      handle: (event) => index.change(event),
      seen: 'nothing',
    });
    this.#startPass();
  }

  subscribe(
    listener: Listener<T>,
    texts?: readonly string[],
    options: SubscribeOptions = {},
  ): () => void {
    const prefilter = new TextPrefilter(this.#reading.isCheap ? undefined : texts);
    const follower: Follower = {
      prefilter,
      meet: (item, object) => {
        const event = {
          type: 'added' as const,
          initial: item.createRevision <= this.#passSince,
          key: this.#keyOf(item.key),
          get object() {
            return object() as T;
          },
        };
        this.#notify(listener, event);
      },
      handle: (event) => {
        if (matchesPrefilter(event, prefilter)) this.#notify(listener, this.#eventOf(event));
      },
      seen: options.changesOnly ? 'all' : 'nothing',
    };
    this.#listeners.add(follower);
    if (!options.changesOnly) this.#startPass();
    return () => {
      follower.seen = 'gone';
      this.#listeners.delete(follower);
    };
  }

  /** Stops events; reads still return the replica's state. */
  stop(): void {
    this.#stop.abort(new SkeinError('aborted', 'the informer has stopped'));
    this.#watch.close();
    this.#listeners.clear();
  }

  /** Completes the index at once for a reader that comes before the pass has ended. */
  #completeIndex(name: string): InformerIndex<T> {
    const found = this.#indexes.get(name);
    invariant(found !== undefined, 'an index is added before it is asked', { index: name });
    if (found.seen !== 'all') this.#catchUp(found);
    return found.index;
  }

  #items(prefix: string, after?: Key, limit?: number): readonly StoredObject[] {
    const options = { ...(after && { after }), ...(limit && { limit }) };
    const listed = this.#components.store.list(prefix, options);
    invariant(listed.kind === 'listed', 'a list of the newest state is never too old', { prefix });
    return listed.items;
  }

  async #confirm(): Promise<void> {
    const { store, clock, random, logger } = this.#components;
    const { signal } = this.#stop;
    for (let attempt = 0; ; attempt++) {
      try {
        await store.readBarrier({ signal });
        this.#current = true;
        return;
      } catch (error) {
        if (signal.aborted) throw error;
        const facts = { prefix: this.#prefix, attempt, reason: messageOf(error) };
        logger.debug(facts, 'the informer has not synced yet');
        await sleep(backoffMs(attempt, SYNC_BACKOFF, random), clock, signal);
      }
    }
  }

  /** Update indexes first: a listener may read them. */
  #handle(events: readonly StoreEvent[]): void {
    for (const event of events) {
      for (const index of this.#indexes.values())
        if (this.#hasMet(index, event)) index.handle(event);
    }
    for (const event of events) {
      for (const follower of this.#listeners) {
        if (this.#hasMet(follower, event)) follower.handle(event);
      }
    }
  }

  *#followers(): Generator<Follower> {
    yield* this.#indexes.values();
    yield* this.#listeners;
  }

  #hasMet({ seen }: Follower, event: StoreEvent): boolean {
    if (seen === 'pass') return this.#pass !== undefined && event.object.key <= this.#pass;
    return seen === 'all';
  }

  /** A follower that is added during a pass waits for the next one. */
  #startPass(): void {
    if (this.#pass !== undefined) return;
    this.#idle = Promise.withResolvers<void>();
    this.#beginPass();
    void this.#walk();
  }

  #beginPass(): void {
    this.#pass = '';
    this.#passSince = this.#components.store.revision();
    for (const follower of this.#followers()) {
      if (follower.seen === 'nothing') follower.seen = 'pass';
    }
  }

  /**
   * Runs the pass within the time budget that all informers share. Separate budgets would add up to
   * a long turn of the event loop.
   */
  async #walk(): Promise<void> {
    const timeBudget = TimeBudget.shared(this.#components.clock, 'readers');
    for (let used = 0; this.#pass !== undefined; used++) {
      while (timeBudget.isSpent) await timeBudget.yieldNow(used);
      if (!this.#walkPage(timeBudget)) this.#endPass();
    }
  }

  /** Visits objects until the slice is over, one at least. False when the pass has ended. */
  #walkPage(timeBudget: TimeBudget): boolean {
    const { store } = this.#components;
    const revision = store.revision();
    const items = this.#items(this.#prefix, this.#pass, PAGE_OBJECTS);
    const followers = [...this.#followers()].filter(({ seen }) => seen === 'pass');
    for (const item of items) {
      this.#pass = item.key;
      const object = this.#glanceOf(item);
      for (const follower of followers) {
        if (follower.seen === 'pass' && follower.prefilter.anyIn(item)) {
          follower.meet(item, object);
        }
      }
      // A listener wrote, so the page is outdated.
      if (store.revision() !== revision || timeBudget.isSpent) return true;
    }
    return items.length === PAGE_OBJECTS && !this.#stop.signal.aborted;
  }

  #endPass(): void {
    let more = false;
    for (const follower of this.#followers()) {
      if (follower.seen === 'pass') follower.seen = 'all';
      else if (follower.seen === 'nothing') more = true;
    }
    if (more && !this.#stop.signal.aborted) this.#beginPass();
    else {
      this.#pass = undefined;
      this.#idle.resolve();
    }
  }

  /** Gives `follower` all the objects that it has not seen yet, at once. */
  #catchUp(follower: Follower): void {
    const after = follower.seen === 'pass' ? this.#pass : undefined;
    for (const item of this.#items(this.#prefix, after)) {
      if (follower.prefilter.anyIn(item)) follower.meet(item, this.#glanceOf(item));
    }
    follower.seen = 'all';
  }

  /**
   * Parses an object on first access, for all followers, without caching it: the objects of a large
   * kind would evict all others from the cache.
   */
  #glanceOf(item: StoredObject): () => T {
    let object: T | undefined;
    return () => {
      object ??= this.#reading.glance(item);
      return object;
    };
  }

  #prefixOf(namespace: string | undefined): string {
    return namespace === undefined ? this.#prefix : `${this.#prefix}${namespace}/`;
  }

  #keyOf(key: Key): ObjectKey {
    const slash = key.indexOf('/', this.#prefix.length);
    const namespace = key.slice(this.#prefix.length, slash);
    const name = key.slice(slash + 1);
    return namespace === '' ? { name } : { namespace, name };
  }

  #eventOf(event: StoreEvent): InformerEvent<T> {
    // Only 'modified' events have `previous`.
    return new LazyEvent(event, this.#keyOf(event.object.key), this.#reading) as InformerEvent<T>;
  }

  /** An error of a listener must affect neither the store's apply nor other listeners. */
  #notify(listener: Listener<T>, event: InformerEvent<T>): void {
    try {
      listener(event);
    } catch (error) {
      const { logger } = this.#components;
      logger.error(
        { prefix: this.#prefix, event: event.type, error },
        'an informer listener threw',
      );
    }
  }
}

/** An event that parses its objects on access. Getters of an object literal would be created anew each time. */
class LazyEvent<T> {
  readonly type: InformerEvent<T>['type'];
  readonly key: ObjectKey;
  readonly #event: StoreEvent;
  readonly #reading: Reading<T>;

  constructor(event: StoreEvent, key: ObjectKey, reading: Reading<T>) {
    this.type = typeOf(event);
    this.key = key;
    this.#event = event;
    this.#reading = reading;
  }

  get object(): T {
    return this.#reading.keep(this.#event.object);
  }

  get previous(): T | undefined {
    const { previous } = this.#event;
    return previous && this.#reading.keep(previous);
  }
}

function typeOf({ type, previous }: StoreEvent): InformerEvent<unknown>['type'] {
  if (type === 'delete') return 'deleted';
  return previous === undefined ? 'added' : 'modified';
}

/**
 * True if a listener with `prefilter` must receive `event`. An object that replaced another of the
 * same name counts as a deletion as well.
 */
function matchesPrefilter(
  { type, object, previous }: StoreEvent,
  prefilter: TextPrefilter,
): boolean {
  if (type === 'delete' || prefilter.anyIn(object)) return true;
  if (previous === undefined) return false;
  return previous.createRevision !== object.createRevision || prefilter.anyIn(previous);
}
