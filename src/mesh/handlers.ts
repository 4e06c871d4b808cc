/** The handlers of a node's protocols and request methods, and which admitted peer may use them. */

import type { Connection, Libp2p, Stream } from '@libp2p/interface';
import { abortError, withDeadline } from '../lib/async.ts';
import type { Clock } from '../lib/clock.ts';
import { decode, encode } from '../lib/codec.ts';
import { SkeinError, toOperational } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import type { MeshLimits } from './limits.ts';
import { CONTROL_PROTOCOL, type Link, RPC_PROTOCOL } from './link.ts';
import { isOpenToWorkers } from './on-demand.ts';
import type { PeerTable } from './peer-table.ts';
import { serveRequests } from './rpc-server.ts';
import type {
  MeshStream,
  PeerId,
  PeerRole,
  RequestHandler,
  RequestOptions,
  RequestRules,
  StreamHandler,
  StreamOptions,
} from './types.ts';
import { isOpenToWitnesses } from './witness-access.ts';

type Components = {
  readonly self: PeerId;
  readonly clock: Clock;
  readonly log: Logger;
  readonly limits: MeshLimits;
  /** Returns the parts of the running mesh; throws once it has stopped. */
  readonly running: () => {
    readonly host: Libp2p;
    readonly table: Pick<PeerTable, 'linkOf' | 'onDemandRole'>;
  };
  readonly isWitness: (peer: PeerId) => boolean;
  /**
   * Called for the control stream of a peer that is not admitted. Returns true if the callback
   * takes over the stream to answer the peer's hello message.
   */
  readonly answerHello: (stream: Stream, connection: Connection) => boolean;
};

/** The roles that may use only some methods and protocols. */
type LimitedRole = Exclude<PeerRole, 'replica'>;

type Served = RequestRules & { readonly handler: RequestHandler };

export class Handlers {
  readonly #components: Components;
  readonly #limits: MeshLimits;
  readonly #log: Logger;
  readonly #requestHandlers = new Map<string, Served>();
  readonly #protocols = new Set<string>();

  constructor(components: Components) {
    this.#components = components;
    this.#limits = components.limits;
    this.#log = components.log;
  }

