/**
 * Decompresses layers: the containerd store keeps them as the registry had them, while an image's
 * configuration lists the digests of the uncompressed ones.
 */

import type { Transform } from 'node:stream';
import { createGunzip, createZstdDecompress, type Zlib } from 'node:zlib';

/** The decoders, each with the magic bytes of its format in hex. */
const DECODERS = [
  ['1f8b08', createGunzip],
  ['28b52ffd', createZstdDecompress],
] as const;
const MAGIC_BYTES = 4;
const CHUNK_BYTES = 64 * 1024;

/** Decodes gzip and zstd, and passes anything else through. Throws zlib's errors and the source's. */
export async function* decompressed(
  source: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void> {
  const rest = source[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < MAGIC_BYTES) {
    const next = await rest.next();
    if (next.done) return yield head;
    head = Buffer.concat([head, next.value]);
  }
  const magic = head.toString('hex', 0, MAGIC_BYTES);
  const [, create] = DECODERS.find(([prefix]) => magic.startsWith(prefix)) ?? [];
  if (create === undefined) {
    yield head;
    return yield* { [Symbol.asyncIterator]: () => rest };
  }
  // Node's decoder ends after one frame of zstd; `zstd:chunked` has a frame for each file.
  for (let input: Uint8Array | undefined = head; input !== undefined; ) {
    const decoder = create({ chunkSize: CHUNK_BYTES });
    const feeding = feed(decoder, input, rest);
    feeding.catch((error: Error) => decoder.destroy(error));
    yield* decoder;
    input = await feeding;
  }
}

/**
 * Writes to the decoder until the source or the decoder ends. Returns the bytes that the decoder
 * did not consume, or undefined if the source ended.
 */
async function feed(
  decoder: Transform & Zlib,
  first: Uint8Array,
  rest: AsyncIterator<Uint8Array>,
): Promise<Uint8Array | undefined> {
  let bytes = 0;
  for (let chunk: Uint8Array | undefined = first; chunk; chunk = (await rest.next()).value) {
    await new Promise((resolve) => decoder.write(chunk, resolve));
    bytes += chunk.length;
    if (decoder.bytesWritten < bytes) return chunk.subarray(decoder.bytesWritten - bytes);
  }
  decoder.end();
  return undefined;
}
