/** Deletes directories that may contain mounts, without deleting anything through a mount. */

import { readdir, realpath, rm, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { SkeinError } from '../errors.ts';
import { ifMissing } from '../missing-files.ts';
import { runCommand } from './command.ts';
import { pointsWithin, readMounts } from './mounts.ts';

/**
 * Unmounts everything below the directory, but not the directory itself. Rejects with
 * command-failed if a mount stays.
 */
export async function unmountBelow(directory: string): Promise<void> {
  // The kernel lists real paths.
  const root = await realDirectory(directory);
  if (root === undefined) return;
  const below = async () => pointsWithin(await readMounts(), root).filter((one) => one !== root);
  let points = await below();
  // A mount may hide others, which appear in the next round.
  while (points.length > 0) {
    for (const point of points.toReversed()) {
      // Unmounting inside a shared bind mount would propagate to its source.
      await runCommand('mount', ['--no-canonicalize', '--make-rslave', point])
        .then(() => runCommand('umount', ['--no-canonicalize', '--internal-only', '--lazy', point]))
        .catch(() => {});
    }
    const left = await below();
    if (left.length >= points.length) {
      throw new SkeinError('command-failed', `${left[0]} is still mounted; unmount it`);
    }
    points = left;
  }
}

/**
 * Unmounts everything below the directory, then deletes it. One that is a mount point or a symbolic
 * link stays, empty. Idempotent. Rejects like `unmountBelow`, before anything is deleted.
 */
export async function removeTree(directory: string): Promise<void> {
  const root = await realDirectory(directory);
  if (root === undefined) return;
  await unmountBelow(root);
  for (const name of await readdir(root)) {
    await rm(join(root, name), { recursive: true, force: true });
  }
  await rmdir(directory).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EBUSY' && error.code !== 'ENOTDIR') throw error;
  });
}

function realDirectory(path: string): Promise<string | undefined> {
  return realpath(path).catch(ifMissing(undefined));
}
