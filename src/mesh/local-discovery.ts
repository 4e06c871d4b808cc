/**
 * Finds members on the local network after all have changed their addresses at once. A member that
 * cannot reach a majority multicasts its signed address record (a beacon). Members that receive the
 * beacon store the record and dial the sender.
 *
 * They send no datagram in reply, so a non-member learns only that the sender exists, not which
 * machines form a cluster. A forged beacon has no valid signature, and a replayed beacon has no
 * newer record.
 *
 * A worker that has no session with any replica also sends beacons, but ignores those of others.
 * Replaying a worker's beacon causes at most one dial at a time, and only while the receiver has no
 * link with that worker.
 */

import type { Clock, Timer } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { type AddressRecord, ENVELOPE_BYTES_MAX, readAddresses } from './address-record.ts';
import type { PeerId } from './types.ts';

/** Sends datagrams to all hosts of a link. */
export interface BeaconSocket {
  send(packet: Uint8Array): void;
  close(): void;
}

/** Opens the socket; `onPacket` receives packets of others, and possibly our own. */
export type OpenBeacon = (onPacket: (packet: Uint8Array) => void) => Promise<BeaconSocket>;

/** Settings of discovery on the local network. */
export type DiscoveryOptions = {
  readonly open: OpenBeacon;
  /** How long a majority must be unreachable before beacons are sent. Default 3 s. */
  readonly patienceMs?: number;
};

/** Who sends a beacon. */
export type Sender = 'member' | 'worker';

export type LocalDiscoveryOptions = DiscoveryOptions & {
  readonly clock: Clock;
  readonly log: Logger;
  /** Our own address record. */
  readonly own: () => AddressRecord | undefined;
  readonly role: Sender;
  /** True while this node reaches too few others. */
  readonly isLost: () => boolean;
  /** Default: beacons are ignored. */
  readonly receiver?: {
    readonly accepts: (peer: PeerId, sender: Sender) => boolean;
    /** The signature is not verified yet. */
    readonly onBeacon: (record: AddressRecord, sender: Sender) => void;
  };
};

const MAGIC = {
  member: Buffer.from('skein-call-1\n', 'latin1'),
  worker: Buffer.from('skein-worker-1\n', 'latin1'),
};
const SENDERS = ['member', 'worker'] as const;
/** Interval of the checks, which run only while this node may be lost. */
const TICK_MS = 1000;
const PATIENCE_MS = 3000;
/**
 * The first QUICK_CALLS beacons are sent one per tick, for members that have just started. Later
 * beacons are sent every SELDOM_MS.
 */
const QUICK_CALLS = 10;
const SELDOM_MS = 10_000;
/**
 * The most beacons processed within TICK_MS; more are dropped. Workers have a separate count from
 * members, because there may be hundreds of workers.
 */
const CALLS_PER_TICK_MAX = 64;

/** True if this node plus its `connected` peers are no majority of this node plus all `others`. */
export function lacksMajority(others: number, connected: number): boolean {
  return (connected + 1) * 2 <= others + 1;
}

export class LocalDiscovery {
  readonly #options: LocalDiscoveryOptions;
  #socket: BeaconSocket | undefined;
  #timer: Timer | undefined;
  #missingSinceMs: number | undefined;
  #calls = 0;
  #calledMs = Number.NEGATIVE_INFINITY;
  #heard = { sinceMs: Number.NEGATIVE_INFINITY, member: 0, worker: 0 };
  #stopped = false;

  constructor(options: LocalDiscoveryOptions) {
    this.#options = options;
  }

  /** Starts listening. A machine without multicast runs without discovery. */
  async start(): Promise<void> {
    try {
      const socket = await this.#options.open((packet) => this.#onPacket(packet));
      if (this.#stopped) return socket.close();
      this.#socket = socket;
      this.reachChanged();
    } catch (error) {
      this.#options.log.warn({ error }, 'discovery on the local network is not available');
    }
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#socket?.close();
  }

  /** Must be called when `isLost` may have become true. */
  reachChanged(): void {
    if (this.#stopped || this.#socket === undefined) return;
    this.#timer ??= this.#options.clock.after(TICK_MS, () => {
      this.#timer = undefined;
      this.#tick();
      if (this.#missingSinceMs !== undefined) this.reachChanged();
    });
  }

  #tick(): void {
    const { clock, role, isLost, log, patienceMs = PATIENCE_MS } = this.#options;
    const nowMs = clock.monotonicMs();
    if (!isLost()) {
      this.#missingSinceMs = undefined;
      this.#calls = 0;
      return;
    }
    this.#missingSinceMs ??= nowMs;
    const pauseMs = this.#calls < QUICK_CALLS ? 0 : SELDOM_MS;
    if (nowMs - this.#missingSinceMs < patienceMs || nowMs - this.#calledMs < pauseMs) return;
    const record = this.#options.own();
    if (record === undefined) return;
    if (this.#calls === 0) log.info({}, 'looking for members on the local network');
    this.#calls++;
    this.#calledMs = nowMs;
    this.#socket?.send(Buffer.concat([MAGIC[role], record.envelope]));
  }

  #onPacket(packet: Uint8Array): void {
    const { clock, own, receiver } = this.#options;
    if (this.#stopped || receiver === undefined) return;
    const sender = SENDERS.find((one) => MAGIC[one].equals(packet.subarray(0, MAGIC[one].length)));
    if (sender === undefined || packet.length > MAGIC[sender].length + ENVELOPE_BYTES_MAX) return;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#heard.sinceMs >= TICK_MS)
      this.#heard = { sinceMs: nowMs, member: 0, worker: 0 };
    if (++this.#heard[sender] > CALLS_PER_TICK_MAX) return;
    const record = readAddresses(packet.subarray(MAGIC[sender].length));
    if (record === undefined || record.peer === own()?.peer) return;
    if (receiver.accepts(record.peer, sender)) receiver.onBeacon(record, sender);
  }
}
