/** A file of digests has one for each chunk of an image. That of a chunk of zeros is zeros. */

export const CHUNK_BYTES = 256 * 1024;
/** The first bytes of the chunk's SHA-256. */
export const DIGEST_BYTES = 16;

/** The size of the digests of an image, in whole sectors. */
export const digestsBytes = (imageBytes: number): number =>
  Math.ceil(((imageBytes / CHUNK_BYTES) * DIGEST_BYTES) / 512) * 512;
