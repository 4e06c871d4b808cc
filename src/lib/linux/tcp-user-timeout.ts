/**
 * TCP_USER_TIMEOUT (RFC 5482): how long data may stay unacknowledged before the kernel closes the
 * connection. Keep-alive probes are sent on idle connections only; with data in flight to a peer
 * that has vanished the kernel would retransmit for a quarter of an hour. Node has no option for
 * it.
 */

import type { Socket } from 'node:net';
import { koffi } from './ffi.ts';

const IPPROTO_TCP = 6;
const TCP_USER_TIMEOUT = 18;

type SetOption = (fd: number, level: number, name: number, value: Buffer, bytes: number) => number;

let setOption: SetOption | undefined;

function load(): SetOption {
  const library = koffi.load('libc.so.6');
  return library.func(
    'int setsockopt(int fd, int level, int name, const void *value, uint32_t bytes)',
  ) as unknown as SetOption;
}

/**
 * Sets TCP_USER_TIMEOUT, in milliseconds, on a TCP or TLS socket; 0 is the kernel's default.
 * Returns false when it could not be set (not Linux, or the socket is closed).
 */
export function setTcpUserTimeout(socket: Socket, timeoutMs: number): boolean {
  if (process.platform !== 'linux') return false;
  const { _handle: handle } = socket as Socket & { readonly _handle?: { readonly fd?: number } };
  if (handle?.fd === undefined || handle.fd < 0) return false;
  setOption ??= load();
  const value = Buffer.alloc(4);
  value.writeUInt32LE(timeoutMs);
  return setOption(handle.fd, IPPROTO_TCP, TCP_USER_TIMEOUT, value, value.length) === 0;
}
