/**
 * Where the kept logs lie. Their folder is beside the runtime's logs, because a hard link cannot
 * cross file systems, and a symlink points to it. When the node changes its runtime, a second
 * symlink points to the former folder until its runs have been moved or have expired.
 */

import { mkdir, readlink, rename, rm, rmdir, stat, statfs, symlink } from 'node:fs/promises';
import { dirname } from 'node:path';
import { formerLogsLink } from '../../../../agents/node/common/container-logs.ts';
import { beyondHeadroom } from '../../../../agents/node/volumes/deleted-space.ts';
import { removeTree } from '../../../lib/linux/remove-tree.ts';
import { exists, ifMissing } from '../../../lib/missing-files.ts';
import { syncDirectory, writePrivateFile } from '../../../lib/private-file.ts';
import {
  DROPPED,
  filesIn,
  folderOf,
  listKept,
  readDroppedMs,
  readRecord,
  writeRun,
} from './kept-files.ts';
import type { Ledger } from './ledger.ts';

export type Ledgers = { readonly current: Ledger; readonly former: Ledger };

/** The `statfs` types of tmpfs and ramfs, which lose their files at a reboot. */
const IN_MEMORY = [0x01021994, 0x858458f6];

/** Points the symlink to the folder `target`, and creates that. False if nothing had to change. */
export async function placeKeptLogs(link: string, target: string): Promise<boolean> {
  const before = await readlink(link).catch(ifMissing(''));
  if (before === target && (await exists(target))) return false;
  if (before !== target && (await exists(link))) await pointTo(formerLogsLink(link), before);
  // Create the symlink before the folder, since `skein reset` finds the folder through it.
  await pointTo(link, target);
  await mkdir(target, { recursive: true, mode: 0o700 });
  await syncDirectory(dirname(target));
  return true;
}

/** True if there is a former folder, and it is not the current one. */
export async function hasFormer(link: string): Promise<boolean> {
  const paths = [formerLogsLink(link), link];
  const [old, now] = await Promise.all(paths.map((one) => stat(one).catch(ifMissing(null))));
  // Both are one folder between the changes of the two symlinks, or if that folder has two paths.
  return !!old && !!now && (old.dev !== now.dev || old.ino !== now.ino);
}

/**
 * Moves one entry of the former folder into the current one, and removes the former folder once it
 * is empty. False if there was no entry, or if the current folder is in memory or would be left with
 * less than `reserveBytes`. A run is deleted only after its copy is durable.
 */
export async function moveFormer(
  link: string,
  { current, former }: Ledgers,
  reserveBytes: number,
): Promise<boolean> {
  if (!(await hasFormer(link))) return false;
  const from = formerLogsLink(link);
  const [entry] = await listKept(from);
  if (entry === undefined) {
    await rmdir(await readlink(from)).catch(() => {});
    await rm(from, { force: true });
    return false;
  }
  const files = former.files().filter(({ id }) => id === entry.id);
  const neededBytes = files.reduce((sum, { bytes }) => sum + bytes, reserveBytes);
  if (!(await canTake(link, neededBytes))) return false;
  await current.adding(entry, async () => {
    if (entry.id === DROPPED) {
      const times = await Promise.all(
        [from, link].map((one) => readDroppedMs(one, entry.namespace)),
      );
      return writePrivateFile(folderOf(link, entry), `${Math.max(...times)}`);
    }
    const record = await readRecord(folderOf(from, entry));
    if (record === undefined || (await readRecord(folderOf(link, entry)))) return;
    await writeRun(link, record, await filesIn(folderOf(from, entry)));
  });
  await former.adding(entry, () => removeTree(folderOf(from, entry)));
  return true;
}

/** A move within one file system takes no space, and makes no file less durable. */
async function canTake(link: string, bytes: number): Promise<boolean> {
  if ((await stat(link)).dev === (await stat(formerLogsLink(link))).dev) return true;
  return !IN_MEMORY.includes((await statfs(link)).type) && (await beyondHeadroom(link)) >= bytes;
}

async function pointTo(link: string, target: string): Promise<void> {
  await rm(`${link}.new`, { force: true });
  await symlink(target, `${link}.new`);
  await rename(`${link}.new`, link);
  await syncDirectory(dirname(link));
}
