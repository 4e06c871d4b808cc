/**
 * The files of a container's log, on any runtime: `<path>` is current, `<path>.1` is the previous
 * one, and so on, with `.gz` if the runtime compresses them. An open file stays readable after it is
 * renamed or deleted.
 */

import { type FileHandle, mkdtemp, open, readdir, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { createGunzip } from 'node:zlib';
import { removeTree } from '../../../../../src/lib/linux/remove-tree.ts';
import { ifMissing } from '../../../../../src/lib/missing-files.ts';

export type LogFile = {
  readonly handle: FileHandle;
  readonly inode: number;
  /** The size when it was opened. */
  readonly sizeBytes: number;
};

/** `age`: 0 for the current file, 1 for the previous one. */
export type LogFileName = {
  readonly path: string;
  readonly age: number;
  readonly isPacked: boolean;
};

/** During a rotation one name can be missing, so only two missing names in a row end the list. */
const MISSING_MAX = 2;

/** Longer than any entry, so that it includes a timestamp. */
const HEAD_BYTES = 64 * 1024;

/** Lists the files of the log whose current file is `path`, in no order. */
export async function listLogFiles(path: string): Promise<LogFileName[]> {
  const names = await readdir(dirname(path)).catch(ifMissing([]));
  return names.flatMap((name) => {
    const [, base, age = '0', suffix] = /^(.+?)(?:\.(\d+)(\.gz)?)?$/.exec(name) ?? [];
    if (base !== basename(path)) return [];
    return { path: join(dirname(path), name), age: Number(age), isPacked: suffix !== undefined };
  });
}

/** Opens every file there is, the oldest first. The caller closes them. */
export async function openLogFiles(path: string): Promise<LogFile[]> {
  const files: LogFile[] = [];
  // Newest first: a concurrent rotation then shows a file twice, and never hides one.
  for (let age = 0, missing = 0; missing < MISSING_MAX; age++) {
    const name = age === 0 ? path : `${path}.${age}`;
    const handle =
      (await open(name, 'r').catch(ifMissing(undefined))) ??
      (await openCompressed(`${name}.gz`).catch(ifMissing(undefined)));
    if (handle === undefined) {
      missing++;
      continue;
    }
    missing = 0;
    const { ino: inode, size: sizeBytes } = await handle.stat();
    const file = { handle, inode, sizeBytes };
    if ((await indexOf(files, file)) < 0) files.push(file);
    else await handle.close();
  }
  return files.reverse();
}

/** The index of the same log file: by inode, or else by its first bytes. */
async function indexOf(files: readonly LogFile[], file: LogFile): Promise<number> {
  const at = files.findIndex(({ inode }) => inode === file.inode);
  if (at >= 0) return at;
  for (const [index, other] of files.entries()) {
    if (await haveSameHead(other.handle, file.handle)) return index;
  }
  return -1;
}

/**
 * Opens the file that now follows `file`; undefined if there is none yet. If rotation has deleted
 * `file`, opens the oldest remaining file.
 */
export async function openNextLogFile(path: string, file: LogFile): Promise<LogFile | undefined> {
  const current = await stat(path).catch(() => undefined);
  if (current?.ino === file.inode) return undefined;
  const files = await openLogFiles(path);
  const at = await indexOf(files, file);
  let next = files[at + 1];
  // No file is current during a rotation, but also while the log is being deleted. Then `file` may
  // be gone before older files, which must not be read again.
  if (next && !current && at < 0 && !(await isWrittenLater(next, file))) next = undefined;
  await closeLogFiles(files.filter((other) => other !== next));
  return next;
}

/** False for a decompressed file, which has no name and not the time of its lines. */
async function isWrittenLater(one: LogFile, other: LogFile): Promise<boolean> {
  const [a, b] = await Promise.all([one.handle.stat(), other.handle.stat()]);
  return a.nlink > 0 && a.mtimeMs > b.mtimeMs;
}

export async function closeLogFiles(files: readonly LogFile[]): Promise<void> {
  await Promise.all(files.map(({ handle }) => handle.close().catch(() => {})));
}

/**
 * Decompresses a rotated log into an unlinked file, which the caller closes. Rejects as `open`
 * does.
 */
async function openCompressed(path: string): Promise<FileHandle> {
  const packed = await open(path, 'r');
  const directory = await mkdtemp(join(tmpdir(), 'skein-log-'));
  try {
    const text = await open(join(directory, 'log'), 'w+');
    try {
      const unpacked = createGunzip();
      packed
        .createReadStream({ autoClose: false })
        .on('error', (error) => unpacked.destroy(error))
        .pipe(unpacked);
      // writeFile on a handle continues at the current position.
      for await (const chunk of unpacked) await text.writeFile(chunk as Buffer);
      return text;
    } catch (error) {
      await text.close();
      throw error;
    }
  } finally {
    await packed.close();
    await removeTree(directory);
  }
}

/**
 * True if both files begin with the same bytes: compression changes the inode. Timestamps make the
 * beginning unique.
 */
async function haveSameHead(one: FileHandle, other: FileHandle): Promise<boolean> {
  const [a, b] = await Promise.all([headOf(one), headOf(other)]);
  const length = Math.min(a.length, b.length);
  return length > 0 && a.subarray(0, length).equals(b.subarray(0, length));
}

async function headOf(handle: FileHandle): Promise<Buffer> {
  const { buffer, bytesRead } = await handle.read(Buffer.alloc(HEAD_BYTES), 0, HEAD_BYTES, 0);
  return buffer.subarray(0, bytesRead);
}
