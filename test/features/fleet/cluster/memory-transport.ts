/** The fleet's transport in memory, on virtual time. Its signatures are mere hashes. */

import { hash, randomBytes } from 'node:crypto';
import { PassThrough } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type {
  MeshStream,
  OpenOptions,
  RequestOptions,
} from '../../../../src/contracts/channels.ts';
import type {
  ConnectionEnd,
  ConnectionHandlers,
  DialOptions,
  FleetConnection,
  FleetKey,
  FleetTransport,
  ListenOptions,
} from '../../../../src/contracts/fleet-transport.ts';
import { abortableWait, withDeadline } from '../../../../src/lib/async.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { decode, encode } from '../../../../src/lib/codec.ts';
import { SkeinError, toOperational } from '../../../../src/lib/errors.ts';

export type SentRequest = {
  readonly from: string;
  readonly method: string;
  readonly body: unknown;
};

const PORT = 7945;
const FRAME_BYTES_MAX = 4 << 20;

const peerIdOf = (key: FleetKey): string =>
  `12D3KooW${hash('sha256', key).replaceAll('0', 'z').slice(0, 44)}`;
const signatureOf = (peerId: string, text: string): string =>
  hash('sha512', peerId + text, 'base64');
const unreachable = (why: string) => new SkeinError('peer-unreachable', why, { retryable: true });

export class MemoryFleetNetwork {
  readonly requests: SentRequest[] = [];
  /** Called before a request is served, and before its answer returns. */
  onRequest: (request: SentRequest, moment: 'sent' | 'served') => void = () => {};
  readonly #listeners = new Map<string, ListenOptions & { host: string; clock: Clock }>();
  readonly #ends = new Set<End>();
  readonly #cut = new Set<string>();