  /** Registers the mesh's own protocols. */
  async start(): Promise<void> {
    await this.register(CONTROL_PROTOCOL, (stream, link) => link.acceptControl(stream));
    await this.register(RPC_PROTOCOL, (stream, link) => this.#serveRequests(stream, link));
  }

  /** See `Mesh.handle`. */
  handle(protocol: string, handler: StreamHandler, options: StreamOptions = {}): void {
    if (this.#protocols.has(protocol)) throw new Error(`${protocol} has a handler already`);
    const { frameBytesMax = this.#limits.frameBytesMax } = options;
    this.register(protocol, (stream, link) => {
      void runHandler(link.frame(stream, frameBytesMax), handler, this.#log);
    }).catch((error: unknown) => this.#log.error({ protocol, error }, 'cannot serve a protocol'));
  }

  /** See `Mesh.serve`. */
  serve(method: string, handler: RequestHandler, rules: RequestRules = {}): void {
    if (this.#requestHandlers.has(method)) throw new Error(`${method} has a handler already`);
    this.#requestHandlers.set(method, { ...rules, handler });
  }

  /** Requests to ourselves are encoded as well, so that no caller relies on shared objects. */
  requestSelf(method: string, body: unknown, options: RequestOptions): Promise<unknown> {
    const handler = this.#requestHandlers.get(method)?.handler;
    if (handler === undefined) {
      return Promise.reject(new SkeinError('remote-failed', `the peer does not serve ${method}`));
    }
    if (options.signal?.aborted) return Promise.reject(abortError(options.signal));
    const work = async (signal: AbortSignal) => {
      try {
        return decode(encode(await handler(decode(encode(body)), this.#components.self, signal)));
      } catch (error) {
        throw toOperational(error, method);
      }
    };
    return withDeadline(work, { ...options, clock: this.#components.clock, what: method });
  }

  /**
   * Registers a protocol for admitted peers. Workers and witnesses may use it only if the protocol
   * is open to their role.
   */
  async register(protocol: string, take: (stream: Stream, link: Link) => void): Promise<void> {
    this.#protocols.add(protocol);
    const { host, table } = this.#components.running();
    const isOwn = [CONTROL_PROTOCOL, RPC_PROTOCOL].includes(protocol);
    const guarded = (stream: Stream, connection: Connection) => {
      const link = table.linkOf(connection);
      // Before the hello message is accepted only the control protocol is allowed.
      const early = link?.up === false && protocol !== CONTROL_PROTOCOL;
      if (
        !link &&
        protocol === CONTROL_PROTOCOL &&
        this.#components.answerHello(stream, connection)
      )
        return;
      if (link === undefined || early) {
        return stream.abort(new SkeinError('not-admitted', 'members only'));
      }
      const role = this.#limitedRole(link.peer);
      const refusal = isOwn ? undefined : protocolRefusal(role, protocol);
      if (refusal !== undefined) stream.abort(refusal);
      else if (role && inboundStreams(connection) > this.#limits.workerStreamsMax) {
        stream.abort(new SkeinError('overloaded', `this ${role} has too many streams`));
      } else take(stream, link);
    };
    await host.handle(protocol, guarded, {
      maxInboundStreams: this.#limits.streamsPerProtocolMax,
      maxOutboundStreams: this.#limits.streamsPerProtocolMax,
    });
  }

  #limitedRole(peer: PeerId): LimitedRole | undefined {
    const { isWitness, running } = this.#components;
    if (isWitness(peer)) return 'witness';
    return running().table.onDemandRole(peer) === 'worker' ? 'worker' : undefined;
  }

  #serveRequests(stream: Stream, link: Link): void {
    const limits = this.#limits;
    const role = this.#limitedRole(link.peer);
    const isReplicaMember = !role && !this.#components.running().table.onDemandRole(link.peer);
    const frameBytesMax = role ? limits.workerFrameBytesMax : limits.rpcFrameBytesMax;
    const get = (method: string, frameBytes: number): RequestHandler | undefined => {
      const served = this.#requestHandlers.get(method);
      if (served === undefined) return undefined;
      const refusal = requestRefusal(served, { method, frameBytes, role: role ?? 'replica' });
      if (refusal !== undefined) return () => Promise.reject(refusal);
      if (isReplicaMember) return served.handler;
      return countedOn(link, served.handler, role ? limits.workerRequestsMax : Infinity);
    };
    void serveRequests(link.frame(stream, frameBytesMax), {
      handlers: { get },
      clock: this.#components.clock,
      log: this.#log,
      servedMax: limits.requestsServedMax,
    });
  }
}

/** Runs the handler of a stream; if it fails, the stream is aborted. Never rejects. */
export async function runHandler(
  stream: MeshStream,
  handler: StreamHandler,
  log: Logger,
): Promise<void> {
  try {
    await handler(stream);
  } catch (error) {
    // An error of a broken stream is expected; any other is the handler's failure.
    if (!stream.closed.aborted) {
      log.error({ protocol: stream.protocol, error }, 'a stream handler failed');
    }
    stream.abort(toOperational(error, stream.protocol));
  }
}

/** The error for any call to a mesh that has stopped. */
export function stopped(): SkeinError {
  return new SkeinError('aborted', 'the mesh has stopped');
}

function protocolRefusal(role: LimitedRole | undefined, protocol: string): SkeinError | undefined {
  if (role === undefined) return undefined;
  const isOpen = role === 'witness' ? isOpenToWitnesses(protocol) : isOpenToWorkers(protocol);
  return isOpen ? undefined : closedTo(role, protocol);
}

function requestRefusal(
  { senders = ['replica'], bytesMax = Infinity }: RequestRules,
  { method, frameBytes, role }: { method: string; frameBytes: number; role: PeerRole },
): SkeinError | undefined {
  if (!senders.includes(role)) return closedTo(role, method);
  if (frameBytes <= bytesMax) return undefined;
  const text = `a request ${method} of ${frameBytes} bytes exceeds its limit of ${bytesMax}`;
  return new SkeinError('frame-too-large', text);
}

const closedTo = (role: PeerRole, name: string): SkeinError =>
  new SkeinError(
    'not-admitted',
    `${name} is not open to ${role === 'witness' ? 'witnesses' : `${role}s`}`,
  );

const inboundStreams = ({ streams }: Connection): number =>
  streams.filter(({ direction }) => direction === 'inbound').length;

/**
 * Wraps `handler` so that its requests are counted in `link.served`, which keeps an on-demand link
 * from being closed as unused while it serves a request. `servedMax` applies to the whole link,
 * because a peer could evade a limit per stream by opening more streams or reusing request ids.
 */
function countedOn(link: Link, handler: RequestHandler, servedMax: number): RequestHandler {
  return async (...request) => {
    if (link.served >= servedMax) {
      const text = `${link.served} requests are being served here`;
      throw new SkeinError('overloaded', text, { retryable: true });
    }
    link.served++;
    try {
      return await handler(...request);
    } finally {
      link.served--;
    }
  };
}
