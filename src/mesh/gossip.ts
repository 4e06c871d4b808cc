/**
 * Publish and subscribe by gossipsub. Messages may be lost, duplicated or late, so they carry hints
 * with a revision, never facts. The author signs them, so a member cannot forge another's.
 *
 * Gossipsub learns of peers from this class instead of libp2p's identify protocol. A peer is added
 * when its handshake is complete, on the one link in use, and removed when that link goes down. So
 * gossipsub never sees a second connection to the same peer, whose closing would leave the peer
 * without an outgoing gossip stream.
 */

import { gossipsub } from '@libp2p/gossipsub';
import type {
  Connection,
  PeerId as Libp2pPeerId,
  Startable,
  StreamHandler,
  Topology,
} from '@libp2p/interface';
import type { Libp2pOptions } from 'libp2p';
import type { Clock, Timer } from '../lib/clock.ts';
import { SkeinError } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { decorate } from './libp2p-adapters.ts';
import { withCleanStop } from './libp2p-internals.ts';
import type { MeshLimits } from './limits.ts';
import type { PeerId } from './types.ts';

/** What libp2p passes to the factory of a service. */
export type Components = Parameters<NonNullable<Libp2pOptions['services']>[string]>[0];
type GossipSub = ReturnType<ReturnType<typeof gossipsub>>;
type Handler = (data: Uint8Array, from: PeerId) => void;
type Neighbour = {
  readonly id: Libp2pPeerId;
  readonly connection: Connection;
  readonly repair: Timer;
  /** True until `repair` fires: the outgoing gossip stream may still be opening. */
  isOpening: boolean;
};

/** Most topics one node may be subscribed to. */
const TOPICS_MAX = 256;
/**
 * Interval of gossipsub's upkeep, which rebalances the peers that messages are forwarded to. Its
 * default of a second would wake an idle node, and neither a message nor a new peer waits for it.
 */
const UPKEEP_MS = 30_000;
/**
 * Largest frame of a peer. One may hold several messages, or the 5,000 message ids of an IHAVE of
 * release 0.3.0; a frame over the limit ends all gossip from that peer.
 */
const FRAME_BYTES_MAX = 1024 * 1024;
/**
 * Delay before checking that a new peer has an outgoing gossip stream. If it has none by then,
 * gossipsub has dropped the peer.
 */
const REPAIR_MS = 2000;

export class Gossip {
  readonly #log: Logger;
  readonly #clock: Clock;
  readonly #limits: MeshLimits;
  readonly #isMember: (peer: PeerId) => boolean;
  readonly #handlers = new Map<string, Set<Handler>>();
  readonly #topologies = new Set<Topology>();
  /** The peers that gossipsub knows, each with its connection. */
  readonly #active = new Map<PeerId, Neighbour>();
  #gossipsub: GossipSub | undefined;

  constructor(options: {
    readonly log: Logger;
    readonly clock: Clock;
    readonly limits: MeshLimits;
    readonly isMember: (peer: PeerId) => boolean;
  }) {
    this.#log = options.log;
    this.#clock = options.clock;
    this.#limits = options.limits;
    this.#isMember = options.isMember;
  }

