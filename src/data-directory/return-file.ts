/**
 * After `skein recover` on one of two members, the other member is offered to rejoin ("return"; see
 * src/recovery/returning). `return.json` exists from the moment that a node accepts this offer
 * until it has joined.
 */

import { readFile } from 'node:fs/promises';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { writePrivateFile } from '../lib/private-file.ts';

export type ReturnFile = {
  /** The recovered cluster. */
  readonly clusterId: string;
  /** The offer, as it was received. It contains a join token. */
  readonly offer: string;
  /** This node's former identity. */
  readonly peer: string;
  readonly atMs: number;
};

export const returnFilePath = (root: string): string => `${root}/return.json`;

/** Replaces the file durably. */
export function writeReturnFile(root: string, file: ReturnFile): Promise<void> {
  return writePrivateFile(returnFilePath(root), `${JSON.stringify(file, null, 2)}\n`);
}

/** Undefined if there is none. Throws data-damaged with the remedy. */
export async function readReturnFile(root: string): Promise<ReturnFile | undefined> {
  const path = returnFilePath(root);
  try {
    return JSON.parse(await readFile(path, 'utf8')) as ReturnFile;
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    const text = `${path} cannot be read (${messageOf(cause)}); delete it, and start the node again`;
    throw new SkeinError('data-damaged', text, { cause });
  }
}
