/**
 * Cache of encoded watch events. An event is encoded once per representation, however many clients
 * watch; the newest stay, within a budget, until they are delivered to everybody.
 */

import type { StoredObject } from '../../store/types.ts';
import type { WatchEvent } from '../types.ts';

/** Memory limit for encoded events and their objects together. */
const CACHE_BYTES_MAX = 16 * 1024 * 1024;

type Frames = { readonly byId: Map<string, Buffer>; bytes: number };

/** Frames by object, then by event type and representation. */
export class FrameCache {
  readonly #bytesMax: number;
  readonly #frames = new Map<StoredObject, Frames>();
  readonly #ids = new Map<string, string>();
  /** Whole batches, for as long as the batch is referenced. */
  readonly #batches = new WeakMap<readonly WatchEvent[], Map<string, Buffer>>();
  #bytes = 0;

  /** @param bytesMax default 16 MiB. */
  constructor(bytesMax = CACHE_BYTES_MAX) {
    this.#bytesMax = bytesMax;
  }

  /** Memory taken. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * The canonical string for `id`: every event is looked up for every watch, and comparing
   * identical strings is faster than comparing equal ones.
   */
  shared(id: string): string {
    const known = this.#ids.get(id) ?? id;
    this.#ids.set(known, known);
    return known;
  }

  /** The frame of `item` in the form `id`; `encode` creates it if it is not cached. */
  frame(item: StoredObject, id: string, encode: () => Buffer): Buffer {
    const known = this.#frames.get(item)?.byId.get(id);
    if (known !== undefined) return known;
    const frame = inOwnMemory(encode());
    let frames = this.#frames.get(item);
    if (frames === undefined) {
      // Count the object's bytes too: the store may have dropped it, so this cache keeps it alive.
      frames = { byId: new Map(), bytes: item.bytes.length };
      this.#frames.set(item, frames);
      this.#bytes += frames.bytes;
    }
    frames.byId.set(id, frame);
    frames.bytes += frame.length;
    this.#bytes += frame.length;
    this.#shrink();
    return frame;
  }

  /** The cached frames of all `events` in the form `id`, if any. */
  batch(events: readonly WatchEvent[], id: string): Buffer | undefined {
    return this.#batches.get(events)?.get(id);
  }

  /** Watches that wake together deliver the same events: only the first one joins the frames. */
  keepBatch(events: readonly WatchEvent[], id: string, frames: Buffer): void {
    const known = this.#batches.get(events);
    if (known === undefined) this.#batches.set(events, new Map([[id, frames]]));
    else known.set(id, frames);
  }

  #shrink(): void {
    for (const [item, { bytes }] of this.#frames) {
      if (this.#bytes <= this.#bytesMax) return;
      this.#frames.delete(item);
      this.#bytes -= bytes;
    }
  }
}

/**
 * Copies a frame out of a shared slab. A small buffer is a slice of a 64 KiB slab, and caching the
 * slice would keep the whole slab in memory.
 */
function inOwnMemory(frame: Buffer): Buffer {
  if (frame.buffer.byteLength === frame.length) return frame;
  const own = Buffer.allocUnsafeSlow(frame.length);
  frame.copy(own);
  return own;
}
