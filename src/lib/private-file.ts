/**
 * Files that only their owner reads, replaced by rename after fsync: a crash leaves the old content
 * or the new one, and perhaps the temporary file. One writer at a time for each path.
 */

import { open, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';

/** What an interrupted write of `path` leaves. The next write or removal deletes it. */
export const temporaryOf = (path: string): string => `${path}.new`;

/** Replaces a file durably, with mode 0600. The event loop runs between the parts of an iterable. */
export async function writePrivateFile(
  path: string,
  content: string | Uint8Array | Iterable<Uint8Array>,
): Promise<void> {
  const temporary = temporaryOf(path);
  await rm(temporary, { force: true });
  const file = await open(temporary, 'wx', 0o600);
  try {
    await file.writeFile(content);
    await file.sync();
    await file.close();
    await rename(temporary, path);
  } catch (error) {
    await file.close().catch(() => {});
    await rm(temporary, { force: true });
    throw error;
  }
  await syncDirectory(dirname(path));
}

/** Deletes a file and its temporary one, if they exist. */
export async function removePrivateFile(path: string): Promise<void> {
  await rm(temporaryOf(path), { force: true });
  await rm(path, { force: true });
}

/** Syncs a directory: a file whose directory entry is not durable is lost in a power failure. */
export async function syncDirectory(path: string): Promise<void> {
  const directory = await open(path, 'r');
  try {
    await directory.sync();
  } finally {
    await directory.close();
  }
}
