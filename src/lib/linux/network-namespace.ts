/**
 * Sockets inside other network namespaces. A socket belongs to the namespace in which it was
 * created, whoever uses it later: the calling thread enters the namespace, creates the socket and
 * returns synchronously, so that no other code runs there.
 */

import { closeSync, openSync } from 'node:fs';
import { Socket, type SocketConstructorOpts } from 'node:net';
import { messageOf, SkeinError } from '../errors.ts';
import { koffi } from './ffi.ts';

const CLONE_NEWNET = 0x40000000;
const AF_INET = 2;
const AF_INET6 = 10;
const SOCK_STREAM_CLOEXEC = 0x80001;
/** The network namespace of the calling thread. */
const OWN = '/proc/thread-self/ns/net';

type Call = (...args: readonly number[]) => number;
let calls: Readonly<Record<'setns' | 'socket', Call>> | undefined;

function load(): NonNullable<typeof calls> {
  const libc = koffi.load('libc.so.6');
  return {
    setns: libc.func('int setns(int fd, int type)') as unknown as Call,
    socket: libc.func('int socket(int domain, int type, int protocol)') as unknown as Call,
  };
}

/**
 * Creates an unconnected TCP socket in the namespace at `path` (`/proc/1234/ns/net`). Throws
 * network-failed if there is none, or this process may not enter it.
 */
export function tcpSocketIn(path: string, family: 4 | 6): Socket {
  const fd = descriptorIn(path, family === 4 ? AF_INET : AF_INET6);
  // Without `manualStart`, which is missing in Node's types, Node would start reading at once.
  const options: SocketConstructorOpts & { manualStart: boolean } = { fd, manualStart: true };
  return new Socket({ ...options, allowHalfOpen: true });
}

function descriptorIn(path: string, domain: number): number {
  calls ??= load();
  const own = openSync(OWN, 'r');
  let inside: number | undefined;
  try {
    inside = openSync(path, 'r');
    if (calls.setns(inside, CLONE_NEWNET) !== 0) throw new Error('it cannot be entered');
    const fd = calls.socket(domain, SOCK_STREAM_CLOEXEC, 0);
    // Abort rather than continue in a pod's network namespace. This should never happen, since the
    // original namespace is held open.
    if (calls.setns(own, CLONE_NEWNET) !== 0) process.abort();
    if (fd < 0) throw new Error('it gives no socket');
    return fd;
  } catch (cause) {
    throw new SkeinError('network-failed', `network namespace ${path}: ${messageOf(cause)}`, {
      cause,
    });
  } finally {
    if (inside !== undefined) closeSync(inside);
    closeSync(own);
  }
}
