/**
 * Temporary directories on the disk of the volumes, for point-in-time copies and trial restores.
 */

import { randomUUID } from 'node:crypto';
import { mkdir, readdir, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { SkeinError } from '../../../../lib/errors.ts';
import { removeTree } from '../../../../lib/linux/remove-tree.ts';
import type { Contents } from '../../restic/restic.ts';
import type { BackupPorts } from './ports.ts';

export type Disk = Pick<BackupPorts, 'volumesDir' | 'freeBytes'>;

export type ScratchVolume = {
  /** Empty at first. Only root can reach it, whatever mode it gets. */
  readonly directory: string;
  /** Aborts with store-full when the disk runs short. The caller must then call `remove`. */
  readonly shortage: AbortSignal;
  remove(): Promise<void>;
};

/** The share of the free space that a scratch volume may use. The rest is left to the pods. */
const FREE_SHARE = 0.8;
/**
 * The disk is short when the free bytes or inodes fall below this share of what was free when the
 * scratch volume was created.
 */
const SHORT_SHARE = 0.1;
const WATCH_MS = 500;
const ENTRY_BYTES = 4096;
/** The name prefix of this process's scratch volumes. Any other name is a leftover. */
const OWNER = randomUUID();

const parentOn = ({ volumesDir }: Disk): string => join(volumesDir, '.backups');

/** True if this many more bytes and entries can be written without causing pod evictions. */
export async function hasRoomFor(
  disk: Disk,
  { bytes = 0, entries = 0 }: Contents,
): Promise<boolean> {
  return bytes + entries * ENTRY_BYTES <= (await disk.freeBytes()) * FREE_SHARE;
}

/** Creates a scratch volume, and monitors the disk's free space until the volume is removed. */
export async function createScratchVolume(disk: Disk): Promise<ScratchVolume> {
  const directory = join(parentOn(disk), `${OWNER}.${randomUUID()}`);
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const measure = async () => ({
    bytes: await disk.freeBytes(),
    inodes: (await statfs(parentOn(disk))).ffree,
  });
  const before = await measure();
  const short = new AbortController();
  const removed = new AbortController();
  const watch = async (): Promise<never> => {
    for (;;) {
      await pause(WATCH_MS, undefined, { signal: removed.signal });
      const { bytes, inodes } = await measure();
      if (bytes < before.bytes * SHORT_SHARE || inodes < before.inodes * SHORT_SHARE) {
        throw new SkeinError('store-full', 'its node has run out of room for a copy');
      }
    }
  };
  watch().catch((error: unknown) => removed.signal.aborted || short.abort(error));
  const remove = (): Promise<void> => {
    removed.abort();
    return removeTree(directory);
  };
  return { directory, shortage: short.signal, remove };
}

/**
 * Removes the scratch volumes of earlier processes. Never rejects: if the disk has failed, the next
 * task that uses it reports the error.
 */
export async function removeLeftovers(disk: Disk): Promise<void> {
  const names = await readdir(parentOn(disk)).catch(() => []);
  const left = names.filter((name) => !name.startsWith(OWNER));
  await Promise.allSettled(left.map((name) => removeTree(join(parentOn(disk), name))));
}
