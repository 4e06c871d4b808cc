/**
 * Admission of connections, as libp2p's connection gater. Members and peers on demand may connect;
 * a non-member may stay for a few seconds, and only while joining is enabled; while we join, the
 * member that we ask may be dialled. All other peers are refused as soon as the handshake reveals
 * their id.
 */

import type { Connection, ConnectionGater, PeerId as Libp2pPeerId } from '@libp2p/interface';
import type { Clock, Timer } from '../lib/clock.ts';
import { SkeinError } from '../lib/errors.ts';
import type { MeshLimits } from './limits.ts';
import type { PeerId } from './types.ts';

export class Admission {
  readonly #self: PeerId;
  readonly #limits: MeshLimits;
  readonly #clock: Clock;
  #members: ReadonlyMap<PeerId, readonly string[]> = new Map();
  /**
   * Admitted peers that are connected only while in use: a replica's workers, or a worker's
   * replicas. See on-demand.ts.
   */
  readonly onDemand = new Set<PeerId>();
  /** The members that are witnesses; see witness-access.ts. */
  witnesses: ReadonlySet<PeerId> = new Set();
  /** Peers that we dial in order to join, with the number of pending attempts. */
  readonly #sponsors = new Map<PeerId, number>();
  readonly #nonMembers = new Map<Connection, Timer>();
  #nonMembersAllowed = false;

  constructor(self: PeerId, limits: MeshLimits, clock: Clock) {
    this.#self = self;
    this.#limits = limits;
    this.#clock = clock;
  }

  /** Replaces the set of members. The caller closes the connections of former members. */
  set members(members: ReadonlyMap<PeerId, readonly string[]>) {
    this.#members = new Map(members);
  }

  get members(): ReadonlyMap<PeerId, readonly string[]> {
    return this.#members;
  }

  isMember(peer: PeerId): boolean {
    return peer !== this.#self && this.#members.has(peer);
  }

  /** True for members and for peers on demand. */
  isAdmitted(peer: PeerId): boolean {
    return this.isMember(peer) || this.onDemand.has(peer);
  }

  /** Admits non-members, for the join protocol only. */
  allowNonMembers(allowed: boolean): void {
    this.#nonMembersAllowed = allowed;
    if (allowed) return;
    for (const connection of [...this.#nonMembers.keys()])
      this.#dismiss(connection, 'joining ended');
  }

  /** Allows dialling `peer` before it is a member, until the returned function is called. */
  sponsor(peer: PeerId): () => void {
    this.#sponsors.set(peer, (this.#sponsors.get(peer) ?? 0) + 1);
    let held = true;
    return () => {
      if (!held) return;
      held = false;
      const left = (this.#sponsors.get(peer) ?? 1) - 1;
      if (left === 0) this.#sponsors.delete(peer);
      else this.#sponsors.set(peer, left);
    };
  }

  isSponsor(peer: PeerId): boolean {
    return this.#sponsors.has(peer);
  }

  /** True if a connection with `peer` may exist at all. */
  mayConnect(peer: PeerId, direction: 'inbound' | 'outbound'): boolean {
    if (this.isAdmitted(peer)) return true;
    if (direction === 'outbound') return this.#sponsors.has(peer);
    return this.#nonMembersAllowed && this.#nonMembers.size < this.#limits.nonMembersMax;
  }

  /** Closes a non-member's new connection after `nonMemberStayMs`. */
  watchNonMember(connection: Connection): void {
    const timer = this.#clock.after(this.#limits.nonMemberStayMs, () =>
      this.#dismiss(connection, 'a peer that is no member may stay for a short time only'),
    );
    this.#nonMembers.set(connection, timer);
  }

  /** Number of connections with non-members. */
  get nonMembers(): number {
    return this.#nonMembers.size;
  }

  isNonMember(connection: Connection): boolean {
    return this.#nonMembers.has(connection);
  }

  forgetNonMember(connection: Connection): void {
    this.#nonMembers.get(connection)?.cancel();
    this.#nonMembers.delete(connection);
  }

  /** Returns the hooks that libp2p calls while a connection is established. */
  gater(): ConnectionGater {
    const denied = (direction: 'inbound' | 'outbound') => (peer: Libp2pPeerId) =>
      !this.mayConnect(peer.toString(), direction);
    return {
      denyDialPeer: denied('outbound'),
      denyOutboundEncryptedConnection: denied('outbound'),
      denyInboundEncryptedConnection: denied('inbound'),
      // libp2p's default refuses to dial private addresses in some environments; ours are private.
      denyDialMultiaddr: () => false,
    };
  }

  #dismiss(connection: Connection, reason: string): void {
    this.forgetNonMember(connection);
    connection.abort(new SkeinError('not-admitted', reason));
  }
}
