/** An index of the keys under one prefix, which follows the local replica from its first use. */

import type { Clock } from '../lib/clock.ts';
import { TimeBudget } from '../lib/event-loop/time-budget.ts';
import type { Key, Revision, StoredObject, StoreEvent, StoreReader, StoreWatch } from './types.ts';

export type IndexedStore = Pick<StoreReader, 'get' | 'view' | 'watch'>;

export type KeyIndexOptions = {
  readonly prefix: string;
  /** Must be fast: unless `whenIndexed` came first, `keysOf` runs it for every object at once. */
  readonly valuesOf: (object: StoredObject) => readonly string[];
  /** Called for each changed object, with each value that it has or had. Default none. */
  readonly onChange?: (value: string, key: Key) => void;
};

/** `revision` is the store's after the batch that has the event. */
type Listener = (event: StoreEvent, revision: Revision) => void;

const QUOTE = 0x22;

export class KeyIndex {
  readonly #store: IndexedStore;
  readonly #options: KeyIndexOptions;
  readonly #byValue = new Map<string, Set<Key>>();
  readonly #listeners = new Map<string, Set<Listener>>();
  /** The rest of the objects that existed at the first use; undefined before it. */
  #unindexed: Iterator<StoredObject> | undefined;
  #watch: StoreWatch | undefined;

  constructor(store: IndexedStore, options: KeyIndexOptions) {
    this.#store = store;
    this.#options = options;
  }

  /**
   * Builds the index, yielding to the event loop, so that `keysOf` need not build it all at once.
   */
  async whenIndexed(clock: Clock): Promise<void> {
    const timeBudget = new TimeBudget(clock);
    while (this.#indexNext()) if (timeBudget.isSpent) await timeBudget.yieldNow();
  }

  /** The keys of the objects that have `value`. */
  keysOf(value: string): Iterable<Key> {
    while (this.#indexNext());
    return this.#byValue.get(value) ?? [];
  }

  /** Calls `listener` in the turn of each change of an object that has or had `value`. */
  watch(value: string, listener: Listener): StoreWatch {
    this.#unindexed ??= this.#follow();
    const listeners = this.#listeners.get(value) ?? new Set<Listener>();
    this.#listeners.set(value, listeners.add(listener));
    const close = (): void => {
      if (listeners.delete(listener) && listeners.size === 0) this.#listeners.delete(value);
    };
    return { close };
  }

  /** Stops following the store, for good. */
  close(): void {
    this.#watch?.close();
    this.#unindexed = [].values();
  }

  /** Returns false when the index is complete. */
  #indexNext(): boolean {
    this.#unindexed ??= this.#follow();
    const next = this.#unindexed.next();
    if (next.done) return false;
    // Read the object again: it may have changed since the view was taken.
    const object = this.#store.get(next.value.key);
    if (object) this.#add(object.key, this.#options.valuesOf(object));
    return true;
  }

  #follow(): Iterator<StoredObject> {
    const { prefix } = this.#options;
    const started = this.#store.watch(prefix, undefined, (events, revision) => {
      for (const event of events) this.#apply(event, revision);
    });
    if (started.kind === 'watching') this.#watch = started.watch;
    return this.#store.view(prefix).values();
  }

  #apply(event: StoreEvent, revision: Revision): void {
    const { valuesOf, onChange } = this.#options;
    const { type, object, previous } = event;
    const before = previous ? valuesOf(previous) : [];
    const after = type === 'put' ? valuesOf(object) : [];
    for (const value of before) {
      const keys = this.#byValue.get(value);
      if (keys?.delete(object.key) && keys.size === 0) this.#byValue.delete(value);
    }
    this.#add(object.key, after);
    for (const value of new Set([...before, ...after])) {
      onChange?.(value, object.key);
      for (const listener of this.#listeners.get(value) ?? []) listener(event, revision);
    }
  }

  #add(key: Key, values: readonly string[]): void {
    for (const value of values) {
      this.#byValue.set(value, (this.#byValue.get(value) ?? new Set<Key>()).add(key));
    }
  }
}

/**
 * Returns a `valuesOf` that finds the strings after `lead` in an object's text, in a tenth of the time
 * that parsing takes. It finds them at any depth, so the caller checks the objects that it gets.
 * Stored JSON has no spaces; the strings must have no escapes.
 */
export function stringsAfter(lead: string): (object: StoredObject) => string[] {
  const pattern = Buffer.from(lead);
  return ({ bytes }) => {
    const found: string[] = [];
    for (let at = bytes.indexOf(pattern); at >= 0; at = bytes.indexOf(pattern, at + 1)) {
      const start = at + pattern.length;
      found.push(bytes.toString('latin1', start, bytes.indexOf(QUOTE, start)));
    }
    return found;
  };
}

/**
 * The values of all fields `nodeName`. The pattern omits the field's opening quote, because a first
 * byte that frequent makes the search slow.
 */
export const nodesNamedIn = stringsAfter('nodeName":"');
