/**
 * The kept logs on disk. Every step leaves a state that readers understand:
 *
 *     <namespace>_<container id>/record.json   written last; without it the folder does not count
 *                               /0.log         a hard link to the runtime's file; 1.log is the one before
 *                               /0.log.gz      replaces 0.log, and has the same mtime
 *     <namespace>_dropped                      the time of the latest line that was dropped
 */

import { cp, link, mkdir, open, readdir, readFile, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import {
  type LogFile,
  type LogFileName,
  listLogFiles,
} from '../../../../agents/node/pods/runtime/logs/log-files.ts';
import { formatNameOf } from '../../../../agents/node/pods/runtime/logs/log-formats.ts';
import { isRecord } from '../../../lib/is-record.ts';
import { jsonOrUndefined } from '../../../lib/json-or-undefined.ts';
import { removeTree } from '../../../lib/linux/remove-tree.ts';
import { ifMissing } from '../../../lib/missing-files.ts';
import { syncDirectory, writePrivateFile } from '../../../lib/private-file.ts';
import type { RunRecord } from './run-record.ts';

export type OpenFile = Pick<LogFile, 'handle' | 'sizeBytes'> & { readonly isPacked?: boolean };

export const RECORD = 'record.json';
export const DROPPED = 'dropped';
/**
 * Matches `<namespace>_<id>`. The pod agent only uses valid namespace names, but other programs can
 * create containers too, so the name is checked.
 */
const FOLDER = /^[a-z0-9-]+_\w+$/;

export const folderOf = (root: string, { namespace, id }: Pick<RunRecord, 'namespace' | 'id'>) =>
  `${root}/${namespace}_${id}`;

/** Lists the entries of `root`. For a `<namespace>_dropped` file, the `id` is DROPPED. */
export async function listKept(root: string): Promise<{ namespace: string; id: string }[]> {
  const names = await readdir(root).catch(ifMissing([]));
  return names.flatMap((name) => {
    const [namespace = '', id = ''] = name.split('_');
    return FOLDER.test(name) ? [{ namespace, id }] : [];
  });
}

/** Undefined if it is missing or damaged. */
export async function readRecord(folder: string): Promise<RunRecord | undefined> {
  const record = jsonOrUndefined(
    await readFile(`${folder}/${RECORD}`, 'utf8').catch(ifMissing(undefined)),
  );
  return isRecord(record) && isRecord(record['ended']) ? (record as RunRecord) : undefined;
}

/** The time of the namespace's latest dropped line, or 0 if none is known to have been dropped. */
export async function readDroppedMs(root: string, namespace: string): Promise<number> {
  const path = folderOf(root, { namespace, id: DROPPED });
  return Number(await readFile(path, 'utf8').catch(ifMissing(''))) || 0;
}

/** A run's log files, the oldest first. If a file exists plain and gzipped, lists the plain one. */
export async function filesIn(folder: string): Promise<LogFileName[]> {
  const names = await readdir(folder).catch(ifMissing<string[]>([]));
  const files = names.flatMap((name) => {
    const [, age, suffix] = /^(\d+)\.log(\.gz)?$/.exec(name) ?? [];
    if (age === undefined || (suffix && names.includes(`${age}.log`))) return [];
    return { path: `${folder}/${name}`, age: Number(age), isPacked: suffix !== undefined };
  });
  return files.sort((a, b) => b.age - a.age);
}

/** Opens the files of a run, the oldest first. The caller closes them. */
export async function openKept(folder: string): Promise<OpenFile[]> {
  const opened: OpenFile[] = [];
  for (const { path, isPacked } of await filesIn(folder)) {
    const listed = await open(path).catch(ifMissing(undefined));
    // If the file is gone, it has been compressed or dropped since the folder was listed.
    const handle = listed ?? (await open(`${path}.gz`).catch(ifMissing(undefined)));
    if (handle === undefined) continue;
    opened.push({ handle, sizeBytes: (await handle.stat()).size, isPacked: isPacked || !listed });
  }
  return opened;
}

/**
 * Links the runtime's files into a new folder, durably. `filesMax` is the number at which a rotation
 * deletes the oldest. Does nothing if there are no files.
 */
export async function linkRun(
  root: string,
  record: RunRecord,
  { logPath, filesMax }: { readonly logPath: string; readonly filesMax: number },
): Promise<void> {
  const files = await listLogFiles(logPath);
  const cut = files.length >= filesMax && { isRotatedOut: true };
  await writeRun(root, { ...record, format: formatNameOf(logPath), ...cut }, files);
}

/** Makes a run's folder of these files, durably. Does nothing if there are none. */
export async function writeRun(
  root: string,
  record: RunRecord,
  files: readonly LogFileName[],
): Promise<void> {
  const folder = folderOf(root, record);
  if (!FOLDER.test(basename(folder)) || files.length === 0) return;
  await removeTree(folder);
  await mkdir(folder, { mode: 0o700 });
  const linked = files.map(({ path, age, isPacked }) => {
    const kept = `${folder}/${age}.log${isPacked ? '.gz' : ''}`;
    return linkOrCopy(path, kept).catch(ifMissing(undefined));
  });
  await Promise.all(linked);
  await Promise.all([
    writePrivateFile(`${folder}/${RECORD}`, JSON.stringify(record)),
    syncDirectory(root),
  ]);
}

/** What a file takes on the disk, and when it was last written. */
export async function measure(path: string): Promise<{ bytes: number; writtenAtMs: number }> {
  const { size, blksize, mtimeMs } = await stat(path);
  return { bytes: Math.max(1, Math.ceil(size / blksize)) * blksize, writtenAtMs: mtimeMs };
}

/**
 * Gives a file a second name, or copies it if it is on another mount. The result is private and
 * durable: no runtime syncs a log, and its last lines matter most.
 */
async function linkOrCopy(from: string, path: string): Promise<void> {
  await link(from, path).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EXDEV') throw error;
    return cp(from, path, { preserveTimestamps: true });
  });
  const file = await open(path);
  await Promise.all([file.chmod(0o600), file.datasync()]).finally(() => file.close());
}
