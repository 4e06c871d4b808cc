/** The mesh: composes identity, admission, connections, requests, streams and gossip. */

import { randomBytes } from 'node:crypto';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Libp2p } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import { withDeadline } from '../lib/async.ts';
import type { Clock } from '../lib/clock.ts';
import { SkeinError } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import type { Registry } from '../lib/metrics.ts';
import type { Random } from '../lib/random.ts';
import { ADDRESSES_METHOD } from './address-exchange.ts';
import { Admission } from './admission.ts';
import { Circuits } from './circuit/circuits.ts';
import type { FramedStream } from './framed-stream.ts';
import { Gossip } from './gossip.ts';
import { Handlers, stopped } from './handlers.ts';
import { type Identity, loadIdentity, parseIdentity } from './identity.ts';
import { type Introduction, UNINTRODUCED } from './introduction.ts';
import { createHost } from './libp2p-host.ts';
import { MESH_LIMITS, type MeshLimits } from './limits.ts';
import type { Link } from './link.ts';
import type { Roles } from './link-pace.ts';
import { type MeshFacts, registerMeshMetrics } from './mesh-metrics.ts';
import { NonMembers } from './non-members.ts';
import type { OnDemandMesh, OnDemandPeer } from './on-demand.ts';
import { ECHO_METHOD } from './packet-size-test.ts';
import { PathTable } from './path-table.ts';
import type { PathListener, PathMesh, PeerPath } from './paths.ts';
import { PeerAddresses, type PeerAddressesOptions } from './peer-addresses.ts';
import { PeerTable } from './peer-table.ts';
import type {
  Mesh,
  MeshStream,
  OpenOptions,
  PeerEvent,
  PeerId,
  PeerInfo,
  RequestHandler,
  RequestOptions,
  RequestRules,
  StreamHandler,
  StreamOptions,
} from './types.ts';
import { witnessRefusal } from './witness-access.ts';
import { WitnessLinks } from './witness-links.ts';

export type MeshComponents = {
  readonly logger: Logger;
  readonly clock: Clock;
  readonly random: Random;
  /** Registry of the mesh's metrics. Default: none. */
  readonly metrics?: Registry;
};

export type MeshOptions = PeerAddressesOptions & {
  /** Path of a key file (created if missing) or the key's bytes (`Identity.bytes`). */
  readonly identity: string | Uint8Array;
  /** Multiaddrs to listen on. Default: none, the node only dials. */
  readonly listen?: readonly string[];
  /**
   * Multiaddrs that others dial, if they differ from the listen addresses. Default: the listen
   * addresses.
   */
  readonly announce?: readonly string[];
  /** The source address of outgoing connections. Default: the kernel chooses. */
  readonly dialFrom?: string;
  /** True if this node pays for its traffic: its links are probed less often. Default false. */
  readonly metered?: boolean;
  /** False on a witness, which takes no part in gossip. Default true. */
  readonly gossip?: boolean;
  /** Overrides of MESH_LIMITS. */
  readonly limits?: Partial<MeshLimits>;
};

/** The mesh with the methods that joining needs; see join.ts. */
export interface JoinableMesh extends Mesh, OnDemandMesh, PathMesh {
  /** Identifies this start of the process; part of every hello message. */
  readonly incarnation: string;
  /** Lets non-members open `protocol`, and nothing else. Returns the function that stops it. */
  serveNonMembers(protocol: string, handler: StreamHandler): () => Promise<void>;
  /** Opens `protocol` to a peer that has not admitted us; the connection closes with the stream. */
  approach(
    peer: PeerId,
    addresses: readonly string[],
    protocol: string,
    options: RequestOptions,
  ): Promise<MeshStream>;
}

/** A mesh node, used from its own thread. */
export interface MeshNode extends JoinableMesh {
  /**
   * Sets the contents of our hello messages and the check of others'. Must be called before
   * `admit`.
   */
  introduce(introduction: Introduction): void;
  /**
   * Sets the Raft roles that decide how often each link is probed. Until the first call, all links
   * are probed at the highest rate.
   */
  followRoles(roles: Roles): void;
  /**
   * Takes a connection that has arrived at a witness' HTTPS port: `stream` is its WebSocket, and
   * `socket` the TCP connection below. Resolves when the peer is authenticated and may connect.
   * After a rejection the caller destroys `socket`.
   */
  acceptWebSocket(stream: Duplex, socket: Socket): Promise<void>;
  /** Sets the function that is called when a witness' `obstacle` in `peers()` may have changed. */
  onWitnessObstacle(listener: () => void): void;
}

