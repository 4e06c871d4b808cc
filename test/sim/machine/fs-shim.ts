/**
 * Replaces `node:fs/promises` and `node:crypto` for the product's storage in a simulation: a path
 * selects the simulated disk. One run at a time per thread.
 */

import { constants } from 'node:fs';
import type { SimDisk } from './disk.ts';
import type { Inode } from './files.ts';

const disks = new Map<string, SimDisk>();
let salt = 0;

/** Mounts `disk` at `root`. */
export function mount(root: string, disk: SimDisk): void {
  disks.set(root, disk);
}

/** Unmounts every disk, and restarts the sequence of random numbers. */
export function unmountAll(): void {
  disks.clear();
  salt = 0;
}

/** Replaces node:crypto's: different each time, and equal in every run of a seed. */
export function randomInt(): number {
  salt = (salt + 0x9e3779b9) % 0xffff_ffff;
  return salt;
}

const { O_CREAT, O_DSYNC, O_EXCL, O_RDONLY, O_RDWR, O_TRUNC, O_WRONLY } = constants;
const FLAGS = {
  r: O_RDONLY,
  'r+': O_RDWR,
  'w+': O_RDWR | O_CREAT | O_TRUNC,
  wx: O_WRONLY | O_CREAT | O_EXCL,
  'wx+': O_RDWR | O_CREAT | O_EXCL,
} as const;

export async function open(path: string, mode: keyof typeof FLAGS | number) {
  const flags = typeof mode === 'number' ? mode : FLAGS[mode];
  const disk = diskOf(path);
  await disk.look();
  let inode = disk.files.get(path);
  if (flags & O_EXCL && inode !== undefined) throw failure('EEXIST', path);
  if (flags & O_TRUNC) inode?.truncate(0);
  if (flags & O_CREAT) {
    await disk.change();
    inode ??= disk.files.create(path);
  }
  if (inode !== undefined) return fileHandle(disk, inode, flags);
  if (flags === O_RDONLY && !path.includes('.')) return directoryHandle(disk, path);
  throw failure('ENOENT', path);
}

export async function readFile(path: string, encoding?: 'utf8'): Promise<Buffer | string> {
  if (path.startsWith('/proc/')) throw failure('ENOENT', path);
  const disk = diskOf(path);
  await disk.look();
  const inode = disk.files.get(path);
  if (inode === undefined) throw failure('ENOENT', path);
  return encoding === undefined ? Buffer.from(inode.bytes) : inode.bytes.toString(encoding);
}

export async function writeFile(
  path: string,
  text: string,
  { flag }: { readonly flag?: string } = {},
): Promise<void> {
  const disk = diskOf(path);
  await disk.change();
  const known = disk.files.get(path);
  if (known !== undefined && flag === 'wx') throw failure('EEXIST', path);
  known?.truncate(0);
  (known ?? disk.files.create(path)).write(Buffer.from(text), 0);
}

export async function readdir(path: string): Promise<string[]> {
  const disk = diskOf(path);
  await disk.look();
  return disk.files.list(path);
}

export async function unlink(path: string): Promise<void> {
  const disk = diskOf(path);
  await disk.change();
  if (disk.files.get(path) === undefined) throw failure('ENOENT', path);
  disk.files.delete(path);
}

export async function rm(path: string): Promise<void> {
  const disk = diskOf(path);
  await disk.change();
  if (disk.files.get(path) !== undefined) disk.files.delete(path);
}

export async function rename(from: string, to: string): Promise<void> {
  const disk = diskOf(from);
  await disk.change();
  if (disk.files.get(from) === undefined) throw failure('ENOENT', from);
  disk.files.rename(from, to);
}

/** Directories are not simulated. */
export async function mkdir(): Promise<void> {}
export async function chmod(): Promise<void> {}

function fileHandle(disk: SimDisk, inode: Inode, flags: number) {
  const sync = () => disk.sync(() => inode.sync());
  return {
    async read(target: Uint8Array, offset: number, length: number, position: number) {
      await disk.look();
      const part = inode.bytes.subarray(position, position + length);
      target.set(part, offset);
      return { bytesRead: part.length };
    },
    async write(data: Uint8Array, offset: number, length: number, position: number) {
      await disk.change();
      inode.write(data.subarray(offset, offset + length), position);
      if (flags & O_DSYNC) await sync();
      return { bytesWritten: length };
    },
    async stat() {
      return { size: inode.bytes.length };
    },
    async truncate(length: number) {
      await disk.change();
      inode.truncate(length);
    },
    sync,
    datasync: sync,
    async close() {},
  };
}

function directoryHandle(disk: SimDisk, path: string) {
  return {
    sync: () => disk.sync(() => disk.files.syncNames(path)),
    async close() {},
  };
}

function diskOf(path: string): SimDisk {
  for (const [root, disk] of disks) if (path.startsWith(root)) return disk;
  throw failure('ENOENT', path);
}

/** Returns an error like the kernel's. */
export function failure(code: string, path: string): NodeJS.ErrnoException {
  return Object.assign(new Error(`${code}: ${path}`), { code });
}
