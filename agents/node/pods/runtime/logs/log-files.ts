/**
 * The rotated files of Docker's json-file driver: `<path>` is current, `<path>.1` is the previous
 * one, and so on, with `.gz` if the daemon compresses them. An open file stays readable after it is
 * renamed or deleted.
 */

import { type FileHandle, mkdtemp, open, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createGunzip } from 'node:zlib';
import { ifMissing } from '../../../../../src/lib/missing-files.ts';
import { endsLine } from './log-entries.ts';

export type LogFile = {
  readonly handle: FileHandle;
  readonly inode: number;
  /** The size when it was opened. */
  readonly sizeBytes: number;
};

const BLOCK_BYTES = 64 * 1024;
const NEWLINE = 0x0a;
/** During a rotation one name can be missing, so only two missing names in a row end the list. */
const MISSING_MAX = 2;

/** Longer than any entry, so that it includes a timestamp. */
const HEAD_BYTES = 64 * 1024;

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
  if (current === undefined || current.ino === file.inode) return undefined;
  const files = await openLogFiles(path);
  const at = await indexOf(files, file);
  const next = files[at + 1];
  await closeLogFiles(files.filter((other) => other !== next));
  return next;
}

export async function closeLogFiles(files: readonly LogFile[]): Promise<void> {
  await Promise.all(files.map(({ handle }) => handle.close().catch(() => {})));
}

/** The file and offset at which the last `lines` lines begin. */
export async function tailStart(
  files: readonly LogFile[],
  lines: number,
): Promise<{ readonly file: number; readonly offset: number }> {
  let left = lines;
  // The newest entry counts as a line also when its line has not ended yet.
  let counts = true;
  for (const [file, log] of [...files.entries()].reverse()) {
    for await (const { raw, endsAt } of entriesBackwards(log)) {
      if (counts || endsLine(raw)) {
        if (left === 0) return { file, offset: endsAt };
        left--;
      }
      counts = false;
    }
  }
  return { file: 0, offset: 0 };
}

async function* entriesBackwards({
  handle,
  sizeBytes,
}: LogFile): AsyncGenerator<{ readonly raw: Buffer; readonly endsAt: number }> {
  let position = sizeBytes;
  let bytes = Buffer.alloc(0);
  for (;;) {
    let end = bytes.length;
    while (end > 1) {
      // Start at `end - 2` to skip the newline that ends the entry itself.
      const before = bytes.lastIndexOf(NEWLINE, end - 2);
      if (before < 0) break;
      yield { raw: bytes.subarray(before + 1, end), endsAt: position + end };
      end = before + 1;
    }
    bytes = bytes.subarray(0, end);
    if (position === 0) {
      if (end > 0) yield { raw: bytes, endsAt: end };
      return;
    }
    const from = Math.max(0, position - BLOCK_BYTES);
    const block = Buffer.alloc(position - from);
    const { bytesRead } = await handle.read(block, 0, block.length, from);
    bytes = Buffer.concat([block.subarray(0, bytesRead), bytes]);
    position = from;
  }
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
    await rm(directory, { recursive: true, force: true });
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
