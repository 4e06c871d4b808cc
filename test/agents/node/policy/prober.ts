/** Servers and clients in network namespaces, all in this process: a probe costs no program start. */

import { createSocket, type Socket as UdpSocket } from 'node:dgram';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { createServer, isIP, isIPv6, type Socket } from 'node:net';
import { koffi } from '../../../../src/lib/linux/ffi.ts';
import { tcpSocketIn } from '../../../../src/lib/linux/network-namespace.ts';
import type { TestNamespaces } from '../../../support/netns.ts';

export type Attempt = {
  /** The label of a namespace. */
  readonly from: string;
  readonly ip: string;
  readonly port: number;
  readonly protocol: 'TCP' | 'UDP';
  /** UDP only. Default: the kernel's choice of address, and a port that was never used. */
  readonly source?: { readonly address?: string; readonly port?: number };
  /** TCP only: the socket's owner, and the DSCP of its packets. Default 0. */
  readonly uid?: number;
  readonly dscp?: number;
  readonly expected: boolean;
};

const libc = koffi.load('libc.so.6');
const setns = libc.func('int setns(int fd, int type)');
const setfsuid = libc.func('int setfsuid(int uid)');
const setsockopt = libc.func('int setsockopt(int fd, int level, int name, int *value, int bytes)');
/** The level and name of IP_TOS and IPV6_TCLASS. */
const TRAFFIC_CLASS = { 4: [0, 1], 6: [41, 67] };
const DEADLINE_MS = 10_000;

export class Prober {
  readonly #namespaces: TestNamespaces;
  readonly #servers: { close(): unknown }[] = [];
  /** By the text of a datagram: called when it arrives at a server. */
  readonly #arrivals = new Map<string, () => void>();
  #sent = 0;

  constructor(namespaces: TestNamespaces) {
    this.#namespaces = namespaces;
  }

  /** Echoes TCP and UDP on a port, in both families. */
  serve(label: string, port: number): void {
    const tcp = createServer((socket) =>
      socket
        .on('error', () => {})
        .unref()
        .pipe(socket),
    );
    const udp = udpSocket('udp6').on('message', (text, from) => {
      this.#arrivals.get(String(text))?.();
      udp.send(text, from.port, from.address, () => {});
    });
    this.#inside(label, () => this.#servers.push(tcp.listen(port), udp.bind(port)));
  }

  connect(from: string, ip: string, port: number, { uid = 0, dscp = 0 } = {}): Socket {
    const family = isIPv6(ip) ? 6 : 4;
    setfsuid(uid);
    const socket = tcpSocketIn(this.#namespaces.path(from), family);
    setfsuid(0);
    const { fd } = (socket as unknown as { _handle: { fd: number } })._handle;
    if (setsockopt(fd, ...TRAFFIC_CLASS[family], [dscp << 2], 4) !== 0) throw new Error('no DSCP');
    return socket.on('error', () => {}).connect(port, ip);
  }

  /**
   * Returns the attempts that did not end as expected. An allowed datagram must be answered, a denied
   * one must not even arrive. Virtual links deliver in order and at once, so a packet counts as
   * dropped when the allowed attempts and a later exchange over `fence` have succeeded.
   */
  async surprises(attempts: readonly Attempt[], fence: Socket): Promise<Attempt[]> {
    const passed = new Set<Attempt>();
    const allowed = Promise.withResolvers<void>();
    const waiting = new Set(attempts.filter(({ expected }) => expected));
    const ends = attempts.map((attempt) =>
      this.#begin(attempt, () => {
        passed.add(attempt);
        if (waiting.delete(attempt) && waiting.size === 0) allowed.resolve();
      }),
    );
    const deadline = setTimeout(allowed.resolve, DEADLINE_MS);
    if (waiting.size > 0) await allowed.promise;
    clearTimeout(deadline);
    for (let round = 0; round < 3; round++) await echo(fence);
    for (const end of ends) end();
    this.#arrivals.clear();
    return attempts.filter((attempt) => passed.has(attempt) !== attempt.expected);
  }

  close(): void {
    for (const server of this.#servers) server.close();
  }

  #begin(attempt: Attempt, pass: () => void): () => void {
    const { from, ip, port, protocol, source, expected } = attempt;
    if (protocol === 'TCP') {
      const socket = this.connect(from, ip, port, attempt).once('connect', pass);
      return () =>
        socket.connecting || socket.destroyed ? socket.destroy() : socket.resetAndDestroy();
    }
    const text = String(++this.#sent);
    if (!expected) this.#arrivals.set(text, pass);
    const socket = udpSocket(isIPv6(ip) ? 'udp6' : 'udp4').once('message', pass);
    this.#inside(from, () =>
      socket.bind({ port: 11_000 + this.#sent, ...source }).send(text, port, ip),
    );
    return () => socket.close();
  }

  #inside(label: string, create: () => unknown): void {
    const own = openSync('/proc/thread-self/ns/net', 'r');
    const other = openSync(this.#namespaces.path(label), 'r');
    try {
      if (setns(other, 0) !== 0) throw new Error(`cannot enter ${label}`);
      create();
    } finally {
      setns(own, 0);
      closeSync(own);
      closeSync(other);
    }
  }
}

/** Resolves when a byte has come back over the connection. */
export async function echo(socket: Socket): Promise<void> {
  socket.write('.');
  await once(socket.resume(), 'data', { signal: AbortSignal.timeout(DEADLINE_MS) });
}

/** With a synchronous lookup, `bind` creates the socket before the thread leaves the namespace. */
const udpSocket = (type: 'udp4' | 'udp6'): UdpSocket =>
  createSocket({ type, lookup: (address, _options, done) => done(null, address, isIP(address)) });
