/**
 * Cache of recently requested documents or parts, with one state of each: version 2 may have tens
 * of megabytes, and changes with every definition and every document of an aggregated API.
 */

import type { Clock } from '../../lib/clock.ts';

/** Something that may not have been written yet. `name` stays the same when its content changes. */
export type Planned<T> = {
  readonly name: string;
  readonly etag: string;
  readonly write: () => Promise<T>;
};

type Cached<T> = { readonly etag: string; readonly written: Promise<T>; usedMs: number };

/** How long an entry stays after its last use. */
const KEEP_MS = 300_000;

export class DocumentCache<T> {
  readonly #clock: Clock;
  readonly #kept = new Map<string, Cached<T>>();
  #sweeping = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The number of entries. */
  get size(): number {
    return this.#kept.size;
  }

  /** The content with that ETag. Concurrent requests share one `write`. */
  get({ name, etag, write }: Planned<T>): Promise<T> {
    const usedMs = this.#clock.monotonicMs();
    const present = this.#kept.get(name);
    if (present?.etag === etag) {
      present.usedMs = usedMs;
      return present.written;
    }
    const written = write();
    this.#kept.set(name, { etag, written, usedMs });
    // Do not cache a failure, so that the next request tries again.
    written.catch(() => this.#kept.get(name)?.written === written && this.#kept.delete(name));
    this.#sweepLater();
    return written;
  }

  /** Drops the entries that have none of these names. */
  retain(names: ReadonlySet<string>): void {
    for (const name of this.#kept.keys()) if (!names.has(name)) this.#kept.delete(name);
  }

  #sweepLater(): void {
    if (this.#sweeping || this.#kept.size === 0) return;
    this.#sweeping = true;
    this.#clock.after(KEEP_MS, () => {
      this.#sweeping = false;
      const oldestMs = this.#clock.monotonicMs() - KEEP_MS;
      for (const [name, { usedMs }] of this.#kept) {
        if (usedMs <= oldestMs) this.#kept.delete(name);
      }
      this.#sweepLater();
    });
  }
}
