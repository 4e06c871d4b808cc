/**
 * Where the kept logs lie. Their folder is beside the runtime's logs, because a hard link cannot
 * cross file systems, and a symlink points to it. When the node changes its runtime, a second
 * symlink points to the former folder until its runs have been moved.
 */

import { mkdir, readlink, rename, rm, rmdir, stat, symlink } from 'node:fs/promises';
import { dirname } from 'node:path';
import { formerLogsLink } from '../../../../agents/node/common/container-logs.ts';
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

/**
 * Moves one entry of the former folder into the current one, and removes the former folder once it
 * is empty. False if there was no entry. A run is deleted only after its copy is durable.
 */
export async function moveFormer(link: string, ledger: Ledger): Promise<boolean> {
  const from = formerLogsLink(link);
  const [old, now] = await Promise.all([from, link].map((one) => stat(one).catch(ifMissing(null))));
  // Both are one folder between the changes of the two symlinks, or if that folder has two paths.
  if (!old || !now || (old.dev === now.dev && old.ino === now.ino)) return false;
  const [entry] = await listKept(from);
  if (entry === undefined) {
    await rmdir(await readlink(from)).catch(() => {});
    await rm(from, { force: true });
    return false;
  }
  await ledger.adding(entry, async () => {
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
  await rm(folderOf(from, entry), { recursive: true, force: true });
  return true;
}

async function pointTo(link: string, target: string): Promise<void> {
  await rm(`${link}.new`, { force: true });
  await symlink(target, `${link}.new`);
  await rename(`${link}.new`, link);
  await syncDirectory(dirname(link));
}
