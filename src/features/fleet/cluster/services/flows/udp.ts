/** The datagrams between two UDP ports as a flow. What a slow link cannot take is dropped. */

import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { isIPv4 } from 'node:net';
import type { Clock, Timer } from '../../../../../lib/clock.ts';
import { joinHostPort } from '../../../../../lib/ip.ts';
import type { Flow, Sockets } from './flow.ts';

type Transmit = (datagram: Uint8Array, done: () => void) => void;

/** A flow ends after one to two such periods without a datagram. */
const IDLE_MS = 30_000;
const QUEUED_MAX = 256;
const QUEUED_BYTES_MAX = 256 * 1024;
/**
 * The limit of flows per listener. Beyond it, the flow that has been idle longest is ended, because
 * many clients use each source port only once.
 */
const CLIENTS_MAX = 48;

export const UDP: Sockets = {
  async listen(at, { clock, admits, accept }) {
    const socket = socketFor(at.address);
    const flows = new Map<string, DatagramFlow>();
    socket.on('message', (datagram, { address, port }) => {
      const client = joinHostPort(address, port);
      const known = flows.get(client);
      // Sending to port 0 would throw.
      if (known === undefined && (port === 0 || !admits(address))) return;
      const flow =
        known ?? new DatagramFlow(clock, (reply, done) => socket.send(reply, port, address, done));
      flows.delete(client);
      flows.set(client, flow);
      flow.receive(datagram);
      if (known !== undefined) return;
      if (flows.size > CLIENTS_MAX) flows.values().next().value?.abort();
      flow.closed.addEventListener('abort', () => flows.delete(client));
      accept(flow, address);
    });
    socket.bind(at);
    await closeUnless(socket, 'listening');
    // An error concerns only one datagram, so keep listening.
    socket.on('error', () => {});
    return () => {
      for (const flow of flows.values()) flow.abort();
      socket.close();
    };
  },

  async dial({ address, port }, clock) {
    const socket = socketFor(address);
    socket.connect(port, address);
    await closeUnless(socket, 'connect');
    const flow = new DatagramFlow(clock, (datagram, done) => socket.send(datagram, done));
    socket.on('message', (datagram) => flow.receive(datagram)).on('error', () => flow.abort());
    flow.closed.addEventListener('abort', () => socket.close());
    return flow;
  },
};

const socketFor = (address: string): Socket => createSocket(isIPv4(address) ? 'udp4' : 'udp6');

async function closeUnless(socket: Socket, event: string): Promise<void> {
  await once(socket, event).catch((error: unknown) => {
    socket.close();
    throw error;
  });
}

class DatagramFlow implements Flow {
  readonly #ended = new AbortController();
  readonly closed = this.#ended.signal;
  readonly #transmit: Transmit;
  readonly #queue: Uint8Array[] = [];
  #queuedBytes = 0;
  #wake: (() => void) | undefined;
  #wasUsed = false;
  #timer: Timer;

  constructor(clock: Clock, transmit: Transmit) {
    this.#transmit = transmit;
    const checkUse = (): void => {
      if (this.#wasUsed) this.#timer = clock.after(IDLE_MS, checkUse);
      else this.abort();
      this.#wasUsed = false;
    };
    this.#timer = clock.after(IDLE_MS, checkUse);
  }

  receive(datagram: Uint8Array): void {
    this.#wasUsed = true;
    if (this.#queue.length >= QUEUED_MAX || this.#queuedBytes >= QUEUED_BYTES_MAX) return;
    this.#queue.push(datagram);
    this.#queuedBytes += datagram.length;
    this.#wake?.();
  }

  async read(): Promise<Uint8Array> {
    for (;;) {
      this.closed.throwIfAborted();
      const datagram = this.#queue.shift();
      this.#queuedBytes -= datagram?.length ?? 0;
      if (datagram !== undefined) return datagram;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  async send(datagram: Uint8Array): Promise<void> {
    this.closed.throwIfAborted();
    this.#wasUsed = true;
    await new Promise<void>((resolve) => this.#transmit(datagram, () => resolve()));
  }

  async closeWrite(): Promise<void> {
    this.abort();
  }

  abort(): void {
    this.#timer.cancel();
    this.#ended.abort();
    this.#wake?.();
  }
}
