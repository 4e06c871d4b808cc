/** Keeps this process alive while it has no free file descriptors. */

import { closeSync, openSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { koffi } from './ffi.ts';

const F_DUPFD_CLOEXEC = 1030;

let fcntl: ((fd: number, command: number, lowest: number) => number) | undefined;

/**
 * True if `count` further descriptors can be open at once, all with numbers less than `below`. The
 * function opens and closes them, because counting the open ones means listing up to a million.
 */
export function hasFreeDescriptors(count: number, below = Number.POSITIVE_INFINITY): boolean {
  const taken: number[] = [];
  try {
    const first = openSync('/dev/null', 'r');
    taken.push(first);
    fcntl ??= koffi.load('libc.so.6').func('int fcntl(int fd, int command, int lowest)');
    while (taken.length < count) {
      const copy = fcntl(first, F_DUPFD_CLOEXEC, 0);
      if (copy < 0) return false;
      taken.push(copy);
    }
    return taken.every((fd) => fd < below);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'EMFILE' || code === 'ENFILE') return false;
    throw error;
  } finally {
    for (const fd of taken) closeSync(fd);
  }
}

/**
 * Makes `os.networkInterfaces` and `process.memoryUsage.rss` of the calling thread return their last
 * result instead of throwing. Both open a descriptor, which their callers do not expect: an error in
 * a timer ends the process. The functions are replaced in place, because libp2p calls the first too.
 */
export function keepLastReadings(): void {
  os.networkInterfaces = orLastResult(os.networkInterfaces);
  process.memoryUsage.rss = orLastResult(process.memoryUsage.rss);
  syncBuiltinESMExports();
}

function orLastResult<T>(read: () => T): () => T {
  let last: T | undefined;
  const maybeRead = (): T | undefined => {
    try {
      last = read();
    } catch {
      // The next call reads again.
    }
    return last;
  };
  maybeRead();
  // Without any result so far, the caller gets the error.
  return () => maybeRead() ?? read();
}
