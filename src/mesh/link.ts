/**
 * One connection with a member. It counts only after both sides exchanged hello messages on the
 * control stream: each admits the other and knows which start (incarnation) of it this is. Then the
 * control stream carries the probes of link-watch.ts.
 *
 *   handshake --hello both ways--> up --close, silence, abort--> down
 *       \---------- deadline, refusal, close ------------------^
 *
 * The dialled side checks the hello message before it answers, the dialling side when the answer
 * arrives. A refusal is sent before the connection is closed: it means that the peer's data
 * directory is a copy.
 *
 * Two nodes that dial each other get two links and keep one. The other, surplus one is drained: a
 * side with no streams or requests on it sends `leave`, after which it starts none; when both have,
 * the link closes.
 */

import type { Connection, Stream } from '@libp2p/interface';
import type { Clock, Timer } from '../lib/clock.ts';
import { decode, encode } from '../lib/codec.ts';
import { SkeinError } from '../lib/errors.ts';
import { FramedStream } from './framed-stream.ts';
import {
  type Ends,
  type Hello,
  isInWebSocket,
  isTranslated,
  parseHello,
  relayOf,
} from './hello.ts';
import { parseRefusal, type Refusal, refusalFrame } from './introduction.ts';
import type { MeshLimits } from './limits.ts';
import { type LinkPace, LinkWatch } from './link-watch.ts';
import { RequestStream } from './request-stream.ts';
import { RoundTrip } from './round-trip.ts';
import type { PeerId, RequestOptions } from './types.ts';

/** Carries hello messages and probes; opened by the dialling side. */
export const CONTROL_PROTOCOL = '/skein/control/1';
/** Carries requests; each side opens a stream for its own. */
export const RPC_PROTOCOL = '/skein/rpc/1';

/**
 * A message on the control stream. `suspect` names a member whose link the sender has closed for
 * silence. `canDial` says whether the sender can dial the receiver. `ping` and `pong` measure the
 * round trip. Release 0.3.0 ignores these messages.
 */
export type Note = {
  readonly suspect?: PeerId;
  readonly canDial?: boolean;
  readonly ping?: number;
  readonly pong?: number;
};

export type LinkOptions = {
  readonly clock: Clock;
  readonly limits: MeshLimits;
  readonly hello: Hello & { readonly ends: Ends };
  readonly isWitness: (peer: PeerId) => boolean;
  /** Checks the peer's hello message; undefined accepts it. */
  readonly check: (link: Link, remote: Hello) => Promise<Refusal | undefined>;
  /** The peer refused our hello message. */
  readonly onRefused: (refusal: Refusal) => void;
  /** Returns the pace at which this link is watched. */
  readonly pace: (remote: Hello) => LinkPace;
  /** The peer sent a note; its fields have not been checked. */
  readonly onNote: (note: Partial<Record<keyof Note, unknown>>) => void;
  /** The estimate of the round trip has changed. */
  readonly onMeasured: () => void;
  /** The answer to a probe is overdue. */
  readonly onOverdue: () => void;
  readonly onUp: (link: Link) => void;
  readonly onDown: (link: Link, reason: string) => void;
};

type Phase =
  | {
      readonly kind: 'handshake';
      readonly deadline: Timer;
      readonly ready: PromiseWithResolvers<void>;
      /** Undefined until the dialling side has opened it. */
      control: FramedStream | undefined;
    }
  | {
      readonly kind: 'up';
      readonly control: FramedStream;
      readonly remote: Hello;
      readonly watch: LinkWatch;
      /** Probes that wait for the peer's `alive`. */
      readonly probes: ((alive: boolean) => void)[];
      /** The sides that have sent `leave`. */
      readonly left: Set<'us' | 'peer'>;
    }
  /** `remote` outlives the link: the peer table compares it with the successor's incarnation. */
  | { readonly kind: 'down'; readonly remote: Hello | undefined };

/** Answered with ALIVE. Release 0.3.0 does not answer it, but sends one twice a second. */
const HEARTBEAT = new Uint8Array(0);
const LEAVE = encode('leave');
const PROBE = encode('probe');
const ALIVE = encode('alive');
const CONTROL_FRAME_BYTES_MAX = 64 * 1024;

