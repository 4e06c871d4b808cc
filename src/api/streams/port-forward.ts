/**
 * Port-forward: for each local connection the client opens two streams, one for data and one for
 * errors. It runs over SPDY, directly or inside a WebSocket (kubectl since 1.31), and over plain
 * WebSocket channels for the clients in JavaScript and Python.
 */

import type { Duplex } from 'node:stream';
import type { ByteDuplex } from '../../contracts/container-streams.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import { parsePort } from '../../lib/ip.ts';
import { badRequest } from '../status.ts';
import { ByteChannel } from './byte-channel.ts';
import { isOrderly, LINGER_MS, type Lifetime, whenAborted } from './lifetime.ts';
import { SpdyConnection, type SpdyStream } from './spdy-connection.ts';
import type { ClientWebSocket } from './websocket.ts';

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

/** The pod whose ports are forwarded. */
export type ForwardedPod = {
  readonly name: string;
  readonly uid: string;
  /** Of all connections that `dial` opens. */
  readonly lifetime: Lifetime;
  /** Connects to a port inside the pod. Rejects with a message for the user. */
  dial(port: number): Promise<ByteDuplex>;
};

type PendingStreamPair = { readonly error?: SpdyStream; readonly data?: SpdyStream };

/** Serves a SPDY connection (direct or tunnelled) until the client closes it. Never rejects. */
export async function serveSpdyPortForward(
  transport: Duplex,
  head: Buffer,
  components: { readonly clock: Clock; readonly pod: ForwardedPod },
): Promise<void> {
  const { clock, pod } = components;
  const forwards = new Set<Promise<void>>();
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
    const forwarding: Promise<void> = replied
      .then(() => forward(pod, port, spdyEnd(data, error, connection.closed, pod.lifetime)))
      .catch(() => data.reset())
      .finally(() => forwards.delete(forwarding));
    forwards.add(forwarding);
  };
  const connection: SpdyConnection = new SpdyConnection(transport, { clock, onStream });
  whenAborted(pod.lifetime.signal, () => connection.abort());
  endWithClient(pod.lifetime, connection.closed);
  await connection.run(head);
  await Promise.all(forwards);
  pod.lifetime.release();
}

function endWithClient(lifetime: Lifetime, closed: AbortSignal): void {
  whenAborted(closed, () => (isOrderly(closed) ? lifetime.endIn(LINGER_MS) : lifetime.end()));
}

/** The client's side of one forwarded connection. */
type ClientEnd = {
  /** Throws if the client resets the connection. */
  readonly input: ByteChannel;
  /** Rejects if the client has reset the connection. */
  write(data: Uint8Array): Promise<void>;
  /** Ends the output, with the text of a failure if there was one. Never rejects. */
  end(failure?: string): Promise<void>;
};

function spdyEnd(
  data: SpdyStream,
  error: SpdyStream,
  closed: AbortSignal,
  lifetime: Lifetime,
): ClientEnd {
  return {
    input: data.input,
    write: (bytes) =>
      data.write(bytes).catch((cause: unknown) => {
        if (!isOrderly(closed)) throw cause;
        lifetime.discard(bytes);
      }),
    async end(failure) {
      if (failure !== undefined) await error.write(Buffer.from(failure)).catch(() => undefined);
      // Ends both streams: the client waits for that before it closes its local connection.
      error.end();
      data.end();
      error.input.abort();
    },
  };
}

/**
 * Connects to the port and copies both ways, until both have ended. Each side's end is passed on as
 * a half close. Never rejects.
 */
async function forward(pod: ForwardedPod, port: number, client: ClientEnd): Promise<void> {
  const { lifetime } = pod;
  let server: ByteDuplex | undefined;
  let isReset = false;
  const abort = (): void => {
    server?.abort();
    client.input.abort();
  };
  const onReset = (): void => {
    isReset = true;
    abort();
  };
  try {
    server = await pod.dial(port);
    whenAborted(lifetime.signal, abort);
    const upward = copyInput(client.input, server).catch(onReset);
    for await (const bytes of server.input) await client.write(bytes).catch(onReset);
    await client.end();
    await upward;
  } catch (cause) {
    abort();
    // kubectl ends all of its connections when it reads a failure, so its own reset is none.
    await client.end(isReset ? undefined : failureText(pod, port, cause));
  } finally {
    lifetime.signal.removeEventListener('abort', abort);
  }
}

/** Rejects if the client resets its stream. */
async function copyInput(input: ByteChannel, server: ByteDuplex): Promise<void> {
  for await (const bytes of input) {
    try {
      await server.write(bytes);
    } catch {
      // What the server has sent is still to be read, and its output reports the failure.
      return;
    }
  }
  server.closeWrite();
}

/** Upstream's message. */
const failureText = ({ name, uid }: ForwardedPod, port: number, cause: unknown): string =>
  `error forwarding port ${port} to pod ${name}, uid ${uid}: ${messageOf(cause)}`;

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
  socket: ClientWebSocket,
  ports: readonly number[],
  pod: ForwardedPod,
): Promise<void> {
  const { closed } = socket;
  const { lifetime } = pod;
  const inputs = ports.map(() => new ByteChannel());
  const write = (channel: number, data: Uint8Array): Promise<void> =>
    socket.send(Buffer.concat([Buffer.of(channel), data])).catch(() => lifetime.discard(data));
  socket.onMessage((raw) => {
    const [channel = 0] = raw;
    const input = inputs[channel >> 1];
    if (input !== undefined && channel % 2 === 0) socket.feed(input, raw.subarray(1));
  });
  endWithClient(lifetime, closed);
  whenAborted(lifetime.signal, () => socket.abort());
  whenAborted(closed, () => {
    for (const input of inputs) {
      if (isOrderly(closed)) input.end();
      else input.abort(new SkeinError('stream-closed', 'the client left'));
    }
  });
  let open = ports.length;
  const forwards = ports.map(async (port, index) => {
    const number = Buffer.of(port & 0xff, port >> 8);
    await write(2 * index, number);
    await write(2 * index + 1, number);
    await forward(pod, port, {
      input: inputs[index] ?? new ByteChannel(),
      write: (data) => write(2 * index, data),
      async end(failure) {
        if (failure !== undefined) await write(2 * index + 1, Buffer.from(failure));
        // A channel cannot be ended alone.
        if (--open === 0) socket.close();
      },
    });
  });
  await Promise.all(forwards);
  lifetime.release();
}