/** Starts a mesh node. Throws config-invalid if an address cannot be listened on. */
export async function createMesh(
  components: MeshComponents,
  options: MeshOptions,
): Promise<MeshNode> {
  const identity =
    typeof options.identity === 'string'
      ? await loadIdentity(options.identity)
      : parseIdentity(options.identity);
  const mesh = new Libp2pMesh(components, identity, options);
  await mesh.start(options);
  return mesh;
}

type Started = {
  readonly host: Libp2p;
  readonly table: PeerTable;
  readonly nonMembers: NonMembers;
  readonly circuits: Circuits;
  readonly witnessLinks: WitnessLinks;
};

class Libp2pMesh implements MeshNode {
  readonly self: PeerId;
  readonly incarnation = randomBytes(8).toString('hex');
  #introduction = UNINTRODUCED;
  readonly #components: MeshComponents;
  readonly #identity: Identity;
  readonly #limits: MeshLimits;
  readonly #log: Logger;
  readonly #admission: Admission;
  readonly #gossip: Gossip;
  readonly #gossipsWith: (peer: PeerId) => boolean;
  readonly #isWitness = (peer: PeerId): boolean => this.#admission.witnesses.has(peer);
  readonly #peerAddresses: PeerAddresses;
  readonly #handlers: Handlers;
  readonly #paths: PathTable;
  readonly #silenceListeners = new Set<(peer: PeerId, silentMs: number) => void>();
  #onWitnessObstacle = (): void => {};
  #started: Started | undefined;

