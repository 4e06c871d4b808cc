/**
 * Indexes of an informer, which map each value to the keys of its objects, and the ways to read
 * stored objects without parsing all of them.
 */

import type { Key, StoredObject, StoreEvent } from '../store/types.ts';

const NONE: ReadonlySet<Key> = new Set();
/**
 * Most objects of one read that are put into the parse cache. More would evict each other, and
 * everything else, from the cache.
 */
const KEPT_MAX = 4096;

export type Reading<T> = {
  /** Reads an object, and caches it. */
  readonly keep: (item: StoredObject) => T;
  /** Reads an object without caching it, for a single pass through many. */
  readonly glance: (item: StoredObject) => T;
  /** True if reading costs less than searching the object's text for a prefilter. */
  readonly isCheap?: true;
};

/** Indexes the objects passed to it; the objects themselves are read from the store on access. */
export class InformerIndex<T> {
  readonly extract: (object: T) => readonly string[];
  readonly #prefilter: TextPrefilter;
  readonly #reading: Reading<T>;
  readonly #byValue = new Map<string, Set<Key>>();

  /** @param prefilter objects that do not match it have no value. */
  constructor(
    extract: (object: T) => readonly string[],
    prefilter: TextPrefilter,
    reading: Reading<T>,
  ) {
    this.extract = extract;
    this.#prefilter = prefilter;
    this.#reading = reading;
  }

  /** Returns the keys of the objects that have `value`. */
  keys(value: string): ReadonlySet<Key> {
    return this.#byValue.get(value) ?? NONE;
  }

  insert(key: Key, object: T): void {
    for (const value of this.extract(object)) {
      let keys = this.#byValue.get(value);
      if (keys === undefined) {
        keys = new Set();
        this.#byValue.set(value, keys);
      }
      keys.add(key);
    }
  }

  change(event: StoreEvent): void {
    const { type, object, previous } = event;
    if (previous !== undefined && this.#prefilter.anyIn(previous)) this.#remove(previous);
    if (type === 'put' && this.#prefilter.anyIn(object)) {
      this.insert(object.key, this.#reading.keep(object));
    }
  }

  #remove(item: StoredObject): void {
    for (const value of this.extract(this.#reading.keep(item))) {
      const keys = this.#byValue.get(value);
      keys?.delete(item.key);
      if (keys?.size === 0) this.#byValue.delete(value);
    }
  }
}

/**
 * Reads whole objects. Those under a kind's prefix have that kind's type: only the API's verbs
 * write there.
 */
export function wholeObjects<T>(): Reading<T> {
  return { keep: (item) => item.object as T, glance: (item) => item.glance() as T };
}

/** The way to read each of `count` objects. */
export function readerOf<T>(reading: Reading<T>, count: number): (item: StoredObject) => T {
  return count > KEPT_MAX ? reading.glance : reading.keep;
}

/**
 * Filters objects by their text, before they are parsed. Controllers that watch all objects ignore
 * most of them (the garbage collector looks for owners and deletions): this saves the time and the
 * memory of parsing those. Matches objects that contain certain field names or whole values, at any
 * depth: the caller checks their position.
 */
export class TextPrefilter {
  readonly #texts: readonly Buffer[] | undefined;

  /**
   * @param texts field names or string values, without their JSON quotes. Default: every object
   * matches.
   */
  constructor(texts?: readonly string[]) {
    // Unpooled, or each would keep 64 KiB of Node's pool in memory.
    this.#texts = texts?.map((text) => Buffer.from(new TextEncoder().encode(`"${text}"`).buffer));
  }

  /** False if the object's JSON contains none of the texts. */
  anyIn({ bytes }: Pick<StoredObject, 'bytes'>): boolean {
    return this.#texts === undefined || this.#texts.some((text) => bytes.includes(text));
  }
}
