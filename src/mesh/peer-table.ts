/**
 * Keeps one working connection with every member: chooses between simultaneous connections, sets
 * the pace at which each is watched, and reports peers as connected or not. A peer on demand is
 * dialled only for a request or a stream, and its link is closed when it is not used.
 */

import type { Connection } from '@libp2p/interface';
import { SkeinError } from '../lib/errors.ts';
import { RelaySearch, type RelaySearchOptions } from './circuit/relay-search.ts';
import { Dialler, type DiallerOptions } from './dialler.ts';
import { endsOf, type Hello, relayOf } from './hello.ts';
import type { Introduction, Refusal } from './introduction.ts';
import { Link, type LinkOptions } from './link.ts';
import { chooseLink } from './link-choice.ts';
import { decideLinkPace, type Roles } from './link-pace.ts';
import { LinkUpkeep } from './link-upkeep.ts';
import { NatWatch } from './nat-watch.ts';
import type { OnDemandPeer } from './on-demand.ts';
import type { PathTable } from './path-table.ts';
import { addressesOf, type Entry, isDirect, newEntry } from './peer-entry.ts';
import type { PeerEvent, PeerId, PeerInfo, RequestOptions } from './types.ts';

export type PeerTableOptions = DiallerOptions &
  RelaySearchOptions & {
    readonly paths: Pick<PathTable, 'update'>;
    /** Identifies this start of the process. */
    readonly incarnation: string;
    /** True if this node pays for its traffic. */
    readonly metered: boolean;
    /** Returns the current introduction: our start, and the checks of others'. */
    readonly introduction: () => Introduction;
    /** The link in use with a peer changed; undefined if none is left. */
    readonly onActive: (peer: PeerId, link: Link | undefined, previous: Link | undefined) => void;
    /** A dial to a witness has failed, which `peers` now reports. */
    readonly onWitnessObstacle: () => void;
    /** The link with a peer on demand is closed because the peer fell silent. */
    readonly onSilence: (peer: PeerId, silentMs: number) => void;
  };

export class PeerTable {
  readonly #options: PeerTableOptions;
  readonly #dialler: Dialler;
  readonly #relaySearch: RelaySearch;
  readonly #natWatch: NatWatch;
  readonly #upkeep: LinkUpkeep;
  /** The members. */
  readonly #entries = new Map<PeerId, Entry>();
  readonly #onDemand = new Map<PeerId, Entry>();
  readonly #listeners = new Set<(event: PeerEvent) => void>();
  #dials = 0;
  #roles: Roles | undefined;
  #stopped = false;

