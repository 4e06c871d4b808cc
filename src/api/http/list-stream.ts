/**
 * Streaming of lists that are too large to build at once, with backpressure. All chunks of one list
 * reuse the same memory: garbage collection is late, and the chunks of a hundred thousand pods
 * would add a hundred megabytes to the process.
 */

import type { ServerResponse } from 'node:http';
import type { Writable } from 'node:stream';
import { systemClock } from '../../lib/clock.ts';
import { TimeBudget } from '../../lib/event-loop/time-budget.ts';
import type { StoredObject } from '../../store/types.ts';
import { compressInto } from './gzip.ts';
import { JSON_LIST, type Punctuation } from './list-bytes.ts';
import { addWarnings, commonHeaders, GZIP_HEADERS, PIECE_BYTES } from './respond.ts';

export type StreamOptions = {
  /** Default application/json. */
  readonly contentType?: string;
  /** Default that of JSON. */
  readonly punctuation?: Punctuation;
  /** An item's encoding. */
  readonly bytesOf: (item: StoredObject) => Buffer;
  readonly warnings: readonly string[];
  /** Resolves when the client has read what was written; rejects when it is gone or too slow. */
  readonly drained: (stream: Writable) => Promise<void>;
};

/** Writes `head`, the items and the end of the list. Rejects as `drained` does. */
export async function streamList(
  response: ServerResponse,
  head: Buffer,
  items: readonly StoredObject[],
  options: StreamOptions,
): Promise<void> {
  const { contentType = 'application/json', punctuation = JSON_LIST } = options;
  const headers = commonHeaders(response, contentType);
  addWarnings(headers, options.warnings);
  const gzip = compressInto(response);
  if (gzip !== undefined) headers.push(...GZIP_HEADERS);
  const out: Writable = gzip ?? response;
  response.writeHead(200, headers);
  out.write(head);
  let piece = Buffer.allocUnsafeSlow(PIECE_BYTES);
  let end = 0;
  const timeBudget = new TimeBudget(systemClock);
  for (const [index, item] of items.entries()) {
    if (timeBudget.isSpent) await timeBudget.yieldNow();
    if (index > 0) end += punctuation.separator.copy(piece, end);
    const bytes = options.bytesOf(item);
    for (let at = 0; at < bytes.length; ) {
      const copied = bytes.copy(piece, end, at);
      at += copied;
      end += copied;
      if (end < PIECE_BYTES) continue;
      // The buffer is only reused once its bytes were sent: after a write that did not wait, they
      // may still be needed.
      if (out.write(piece)) piece = Buffer.allocUnsafeSlow(PIECE_BYTES);
      else await options.drained(out);
      end = 0;
    }
  }
  out.end(Buffer.concat([piece.subarray(0, end), punctuation.tail]));
}

/** Total size of the items in bytes. */
export async function measureItems(
  items: readonly StoredObject[],
  bytesOf: (item: StoredObject) => Buffer,
): Promise<number> {
  const timeBudget = new TimeBudget(systemClock);
  let length = 0;
  for (const item of items) {
    length += bytesOf(item).length;
    if (timeBudget.isSpent) await timeBudget.yieldNow();
  }
  return length;
}
