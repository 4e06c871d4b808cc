/**
 * A program that makes one system call on files. It fails with the call's error.
 *
 *     file-call-main fsync|fdatasync|syncfs|statx <path>
 *     file-call-main fdatasync-listed      for the paths on standard input, each ended by a NUL
 */

import { closeSync, constants, fdatasyncSync, fsyncSync, openSync } from 'node:fs';
import { getSystemErrorMessage } from 'node:util';

const AT_FDCWD = -100;
const AT_STATX_FORCE_SYNC = 0x2000;
const STATX_BASIC_STATS = 0x7ff;
const STATX_BYTES = 256;
/**
 * Errors to ignore: a listed file may have been removed since, or replaced by a link, socket or
 * pipe.
 */
const CHANGED = ['ENOENT', 'ENOTDIR', 'ELOOP', 'ENXIO', 'EINVAL'];

const [call, given = ''] = process.argv.slice(2);
let path: string | Buffer = given;
try {
  if (call === 'fsync') withFile(fsyncSync);
  else if (call === 'fdatasync') withFile(fdatasyncSync);
  else if (call === 'syncfs') await callLibc('int syncfs(int fd)', open());
  else if (call === 'statx') await statx();
  else if (call === 'fdatasync-listed') await syncListed();
  else throw new Error('there is no such call');
} catch (error) {
  const { errno, message } = error as NodeJS.ErrnoException;
  console.error(`${call} ${path}: ${errno ? getSystemErrorMessage(errno) : message}`);
  process.exitCode = 1;
}

/** Without O_NONBLOCK a pipe would wait for its writer. */
function open(): number {
  return openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
}

function withFile(work: (fd: number) => void): void {
  const fd = open();
  try {
    work(fd);
  } finally {
    closeSync(fd);
  }
}

function statx(): Promise<void> {
  const signature = 'int statx(int dirfd, const char *path, int flags, uint32_t mask, void *out)';
  const result = Buffer.alloc(STATX_BYTES);
  return callLibc(signature, AT_FDCWD, path, AT_STATX_FORCE_SYNC, STATX_BASIC_STATS, result);
}

async function callLibc(signature: string, ...args: readonly unknown[]): Promise<void> {
  const { koffi } = await import('./ffi.ts');
  if (koffi.load('libc.so.6').func(signature)(...args) === 0) return;
  throw Object.assign(new Error(signature), { errno: -koffi.errno() });
}

/**
 * Syncs the files listed on standard input. Names are read as latin1, which preserves arbitrary
 * bytes.
 */
async function syncListed(): Promise<void> {
  let rest = '';
  for await (const chunk of process.stdin.setEncoding('latin1')) {
    const names = `${rest}${chunk}`.split('\0');
    rest = names.pop() ?? '';
    for (const name of names) {
      path = Buffer.from(name, 'latin1');
      try {
        withFile(fdatasyncSync);
      } catch (error) {
        if (!CHANGED.includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
      }
    }
  }
}
