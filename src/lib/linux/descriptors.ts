/** Whether this process can still open file descriptors. */

import { closeSync, openSync } from 'node:fs';
import { koffi } from './ffi.ts';

const F_DUPFD_CLOEXEC = 1030;

let fcntl: ((fd: number, command: number, lowest: number) => number) | undefined;

/**
 * True if `count` further descriptors can be open at once. The function opens and closes them,
 * because counting the open ones takes a descriptor too, and up to a second at a high limit.
 */
export function hasFreeDescriptors(count: number): boolean {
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
    return true;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'EMFILE' || code === 'ENFILE') return false;
    throw error;
  } finally {
    for (const fd of taken) closeSync(fd);
  }
}