  constructor(components: MeshComponents, identity: Identity, options: MeshOptions) {
    const limits = { ...MESH_LIMITS, ...options.limits };
    this.self = identity.id;
    this.#components = components;
    this.#identity = identity;
    this.#limits = limits;
    this.#log = components.logger.child({ part: 'mesh' });
    this.#paths = new PathTable(this.#log);
    this.#admission = new Admission(identity.id, limits, components.clock);
    const isMember = (peer: PeerId) => this.#admission.isMember(peer);
    this.#gossipsWith = (peer) => options.gossip !== false && !this.#isWitness(peer);
    this.#gossip = new Gossip({
      log: this.#log,
      clock: components.clock,
      limits,
      isMember: (peer) => isMember(peer) && this.#gossipsWith(peer),
    });
    this.#peerAddresses = new PeerAddresses(
      {
        identity,
        clock: components.clock,
        log: this.#log,
        isMember,
        isAbsentWorker: (peer) => {
          const table = this.#started?.table;
          return table?.onDemandRole(peer) === 'worker' && table.active(peer) === undefined;
        },
        peers: () => this.#started?.table.peers() ?? [],
        request: (peer, body, deadlineMs) =>
          this.request(peer, ADDRESSES_METHOD, body, { deadlineMs }),
        locate: (peer, addresses) => this.#started?.table.locate(peer, addresses),
      },
      options,
    );
    this.#handlers = new Handlers({
      self: this.self,
      clock: components.clock,
      log: this.#log,
      limits,
      running: () => this.#running(),
      isWitness: this.#isWitness,
      answerHello: (...hello) => this.#started?.nonMembers.answerHello(...hello) ?? false,
    });
    this.serve(ADDRESSES_METHOD, (body, from) => this.#peerAddresses.serve(body, from), {
      senders: ['replica', 'witness'],
    });
    this.serve(ECHO_METHOD, async (body) => body, { senders: ['replica', 'worker', 'witness'] });
  }

  async start({
    listen = [],
    announce = [],
    dialFrom,
    metered = false,
  }: MeshOptions): Promise<void> {
    const { clock, random } = this.#components;
    const host = await createHost({
      identity: this.#identity,
      listen,
      announce,
      dialFrom,
      limits: this.#limits,
      admission: this.#admission,
      gossip: this.#gossip,
      clock,
      log: this.#log,
    }).catch((cause: unknown) => {
      const text = cause instanceof Error ? cause.message : String(cause);
      throw new SkeinError('config-invalid', `cannot listen on ${listen.join(', ')}: ${text}`, {
        cause,
      });
    });
    const circuits = new Circuits({
      host,
      log: this.#log,
      limits: this.#limits,
      isAdmitted: (peer) => this.#admission.isAdmitted(peer),
      isWorker: (peer) => table.onDemandRole(peer) === 'worker',
      isReplica: (peer) => this.#admission.isMember(peer) && !this.#isWitness(peer),
      active: (peer) => table.active(peer),
      canDial: (peer) => table.canDial(peer),
    });
    const witnessLinks = new WitnessLinks({ host, clock, log: this.#log, limits: this.#limits });
    const table: PeerTable = new PeerTable({
      circuits,
      witnessLinks,
      onWitnessObstacle: () => this.#started && this.#onWitnessObstacle(),
      paths: this.#paths,
      self: this.self,
      host,
      clock,
      random,
      log: this.#log,
      limits: this.#limits,
      incarnation: this.incarnation,
      metered,
      introduction: () => this.#introduction,
      metrics: registerMeshMetrics(this.#components.metrics, () => this.#facts()),
      isWitness: this.#isWitness,
      onActive: (peer, link, previous) => this.#onActive(peer, link, previous),
      onSilence: (peer, silentMs) => {
        for (const listener of this.#silenceListeners) listener(peer, silentMs);
      },
    });
    const nonMembers = new NonMembers({
      host,
      table,
      witnessLinks,
      admission: this.#admission,
      clock,
      log: this.#log,
      limits: this.#limits,
      introduction: () => this.#introduction,
    });
    this.#started = { host, table, nonMembers, circuits, witnessLinks };
    host.addEventListener('connection:open', ({ detail: connection }) => {
      // libp2p also reports a connection that broke in the last step of its handshake. Ignore that
      // connection, or its owner below would wait for a close event that has already fired.
      if (connection.status !== 'open') return;
      if (this.#admission.isAdmitted(connection.remotePeer.toString())) table.adopt(connection);
      else nonMembers.adopt(connection);
    });
    await this.#handlers.start();
    await circuits.serve(this.#handlers);
    table.onPeer((event) => this.#peerAddresses.onPeer(event));
    await this.#peerAddresses.start(this.addresses());
  }

  addresses(): readonly string[] {
    return this.#running().host.getMultiaddrs().map(String);
  }

  introduce(introduction: Introduction): void {
    this.#introduction = introduction;
  }

  followRoles(roles: Roles): void {
    this.#started?.table.followRoles(roles);
  }

  async acceptWebSocket(stream: Duplex, socket: Socket): Promise<void> {
    await this.#running().witnessLinks.accept(stream, socket);
  }

  onWitnessObstacle(listener: () => void): void {
    this.#onWitnessObstacle = listener;
  }

  handle(protocol: string, handler: StreamHandler, options: StreamOptions = {}): void {
    this.#handlers.handle(protocol, handler, options);
  }

  async openStream(peer: PeerId, protocol: string, options: OpenOptions): Promise<MeshStream> {
    const { frameBytesMax = this.#limits.frameBytesMax } = options;
    const { clock } = this.#components;
    const what = `opening ${protocol} to ${peer}`;
    const refusal = this.#isWitness(peer) && witnessRefusal(protocol);
    if (refusal) throw refusal;
    return withDeadline(
      async (signal) => {
        const { table } = this.#running();
        const link = await table.connect(peer, { ...options, signal });
        const stream = await openTracked(link, protocol, frameBytesMax, signal);
        if (options.reopens) link.endWhenReplaced(stream);
        return stream;
      },
      { ...options, clock, what },
    );
  }

  serve(method: string, handler: RequestHandler, rules?: RequestRules): void {
    this.#handlers.serve(method, handler, rules);
  }

  request(peer: PeerId, method: string, body: unknown, options: RequestOptions): Promise<unknown> {
    if (peer === this.self) return this.#handlers.requestSelf(method, body, options);
    const refusal = this.#isWitness(peer) && witnessRefusal(method);
    if (refusal) return Promise.reject(refusal);
    const table = this.#started?.table;
    if (table === undefined) return Promise.reject(stopped());
    const link = table.active(peer);
    if (link !== undefined) return link.request(method, body, options);
    const startMs = this.#components.clock.monotonicMs();
    return table.connect(peer, options).then((connected) => {
      const leftMs = options.deadlineMs - (this.#components.clock.monotonicMs() - startMs);
      return connected.request(method, body, { ...options, deadlineMs: Math.max(1, leftMs) });
    });
  }

  publish(topic: string, data: Uint8Array): void {
    this.#gossip.publish(topic, data);
  }

  subscribe(topic: string, handler: (data: Uint8Array, from: PeerId) => void): () => void {
    return this.#gossip.subscribe(topic, handler);
  }

  admit(members: ReadonlyMap<PeerId, readonly string[]>, witnesses?: ReadonlySet<PeerId>): void {
    const { host, table, nonMembers } = this.#running();
    this.#admission.members = members;
    this.#admission.witnesses = new Set(witnesses);
    table.update(members);
    void this.#peerAddresses.follow(new Set(members.keys()));
    for (const connection of host.getConnections()) {
      // A join in progress continues when its peer becomes a member: the grant has yet to be sent.
      if (table.linkOf(connection) !== undefined || nonMembers.isForJoining(connection)) continue;
      connection.abort(new SkeinError('not-admitted', 'the membership changed'));
    }
  }

  admitOnDemand(peer: PeerId, admitted: OnDemandPeer | undefined): void {
    if (admitted === undefined) this.#admission.onDemand.delete(peer);
    else this.#admission.onDemand.add(peer);
    this.#running().table.updateOnDemand(peer, admitted);
  }

  onSilence(listener: (peer: PeerId, silentMs: number) => void): () => void {
    this.#silenceListeners.add(listener);
    return () => void this.#silenceListeners.delete(listener);
  }

  peers(): readonly PeerInfo[] {
    return this.#running().table.peers();
  }

  onPeer(listener: (event: PeerEvent) => void): () => void {
    return this.#running().table.onPeer(listener);
  }

  paths(): readonly PeerPath[] {
    return this.#paths.paths();
  }

  measurePaths(): Promise<readonly PeerPath[]> {
    return this.#paths.measurePaths();
  }

  onPath(listener: PathListener): () => void {
    return this.#paths.onPath(listener);
  }

  async stop(): Promise<void> {
    const started = this.#started;
    if (started === undefined) return;
    // Stop the table before clearing `#started`: it emits `disconnected` events, whose listeners
    // call peers() and addresses().
    started.table.stop();
    started.witnessLinks.stop();
    this.#started = undefined;
    this.#admission.allowNonMembers(false);
    this.#admission.members = new Map();
    this.#admission.onDemand.clear();
    for (const connection of started.host.getConnections()) connection.abort(stopped());
    await started.host.stop();
    await this.#peerAddresses.stop();
  }

  serveNonMembers(protocol: string, handler: StreamHandler): () => Promise<void> {
    return this.#running().nonMembers.serve(protocol, handler);
  }

  async approach(...request: Parameters<JoinableMesh['approach']>): Promise<MeshStream> {
    return await this.#running().nonMembers.approach(...request);
  }

  #facts(): MeshFacts {
    const started = this.#started;
    return {
      members: started?.table.peers().length ?? 0,
      connected: started?.table.peers().filter((peer) => peer.connected).length ?? 0,
      relayed: this.paths().filter(({ via }) => via !== undefined).length,
      circuits: started?.circuits.relayed ?? 0,
      connections: started?.host.getConnections().length ?? 0,
      nonMembers: this.#admission.nonMembers,
      requestsOutstanding: started?.table.outstanding ?? 0,
    };
  }

  #running(): Started {
    if (this.#started === undefined) throw stopped();
    return this.#started;
  }

  #onActive(peer: PeerId, link: Link | undefined, previous: Link | undefined): void {
    if (!this.#gossipsWith(peer)) return;
    const id = peerIdFromString(peer);
    if (previous !== undefined) this.#gossip.disconnected(id);
    if (link !== undefined) this.#gossip.connected(id, link.connection);
  }
}

/**
 * Opens a stream and counts it on its link from the start to its end: a link in use must not be
 * closed as surplus.
 */
async function openTracked(
  link: Link,
  protocol: string,
  frameBytesMax: number,
  signal: AbortSignal,
): Promise<FramedStream> {
  link.streams++;
  try {
    const stream = await link.open(protocol, frameBytesMax, signal);
    if (stream.closed.aborted) link.streams--;
    else stream.closed.addEventListener('abort', () => link.streams--, { once: true });
    return stream;
  } catch (error) {
    link.streams--;
    throw error;
  }
}
