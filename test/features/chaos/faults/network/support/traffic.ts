/** Sends and measures traffic in other network namespaces, from this process. */

import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { koffi } from '../../../../../../src/lib/linux/ffi.ts';
import { tcpSocketIn } from '../../../../../../src/lib/linux/network-namespace.ts';

export type Endpoint = { readonly address: string; readonly port: number };
export type Reply = { readonly text: string; readonly atMs: number };

const CLONE_NEWNET = 0x40000000;
const setns = koffi.load('libc.so.6').func('int setns(int fd, int type)');
/** Datagrams that are sent at once. */
const BURST = 25;
const POLL_MS = 10;
const SAMPLES_MIN = 5;
const SAMPLES_MAX = 60;

/** Runs `make` in the namespace at `path`. The sockets that it opens at once stay there. */
export function inNamespace<T>(path: string, make: () => T): T {
  const [own, other] = [openSync('/proc/thread-self/ns/net', 'r'), openSync(path, 'r')];
  try {
    if (setns(other, CLONE_NEWNET) !== 0) throw new Error(`${path} cannot be entered`);
    return make();
  } finally {
    setns(own, CLONE_NEWNET);
    closeSync(own);
    closeSync(other);
  }
}

/** A bound UDP socket in the namespace at `path`, for the family of `peer`. */
export function udpIn(path: string, peer: string, port = 0): Socket {
  const family = isIPv6(peer) ? 6 : 4;
  return inNamespace(path, () =>
    createSocket({
      type: `udp${family}`,
      recvBufferSize: 4 << 20,
      lookup: (address, _options, found) => found(null, address, family),
    }).bind(port, family === 6 ? '::' : '0.0.0.0'),
  );
}

export type Datagrams = {
  readonly count: number;
  /** Each datagram has a port of its own, and so its own choice of a backend. Default false. */
  readonly newFlows?: boolean;
  /** How long a reply is waited for after the last datagram or reply. Default 500. */
  readonly patienceMs?: number;
};

/** Sends numbered datagrams, and returns the replies in their order of arrival. */
export async function sendDatagrams(
  path: string,
  { address, port }: Endpoint,
  { count, newFlows = false, patienceMs = 500 }: Datagrams,
): Promise<Reply[]> {
  const replies: Reply[] = [];
  const sockets: Socket[] = [];
  for (let number = 0; number < count; number++) {
    if (newFlows || number === 0) {
      const socket = udpIn(path, address).on('message', (text) => {
        replies.push({ text: String(text), atMs: performance.now() });
      });
      sockets.push(socket);
    }
    sockets.at(-1)?.send(`${number} ${performance.now()}`.padEnd(200), port, address);
    if (number % BURST === BURST - 1) await sleep(5);
  }
  // After a stall of this process, one long timer would fire before the waiting datagrams are read.
  for (let quietMs = 0; quietMs < patienceMs; ) {
    const seen = replies.length;
    await sleep(POLL_MS);
    quietMs = replies.length > seen ? 0 : quietMs + POLL_MS;
  }
  for (const socket of sockets) socket.close();
  return replies;
}

/** The time of a TCP handshake from the namespace at `path`. */
export async function connectMs(path: string, { address, port }: Endpoint): Promise<number> {
  const socket = tcpSocketIn(path, isIPv6(address) ? 6 : 4);
  const start = performance.now();
  const signal = AbortSignal.timeout(10_000);
  await once(socket.connect(port, address), 'connect', { signal }).finally(() => socket.destroy());
  return performance.now() - start;
}

/**
 * The shortest of the measured times, in hundreds of milliseconds: a whole number if it is within
 * 10 % of one. A busy machine can only add to a time, so more samples are taken until then.
 */
export async function shortestInHundreds(measureMs: () => Promise<number>): Promise<number> {
  let shortest = Number.POSITIVE_INFINITY;
  for (let samples = 1; samples <= SAMPLES_MAX; samples++) {
    shortest = Math.min(shortest, (await measureMs()) / 100);
    const whole = Math.round(shortest);
    if (samples >= SAMPLES_MIN && Math.abs(shortest - whole) <= Math.max(1, whole) / 10)
      return whole;
  }
  return shortest;
}
