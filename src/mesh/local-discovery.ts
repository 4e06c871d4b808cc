/**
 * Finds members on the local network after all have changed their addresses at once. A member that
 * cannot reach a majority multicasts its signed address record to the link. Members that receive it
 * take the record and dial. They do not answer: a non-member learns only that the sender exists,
 * not which machines form a cluster; a forged beacon has no valid signature, and a replayed one is
 * not new.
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

export type LocalDiscoveryOptions = DiscoveryOptions & {
  readonly clock: Clock;
  readonly log: Logger;
  /** Our own address record. */
  readonly own: () => AddressRecord | undefined;
  /** Number of other members, and of those connected. */
  readonly reach: () => { readonly members: number; readonly connected: number };
  readonly isMember: (peer: PeerId) => boolean;
  /** A beacon arrived: a member's record, its signature not verified yet. */
  readonly onBeacon: (record: AddressRecord) => void;
};

const MAGIC = Buffer.from('skein-call-1\n', 'latin1');
/** Interval of the checks, which run only while a majority may be missing. */
const TICK_MS = 1000;
const PATIENCE_MS = 3000;
/**
 * Intervals of beacons: short for the first ones, for members that have just started; then long.
 */
const QUICK_CALLS = 10;
const SELDOM_MS = 10_000;
/** Beacons processed within TICK_MS; more are dropped as noise. */
const CALLS_PER_TICK_MAX = 64;

export class LocalDiscovery {
  readonly #options: LocalDiscoveryOptions;
  #socket: BeaconSocket | undefined;
  #timer: Timer | undefined;
  #missingSinceMs: number | undefined;
  #calls = 0;
  #calledMs = Number.NEGATIVE_INFINITY;
  #heard = { sinceMs: Number.NEGATIVE_INFINITY, calls: 0 };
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

  /** Must be called when a member is added, removed, connected or disconnected. */
  reachChanged(): void {
    if (this.#stopped || this.#socket === undefined) return;
    this.#timer ??= this.#options.clock.after(TICK_MS, () => {
      this.#timer = undefined;
      this.#tick();
      if (this.#missingSinceMs !== undefined) this.reachChanged();
    });
  }

  #tick(): void {
    const { clock, reach, log, patienceMs = PATIENCE_MS } = this.#options;
    const { members, connected } = reach();
    const nowMs = clock.monotonicMs();
    // Counting ourselves: half of all members is no majority.
    if (members === 0 || (connected + 1) * 2 > members + 1) {
      this.#missingSinceMs = undefined;
      this.#calls = 0;
      return;
    }
    this.#missingSinceMs ??= nowMs;
    const pauseMs = this.#calls < QUICK_CALLS ? 0 : SELDOM_MS;
    if (nowMs - this.#missingSinceMs < patienceMs || nowMs - this.#calledMs < pauseMs) return;
    const record = this.#options.own();
    if (record === undefined) return;
    if (this.#calls === 0) {
      log.info({ members, connected }, 'looking for members on the local network');
    }
    this.#calls++;
    this.#calledMs = nowMs;
    this.#socket?.send(Buffer.concat([MAGIC, record.envelope]));
  }

  #onPacket(packet: Uint8Array): void {
    const { clock, isMember, own, onBeacon } = this.#options;
    if (this.#stopped || packet.length > MAGIC.length + ENVELOPE_BYTES_MAX) return;
    if (!MAGIC.equals(packet.subarray(0, MAGIC.length))) return;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#heard.sinceMs >= TICK_MS) this.#heard = { sinceMs: nowMs, calls: 0 };
    if (++this.#heard.calls > CALLS_PER_TICK_MAX) return;
    const record = readAddresses(packet.subarray(MAGIC.length));
    if (record === undefined || record.peer === own()?.peer || !isMember(record.peer)) return;
    onBeacon(record);
  }
}
