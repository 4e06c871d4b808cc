/**
 * One authenticated connection between a hub and a site: its requests, streams and probes.
 *
 *   stranger --admit--> admitted --close, silence, a broken limit--> ended
 *       \--------------------------------------------------------------^
 */

import type { Stream, StreamMessageEvent } from '@libp2p/interface';
import type {
  MeshStream,
  OpenOptions,
  RequestHandler,
  RequestOptions,
} from '../../contracts/channels.ts';
import type {
  ConnectionEnd,
  ConnectionHandlers,
  FleetConnection,
} from '../../contracts/fleet-transport.ts';
import { withDeadline } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import { unmappedIp } from '../../lib/ip.ts';
import type { Logger } from '../../lib/logger.ts';
import { FramedStream, type FramedStreamOptions } from '../framed-stream.ts';
import { runHandler } from '../handlers.ts';
import { RPC_PROTOCOL } from '../link.ts';
import { LinkWatch } from '../link-watch.ts';
import { Muxer } from '../muxer.ts';
import { RequestStream } from '../request-stream.ts';
import { serveRequests } from '../rpc-server.ts';
import type { Wire } from './handshake.ts';
import { HeldMemory } from './held-memory.ts';
import { type FleetLimits, STREAM_LIMITS } from './limits.ts';
import { ReadThrottle } from './read-throttle.ts';
import type { Turnstile } from './turnstile.ts';

export type ConnectionComponents = {
  readonly clock: Clock;
  readonly log: Logger;
  readonly limits: FleetLimits;
  /** Shared by all connections. */
  readonly turnstile: Turnstile;
};

type Owner = {
  /** Called once, before any input is handled. */
  readonly accept: (connection: FleetConnection) => ConnectionHandlers;
  readonly onAdmitted?: () => void;
};

type Phase =
  | { readonly kind: 'stranger'; requests: number; streams: number }
  | { readonly kind: 'admitted' }
  | { readonly kind: 'ended'; readonly reason: string };

type FrameLimits = Pick<FramedStreamOptions, 'frameBytesMax' | 'receiveBytesMax'>;

/**
 * A stream's first message is its protocol name, or this prefix followed by the reason why the
 * connection ends.
 */
const CLOSE_HEADER = 'close ';
const HEADER_BYTES_MAX = 1024;
/** The byte that answers a stream's protocol name. */
const SERVED = 1;
const NOT_SERVED = 0;
/**
 * A peer that is not admitted yet needs one stream for its requests, and one to send the reason for
 * closing.
 */
const STRANGER_STREAMS_MAX = 2;
/**
 * The id of liveness pings. The scheduler numbers its own pings from zero, and ignores answers with
 * other ids.
 */
const PROBE_ID = 0xffff_ffff;

export class Connection implements FleetConnection {
  readonly peerId: string;
  readonly remoteAddress: string;
  readonly #components: ConnectionComponents;
  readonly #wire: Wire;
  readonly #owner: Owner;
  readonly #isHub: boolean;
  readonly #muxer: Muxer;
  readonly #memory: HeldMemory;
  readonly #throttle: ReadThrottle | undefined;
  readonly #watch: LinkWatch;
  readonly #requests: RequestStream;
  readonly #handlers: ConnectionHandlers;
  readonly #ended = Promise.withResolvers<ConnectionEnd>();
  #phase: Phase = { kind: 'stranger', requests: 0, streams: 0 };
  #name: string;
  #served = 0;

