/**
 * Replaces `node:crypto` for the product's encryption in a simulation: new keys that are equal in
 * every run of a seed.
 */

import { randomInt } from './fs-shim.ts';

export * from 'node:crypto';

/** Replaces node:crypto's. */
export function randomBytes(size: number): Buffer {
  const bytes = Buffer.alloc(size);
  for (let at = 0; at + 4 <= size; at += 4) bytes.writeUInt32LE(randomInt(), at);
  return bytes;
}

/** Replaces node:crypto's. */
export const randomUUID = (): string => randomBytes(16).toString('hex');
