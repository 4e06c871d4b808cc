/**
 * Applies fsGroup recursively: the kubelet's SetVolumeOwnership. The volume may be in use, so every
 * entry is reached through its directory's descriptor and no symlink is followed.
 */

import type { Stats } from 'node:fs';
import { chmod, lchown, lstat, opendir } from 'node:fs/promises';
import { openEntry, pathOfOpened } from '../../../../src/lib/linux/open-entry.ts';
import { openDirectory } from './safe-path.ts';

export type ChangePolicy = 'Always' | 'OnRootMismatch';

/** Permission bits to add; directories also get execute and setgid. */
const READ_WRITE = 0o660;
const READ = 0o440;
const EXECUTE = 0o110;
export const SETGID = 0o2000;
const PERMISSIONS = 0o7777;
/** Limits recursion: each level holds a descriptor open, and users control the depth. */
const DEPTH_MAX = 500;
/** Directory entries processed concurrently. */
const BATCH = 64;
/** The uid that tells chown(2) to leave the owner unchanged. */
const SAME_OWNER = -1;
/**
 * Errors of file systems that refuse the change: NFS with root_squash or ID mapping, read-only
 * snapshot directories, and FUSE.
 */
const REFUSALS = ['EPERM', 'EACCES', 'EINVAL', 'EROFS', 'ENOTSUP', 'ENOSYS'];

type Change = { readonly gid: number; readonly readOnly: boolean; readonly signal: AbortSignal };

/**
 * Sets the group of `root` and everything below it. With OnRootMismatch, nothing is done if `root`
 * matches. Matching entries are skipped, so an interrupted walk resumes quickly.
 */
export async function setVolumeOwnership(
  root: string,
  how: Change & { readonly policy: ChangePolicy },
): Promise<void> {
  const stats = await lstat(root);
  if (how.policy === 'OnRootMismatch' && hasOwnership(stats, how)) return;
  await applyBelow(root, how, 1);
  // The root comes last, so that OnRootMismatch detects an interrupted walk.
  if (hasOwnership(stats, how)) return;
  await lchown(root, SAME_OWNER, how.gid).catch(ignoreRefusal);
  await chmod(root, groupMode(stats, how.readOnly)).catch(ignoreRefusal);
}

/** The entry's mode with the fsGroup bits added. Pure. */
function groupMode(entry: Pick<Stats, 'mode' | 'isDirectory'>, readOnly: boolean): number {
  const needed = readOnly ? READ : READ_WRITE;
  return (entry.mode & PERMISSIONS) | needed | (entry.isDirectory() ? EXECUTE | SETGID : 0);
}

function hasOwnership(stats: Stats, { gid, readOnly }: Change): boolean {
  if (stats.gid !== gid) return false;
  return stats.isSymbolicLink() || (stats.mode & PERMISSIONS) === groupMode(stats, readOnly);
}

async function applyBelow(path: string, how: Change, depth: number): Promise<void> {
  if (depth > DEPTH_MAX) throw new Error(`directories are nested deeper than ${DEPTH_MAX}`);
  const directory = await openDirectory(path);
  try {
    const at = pathOfOpened(directory);
    const applyBatch = async (names: readonly string[]): Promise<void> => {
      how.signal.throwIfAborted();
      const paths = names.map((name) => `${at}/${name}`);
      const directories = await Promise.all(paths.map((entry) => applyToEntry(entry, how)));
      for (const [index, entry] of paths.entries()) {
        if (directories[index]) await applyBelow(entry, how, depth + 1).catch(ignoreGone);
      }
    };
    let batch: string[] = [];
    for await (const { name } of await opendir(at, { bufferSize: BATCH })) {
      if (batch.push(name) < BATCH) continue;
      await applyBatch(batch);
      batch = [];
    }
    await applyBatch(batch);
  } finally {
    await directory.close();
  }
}

/** Returns true for a directory. An entry that was removed concurrently is skipped. */
async function applyToEntry(path: string, how: Change): Promise<boolean> {
  const stats = await lstat(path).catch(ignoreGone);
  if (stats === undefined) return false;
  if (!hasOwnership(stats, how)) await changeEntry(path, stats, how).catch(ignoreGone);
  return stats.isDirectory();
}

async function changeEntry(path: string, stats: Stats, how: Change): Promise<void> {
  await lchown(path, SAME_OWNER, how.gid).catch(ignoreRefusal);
  if (stats.isSymbolicLink()) return;
  const opened = await openEntry(path);
  try {
    if ((await opened.stat()).isSymbolicLink()) return;
    await chmod(pathOfOpened(opened), groupMode(stats, how.readOnly)).catch(ignoreRefusal);
  } finally {
    await opened.close();
  }
}

/** As with the kubelet, the pod starts even if an entry's group or mode cannot be changed. */
function ignoreRefusal(error: NodeJS.ErrnoException): void {
  if (!REFUSALS.includes(error.code ?? '')) throw error;
}

/** Ignores errors that mean the entry was removed, or replaced by one of another type. */
function ignoreGone(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT' && error.code !== 'ENOTDIR' && error.code !== 'ELOOP') throw error;
}