  constructor(components: ConnectionComponents, wire: Wire, owner: Owner) {
    const { clock, limits } = components;
    const { socket, carrier, encrypted, peerId } = wire;
    this.peerId = peerId;
    this.remoteAddress = unmappedIp(socket.remoteAddress ?? '::');
    this.#name = peerId;
    this.#components = components;
    this.#wire = wire;
    this.#owner = owner;
    this.#isHub = encrypted.direction === 'inbound';
    this.#muxer = new Muxer(encrypted, clock, {
      streamsMax: limits.streamsMax,
      windowBytesMax: limits.windowBytesMax,
      copiesInput: true,
      accepts: (frame) => {
        this.#throttle?.count('frame');
        this.#memory.count(frame);
        return this.#phase.kind !== 'ended';
      },
    });
    this.#memory = new HeldMemory(limits.streamsHeldBytesMax);
    this.#throttle = this.#isHub ? new ReadThrottle(components, carrier) : undefined;
    this.#watch = this.#startWatch();
    this.#requests = new RequestStream({ clock, limits: STREAM_LIMITS }, () =>
      this.#open(RPC_PROTOCOL, this.#bodyLimits()),
    );
    this.#listen();
    this.#handlers = owner.accept(this);
  }

  get ended(): Promise<ConnectionEnd> {
    return this.#ended.promise;
  }

  admit(name: string): void {
    if (this.#phase.kind !== 'stranger') return;
    this.#phase = { kind: 'admitted' };
    this.#name = name;
    this.#owner.onAdmitted?.();
  }

  async request(method: string, body: unknown, options: RequestOptions): Promise<unknown> {
    if (this.#isHub) await this.#components.turnstile.pass();
    this.#throwIfEnded();
    return this.#requests.request(method, body, options);
  }

  async openStream(protocol: string, options: OpenOptions): Promise<MeshStream> {
    const { frameBytesMax = STREAM_LIMITS.frameBytesMax } = options;
    const stream = await this.#open(protocol, { frameBytesMax });
    try {
      const answer = await withDeadline(() => stream.frames[Symbol.asyncIterator]().next(), {
        ...options,
        clock: this.#components.clock,
        what: `opening ${protocol} to ${this.#name}`,
      });
      if (answer.value?.[0] === SERVED) return stream;
      throw new SkeinError('remote-failed', `${this.#name} does not serve ${protocol}`);
    } catch (error) {
      stream.abort();
      throw error;
    }
  }

  close(reason: string): void {
    if (!this.#maybeEnd({ by: 'us', reason })) return;
    const { clock, limits } = this.#components;
    const { carrier } = this.#wire;
    const linger = clock.after(limits.lingerMs, () => carrier.destroy());
    carrier.once('close', () => linger.cancel());
    this.#tellReason(reason).catch(() => carrier.destroy());
  }

  /**
   * Sends the reason before the streams are reset, because a peer that sees its streams reset may
   * close the connection without reading further.
   */
  async #tellReason(reason: string): Promise<void> {
    const stream = await this.#muxer.createStream();
    stream.send(Buffer.from(CLOSE_HEADER + reason).subarray(0, HEADER_BYTES_MAX));
    this.#muxer.abort(new Error(reason));
    this.#muxer.scheduler.sendAll();
    await this.#wire.encrypted.close();
  }

  #drop(end: ConnectionEnd): void {
    if (!this.#maybeEnd(end)) return;
    const error = new Error(end.reason);
    this.#muxer.abort(error);
    this.#wire.tcp.abort(error);
  }

  #maybeEnd(end: ConnectionEnd): boolean {
    if (this.#phase.kind === 'ended') return false;
    this.#phase = { kind: 'ended', reason: end.reason };
    this.#watch.stop();
    this.#ended.resolve(end);
    return true;
  }

  #throwIfEnded(): void {
    if (this.#phase.kind !== 'ended') return;
    const text = `the connection to ${this.#name} has ended: ${this.#phase.reason}`;
    throw new SkeinError('peer-unreachable', text, { retryable: true });
  }

  #startWatch(): LinkWatch {
    const { clock, limits } = this.#components;
    const { hubIdleMs, siteIdleMs, reactionMs, answerMs } = limits;
    const probe = () => this.#muxer.scheduler.ping(PROBE_ID);
    const onDead = (silentMs: number) =>
      this.#drop({ by: 'network', reason: `nothing arrived for ${Math.round(silentMs / 1000)} s` });
    // `answer` has nothing to do: yamux answers pings by itself. That includes the pings that the
    // peer's scheduler sends between bulk data.
    return new LinkWatch(
      { clock, probe, answer() {}, onDead },
      { idleMs: this.#isHub ? hubIdleMs : siteIdleMs, reactionMs, answerMs },
    );
  }

  #listen(): void {
    const { carrier, tcp } = this.#wire;
    const muxer = this.#muxer;
    const lose = (reason = 'the connection broke') => this.#drop({ by: 'network', reason });
    muxer.addEventListener('stream', ({ detail }) => this.#onStream(detail));
    // Any bytes on the carrier are a sign of life. On a slow link one encrypted message may take
    // longer to arrive than a probe may wait.
    carrier.prependListener('data', () => this.#watch.heard());
    carrier.on('data', () => (muxer.status === 'open' ? this.#checkMemory() : lose()));
    tcp.addEventListener('close', ({ error }) => lose(error?.message));
    if (tcp.status !== 'open') lose();
  }

  #checkMemory(): void {
    this.#memory.maybeShed();
    // Memory held below the streams, such as answers to pings that the peer does not read, can be
    // freed only by closing the connection.
    const heldBytes = this.#muxer.heldBytes + this.#wire.tcp.writeBufferLength;
    if (heldBytes > this.#components.limits.wireHeldBytesMax)
      this.#drop({ by: 'us', reason: 'too much data waits' });
  }

  #bodyLimits(): FrameLimits {
    const [site, hub] = [this.#components.limits.siteBodyBytesMax, STREAM_LIMITS.rpcFrameBytesMax];
    return this.#isHub
      ? { frameBytesMax: hub, receiveBytesMax: site }
      : { frameBytesMax: site, receiveBytesMax: hub };
  }

  async #open(protocol: string, frameLimits: FrameLimits): Promise<FramedStream> {
    this.#throwIfEnded();
    try {
      const stream = await this.#muxer.createStream();
      stream.send(Buffer.from(protocol));
      this.#watch.sent();
      return this.#frame(stream, protocol, frameLimits);
    } catch (cause) {
      this.#throwIfEnded();
      const text = `cannot open ${protocol} to ${this.#name}: ${messageOf(cause)}`;
      throw new SkeinError('overloaded', text, { cause, retryable: true });
    }
  }

  #frame(stream: Stream, protocol: string, frameLimits: FrameLimits): FramedStream {
    const sendsResponses = protocol === RPC_PROTOCOL && stream.direction === 'inbound';
    const framed = new FramedStream(stream, {
      ...frameLimits,
      peer: this.#name,
      protocol,
      limits: STREAM_LIMITS,
      onFrame: () => this.#throttle?.count('frame'),
      onSend: () => {
        if (!sendsResponses) this.#watch.sent();
        this.#checkMemory();
      },
    });
    this.#memory.add(framed, stream);
    return framed;
  }

  #onStream(stream: Stream): void {
    const phase = this.#phase;
    this.#throttle?.count('stream');
    const isOverLimit = phase.kind === 'stranger' && ++phase.streams > STRANGER_STREAMS_MAX;
    if (isOverLimit || this.#throttle?.isFlooded) {
      this.close('too many streams were opened');
      return;
    }
    const onHeader = ({ data }: StreamMessageEvent): void => {
      stream.removeEventListener('message', onHeader);
      const header = Buffer.from(data.subarray()).toString('utf8', 0, HEADER_BYTES_MAX);
      if (header === RPC_PROTOCOL) this.#serveRequests(stream);
      else if (!header.startsWith(CLOSE_HEADER)) this.#serveStream(stream, header);
      else this.#drop({ by: 'peer', reason: header.slice(CLOSE_HEADER.length) });
    };
    stream.addEventListener('message', onHeader);
  }

  #serveStream(stream: Stream, protocol: string): void {
    const served = this.#phase.kind === 'admitted' ? this.#handlers.stream(protocol) : undefined;
    const frameBytesMax = served?.frameBytesMax ?? STREAM_LIMITS.frameBytesMax;
    const framed = this.#frame(stream, protocol, { frameBytesMax });
    // A failed send can be ignored, since the handler notices a broken stream itself. A stream that
    // is not served is reset by the peer that opened it.
    framed.send(Uint8Array.of(served ? SERVED : NOT_SERVED)).catch(() => {});
    if (served) void runHandler(framed, served.handler, this.#components.log);
  }

  #serveRequests(stream: Stream): void {
    const { clock, log, limits } = this.#components;
    void serveRequests(this.#frame(stream, RPC_PROTOCOL, this.#bodyLimits()), {
      handlers: { get: (method) => this.#handlerOf(method) },
      clock,
      log,
      servedMax: limits.requestsServedMax,
    });
  }

  /**
   * Returns the handler of `method`, with limits counted over the whole connection. A peer could
   * evade a limit per stream by opening more request streams or reusing request ids.
   */
  #handlerOf(method: string): RequestHandler | undefined {
    const { strangerRequestsMax, requestsServedMax } = this.#components.limits;
    const phase = this.#phase;
    this.#throttle?.count('request');
    if (phase.kind === 'stranger' && ++phase.requests > strangerRequestsMax) {
      this.close('too many requests were sent before admission');
    }
    const handler = this.#phase.kind === 'ended' ? undefined : this.#handlers.request(method);
    if (handler === undefined) return undefined;
    return async (body, _from, signal) => {
      if (this.#served >= requestsServedMax) {
        const text = `${this.#served} requests are being served here`;
        throw new SkeinError('overloaded', text, { retryable: true });
      }
      this.#served++;
      try {
        return await handler(body, signal);
      } finally {
        this.#served--;
      }
    };
  }
}
