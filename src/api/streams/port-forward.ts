/**
 * Port-forward: for each local connection the client opens two streams, one for data and one for
 * errors. It runs over SPDY, directly or inside a WebSocket (kubectl since 1.31), and over plain
 * WebSocket channels for the clients in JavaScript and Python.
 */

import type { Duplex } from 'node:stream';
import type { WebSocket } from 'ws';
import type { ByteDuplex } from '../../contracts/container-streams.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import { parsePort } from '../../lib/ip.ts';
import { badRequest } from '../status.ts';
import { ByteChannel } from './byte-channel.ts';
import { SpdyConnection, type SpdyStream } from './spdy/connection.ts';

export const PORT_FORWARD_PROTOCOL = 'portforward.k8s.io';
export const TUNNEL_SUBPROTOCOL = 'SPDY/3.1+portforward.k8s.io';
/** Subprotocols of the channel form, newest first; client libraries send the bare name. */
export const PORT_CHANNEL_SUBPROTOCOLS: readonly string[] = [
  'v4.channel.k8s.io',
  PORT_FORWARD_PROTOCOL,
];

/** Maximum wait of a data stream for its error stream, or the other way round. */
const PAIR_DEADLINE_MS = 30_000;
const PORTS_MAX = 64;
const BUFFERED_BYTES_HIGH = 256 * 1024;

/** The pod whose ports are forwarded. */
export type ForwardedPod = {
  readonly name: string;
  readonly uid: string;
  /** Connects to a port inside the pod. Rejects with a message for the user. */
  dial(port: number): Promise<ByteDuplex>;
};

type PendingStreamPair = { readonly error?: SpdyStream; readonly data?: SpdyStream };

/** Serves a SPDY connection (direct or tunnelled) until the client closes it. Never rejects. */
export async function serveSpdyPortForward(
  transport: Duplex,
  head: Buffer,
  components: { readonly clock: Clock; readonly pod: ForwardedPod; readonly closed: AbortSignal },
): Promise<void> {
  const { clock, pod, closed } = components;
  const waiting = new Map<string, PendingStreamPair>();
  const onStream = (stream: SpdyStream) => {
    const port = parsePort(stream.headers.get('port') ?? '');
    const type = stream.headers.get('streamtype');
    if (port === undefined || (type !== 'data' && type !== 'error')) {
      stream.reset();
      return;
    }
    // Clients without request IDs open the error stream right before its data stream.
    const fallback = type === 'error' ? stream.id : stream.id - 2;
    const id = stream.headers.get('requestid') ?? String(fallback);
    const replied = stream.reply();
    replied.catch(() => undefined);
    const pair = { ...waiting.get(id), [type]: stream };
    if (pair.data === undefined || pair.error === undefined) {
      waiting.set(id, pair);
      clock.after(PAIR_DEADLINE_MS, () => {
        if (waiting.get(id) !== pair) return;
        waiting.delete(id);
        stream.reset();
      });
      return;
    }
    waiting.delete(id);
    const { data, error } = pair;
    // Replies are sent in order, so the second one implies the first; data must not precede it.
    replied.then(() => forward(data, error, port, pod)).catch(() => data.reset());
  };
  const connection = new SpdyConnection(transport, { clock, onStream });
  const onClosed = () => connection.abort();
  closed.addEventListener('abort', onClosed, { once: true });
  await connection.run(head);
  closed.removeEventListener('abort', onClosed);
}

async function forward(
  data: SpdyStream,
  error: SpdyStream,
  port: number,
  pod: ForwardedPod,
): Promise<void> {
  try {
    await join(await pod.dial(port), {
      input: data.input,
      write: (bytes) => data.write(bytes),
      end: () => data.end(),
    });
  } catch (cause) {
    const text = failureText(pod, port, cause);
    await error.write(Buffer.from(text)).catch(() => undefined);
  } finally {
    // Ends both streams: the client waits for that before it accepts the next connection.
    error.end();
    data.end();
    data.input.abort();
    error.input.abort();
  }
}

/** Upstream's message. */
const failureText = ({ name, uid }: ForwardedPod, port: number, cause: unknown): string =>
  `error forwarding port ${port} to pod ${name}, uid ${uid}: ${messageOf(cause)}`;

type ClientEnd = {
  readonly input: AsyncIterable<Uint8Array>;
  write(data: Uint8Array): Promise<void>;
  end(): void;
};

/**
 * Copies both ways until the pod's side has ended; the client's end is passed on as a half close.
 */
async function join(pod: ByteDuplex, client: ClientEnd): Promise<void> {
  const upward = (async () => {
    for await (const bytes of client.input) await pod.write(bytes);
    pod.closeWrite();
  })();
  // A client that resets its stream ends the whole connection; one that ends it does not.
  upward.catch(() => pod.abort());
  try {
    for await (const bytes of pod.input) await client.write(bytes);
    client.end();
  } finally {
    pod.abort();
  }
}

/** The ports of the query, for the channel form. Throws 400. */
export function portsOf(values: readonly string[]): readonly number[] {
  const texts = values.flatMap((value) => value.split(','));
  if (texts.length === 0 || texts.length > PORTS_MAX) {
    throw badRequest(`query parameter "port" is required, at most ${PORTS_MAX} times`);
  }
  return texts.map((text) => {
    const port = parsePort(text);
    if (port === undefined) throw badRequest(`port "${text}" must be between 1 and 65535`);
    return port;
  });
}

/**
 * Serves the channel form: channels 2n and 2n+1 are data and error of the n-th port, and begin with the port's
 * number. Ends when the socket closes. Never rejects.
 */
export async function serveChannelPortForward(
  socket: WebSocket,
  ports: readonly number[],
  pod: ForwardedPod,
): Promise<void> {
  const inputs = ports.map(() => new ByteChannel());
  const write = (channel: number, data: Uint8Array): Promise<void> =>
    new Promise((resolve, reject) => {
      if (socket.readyState !== socket.OPEN) {
        reject(new SkeinError('stream-closed', 'the client closed the connection'));
        return;
      }
      const wait = socket.bufferedAmount > BUFFERED_BYTES_HIGH;
      socket.send(Buffer.concat([Buffer.of(channel), data]), () => wait && resolve());
      if (!wait) resolve();
    });
  socket.on('message', (raw: Buffer) => {
    const input = inputs[(raw[0] ?? 0) >> 1];
    if (input === undefined || (raw[0] ?? 0) % 2 === 1) return;
    if (input.push(raw.subarray(1))) return;
    socket.pause();
    void input.drained().then(() => socket.resume());
  });
  socket.once('close', () => {
    for (const input of inputs) input.abort(new SkeinError('stream-closed', 'the client left'));
  });
  const forwards = ports.map(async (port, index) => {
    const input = inputs[index] ?? new ByteChannel();
    const number = Buffer.of(port & 0xff, port >> 8);
    try {
      await write(2 * index, number);
      await write(2 * index + 1, number);
      const end = () => undefined;
      await join(await pod.dial(port), { input, write: (data) => write(2 * index, data), end });
    } catch (cause) {
      const text = failureText(pod, port, cause);
      await write(2 * index + 1, Buffer.from(text)).catch(() => undefined);
    }
  });
  await Promise.all(forwards);
  socket.close(1000);
}
