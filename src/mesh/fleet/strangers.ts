/**
 * The connections that are not admitted yet ("strangers"), at a hub or at a witness' HTTPS port.
 * Their number, time and bytes are limited, and their handshakes are paced. Source addresses share
 * the connection slots and the handshake turns fairly. There is no fixed quota per address, because
 * a carrier's NAT or a forwarding replica puts thousands of sites behind one address.
 */

import type { Socket } from 'node:net';
import type { Clock, Timer } from '../../lib/clock.ts';
import { familyOf, parseRange, unmappedIp } from '../../lib/ip.ts';
import { Pacer } from '../../lib/pacer.ts';
import { BUFFER_OVERHEAD_BYTES } from '../record-splitter.ts';
import type { FleetLimits } from './limits.ts';
import { Turnstile } from './turnstile.ts';

export type StrangerRefusal = 'full' | 'timeout' | 'bytes';

type Components = {
  readonly clock: Clock;
  readonly limits: FleetLimits;
  /** Starts a handshake, with the bytes that have arrived. */
  readonly onTurn: (socket: Socket, received: Uint8Array) => void;
  readonly onRefused: (refusal: StrangerRefusal) => void;
};

type Stranger = {
  readonly socket: Socket;
  readonly source: string;
  readonly onData: (packet: Buffer) => void;
  readonly onClose: () => void;
  deadline: Timer;
  bytes: number;
  /** Undefined once its handshake has started. */
  received: Buffer[] | undefined;
  /** Ends the wait of `awaitTurn`. */
  resume?: (hasTurn: boolean) => void;
};

type BySource = Map<string, Set<Stranger>>;

/** A packet can cost a few milliseconds: a signature of TLS, or thousands of short messages. */
const PACKETS_PER_TURN = 4;

export class Strangers {
  readonly #components: Components;
  readonly #all = new Map<Socket, Stranger>();
  readonly #bySource: BySource = new Map();
  /**
   * The strangers that have sent something and wait for a handshake. The sources are in the order
   * of their turns.
   */
  readonly #waiting: BySource = new Map();
  readonly #pacer: Pacer;
  readonly #packets: Turnstile;

  constructor(components: Components) {
    const { clock, limits } = components;
    this.#components = components;
    this.#packets = new Turnstile(clock, PACKETS_PER_TURN);
    this.#pacer = new Pacer(
      clock,
      () => limits.handshakeGapMs,
      () => this.#startNext(),
    );
  }

  get size(): number {
    return this.#all.size;
  }

  /** Takes a new connection, or destroys it. */
  add(socket: Socket): void {
    const { clock, limits } = this.#components;
    const source = sourceOf(socket.remoteAddress ?? '::');
    if (this.size >= limits.strangersMax) {
      this.#refuse(this.#displacedBy(source) ?? socket, 'full');
      if (socket.destroyed) return;
    }
    const stranger: Stranger = {
      socket,
      source,
      onData: (packet) => this.#receive(stranger, packet),
      onClose: () => this.release(socket),
      deadline: clock.after(limits.strangerSilenceMs, () => this.#refuse(socket, 'timeout')),
      bytes: 0,
      received: [],
    };
    this.#all.set(socket, stranger);
    insert(this.#bySource, stranger);
    socket.on('data', stranger.onData).on('close', stranger.onClose).resume();
  }

  /**
   * Waits for another turn, for a connection that needs a second handshake: Noise after TLS.
   * Resolves with false if the connection has ended.
   */
  awaitTurn(socket: Socket): Promise<boolean> {
    const stranger = this.#all.get(socket);
    if (stranger === undefined) return Promise.resolve(false);
    return new Promise((resolve) => {
      stranger.resume = resolve;
      insert(this.#waiting, stranger);
      this.#pacer.request();
    });
  }

  /**
   * Waits until a packet of TLS or of a WebSocket may be read; undefined after the admission.
   * Otherwise strangers could each begin a handshake in their turn, and all continue at once.
   */
  pace(socket: Socket): Promise<void> | undefined {
    return this.#all.has(socket) ? this.#packets.pass() : undefined;
  }

  /** Stops tracking a connection, which frees its slot and lifts its limits. */
  release(socket: Socket): void {
    const stranger = this.#all.get(socket);
    if (stranger === undefined) return;
    this.#all.delete(socket);
    remove(this.#bySource, stranger);
    remove(this.#waiting, stranger);
    stranger.deadline.cancel();
    stranger.resume?.(false);
    socket.off('data', stranger.onData).off('close', stranger.onClose);
  }

  /** Destroys all connections. */
  close(): void {
    this.#pacer.cancel();
    for (const socket of this.#all.keys()) this.release(socket.destroy());
  }

  /**
   * Returns the connection to drop in favour of a new one from `source`: the newest connection of
   * the source with the most slots, whose older connections are closer to admission. Undefined
   * unless that source has at least two more slots than `source`.
   */
  #displacedBy(source: string): Socket | undefined {
    let most = new Set<Stranger>();
    for (const group of this.#bySource.values()) if (group.size > most.size) most = group;
    const own = this.#bySource.get(source)?.size ?? 0;
    return most.size > own + 1 ? [...most].at(-1)?.socket : undefined;
  }

  #refuse(socket: Socket, refusal: StrangerRefusal): void {
    this.release(socket.destroy());
    this.#components.onRefused(refusal);
  }

  #receive(stranger: Stranger, packet: Buffer): void {
    const { clock, limits } = this.#components;
    const { socket, received } = stranger;
    stranger.bytes += packet.byteLength + BUFFER_OVERHEAD_BYTES;
    received?.push(packet);
    if (stranger.bytes > limits.strangerBytesMax) this.#refuse(socket, 'bytes');
    else if (received?.length === 1) {
      stranger.deadline.cancel();
      stranger.deadline = clock.after(limits.strangerStayMs, () => this.#refuse(socket, 'timeout'));
      insert(this.#waiting, stranger);
      this.#pacer.request();
    }
  }

  #startNext(): void {
    const [group] = this.#waiting.values();
    const [stranger] = group ?? [];
    if (group === undefined || stranger === undefined) return;
    group.delete(stranger);
    this.#waiting.delete(stranger.source);
    if (group.size > 0) this.#waiting.set(stranger.source, group);
    const received = Buffer.concat(stranger.received ?? []);
    stranger.received = undefined;
    // Request the next turn before starting this handshake. If it were requested afterwards and the
    // handshake took longer than the gap, the next handshake would start in this same turn of the
    // event loop.
    if (this.#waiting.size > 0) this.#pacer.request();
    if (stranger.resume === undefined) this.#components.onTurn(stranger.socket, received);
    else stranger.resume(true);
  }
}

/**
 * Returns the source under which an address is counted. For IPv6 that is the /64 prefix, because
 * one subscriber has a whole /64.
 */
function sourceOf(remoteAddress: string): string {
  const address = unmappedIp(remoteAddress);
  return familyOf(address) === 'IPv4' ? address : String(parseRange(`${address}/64`)?.first);
}

function insert(groups: BySource, stranger: Stranger): void {
  groups.set(stranger.source, (groups.get(stranger.source) ?? new Set<Stranger>()).add(stranger));
}

function remove(groups: BySource, stranger: Stranger): void {
  const group = groups.get(stranger.source);
  group?.delete(stranger);
  if (group?.size === 0) groups.delete(stranger.source);
}
