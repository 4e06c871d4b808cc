/**
 * The format of a digest file: one digest for each chunk of an image. The digest of an all-zero
 * chunk is all zeros.
 */

export const CHUNK_BYTES = 256 * 1024;
/** A digest consists of this many leading bytes of the chunk's SHA-256. */
export const DIGEST_BYTES = 16;

/** The size of the digests of an image, in whole sectors. */
export const digestsBytes = (imageBytes: number): number =>
  Math.ceil(((imageBytes / CHUNK_BYTES) * DIGEST_BYTES) / 512) * 512;
