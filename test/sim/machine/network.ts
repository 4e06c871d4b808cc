/**
 * The network between machines: latency with a minimum and a mean, limited bandwidth, loss,
 * duplication, reordering, held links, and partitions in one or both directions. Raft messages may be
 * treated like datagrams. The loss of another frame breaks its stream. Such frames keep their order,
 * except that later ones can overtake a frame that is held or lost. No real stream does that, so the
 * product is tested beyond what the mesh promises.
 */

import type { NodeId } from '../../../raft/types.ts';
import type { Random } from '../../../src/lib/random.ts';
import type { SwarmOptions } from '../world/swarm.ts';
import { exponential } from '../world/swarm.ts';
import type { World } from '../world/world.ts';

/** A message from one machine to another. */
export type Parcel = {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly bytes: number;
  /** True: may be lost, duplicated and reordered without an error. */
  readonly datagram: boolean;
  readonly deliver: () => void;
  /** Called some time after it was lost on a cut link. */
  readonly broken: () => void;
};

/**
 * A wrong MTU: messages of more than `bytes` are lost. With `blocks` the link then passes nothing
 * until its connection has broken, as with TCP.
 */
type Mtu = { readonly bytes: number; readonly blocks: boolean };

type Link = {
  underWay: number;
  lastMs: number;
  freeMs: number;
  blockedUntilMs: number;
  clogged: boolean;
  held: Parcel[];
};

/** A released link delivers everything at once; no sender waits longer than this for a full one. */
const ROOM_WAIT_MS = 2_000;
/** A silent connection has broken this long after its timeout; see connections.ts. */
const BREAK_MS = 150;

export class SimNetwork {
  readonly #world: World;
  readonly #random: Random;
  readonly #options: SwarmOptions['network'];
  readonly #links = new Map<string, Link>();
  #cuts: (from: NodeId, to: NodeId) => boolean = () => false;
  /** Partitioned from all others, whatever else is cut. */
  readonly isolated = new Set<NodeId>();
  /** The delay that the links of a distant machine add, in every phase. */
  readonly distantMs = new Map<NodeId, number>();
  /** The machines whose links lose large messages, in both directions. */
  readonly mtus = new Map<NodeId, Mtu>();

  constructor(world: World, random: Random, options: SwarmOptions['network']) {
    this.#world = world;
    this.#random = random;
    this.#options = options;
  }

  /** True if nothing passes from one to the other now. */
  isCut(from: NodeId, to: NodeId): boolean {
    if (this.mtus.size > 0 && this.#world.nowMs < this.#link(from, to).blockedUntilMs) return true;
    return this.isolated.has(from) || this.isolated.has(to) || this.#cuts(from, to);
  }

  /** Ends the isolation of `node`. */
  rejoin(node: NodeId): void {
    this.isolated.delete(node);
    for (const link of this.#links.values()) this.#releaseHeld(link);
  }

  /** Replaces the partitions by `cuts`; messages held back on links that pass again continue. */
  cut(cuts: (from: NodeId, to: NodeId) => boolean): void {
    this.#cuts = cuts;
    for (const link of this.#links.values()) this.#releaseHeld(link);
  }

  heal(): void {
    this.cut(() => false);
  }

  /** Holds all messages on one link, or releases them. */
  clog(from: NodeId, to: NodeId, clogged: boolean): void {
    const link = this.#link(from, to);
    link.clogged = clogged;
    if (!clogged) this.#releaseHeld(link);
  }

  /** Ends every fault among `core`; isolates all others. */
  calmDown(core: ReadonlySet<NodeId>): void {
    this.isolated.clear();
    this.#cuts = (from, to) => !core.has(from) || !core.has(to);
    for (const link of this.#links.values()) {
      link.clogged = false;
      this.#releaseHeld(link);
    }
  }

  /** Sends a message. Returns how long the sender should wait before the next. */
  send(parcel: Parcel): number {
    const { world, options } = { world: this.#world, options: this.#options };
    const link = this.#link(parcel.from, parcel.to);
    world.count('parcel');
    if (parcel.datagram && !world.calm) {
      if (this.#random.chance(options.loss)) {
        world.count('loss');
        return 0;
      }
      while (this.#random.chance(options.replay)) {
        world.count('replay');
        this.#transmit(link, parcel, exponential(this.#random, 200));
      }
    }
    this.#transmit(link, parcel, 0);
    const full = !world.calm && link.underWay > options.linkCapacity;
    if (!full) return Math.max(0, link.freeMs - world.nowMs);
    world.count('link full');
    return Math.min(ROOM_WAIT_MS, options.delayFloorMs + exponential(this.#random, 50));
  }

  #transmit(link: Link, parcel: Parcel, extraMs: number): void {
    const { delayFloorMs, delayMeanMs, reorder, bytesPerMs } = this.#options;
    const { calm, nowMs } = this.#world;
    const meanMs = calm ? Math.min(2, delayMeanMs) : delayMeanMs;
    link.freeMs = Math.max(nowMs, link.freeMs) + (calm ? 0 : parcel.bytes / bytesPerMs);
    let atMs = link.freeMs + delayFloorMs + exponential(this.#random, meanMs) + extraMs;
    atMs += this.distantMs.get(parcel.from) ?? this.distantMs.get(parcel.to) ?? 0;
    if (parcel.datagram && this.#random.chance(reorder)) {
      if (atMs < link.lastMs) this.#world.count('reorder');
    } else {
      atMs = Math.max(atMs, link.lastMs);
    }
    if (extraMs === 0) link.lastMs = Math.max(link.lastMs, atMs);
    link.underWay++;
    this.#world.after(atMs - nowMs, () => {
      link.underWay--;
      this.#arrive(link, parcel);
    });
  }

  #arrive(link: Link, parcel: Parcel): void {
    if (link.clogged) {
      this.#world.count('clogged parcel');
      link.held.push(parcel);
      return;
    }
    if (!this.isCut(parcel.from, parcel.to) && this.#fits(link, parcel)) {
      parcel.deliver();
      return;
    }
    this.#world.count('cut parcel');
    if (!this.#world.calm && this.#random.chance(this.#options.heldByCut)) link.held.push(parcel);
    else this.#world.after(exponential(this.#random, 100), parcel.broken);
  }

  #fits(link: Link, { from, to, bytes }: Parcel): boolean {
    const mtu = this.mtus.get(from) ?? this.mtus.get(to);
    if (mtu === undefined || bytes <= mtu.bytes) return true;
    if (mtu.blocks) link.blockedUntilMs = this.#world.nowMs + this.#options.noticeMs + BREAK_MS;
    return false;
  }

  #releaseHeld(link: Link): void {
    const held = link.held;
    link.held = [];
    for (const parcel of held) this.#transmit(link, parcel, 0);
  }

  #link(from: NodeId, to: NodeId): Link {
    const name = `${from}>${to}`;
    let link = this.#links.get(name);
    if (link === undefined) {
      link = { underWay: 0, lastMs: 0, freeMs: 0, blockedUntilMs: 0, clogged: false, held: [] };
      this.#links.set(name, link);
    }
    return link;
  }
}