  /** Breaks the connections of `host`, and prevents new ones. */
  cut(host: string): void {
    this.#cut.add(host);
    for (const end of this.#ends) if (end.host === host) end.fail();
  }

  heal(host: string): void {
    this.#cut.delete(host);
  }

  /** A transport that listens at `<host>:7945`. */
  transport(host: string, clock: Clock): FleetTransport {
    return {
      createKey: async () => randomBytes(32),
      peerIdOf,
      sign: async (key, text) => signatureOf(peerIdOf(key), text),
      verify: async (peerId, text, signature) => signatureOf(peerId, text) === signature,
      dial: async (options) => this.#dial(host, clock, options),
      listen: async (options) => {
        const address = `${host}:${PORT}`;
        if (this.#listeners.has(address))
          throw new SkeinError('config-invalid', `${address} is in use`);
        this.#listeners.set(address, { ...options, host, clock });
        const close = async () => {
          this.#listeners.delete(address);
          for (const end of this.#ends) if (end.host === host) end.close('the hub stops');
        };
        return { port: PORT, close };
      },
    };
  }

  #dial(host: string, clock: Clock, options: DialOptions): FleetConnection {
    const [listener] = options.addresses.flatMap((address) => {
      const one = this.#listeners.get(address);
      if (!one || this.#cut.has(one.host) || this.#cut.has(host)) return [];
      if (options.peerId === undefined || options.peerId === peerIdOf(one.key)) return [one];
      options.onOtherKey?.(address);
      return [];
    });
    if (!listener) throw unreachable(`no answer from ${options.addresses}`);
    const ours = new End(this, { host, clock, peerId: peerIdOf(listener.key) });
    const theirs = new End(this, { ...listener, peerId: peerIdOf(options.key) });
    Object.assign(ours, { other: theirs, name: options.name, handlers: options.handlers });
    theirs.other = ours;
    theirs.handlers = listener.accept(theirs);
    for (const end of [ours, theirs]) {
      this.#ends.add(end);
      void end.ended.then(() => this.#ends.delete(end));
    }
    return ours;
  }
}

class End implements FleetConnection {
  readonly host: string;
  readonly peerId: string;
  readonly #end = Promise.withResolvers<ConnectionEnd>();
  readonly ended = this.#end.promise;
  other: End = this;
  name = '';
  handlers: ConnectionHandlers | undefined;
  readonly #network: MemoryFleetNetwork;
  readonly #clock: Clock;
  readonly #ending = new AbortController();

  constructor(network: MemoryFleetNetwork, own: { host: string; clock: Clock; peerId: string }) {
    this.#network = network;
    this.#clock = own.clock;
    this.host = own.host;
    this.peerId = own.peerId;
  }

  get remoteAddress(): string {
    return this.other.host;
  }

  admit(name: string): void {
    this.name = name;
  }

  request(method: string, body: unknown, options: RequestOptions): Promise<unknown> {
    const request = { from: this.host, method, body: decode(encode(body)) };
    const serve = async (signal: AbortSignal) => {
      await nextTurn();
      this.#network.requests.push(request);
      this.#network.onRequest(request, 'sent');
      signal.throwIfAborted();
      try {
        const handler = this.other.handlers?.request(method);
        if (handler === undefined) throw new Error('it is not served');
        const answer = await handler(request.body, signal);
        this.#network.onRequest(request, 'served');
        return decode(encode(answer));
      } catch (error) {
        throw toOperational(error, method);
      }
    };
    const signal = AbortSignal.any([
      this.#ending.signal,
      ...(options.signal ? [options.signal] : []),
    ]);
    return withDeadline(serve, { ...options, signal, clock: this.#clock, what: method });
  }

  async openStream(protocol: string, options: OpenOptions): Promise<MeshStream> {
    this.#ending.signal.throwIfAborted();
    const served = this.other.handlers?.stream(protocol);
    if (served === undefined) throw new SkeinError('remote-failed', `${protocol} is not served`);
    const [ours, theirs] = streamPair(options.frameBytesMax ?? FRAME_BYTES_MAX);
    void this.ended.then(() => ours.abort());
    void nextTurn()
      .then(() => served.handler({ ...theirs, protocol, peer: this.other.name }))
      .catch(() => theirs.abort());
    return { ...ours, protocol, peer: this.name };
  }

  close(reason: string): void {
    this.#finish({ by: 'us', reason });
    this.other.#finish({ by: 'peer', reason });
  }

  fail(): void {
    for (const end of [this, this.other]) end.#finish({ by: 'network', reason: 'the link is cut' });
  }

  #finish(end: ConnectionEnd): void {
    this.#ending.abort(unreachable(end.reason));
    this.#end.resolve(end);
  }
}

function streamPair(frameBytesMax: number) {
  const ending = new AbortController();
  const error = new SkeinError('stream-closed', 'the stream is closed');
  const pipe = () => new PassThrough({ objectMode: true }).on('error', () => {});
  const [there, back] = [pipe(), pipe()];
  const half = (out: PassThrough, from: PassThrough): Omit<MeshStream, 'peer' | 'protocol'> => {
    from.on('end', () => out.readableEnded && ending.abort(error));
    const frames = { [Symbol.asyncIterator]: () => from.iterator({ destroyOnReturn: false }) };
    let written: Promise<unknown> = Promise.resolve();
    const write = (frame: Uint8Array): boolean => {
      if (!out.writable) throw error;
      if (frame.length > frameBytesMax)
        throw new SkeinError('frame-too-large', `${frame.length} bytes`);
      written = new Promise((done) => out.write(Uint8Array.from(frame), done));
      return !out.writableNeedDrain;
    };
    const drained = async () => void (await abortableWait(written, ending.signal));
    return {
      closed: ending.signal,
      frames,
      write,
      drained,
      async send(frame) {
        write(frame);
        await drained();
      },
      async receive(onFrame) {
        try {
          for await (const frame of frames) onFrame(frame);
        } catch (cause) {
          this.abort();
          throw cause;
        }
      },
      closeWrite: async () => void out.end(),
      abort() {
        ending.abort(error);
        for (const one of [out, from]) if (!one.writableEnded) one.destroy(error);
      },
    };
  };
  return [half(there, back), half(back, there)] as const;
}