  constructor(options: PeerTableOptions) {
    this.#options = options;
    const table = {
      members: () => [...this.#entries.values()],
      isMember: (entry: Entry) => !this.#stopped && this.#entries.get(entry.peer) === entry,
      linkOf: (connection: Connection) => this.linkOf(connection),
    };
    const entries = () => [...this.#entries.values(), ...this.#onDemand.values()];
    this.#relaySearch = new RelaySearch(options, {
      ...table,
      // A worker's table has no members, so a worker asks its on-demand replicas. A replica asks
      // only members, and so need not scan its hundreds of workers.
      relays: () =>
        this.#entries.size > 0
          ? table.members()
          : entries().filter((entry) => entry.onDemand === 'replica'),
    });
    this.#dialler = new Dialler(options, {
      ...table,
      tryRelays: (entry, direct) => this.#relaySearch.assist(entry, direct),
      onObstacle: (entry) => {
        options.paths.update(entry);
        if (options.isWitness(entry.peer)) options.onWitnessObstacle();
      },
    });
    const active = (peer: PeerId) => this.active(peer);
    this.#natWatch = new NatWatch({ dialler: this.#dialler, entries, active });
    this.#upkeep = new LinkUpkeep(options, entries);
  }

  /** Updates the set of members: dials new ones, closes the connections of former ones. */
  update(members: ReadonlyMap<PeerId, readonly string[]>): void {
    for (const entry of [...this.#entries.values()]) {
      if (!members.has(entry.peer)) this.#remove(entry);
    }
    for (const [peer, hints] of members) {
      if (peer === this.#options.self) continue;
      const entry = this.#entries.get(peer);
      if (entry === undefined) this.#addMember(peer, hints);
      else if (hints.join() !== entry.hints.join()) {
        entry.hints = hints;
        this.#dialler.relocated(entry);
      }
    }
    for (const link of this.#links()) link.adaptPace();
  }

  /** Adds, updates or removes a peer on demand. Does nothing for a member. */
  updateOnDemand(peer: PeerId, admitted: OnDemandPeer | undefined): void {
    if (this.#entries.has(peer) || peer === this.#options.self) return;
    const entry = this.#onDemand.get(peer);
    if (entry !== undefined && entry.onDemand === admitted?.role) {
      entry.hints = admitted?.addresses ?? [];
      // Drop the signed addresses. For an on-demand peer only beacons update them, so they would
      // still be tried first after the peer's address has changed.
      entry.signed = [];
      return;
    }
    if (entry !== undefined) this.#remove(entry);
    if (admitted) this.#onDemand.set(peer, newEntry(peer, admitted.addresses, admitted.role));
  }

  /** The role of a peer on demand; undefined for any other. */
  onDemandRole(peer: PeerId): OnDemandPeer['role'] | undefined {
    return this.#onDemand.get(peer)?.onDemand;
  }

  /** Watches each link as closely as the roles of its ends require; see link-pace.ts. */
  followRoles(roles: Roles): void {
    this.#roles = roles;
    for (const link of this.#links()) link.adaptPace();
  }

  /** Adds addresses of a peer; dials it at once if it is not connected. */
  locate(peer: PeerId, addresses: readonly string[]): void {
    const entry = this.#entryOf(peer);
    if (entry === undefined) return;
    entry.signed = addresses;
    this.#dialler.relocated(entry);
  }

  /** Takes over a new, open connection with an admitted peer. */
  adopt(connection: Connection): void {
    const entry = this.#entryOf(connection.remotePeer.toString());
    if (entry === undefined || this.#stopped) {
      connection.abort(new SkeinError('not-admitted', 'the peer is no member'));
      return;
    }
    const isDialled = connection.direction === 'outbound';
    const isExtra = isDialled && relayOf(connection) === undefined && isDirect(entry);
    if (isExtra && entry.extraDial === 'check') {
      connection.abort(new SkeinError('aborted', 'the peer can be dialled'));
      return;
    }
    const link = this.#createLink(entry, connection, {
      ...this.#hello(isDialled ? ++this.#dials : 0),
      ends: endsOf(connection),
      spare: isExtra && entry.extraDial === 'spare',
    });
    entry.links.add(link);
    link.start();
  }

  /** Resolves with true if we can dial `peer`, which has a direct link. */
  async canDial(peer: PeerId): Promise<boolean> {
    const entry = this.#entryOf(peer);
    return entry !== undefined && this.#dialler.canDial(entry);
  }

  /** Returns the link that owns `connection`, if its peer is admitted. */
  linkOf(connection: Connection): Link | undefined {
    const entry = this.#entryOf(connection.remotePeer.toString());
    for (const link of entry?.links ?? []) if (link.connection === connection) return link;
    return undefined;
  }

  /** Returns the link in use with `peer`, without waiting. */
  active(peer: PeerId): Link | undefined {
    return this.#entryOf(peer)?.active;
  }

  /**
   * Returns the link in use with `peer`, dialling if there is none. Rejects with not-admitted, with
   * peer-unreachable as soon as a dial failed, with deadline-exceeded or aborted.
   */
  async connect(peer: PeerId, options: RequestOptions): Promise<Link> {
    const entry = this.#entryOf(peer);
    if (entry === undefined) {
      throw new SkeinError('not-admitted', `${peer} is no member of this cluster`);
    }
    return entry.active ?? (await this.#dialler.connect(entry, options));
  }

  peers(): readonly PeerInfo[] {
    return [...this.#entries.values()].map((entry) => ({
      peer: entry.peer,
      connected: entry.active !== undefined,
      ...(entry.active?.via !== undefined && { via: entry.active.via }),
      ...(entry.metered && { metered: true }),
      ...(this.#options.isWitness(entry.peer) && {
        witness: true,
        ...(entry.obstacle !== undefined && { obstacle: entry.obstacle }),
      }),
      addresses: addressesOf(entry),
    }));
  }

  /** Number of our pending requests. */
  get outstanding(): number {
    let sum = 0;
    for (const { links } of this.#entries.values())
      for (const link of links) sum += link.outstanding;
    return sum;
  }

  onPeer(listener: (event: PeerEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  stop(): void {
    this.#stopped = true;
    this.#upkeep.stop();
    for (const entry of [...this.#entries.values(), ...this.#onDemand.values()]) {
      this.#remove(entry);
    }
    this.#listeners.clear();
  }

  #links(): Link[] {
    return [...this.#entries.values()].flatMap(({ links }) => [...links]);
  }

  #entryOf(peer: PeerId): Entry | undefined {
    return this.#entries.get(peer) ?? this.#onDemand.get(peer);
  }

  #addMember(peer: PeerId, hints: readonly string[]): void {
    this.updateOnDemand(peer, undefined);
    const entry = newEntry(peer, hints, undefined);
    this.#entries.set(peer, entry);
    this.#dialler.added(entry);
    this.#relaySearch.added(entry);
  }

  #remove(entry: Entry): void {
    entry.redial?.cancel();
    entry.search.timer?.cancel();
    (entry.onDemand === undefined ? this.#entries : this.#onDemand).delete(entry.peer);
    for (const link of [...entry.links]) link.close('the peer is no member any more');
  }

  #createLink(entry: Entry, connection: Connection, hello: LinkOptions['hello']): Link {
    const { self, clock, limits, metered, isWitness, paths } = this.#options;
    const link: Link = new Link(connection, {
      clock,
      limits,
      hello,
      isWitness,
      check: (_link, remote) => this.#checkHello(entry, remote),
      onRefused: (refusal) => {
        // `onRefused` ends this process. A worker or a witness must not be able to cause that, so
        // its refusal is only logged.
        if (entry.onDemand !== 'worker' && !isWitness(entry.peer))
          this.#options.introduction().onRefused(entry.peer, refusal);
        else this.#options.log.warn({ peer: entry.peer, ...refusal }, 'a peer refuses this node');
      },
      pace: (remote) => {
        const group = { roles: this.#roles, members: this.#entries.size + 1 };
        const ends = { self, peer: entry.peer, metered: metered || remote.metered };
        const way = { roundTripMs: link.roundTrip?.estimateMs, translated: link.isTranslated };
        return decideLinkPace(
          { ...group, ...ends, ...way, onDemand: entry.onDemand !== undefined },
          limits,
        );
      },
      onNote: ({ suspect, canDial }) => {
        if (typeof suspect === 'string' && !entry.onDemand) this.active(suspect)?.check();
        if (typeof canDial === 'boolean') entry.canDialUs = canDial;
        paths.update(entry);
      },
      onMeasured: () => paths.update(entry),
      onOverdue: () => this.#natWatch.overdue(entry, link),
      onUp: () => this.#onUp(entry, link),
      onDown: (_link, reason) => this.#onDown(entry, link, reason),
    });
    return link;
  }

  #hello(sequence: number): Omit<Hello, 'ends' | 'spare'> {
    const addresses = this.#options.host.getMultiaddrs().map(String);
    const { start } = this.#options.introduction();
    const { incarnation, metered } = this.#options;
    return { incarnation, start, sequence, addresses, metered };
  }

  /**
   * Returns why a hello message is refused, or undefined. The sender is a copy if it claims an
   * outdated start, or if another incarnation of the same peer still answers a probe.
   */
  async #checkHello(entry: Entry, remote: Hello): Promise<Refusal | undefined> {
    const refusal = this.#options.introduction().check(entry.peer, remote);
    if (refusal !== undefined) {
      this.#options.log.warn(
        { peer: entry.peer, ...refusal },
        'refused the hello message of a copy',
      );
      return refusal;
    }
    const others = [...entry.links].filter(
      (link) => link.up && link.remote?.incarnation !== remote.incarnation,
    );
    const alive = await Promise.all(others.map((link) => link.probe()));
    const living = others.find((_, at) => alive[at]);
    if (living === undefined) return undefined;
    const where = living.connection.remoteAddr.toString();
    const detail = `another process with this key lives at ${where}`;
    this.#options.log.warn({ peer: entry.peer, where }, 'two processes use the same node key');
    return { kind: 'in-use', detail };
  }

  #onUp(entry: Entry, link: Link): void {
    entry.learned = link.remote?.addresses ?? [];
    entry.metered = link.remote?.metered === true;
    // Links of an earlier incarnation lead to a process that has ended.
    for (const other of [...entry.links]) {
      if (other.up && other.remote?.incarnation !== link.remote?.incarnation) {
        other.close('the peer started anew');
      } else if (other !== link) {
        // The peer may have dialled because it lost this other link without our noticing, so probe
        // the other link.
        other.check();
      }
    }
    for (const dead of this.#natWatch.linkUp(entry, link)) dead.close('its address has changed');
    this.#selectLink(entry);
  }

  #onDown(entry: Entry, link: Link, reason: string): void {
    if (!entry.links.delete(link)) return;
    const { log } = this.#options;
    log.debug({ peer: entry.peer, reason }, 'a connection ended');
    this.#selectLink(entry);
    if (entry.onDemand !== undefined) {
      if (link.silentMs !== undefined) this.#options.onSilence(entry.peer, link.silentMs);
      return;
    }
    if (entry.active === undefined && link.silentMs !== undefined)
      this.#spreadSuspicion(entry.peer);
    this.#dialler.disconnected(entry);
  }

  /**
   * Called when the link to `silent` was closed for silence. Only the leader probes all its links
   * often, so the leader asks the other members to probe that peer. A node that has lost the
   * leader, or knows none, may have lost more peers, and probes all its links.
   */
  #spreadSuspicion(silent: PeerId): void {
    const leader = this.#roles?.leader;
    for (const link of this.#links()) {
      if (leader === this.#options.self) link.tell({ suspect: silent });
      else if (leader === undefined || leader === silent) link.check();
    }
  }

  /** Chooses the link in use, marks the others surplus, and notifies listeners. */
  #selectLink(entry: Entry): void {
    const previous = entry.active;
    const next = chooseLink([...entry.links], this.#options.self);
    entry.active = next;
    this.#upkeep.follow(entry);
    this.#options.paths.update(entry);
    if (next === previous) return;
    this.#dialler.linkChanged(entry, previous);
    this.#relaySearch.linkChanged(entry);
    if (entry.onDemand !== undefined) return;
    this.#options.onActive(entry.peer, next, previous);
    const sameLife = next?.remote?.incarnation === previous?.remote?.incarnation;
    if (previous !== undefined && !sameLife) {
      const { silentMs } = previous;
      this.#emit({ kind: 'disconnected', peer: entry.peer, ...(silentMs && { silentMs }) });
    }
    if (next !== undefined && !sameLife) this.#emit({ kind: 'connected', peer: entry.peer });
  }

  #emit(event: PeerEvent): void {
    this.#options.log.debug(event, `peer ${event.kind}`);
    if (event.kind === 'disconnected') this.#options.metrics.peerLost();
    for (const listener of [...this.#listeners]) {
      try {
        listener(event);
      } catch (error) {
        this.#options.log.error({ error, ...event }, 'a peer listener failed');
      }
    }
  }
}
