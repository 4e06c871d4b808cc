/**
 * The mesh for the rest of the process, while it runs in another thread; mesh-relay.ts is the other
 * side.
 */

import { decode, encode } from '../../lib/codec.ts';
import { SkeinError, toOperational } from '../../lib/errors.ts';
import type { ThreadCalls } from '../../lib/event-loop/thread-calls.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Refusal } from '../introduction.ts';
import { MESH_LIMITS } from '../limits.ts';
import type { JoinableMesh } from '../mesh.ts';
import type { OnDemandPeer } from '../on-demand.ts';
import type { PathListener, PeerPath } from '../paths.ts';
import type {
  MeshStream,
  PeerEvent,
  PeerId,
  PeerInfo,
  RequestHandler,
  RequestOptions,
  RequestRules,
  StreamHandler,
  StreamOptions,
} from '../types.ts';
import type { MemberFacts } from './mesh-relay.ts';
import { RelayedStream, StreamTable } from './stream-relay.ts';

/** Properties of the started mesh. */
export type MeshSelf = {
  readonly self: PeerId;
  readonly incarnation: string;
  readonly addresses: readonly string[];
};

type GossipHandler = (data: Uint8Array, from: PeerId) => void;

export class RelayedMesh implements JoinableMesh {
  readonly self: PeerId;
  readonly incarnation: string;
  readonly #calls: ThreadCalls;
  readonly #log: Logger;
  readonly #streams: StreamTable<RelayedStream>;
  readonly #streamHandlers = new Map<string, { handler: StreamHandler; frameBytesMax: number }>();
  readonly #requestHandlers = new Map<string, RequestHandler>();
  readonly #gossipHandlers = new Map<string, Set<GossipHandler>>();
  readonly #listeners = new Set<(event: PeerEvent) => void>();
  readonly #silenceListeners = new Set<(peer: PeerId, silentMs: number) => void>();
  readonly #paths = new Map<PeerId, PeerPath>();
  readonly #pathListeners = new Set<PathListener>();
  #onRefused: (by: PeerId, refusal: Refusal) => void = () => {};
  #addresses: readonly string[];
  #peers: readonly PeerInfo[] = [];
  #lastOpened = 0;

