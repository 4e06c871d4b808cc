/**
 * Lists as bytes. The items are stored as JSON, so a list is their concatenation after a small
 * head. Whole, unfiltered lists are cached per resource and namespace until something in them
 * changes: the head, with its revision, is written anew, the megabytes behind it are not.
 */

import { scaledToMemory } from '../../lib/usable-memory.ts';
import type { Revision, StoredObject } from '../../store/types.ts';
import type { ListAnswer } from '../types.ts';

/** Memory limit for cached lists together, on a machine with ample memory. */
const CACHE_BYTES_MAX = 64 * 1024 * 1024;
/** Larger lists are streamed (list-stream.ts), and not cached. */
export const WHOLE_LIST_BYTES_MAX = 8 * 1024 * 1024;

/** The separator and the end of a list in a format. */
export type Punctuation = { readonly separator: Buffer; readonly tail: Buffer };

export const JSON_LIST: Punctuation = { separator: Buffer.from(','), tail: Buffer.from(']}\n') };
export const PROTOBUF_LIST: Punctuation = { separator: Buffer.alloc(0), tail: Buffer.alloc(0) };

type Entry = { readonly changedAt: Revision | 0; readonly body: Buffer };

/** Cache of the items of whole lists. */
export class ListCache {
  readonly #entries = new Map<string, Entry>();
  readonly #bytesMax = scaledToMemory(CACHE_BYTES_MAX);
  #bytes = 0;

  /** The body for `id` if nothing changed since it was cached. */
  get(id: string, changedAt: Revision | 0): Buffer | undefined {
    const entry = this.#entries.get(id);
    if (entry === undefined || entry.changedAt !== changedAt) return undefined;
    // Reinserting keeps the map in LRU order.
    this.#entries.delete(id);
    this.#entries.set(id, entry);
    return entry.body;
  }

  put(id: string, changedAt: Revision | 0, body: Buffer): void {
    this.#drop(id);
    if (body.length > WHOLE_LIST_BYTES_MAX) return;
    this.#entries.set(id, { changedAt, body });
    this.#bytes += body.length;
    for (const oldest of this.#entries.keys()) {
      if (this.#bytes <= this.#bytesMax) break;
      this.#drop(oldest);
    }
  }

  #drop(id: string): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    this.#entries.delete(id);
    this.#bytes -= entry.body.length;
  }
}

/** The list's `metadata` as JSON. */
export function listMetadata(answer: Omit<ListAnswer, 'items'>): string {
  return JSON.stringify({
    resourceVersion: String(answer.revision),
    ...(answer.continueToken === undefined ? {} : { continue: answer.continueToken }),
    ...(answer.remainingItemCount === undefined
      ? {}
      : { remainingItemCount: answer.remainingItemCount }),
  });
}

/** Everything before the items. */
export function listHead(listKind: string, apiVersion: string, metadata: string): Buffer {
  return Buffer.from(
    `{"kind":"${listKind}","apiVersion":"${apiVersion}","metadata":${metadata},"items":[`,
  );
}

/** The items and the end of the list. */
export function listBody(
  items: readonly StoredObject[],
  bytesOf: (item: StoredObject) => Buffer,
  { separator, tail }: Punctuation = JSON_LIST,
): Buffer {
  const pieces = items.map(bytesOf);
  let length = tail.length + Math.max(0, pieces.length - 1) * separator.length;
  for (const piece of pieces) length += piece.length;
  const body = Buffer.allocUnsafe(length);
  let offset = 0;
  for (const piece of pieces) {
    if (offset > 0) offset += separator.copy(body, offset);
    offset += piece.copy(body, offset);
  }
  tail.copy(body, offset);
  return body;
}

/** Total size of the items: decides between one body and a stream. */
export function sizeOf(items: readonly StoredObject[]): number {
  let size = 0;
  for (const { bytes } of items) size += bytes.length;
  return size;
}
