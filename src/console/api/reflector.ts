/**
 * Keeps a copy of a collection by list and watch, as client-go's reflector does. Lists ask for
 * resourceVersion 0: the node's replica answers, with or without a quorum, and the watch brings
 * whatever the replica lacked.
 */

import { ApiError, hasCode, type Status } from './errors.ts';
import { keepTrying, REAL_TIMING, type Timing } from './retry.ts';
import type { Metadata, Query } from './types.ts';

/** A list, a Table, or the object of a watch event. */
export type Body = {
  readonly metadata?: { readonly resourceVersion?: string; readonly continue?: string };
};

export type WatchEvent = {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK' | 'ERROR';
  readonly object: Body;
};

type Item = { readonly metadata: Pick<Metadata, 'name' | 'namespace' | 'resourceVersion'> };

export type Source<T> = {
  readonly list: (query: Query, signal: AbortSignal) => Promise<Body>;
  /** Resolves once the server has accepted the watch. */
  readonly watch: (query: Query, signal: AbortSignal) => Promise<AsyncIterable<WatchEvent>>;
  readonly itemsOf: (body: Body) => readonly T[];
};

/** The first page is small so that rows appear soon. */
const FIRST_PAGE_SIZE = 500;
const PAGE_SIZE = 2_500;
/**
 * The polling interval for kinds without a watch, such as PodMetrics, and users who may only list.
 */
const RELIST_MS = 15_000;

export class Reflector<T extends Item> {
  /** By `namespace/name`; undefined before the first page. */
  items: Map<string, T> | undefined;
  /** True once a whole list has been read. */
  synced = false;
  error: Error | undefined;
  #revision: string | undefined;
  readonly #source: Source<T>;
  readonly #onChange: () => void;
  readonly #timing: Timing;

  constructor(source: Source<T>, onChange: () => void, timing = REAL_TIMING) {
    this.#source = source;
    this.#onChange = onChange;
    this.#timing = timing;
  }

  /** Follows the collection until the signal aborts. A later call resumes where this one ended. */
  run(signal: AbortSignal): Promise<void> {
    const onError = (error: Error) => this.#setError(error);
    return keepTrying(() => this.#attempt(signal), { signal, onError, timing: this.#timing });
  }

  async #attempt(signal: AbortSignal): Promise<void> {
    try {
      if (this.#revision === undefined) await this.#list(signal);
      await this.#watch(signal);
    } catch (error) {
      // 410: the revision is compacted. 504: this node's replica has not reached it.
      if (hasCode(error, 410, 504)) this.#revision = undefined;
      if (!hasCode(error, 410)) throw error;
    }
  }

  async #list(signal: AbortSignal): Promise<void> {
    const items = new Map<string, T>();
    let query: Query = { resourceVersion: '0', limit: FIRST_PAGE_SIZE };
    for (;;) {
      const page = await this.#source.list(query, signal);
      signal.throwIfAborted();
      for (const item of this.#source.itemsOf(page)) items.set(keyOf(item), item);
      const next = page.metadata?.continue;
      // Show the first list page by page. A later list replaces it only once it is complete, so
      // that no row flickers.
      if (!next || !this.synced) {
        this.items = items;
        this.synced = !next;
        this.error = undefined;
        this.#onChange();
      }
      if (!next) {
        this.#revision = page.metadata?.resourceVersion;
        return;
      }
      query = { continue: next, limit: PAGE_SIZE };
    }
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const query = { watch: true, allowWatchBookmarks: true, resourceVersion: this.#revision };
    const events = await this.#source.watch(query, signal).catch((error: unknown) => {
      if (!hasCode(error, 403, 405)) throw error;
    });
    if (events === undefined) {
      this.#revision = undefined;
      return this.#timing.sleep(RELIST_MS, signal);
    }
    this.#setError(undefined);
    for await (const event of events) {
      signal.throwIfAborted();
      this.#apply(event);
    }
  }

  #apply({ type, object }: WatchEvent): void {
    if (type === 'ERROR') throw new ApiError(object as Status);
    this.#revision = object.metadata?.resourceVersion || this.#revision;
    if (type === 'BOOKMARK') return;
    for (const item of this.#source.itemsOf(object)) {
      if (type === 'DELETED') this.items?.delete(keyOf(item));
      else this.items?.set(keyOf(item), item);
    }
    this.#onChange();
  }

  #setError(error: Error | undefined): void {
    if (error === this.error) return;
    this.error = error;
    this.#onChange();
  }
}

function keyOf({ metadata }: Item): string {
  return `${metadata.namespace ?? ''}/${metadata.name}`;
}