  /** The libp2p service; called once by the host. */
  service(components: Components): Startable {
    const service = gossipsub({
      emitSelf: false,
      doPX: false,
      fallbackToFloodsub: false,
      // Publish to every subscribed peer directly; forwarding still spreads the message.
      floodPublish: true,
      allowPublishToZeroTopicPeers: true,
      ignoreDuplicatePublishError: true,
      tagMeshPeers: false,
      seenTTL: 60_000,
      heartbeatInterval: UPKEEP_MS,
      // Send no IHAVE messages (gossipsub's lists of recent message ids). Their size grows with the
      // cluster, and a hint that is recovered through them arrives too late to be useful.
      mcacheGossip: 0,
      mcacheLength: 1,
      maxInboundDataLength: FRAME_BYTES_MAX,
      maxOutboundBufferSize: 4 * 1024 * 1024,
      maxTopicBytesPerPeer: TOPICS_MAX * 2048,
      // Members share addresses behind one router, and in the lab: do not score IP colocation.
      scoreParams: { IPColocationFactorWeight: 0, decayInterval: UPKEEP_MS },
    })({
      privateKey: components.privateKey,
      peerId: components.peerId,
      peerStore: components.peerStore,
      connectionManager: components.connectionManager,
      logger: components.logger,
      registrar: this.#gatedRegistrar(components.registrar),
    });
    service.addEventListener('message', ({ detail }) => {
      if (detail.type !== 'signed') return;
      this.#deliver(detail.topic, detail.data, detail.from.toString());
    });
    service.addEventListener('gossipsub:heartbeat', () => {
      for (const neighbour of [...this.#active.values()]) this.#repair(neighbour);
    });
    this.#gossipsub = service;
    return withCleanStop(service);
  }

  /** Adds a peer to gossipsub on `connection`. */
  connected(id: Libp2pPeerId, connection: Connection): void {
    const repair = this.#clock.after(REPAIR_MS, () => {
      neighbour.isOpening = false;
      this.#repair(neighbour);
    });
    const neighbour: Neighbour = { id, connection, repair, isOpening: true };
    this.#active.set(id.toString(), neighbour);
    for (const topology of this.#topologies) void topology.onConnect?.(id, connection);
  }

  disconnected(id: Libp2pPeerId): void {
    this.#active.get(id.toString())?.repair.cancel();
    this.#active.delete(id.toString());
    for (const topology of this.#topologies) void topology.onDisconnect?.(id);
  }

  publish(topic: string, data: Uint8Array): void {
    if (data.byteLength > this.#limits.gossipBytesMax) {
      throw new SkeinError(
        'frame-too-large',
        `a gossip message of ${data.byteLength} bytes exceeds ${this.#limits.gossipBytesMax}`,
      );
    }
    this.#gossipsub?.publish(topic, data).catch((error: unknown) => {
      this.#log.debug({ topic, error }, 'a gossip message was not sent');
    });
  }

  subscribe(topic: string, handler: Handler): () => void {
    const handlers = this.#handlers.get(topic) ?? new Set();
    if (handlers.size === 0) {
      if (this.#handlers.size >= TOPICS_MAX) {
        throw new SkeinError('overloaded', `at most ${TOPICS_MAX} gossip topics`);
      }
      this.#handlers.set(topic, handlers);
      this.#gossipsub?.subscribe(topic);
    }
    handlers.add(handler);
    return () => {
      if (!handlers.delete(handler) || handlers.size > 0) return;
      this.#handlers.delete(topic);
      this.#gossipsub?.unsubscribe(topic);
    };
  }

  /**
   * Adds a peer again that gossipsub has dropped. That happens when (1) a connection breaks, (2)
   * the peer is added on a new connection, and (3) the read error of the old stream arrives late
   * and makes gossipsub remove the peer.
   */
  #repair({ id, connection, isOpening }: Neighbour): void {
    const present = connection.streams.some(
      ({ direction, protocol }) => direction === 'outbound' && protocol.startsWith('/meshsub/'),
    );
    if (present || isOpening) return;
    this.disconnected(id);
    this.connected(id, connection);
  }

  #deliver(topic: string, data: Uint8Array, from: PeerId): void {
    if (!this.#isMember(from) || data.byteLength > this.#limits.gossipBytesMax) return;
    for (const handler of this.#handlers.get(topic) ?? []) {
      try {
        handler(data, from);
      } catch (error) {
        this.#log.error({ topic, from, error }, 'a gossip handler failed');
      }
    }
  }

  /** Lets only members open gossip streams, and keeps the topologies for `connected`. */
  #gatedRegistrar(registrar: Components['registrar']): Components['registrar'] {
    const gated = (handler: StreamHandler): StreamHandler => {
      return (stream, connection) => {
        if (this.#isMember(connection.remotePeer.toString())) return handler(stream, connection);
        stream.abort(new SkeinError('not-admitted', 'gossip is for members'));
      };
    };
    return decorate(registrar, {
      handle: (protocol, handler, options) => registrar.handle(protocol, gated(handler), options),
      register: async (protocol, topology) => {
        this.#topologies.add(topology);
        return protocol;
      },
      unregister: () => this.#topologies.clear(),
    });
  }
}
