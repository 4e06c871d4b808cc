/** Opens a directory entry itself, so that a later rename or symlink cannot redirect its use. */

import { constants, type FileHandle, open } from 'node:fs/promises';

/**
 * Missing from Node's constants. It does not open for reading, so devices and FIFOs cannot block.
 */
export const O_PATH = 0o10000000;

/** Opens `path` with O_PATH, without following a symlink. */
export function openEntry(path: string): Promise<FileHandle> {
  return open(path, O_PATH | constants.O_NOFOLLOW);
}

/** The /proc path of the descriptor, valid for other processes and across renames. */
export function pathOfOpened({ fd }: FileHandle): string {
  return `/proc/${process.pid}/fd/${fd}`;
}
