/**
 * The socket on which a service sends notifications to systemd (sd_notify(3)). Node.js has no Unix
 * datagram sockets, so the C library is called.
 */

import { getSystemErrorName } from 'node:util';
import { SkeinError } from '../../lib/errors.ts';
import { koffi } from '../../lib/linux/ffi.ts';

export interface NotifySocket {
  /** The variables by which systemd announced the socket, for a program that replaces this one. */
  readonly variables: Readonly<Record<string, string>>;
  /** Sends assignments such as `WATCHDOG=1`. Never blocks. Throws command-failed. */
  send(...assignments: string[]): void;
}

const VARIABLES = ['NOTIFY_SOCKET', 'WATCHDOG_PID', 'WATCHDOG_USEC'];
const AF_UNIX = 1;
const SOCK_DGRAM_CLOEXEC = 0x80002;
const MSG_DONTWAIT = 0x40;

let taken: NotifySocket | undefined;

/**
 * Returns this process's notification socket, or undefined if systemd has given it none. The first
 * call removes the socket's variables from the environment, and must precede the start of any
 * thread or program. Otherwise daemons such as Unbound and HAProxy would report their own state as
 * that of Skein's service.
 */
export function takeNotifySocket(): NotifySocket | undefined {
  if (!process.env['NOTIFY_SOCKET']) return taken;
  const variables: Record<string, string> = {};
  for (const name of VARIABLES) {
    const value = process.env[name];
    if (value !== undefined) variables[name] = value;
    delete process.env[name];
  }
  taken = { variables, send: connect(variables['NOTIFY_SOCKET'] ?? '') };
  return taken;
}

/** The socket stays open, so that a process without free descriptors can still notify. */
function connect(path: string): NotifySocket['send'] {
  const libc = koffi.load('libc.so.6');
  const socket = libc.func('int socket(int domain, int type, int protocol)');
  const sendTo = libc.func(
    'intptr_t sendto(int fd, const void *data, size_t size, int flags, const void *to, uint32_t bytes)',
  );
  const fd: number = socket(AF_UNIX, SOCK_DGRAM_CLOEXEC, 0);
  // struct sockaddr_un. A leading @ stands for the zero byte of the abstract namespace.
  const address = Buffer.from(`\0\0${path.replace(/^@/, '\0')}`);
  address.writeUInt16LE(AF_UNIX);
  return (...assignments) => {
    const data = Buffer.from(assignments.join('\n'));
    if (sendTo(fd, data, data.length, MSG_DONTWAIT, address, address.length) >= 0) return;
    const why = getSystemErrorName(-koffi.errno());
    throw new SkeinError('command-failed', `systemd takes no notification at ${path}: ${why}`);
  };
}
