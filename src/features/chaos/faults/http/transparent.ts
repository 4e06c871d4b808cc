/** Sockets that use addresses which are not theirs (IP_TRANSPARENT). They need CAP_NET_RAW. */

import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { closeSync } from 'node:fs';
import { type Server, Socket, type SocketConstructorOpts } from 'node:net';
import { SkeinError } from '../../../../lib/errors.ts';
import { familyOf, type IpFamily } from '../../../../lib/ip.ts';
import { koffi } from '../../../../lib/linux/ffi.ts';
import { SOURCE_PORT_MAX } from '../proxy/slots.ts';

const FAMILIES = {
  IPv4: { domain: 2, level: 0, transparent: 19 },
  IPv6: { domain: 10, level: 41, transparent: 75 },
} as const;
const SOCK_STREAM_CLOEXEC = 0x80001;
/** How many source ports are tried before connecting without the client's address. */
const PORT_ATTEMPTS = 32;

const libc = koffi.load('libc.so.6');
const newSocket = libc.func('int socket(int domain, int type, int protocol)');
const setOption = libc.func('int setsockopt(int fd, int level, int name, void *value, int bytes)');

/** Lets a listening server take the connections that `tproxy` gives it. */
export function acceptTransparently(server: Server, family: IpFamily): void {
  makeTransparent((server as Server & { _handle: { fd: number } })._handle.fd, family);
}

/**
 * Connects to `host` with the source address `source`. If no source port is free, connects from the
 * pod's own address instead.
 */
export async function connectAs(source: string, host: string, port: number): Promise<Socket> {
  for (let attempt = 0; attempt < PORT_ATTEMPTS; attempt++) {
    const localPort = 1 + randomInt(SOURCE_PORT_MAX);
    try {
      return await open({ host, port, localAddress: source, localPort });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ECONNREFUSED') throw error;
    }
  }
  return open({ host, port });
}

type Ends = { host: string; port: number; localAddress?: string; localPort?: number };

/** Connects; by default from the pod's address. */
export async function open(ends: Ends): Promise<Socket> {
  const family = familyOf(ends.host);
  const fd: number = newSocket(FAMILIES[family].domain, SOCK_STREAM_CLOEXEC, 0);
  try {
    makeTransparent(fd, family);
  } catch (error) {
    if (fd >= 0) closeSync(fd);
    throw error;
  }
  // Without `manualStart`, which is missing in Node's types, Node would start reading at once.
  const options: SocketConstructorOpts & { manualStart: boolean } = { fd, manualStart: true };
  const socket = new Socket({ ...options, allowHalfOpen: true }).setNoDelay();
  await once(socket.connect(ends), 'connect');
  return socket;
}

function makeTransparent(fd: number, family: IpFamily): void {
  const { level, transparent } = FAMILIES[family];
  if (setOption(fd, level, transparent, Int32Array.of(1), 4) !== 0) {
    throw new SkeinError('network-failed', `IP_TRANSPARENT has failed with errno ${koffi.errno()}`);
  }
}