export class Link {
  readonly peer: PeerId;
  readonly connection: Connection;
  readonly dialledByUs: boolean;
  /** The relay; undefined for a direct link. */
  readonly via: PeerId | undefined;
  readonly isViaWitness: boolean;
  readonly isInWebSocket: boolean;
  readonly ends: Ends;
  /** Set when the link comes up, unless the peer runs release 0.3.0. */
  roundTrip: RoundTrip | undefined;
  /** Resolves when the handshake is complete; rejects with peer-unreachable. */
  readonly ready: Promise<void>;
  /** Set when the link is closed because the peer fell silent: how long the silence had lasted. */
  silentMs: number | undefined;
  /** When this link became surplus: another one with the same peer is in use. */
  surplusSinceMs: number | undefined;
  /** Streams that we opened on this link, besides control and requests. */
  streams = 0;
  /** The peer's requests that are being served. */
  served = 0;

  readonly #options: LinkOptions;
  readonly #reopening = new Set<FramedStream>();
  readonly #requests: RequestStream;
  #phase: Phase;
  #used = true;

  /** `connection` must be open. */
  constructor(connection: Connection, options: LinkOptions) {
    this.peer = connection.remotePeer.toString();
    this.connection = connection;
    this.dialledByUs = connection.direction === 'outbound';
    this.via = relayOf(connection);
    this.isViaWitness = this.via !== undefined && options.isWitness(this.via);
    this.isInWebSocket = isInWebSocket(connection);
    this.ends = options.hello.ends;
    this.#options = options;
    this.#requests = new RequestStream(options, (...limits) => this.open(RPC_PROTOCOL, ...limits));
    const ready = Promise.withResolvers<void>();
    ready.promise.catch(() => {});
    this.ready = ready.promise;
    const deadline = options.clock.after(options.limits.helloMs, () =>
      this.close('the handshake took too long'),
    );
    this.#phase = { kind: 'handshake', deadline, ready, control: undefined };
    connection.addEventListener('close', () => this.#down('the connection closed'));
  }

  /** Begins the handshake. Call this after storing the link, so that the callbacks find the link. */
  start(): void {
    if (this.dialledByUs) void this.#openControl();
  }

  get up(): boolean {
    return this.#phase.kind === 'up';
  }

  /** True while we may open streams and send requests on this link. */
  get usable(): boolean {
    return this.#phase.kind === 'up' && !this.#phase.left.has('us');
  }

  /** True when both sides have left: nothing is in progress here nor will be started. */
  get left(): boolean {
    return this.#phase.kind === 'up' && this.#phase.left.size === 2;
  }

  get remote(): Hello | undefined {
    return this.#phase.kind === 'handshake' ? undefined : this.#phase.remote;
  }

  /** The link's sequence number, equal on both sides: the dialling side counts its dials. */
  get sequence(): number {
    return (this.dialledByUs ? this.#options.hello : this.remote)?.sequence ?? 0;
  }

  get isSpare(): boolean {
    return (this.dialledByUs ? this.#options.hello : this.remote)?.spare === true;
  }

  get behindNat(): boolean {
    return isTranslated(this.ends, this.remote?.ends);
  }

  get peerBehindNat(): boolean {
    return isTranslated(this.remote?.ends, this.ends);
  }

  /** True if the link passes through NAT or, which has the same effects, perhaps a proxy. */
  get isTranslated(): boolean {
    return this.behindNat || this.peerBehindNat || this.isInWebSocket;
  }

  /** True while a probe waits for its answer. */
  get isDoubted(): boolean {
    return this.#watch?.doubtedMs !== undefined;
  }

  /** Our pending requests on this link. */
  get outstanding(): number {
    return this.#requests.outstanding;
  }

  /** Handles the control stream that the peer opened: answers its hello message. */
  acceptControl(stream: Stream): void {
    if (this.dialledByUs || this.#phase.kind !== 'handshake' || this.#phase.control !== undefined) {
      stream.abort(new SkeinError('stream-closed', 'this connection has its control stream'));
      return;
    }
    this.#useControl(this.frame(stream, CONTROL_FRAME_BYTES_MAX));
  }

  /** Wraps a stream of this connection; its traffic shows that the peer is alive. */
  frame(stream: Stream, frameBytesMax: number): FramedStream {
    return new FramedStream(stream, {
      peer: this.peer,
      protocol: stream.protocol,
      frameBytesMax,
      limits: this.#options.limits,
      ...(stream.protocol === CONTROL_PROTOCOL
        ? { onTraffic: () => this.#watch?.heard() }
        : { onTraffic: () => this.#received(), onSend: () => this.#watch?.sent() }),
    });
  }

  /**
   * True if a request or a stream is in progress, or if one of them received data since the last
   * call.
   */
  takeUsed(): boolean {
    const used = this.#used;
    this.#used = false;
    const hasStream = this.connection.streams.some(
      ({ protocol }) => protocol !== CONTROL_PROTOCOL && protocol !== RPC_PROTOCOL,
    );
    return used || hasStream || this.outstanding > 0 || this.served > 0;
  }

  /** Opens a stream on this link. Rejects with peer-unreachable or remote-failed (no such protocol). */
  async open(protocol: string, frameBytesMax: number, signal: AbortSignal): Promise<FramedStream> {
    try {
      const maxOutboundStreams = this.#options.limits.streamsPerProtocolMax;
      const stream = await this.connection.newStream(protocol, { signal, maxOutboundStreams });
      return this.frame(stream, frameBytesMax);
    } catch (cause) {
      signal.throwIfAborted();
      if (cause instanceof Error && cause.name === 'UnsupportedProtocolError') {
        throw new SkeinError('remote-failed', `${this.peer} does not serve ${protocol}`, { cause });
      }
      throw new SkeinError('peer-unreachable', `cannot open ${protocol} to ${this.peer}`, {
        cause,
        retryable: true,
      });
    }
  }

  /**
   * On a relayed link, ends `stream` as soon as another link replaces this one, so that the caller
   * reopens it there. Otherwise the stream could stay on the relay for minutes.
   */
  endWhenReplaced(stream: FramedStream): void {
    if (this.via === undefined) return;
    this.#reopening.add(stream);
    stream.closed.addEventListener('abort', () => this.#reopening.delete(stream));
  }

  /** Sends a request over this link's request stream, which the first request opens. */
  request(method: string, body: unknown, options: RequestOptions): Promise<unknown> {
    return this.#requests.request(method, body, options);
  }

  /** Calls `options.pace` again and applies the result. Call when its inputs have changed. */
  adaptPace(): void {
    if (this.#phase.kind === 'up')
      this.#phase.watch.setPace(this.#options.pace(this.#phase.remote));
  }

  /** Probes the peer now; the link closes if it does not answer. */
  check(): void {
    this.#watch?.check();
  }

  tell(note: Note): void {
    if (this.#phase.kind === 'up') this.#phase.control.send(encode(note)).catch(() => {});
  }

  /** True if the process at the other end answers within `contestMs`. */
  probe(): Promise<boolean> {
    if (this.#phase.kind !== 'up') return Promise.resolve(false);
    const { clock, limits } = this.#options;
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const timer = clock.after(limits.contestMs, () => resolve(false));
    this.#phase.probes.push(resolve);
    this.#phase.control.send(PROBE).catch(() => resolve(false));
    return promise.finally(() => timer.cancel());
  }

  /**
   * Sends `leave` if nothing of ours is in progress on this surplus link; we start nothing on it
   * afterwards.
   */
  leave(): void {
    if (this.#phase.kind !== 'up' || this.#phase.left.has('us')) return;
    for (const stream of this.#reopening) stream.abort();
    if (this.streams > 0 || this.outstanding > 0) return;
    this.#phase.left.add('us');
    this.#phase.control.send(LEAVE).catch(() => {});
  }

  /** Closes the connection at once. */
  close(reason: string): void {
    if (this.#phase.kind === 'down') return;
    this.#down(reason);
    this.connection.abort(new SkeinError('peer-unreachable', reason));
  }

  get #watch(): LinkWatch | undefined {
    return this.#phase.kind === 'up' ? this.#phase.watch : undefined;
  }

  #received(): void {
    this.#used = true;
    this.#watch?.received();
  }

  #startWatch(control: FramedStream, remote: Hello): LinkWatch {
    // A control stream that cannot send is closing; its read loop takes the link down.
    const sending = (frame: Uint8Array) => () => void control.send(frame).catch(() => {});
    const onDead = (silentMs: number) => {
      this.silentMs = silentMs;
      this.close('the peer fell silent');
    };
    const onAnswer = (tookMs: number) => this.roundTrip?.probed(tookMs);
    const { clock, pace, onOverdue } = this.#options;
    return new LinkWatch(
      { clock, probe: sending(HEARTBEAT), answer: sending(ALIVE), onOverdue, onAnswer, onDead },
      pace(remote),
    );
  }

  #startRoundTrip(remote: Hello): void {
    const { clock, hello, onMeasured } = this.#options;
    const onChange = () => {
      this.adaptPace();
      onMeasured();
    };
    const ping = (id: number) => this.tell({ ping: id });
    this.roundTrip = new RoundTrip({ clock, ping, onChange }, hello.metered || remote.metered);
    this.roundTrip.maybeMeasure();
  }

  #receiveNote(note: Partial<Record<keyof Note, unknown>>): void {
    if (typeof note.ping === 'number') this.tell({ pong: note.ping });
    else if (typeof note.pong === 'number') this.roundTrip?.answered(note.pong);
    else this.#options.onNote(note);
  }

  async #openControl(): Promise<void> {
    try {
      const signal = AbortSignal.timeout(this.#options.limits.helloMs);
      this.#useControl(await this.open(CONTROL_PROTOCOL, CONTROL_FRAME_BYTES_MAX, signal));
    } catch (error) {
      this.close(`the peer refused the control stream: ${error}`);
    }
  }

  #useControl(control: FramedStream): void {
    if (this.#phase.kind === 'handshake') this.#phase.control = control;
    if (this.dialledByUs) this.#sendHello(control);
    void this.#readControl(control);
  }

  async #readControl(control: FramedStream): Promise<void> {
    try {
      for await (const frame of control.frames) {
        if (frame.byteLength === HEARTBEAT.byteLength) {
          this.#watch?.answer();
          continue;
        }
        const value = decode(frame);
        const refusal = parseRefusal(value);
        if (refusal !== undefined) return this.#refusedByPeer(refusal);
        const phase = this.#phase;
        if (phase.kind === 'handshake') await this.#receiveHello(control, value);
        else if (value === 'probe') control.send(ALIVE).catch(() => {});
        else if (phase.kind === 'up') {
          if (value === 'leave') phase.left.add('peer');
          else if (value === 'alive') for (const resolve of phase.probes.splice(0)) resolve(true);
          else if (typeof value === 'object' && value !== null) this.#receiveNote(value);
        }
      }
      this.close('the peer ended the connection');
    } catch (error) {
      this.close(error instanceof Error ? error.message : String(error));
    }
  }

  #sendHello(control: FramedStream): void {
    control.send(encode(this.#options.hello)).catch(() => {});
  }

  async #receiveHello(control: FramedStream, value: unknown): Promise<void> {
    const remote = parseHello(value);
    if (remote === undefined) {
      this.close('the peer sent an unknown hello message');
      return;
    }
    const refusal = await this.#options.check(this, remote);
    const phase = this.#phase;
    if (phase.kind !== 'handshake') return;
    if (refusal !== undefined) {
      const { detail } = refusal;
      await control.send(refusalFrame(refusal)).catch(() => {});
      // Flush the refusal before the connection is aborted, or it would not reach the peer.
      await control.closeWrite().catch(() => {});
      this.#down(`refused: ${detail}`);
      this.#options.clock.after(this.#options.limits.contestMs, () =>
        this.connection.abort(new SkeinError('not-admitted', detail)),
      );
      return;
    }
    if (!this.dialledByUs) this.#sendHello(control);
    const watch = this.#startWatch(control, remote);
    this.#phase = { kind: 'up', control, remote, watch, probes: [], left: new Set() };
    phase.deadline.cancel();
    // Only now does the link know whether it passes through NAT.
    this.adaptPace();
    if (remote.ends !== undefined) this.#startRoundTrip(remote);
    this.#options.onUp(this);
    phase.ready.resolve();
  }

  #refusedByPeer(refusal: Refusal): void {
    this.close(`the peer refused us: ${refusal.detail}`);
    this.#options.onRefused(refusal);
  }

  #down(reason: string): void {
    const phase = this.#phase;
    if (phase.kind === 'down') return;
    this.#phase = { kind: 'down', remote: this.remote };
    const error = new SkeinError('peer-unreachable', `${this.peer}: ${reason}`, {
      retryable: true,
    });
    if (phase.kind === 'handshake') {
      phase.deadline.cancel();
      phase.ready.reject(error);
    } else {
      // A relay that finds the peer silent ends the circuit, perhaps just before our own probe
      // would have failed. So a relayed link that ends during a probe also counts as lost to
      // silence.
      const { doubtedMs } = phase.watch;
      if (this.via !== undefined && doubtedMs !== undefined) {
        this.silentMs = Math.min(doubtedMs, this.#options.limits.silenceMs);
      }
      phase.watch.stop();
      this.roundTrip?.stop();
      for (const resolve of phase.probes) resolve(false);
    }
    this.#requests.stop(new SkeinError('stream-closed', error.message, { retryable: true }));
    this.#options.onDown(this, reason);
  }
}