  constructor(calls: ThreadCalls, log: Logger, { self, incarnation, addresses }: MeshSelf) {
    this.self = self;
    this.incarnation = incarnation;
    this.#addresses = addresses;
    this.#calls = calls;
    this.#log = log;
    this.#streams = new StreamTable(calls);
    calls.listen('mesh.peers', ([peers, now]) => {
      this.#peers = peers as readonly PeerInfo[];
      this.#addresses = now as readonly string[];
    });
    calls.listen('mesh.peer', ([event]) => {
      for (const listener of this.#listeners) listener(event as PeerEvent);
    });
    calls.listen('mesh.path', ([peer, now]) => {
      const path = (now ?? undefined) as PeerPath | undefined;
      if (path === undefined) this.#paths.delete(peer as PeerId);
      else this.#paths.set(path.peer, path);
      for (const listener of this.#pathListeners) listener(peer as PeerId, path);
    });
    calls.listen('mesh.silence', ([peer, silentMs]) => {
      for (const listener of this.#silenceListeners) listener(peer as PeerId, silentMs as number);
    });
    calls.listen('mesh.refused', ([by, refusal]) => {
      this.#onRefused(by as PeerId, refusal as Refusal);
    });
    calls.listen('mesh.gossip', ([topic, data, from]) => {
      for (const handler of this.#gossipHandlers.get(topic as string) ?? []) {
        handler(data as Uint8Array, from as PeerId);
      }
    });
    calls.listen('mesh.stream', ([id, protocol, peer]) => {
      void this.#accept(id as number, protocol as string, peer as PeerId);
    });
    calls.serve('mesh.answer', async ([method, body, from], signal) => {
      const handler = this.#requestHandlers.get(method as string);
      if (handler === undefined) throw new SkeinError('remote-failed', `nobody serves ${method}`);
      const withdrawal = signal ?? new AbortController().signal;
      return encode(await handler(decode(body as Uint8Array), from as PeerId, withdrawal));
    });
  }

  addresses(): readonly string[] {
    return this.#addresses;
  }

  /** Sets this member's start and the known starts of others. Must be called before `admit`. */
  introduce(facts: MemberFacts, onRefused: (by: PeerId, refusal: Refusal) => void): void {
    this.#onRefused = onRefused;
    this.#calls.tell('mesh.introduce', facts);
  }

  handle(protocol: string, handler: StreamHandler, options: StreamOptions = {}): void {
    if (this.#streamHandlers.has(protocol)) throw new Error(`${protocol} has a handler already`);
    this.#listen(protocol, handler, options);
    this.#calls.tell('mesh.handle', protocol, options.frameBytesMax);
  }

  openStream(
    peer: PeerId,
    protocol: string,
    { deadlineMs, signal, frameBytesMax }: RequestOptions & StreamOptions,
  ): Promise<MeshStream> {
    const stream = this.#stream(++this.#lastOpened, peer, protocol, frameBytesMax);
    return this.#opened(stream, 'mesh.open', [peer, protocol, deadlineMs, frameBytesMax], signal);
  }

  serve(method: string, handler: RequestHandler, rules: RequestRules = {}): void {
    if (this.#requestHandlers.has(method)) throw new Error(`${method} has a handler already`);
    this.#requestHandlers.set(method, handler);
    this.#calls.tell('mesh.serve', method, rules);
  }

  async request(
    peer: PeerId,
    method: string,
    body: unknown,
    { deadlineMs, signal }: RequestOptions,
  ): Promise<unknown> {
    const args = [peer, method, encode(body), deadlineMs];
    return decode((await this.#calls.call('mesh.request', args, signal)) as Uint8Array);
  }

  publish(topic: string, data: Uint8Array): void {
    const { gossipBytesMax } = MESH_LIMITS;
    if (data.byteLength > gossipBytesMax) {
      const text = `a gossip message of ${data.byteLength} bytes exceeds ${gossipBytesMax}`;
      throw new SkeinError('frame-too-large', text);
    }
    this.#calls.tell('mesh.publish', topic, data);
  }

  subscribe(topic: string, handler: GossipHandler): () => void {
    const handlers = this.#gossipHandlers.get(topic) ?? new Set();
    if (handlers.size === 0) {
      this.#gossipHandlers.set(topic, handlers);
      this.#calls.tell('mesh.subscribe', topic);
    }
    handlers.add(handler);
    return () => {
      if (!handlers.delete(handler) || handlers.size > 0) return;
      this.#gossipHandlers.delete(topic);
      this.#calls.tell('mesh.unsubscribe', topic);
    };
  }

  admit(members: ReadonlyMap<PeerId, readonly string[]>, witnesses?: ReadonlySet<PeerId>): void {
    this.#calls.tell('mesh.admit', [...members], [...(witnesses ?? [])]);
  }

  admitOnDemand(peer: PeerId, admitted: OnDemandPeer | undefined): void {
    this.#calls.tell('mesh.admitOnDemand', peer, admitted);
  }

  onSilence(listener: (peer: PeerId, silentMs: number) => void): () => void {
    this.#silenceListeners.add(listener);
    return () => void this.#silenceListeners.delete(listener);
  }

  peers(): readonly PeerInfo[] {
    return this.#peers;
  }

  onPeer(listener: (event: PeerEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  paths(): readonly PeerPath[] {
    return [...this.#paths.values()];
  }

  async measurePaths(): Promise<readonly PeerPath[]> {
    return (await this.#calls.call('mesh.measurePaths', [])) as readonly PeerPath[];
  }

  onPath(listener: PathListener): () => void {
    this.#pathListeners.add(listener);
    return () => void this.#pathListeners.delete(listener);
  }

  async stop(): Promise<void> {
    await this.#calls.call('mesh.stop', []);
  }

  serveNonMembers(protocol: string, handler: StreamHandler): () => Promise<void> {
    this.#listen(protocol, handler, {});
    this.#calls.tell('mesh.welcome', protocol);
    return async () => {
      this.#streamHandlers.delete(protocol);
      await this.#calls.call('mesh.unwelcome', [protocol]);
    };
  }

  approach(
    peer: PeerId,
    addresses: readonly string[],
    protocol: string,
    { deadlineMs, signal }: RequestOptions,
  ): Promise<MeshStream> {
    const stream = this.#stream(++this.#lastOpened, peer, protocol);
    const args = [peer, addresses, protocol, deadlineMs];
    return this.#opened(stream, 'mesh.approach', args, signal);
  }

  /**
   * Returns `stream` once the other thread has opened it. The stream is already in the table,
   * because its first frames may arrive together with the answer.
   */
  async #opened(
    stream: RelayedStream,
    method: string,
    args: readonly unknown[],
    signal: AbortSignal | undefined,
  ): Promise<RelayedStream> {
    try {
      await this.#calls.call(method, [stream.id, ...args], signal);
      return stream;
    } catch (error) {
      stream.abort(toOperational(error, stream.protocol));
      this.#streams.delete(stream.id);
      throw error;
    }
  }

  #listen(protocol: string, handler: StreamHandler, options: StreamOptions): void {
    const { frameBytesMax = MESH_LIMITS.frameBytesMax } = options;
    this.#streamHandlers.set(protocol, { handler, frameBytesMax });
  }

  #stream(
    id: number,
    peer: PeerId,
    protocol: string,
    frameBytesMax: number = MESH_LIMITS.frameBytesMax,
  ): RelayedStream {
    const stream = new RelayedStream(this.#calls, { id, peer, protocol, frameBytesMax });
    this.#streams.add(id, stream);
    return stream;
  }

  async #accept(id: number, protocol: string, peer: PeerId): Promise<void> {
    const taker = this.#streamHandlers.get(protocol);
    const stream = this.#stream(id, peer, protocol, taker?.frameBytesMax);
    try {
      if (taker === undefined) throw new SkeinError('remote-failed', `nobody serves ${protocol}`);
      await taker.handler(stream);
    } catch (error) {
      // An error of a broken stream is expected; any other is the handler's failure.
      if (!stream.closed.aborted) this.#log.error({ protocol, error }, 'a stream handler failed');
      stream.abort(toOperational(error, protocol));
    }
  }
}
