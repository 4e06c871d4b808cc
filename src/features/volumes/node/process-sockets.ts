/** The sockets of another process. Reaching them needs the right to trace that process. */

import { closeSync, readdirSync, readlinkSync } from 'node:fs';
import { getSystemErrorMessage } from 'node:util';
import { SkeinError } from '../../../lib/errors.ts';
import { koffi } from '../../../lib/linux/ffi.ts';

/** These system calls have the same numbers on all architectures, and no wrapper in older glibc. */
const [PIDFD_OPEN, PIDFD_GETFD] = [434, 438];
const [IPPROTO_TCP, TCP_NODELAY] = [6, 1];

/** The names of the sockets, such as `socket:[4711]`, by descriptor. Empty if the process is gone. */
export function socketsOf(pid: number | undefined): ReadonlyMap<number, string> {
  const directory = `/proc/${pid}/fd`;
  const sockets = new Map<number, string>();
  for (const fd of unlessGone(() => readdirSync(directory)) ?? []) {
    const name = unlessGone(() => readlinkSync(`${directory}/${fd}`));
    if (name?.startsWith('socket:')) sockets.set(Number(fd), name);
  }
  return sockets;
}

/**
 * Turns Nagle's algorithm off on the TCP sockets of a process. A listening socket passes that on to
 * the connections that it accepts later. Throws network-failed if no socket could be changed.
 */
export function setNoDelay(pid: number): void {
  const libc = koffi.load('libc.so.6');
  const syscall = libc.func('long syscall(long number, long first, long second, long third)');
  const setOption = libc.func('int setsockopt(int fd, int level, int name, void *on, int bytes)');
  const pidFd = Number(syscall(PIDFD_OPEN, pid, 0, 0));
  let [changed, errno] = [0, koffi.errno()];
  for (const theirs of pidFd < 0 ? [] : socketsOf(pid).keys()) {
    const fd = Number(syscall(PIDFD_GETFD, pidFd, theirs, 0));
    if (fd >= 0 && setOption(fd, IPPROTO_TCP, TCP_NODELAY, Int32Array.of(1), 4) === 0) changed++;
    else errno = koffi.errno();
    if (fd >= 0) closeSync(fd);
  }
  if (pidFd >= 0) closeSync(pidFd);
  if (changed > 0) return;
  const why = errno > 0 ? getSystemErrorMessage(-errno) : 'it has no socket';
  throw new SkeinError('network-failed', `cannot set TCP_NODELAY in process ${pid}: ${why}`);
}

function unlessGone<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined;
    throw error;
  }
}
