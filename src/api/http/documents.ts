/** Cacheable documents: with ETag, and 304 if the client's copy is current. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { systemClock } from '../../lib/clock.ts';
import { drained } from './drain.ts';
import type { Exchange } from './exchange.ts';
import { acceptsGzip, compressOnce, GZIP_BYTES_MIN } from './gzip.ts';
import { flowHeaders, GZIP_HEADERS } from './respond.ts';

/** A text in pieces. */
export type Pieces = readonly Buffer[];

export type DocumentOptions = {
  /** Default application/json. */
  readonly contentType?: string;
  /** True for URLs that contain the content's hash: the response never changes. Default false. */
  readonly immutable?: boolean;
};

/** kubectl's cache ignores `immutable` and goes by max-age. A year, as upstream. */
const FOR_EVER = 'public, immutable, max-age=31536000';
/**
 * Bytes written per turn of the event loop. TLS encrypts each write in one go into new memory, and
 * OpenAPI documents have megabytes.
 */
const TURN_BYTES = 256 * 1024;

/** True if the client has the document with that ETag. */
export function holdsDocument({ headers }: Exchange['request'], etag: string): boolean {
  const held = headers['if-none-match']?.split(',') ?? [];
  return held.some((tag) => tag.trim().replace(/^W\//, '') === `"${etag}"`);
}

/** Sends a document, or 304 if the client's copy is current. Rejects as `drained` does. */
export async function sendDocument(
  exchange: Pick<Exchange, 'request' | 'response'>,
  document: { readonly etag: string; readonly bytes: Buffer | Pieces },
  options: DocumentOptions = {},
): Promise<void> {
  const { request, response } = exchange;
  const etag = `"${document.etag}"`;
  const caching = options.immutable ? FOR_EVER : 'no-cache, private';
  const headers = ['ETag', etag, 'Vary', 'Accept', 'Cache-Control', caching];
  headers.push(...flowHeaders(response));
  if (holdsDocument(request, document.etag)) {
    response.writeHead(304, headers);
    response.end();
    return;
  }
  headers.push('Content-Type', options.contentType ?? 'application/json');
  const plain = [document.bytes].flat();
  const large = lengthOf(plain) > GZIP_BYTES_MIN && acceptsGzip(request);
  const compressed = large ? await compressOnce(document.bytes) : undefined;
  // The deadline may have passed and been reported.
  if (response.headersSent || response.destroyed) return;
  if (compressed !== undefined) headers.push(...GZIP_HEADERS);
  const body = compressed === undefined ? plain : [compressed];
  headers.push('Content-Length', String(lengthOf(body)));
  response.writeHead(200, headers);
  let bytesInTurn = 0;
  let hasRoom = true;
  for (const piece of body) {
    for (let at = 0; at < piece.length; at += TURN_BYTES) {
      if (bytesInTurn >= TURN_BYTES) {
        if (!hasRoom) await drained(response, systemClock);
        await nextTurn();
        if (response.destroyed) return;
        bytesInTurn = 0;
      }
      const slice = piece.subarray(at, at + TURN_BYTES);
      hasRoom = response.write(slice);
      bytesInTurn += slice.length;
    }
  }
  response.end();
}

function lengthOf(pieces: Pieces): number {
  return pieces.reduce((sum, { length }) => sum + length, 0);
}
