/**
 * A node's part in circuits, as the relay or as either end: to whom it offers to relay, and how
 * many circuits. The library is loaded with the first circuit; until then only two protocols and
 * one request handler are registered.
 */

import type { Connection, Stream } from '@libp2p/interface';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Host } from '../libp2p-host.ts';
import type { MeshLimits } from '../limits.ts';
import type { Link } from '../link.ts';
import type { PeerId, RequestHandler, RequestRules } from '../types.ts';
import type { CircuitHost } from './circuit-host.ts';

export type CircuitsComponents = {
  readonly host: Host;
  readonly log: Logger;
  readonly limits: MeshLimits;
  readonly isAdmitted: (peer: PeerId) => boolean;
  readonly isWorker: (peer: PeerId) => boolean;
  /** True for a member that is no witness. */
  readonly isReplica: (peer: PeerId) => boolean;
  readonly active: (peer: PeerId) => Link | undefined;
  /** Resolves with true if this node can dial the connected `peer`. */
  readonly canDial: (peer: PeerId) => Promise<boolean>;
};

/** The part of handlers.ts that is used here. */
type Registrar = {
  serve(method: string, handler: RequestHandler, rules: RequestRules): void;
  register(protocol: string, take: (stream: Stream, link: Link) => void): Promise<void>;
};

/** Takes the id of a peer, and returns an Offer, or null if this member does not relay to it. */
export const OFFER_METHOD = 'mesh.relay-offer';
/** The round trip between the relay and the peer. */
export type Offer = { readonly roundTripMs: number };

const HOP_PROTOCOL = '/libp2p/circuit/relay/0.2.0/hop';
const STOP_PROTOCOL = '/libp2p/circuit/relay/0.2.0/stop';

export class Circuits {
  /** Number of circuits that this node relays. */
  relayed = 0;
  readonly #components: CircuitsComponents;
  #host: Promise<CircuitHost> | undefined;

  constructor(components: CircuitsComponents) {
    this.#components = components;
  }

  /** A worker may ask for a circuit, but cannot be the relay of one. */
  async serve(handlers: Registrar): Promise<void> {
    handlers.serve(OFFER_METHOD, (peer, from) => this.#offer(from, String(peer)), {
      senders: ['replica', 'worker', 'witness'],
    });
    await handlers.register(HOP_PROTOCOL, (hop, source) => void this.#relay(hop, source));
    await handlers.register(STOP_PROTOCOL, (stop, carrier) => {
      void this.#take(stop, carrier, (host) => host.accept(stop, carrier));
    });
  }

  /** Returns the direct link in use with `peer`, if the peer's release knows circuits. */
  carrierTo(peer: PeerId): Link | undefined {
    const link = this.#components.active(peer);
    return link?.via === undefined && link?.remote?.ends !== undefined ? link : undefined;
  }

  /** Connects to `peer` through the member at the other end of `carrier`. */
  async dial(carrier: Link, peer: PeerId): Promise<Connection> {
    const host = await this.#load();
    return host.dial(carrier, peer, AbortSignal.timeout(this.#components.limits.dialMs));
  }

  /** Returns the link over which this node would relay to `to`. A worker may reach only replicas. */
  #targetOf(from: PeerId, to: PeerId): Link | undefined {
    const { isWorker, isReplica } = this.#components;
    return isWorker(from) && !isReplica(to) ? undefined : this.carrierTo(to);
  }

  /**
   * True if no further circuit is relayed for `from`. Workers may use only the first half of
   * `circuitsMax`, so that they cannot crowd out the circuits that carry Raft.
   */
  #isFull(from: PeerId): boolean {
    const { limits, isWorker } = this.#components;
    return this.relayed >= limits.circuitsMax / (isWorker(from) ? 2 : 1);
  }

  async #offer(from: PeerId, to: PeerId): Promise<Offer | null> {
    const [source, target] = [this.carrierTo(from), this.#targetOf(from, to)];
    if (source === undefined || target === undefined) return null;
    if (this.#isFull(from)) return null;
    if (await this.#isOneNetwork(source, target)) return null;
    return { roundTripMs: target.roundTrip?.estimateMs ?? 0 };
  }

  /**
   * True if both peers are on this node's own network: no NAT on either link, and this node can
   * dial both. If two such peers cannot reach each other, the network is partitioned, and their
   * pods cannot reach each other either. A relayed link would hide that from Service routing and
   * from address failover.
   */
  async #isOneNetwork(source: Link, target: Link): Promise<boolean> {
    const legs = [source, target];
    if (legs.some((leg) => leg.isTranslated)) return false;
    const verdicts = await Promise.all(legs.map(({ peer }) => this.#components.canDial(peer)));
    return verdicts.every(Boolean);
  }

  async #relay(hop: Stream, source: Link): Promise<void> {
    if (this.#isFull(source.peer)) {
      return hop.abort(new SkeinError('overloaded', `${this.relayed} circuits are relayed here`));
    }
    this.relayed++;
    await this.#take(hop, source, (host) =>
      host.relay(hop, source, (to) => this.#targetOf(source.peer, to)),
    );
    this.relayed--;
  }

  /** Never rejects. */
  async #take(
    stream: Stream,
    link: Link,
    work: (host: CircuitHost) => Promise<void>,
  ): Promise<void> {
    try {
      if (link.via !== undefined) throw new SkeinError('not-admitted', 'a circuit has one relay');
      await work(await this.#load());
    } catch (error) {
      const reason = messageOf(error);
      this.#components.log.debug({ peer: link.peer, reason }, 'a circuit failed');
      stream.abort(new SkeinError('stream-closed', reason));
    }
  }

  #load(): Promise<CircuitHost> {
    this.#host ??= import('./circuit-host.ts').then(({ createCircuitHost }) =>
      createCircuitHost({ ...this.#components, carrierTo: (peer) => this.carrierTo(peer) }),
    );
    return this.#host;
  }
}
