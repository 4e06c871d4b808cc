/**
 * Compression of large responses (gzip) for clients that accept it. It runs on the process's thread
 * pool, off the event loop. The pool is small, and the log's writes use it as well: beyond a few
 * concurrent compressions, responses are sent uncompressed instead of waiting.
 */

import type { IncomingMessage, ServerResponse } from 'node:http';
import { pipeline } from 'node:stream';
import { createGzip, type Gzip } from 'node:zlib';
import { mediaRanges } from './negotiate.ts';

/** Smaller bodies are not compressed. As upstream. */
export const GZIP_BYTES_MIN = 128 * 1024;
/** The pool has four threads; two stay free. */
export const COMPRESSIONS_MAX = 2;
/**
 * Half the work of the default level, for a seventh more bytes: 4 ms and 65 KB for a megabyte of
 * pods. As upstream.
 */
const LEVEL = 1;
/** The thread is released after this many bytes of output. */
const CHUNK_BYTES = 64 * 1024;

let running = 0;
const documents = new WeakMap<Buffer | readonly Buffer[], Buffer>();

/** True if the client accepts gzip. */
export function acceptsGzip(request: Pick<IncomingMessage, 'headers'> | undefined): boolean {
  const accepted = request?.headers['accept-encoding'];
  return accepted !== undefined && mediaRanges(String(accepted)).some(isGzip);
}

/** The parts as one compressed body; undefined if too many compressions are running. */
export async function compress(parts: readonly Buffer[]): Promise<Buffer | undefined> {
  const gzip = startGzip();
  if (gzip === undefined) return undefined;
  for (const part of parts) gzip.write(part);
  gzip.end();
  return Buffer.concat(await gzip.toArray());
}

/**
 * As `compress`, for bytes that are sent repeatedly: the result is cached as long as they exist.
 */
export async function compressOnce(bytes: Buffer | readonly Buffer[]): Promise<Buffer | undefined> {
  const known = documents.get(bytes);
  if (known !== undefined) return known;
  const made = await compress([bytes].flat());
  if (made !== undefined) documents.set(bytes, made);
  return made;
}

/**
 * A stream that compresses its content for the client; undefined if the client does not accept it,
 * or too many compressions are running. It closes when the client goes away.
 */
export function compressInto(response: ServerResponse): Gzip | undefined {
  if (!acceptsGzip(response.req)) return undefined;
  const gzip = startGzip();
  // The writer learns from the stream's close that the client is gone.
  if (gzip !== undefined) pipeline(gzip, response, () => undefined);
  return gzip;
}

function startGzip(): Gzip | undefined {
  if (running >= COMPRESSIONS_MAX) return undefined;
  running++;
  const gzip = createGzip({ level: LEVEL, chunkSize: CHUNK_BYTES });
  gzip.once('close', () => running--);
  return gzip;
}

function isGzip({ type }: { readonly type: string }): boolean {
  return type === 'gzip';
}
