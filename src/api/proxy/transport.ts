/**
 * HTTP to a pod: its byte pipe as a stream, and the headers that pass. Hop-by-hop headers and
 * credentials for this API are removed.
 */

import type {
  ClientRequest,
  IncomingHttpHeaders,
  IncomingMessage,
  OutgoingHttpHeaders,
} from 'node:http';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { ByteDuplex } from '../../contracts/container-streams.ts';
import { unmappedIp } from '../../lib/ip.ts';
import { TOKEN_SUBPROTOCOL } from '../auth/authenticator.ts';
import type { Exchange } from '../http/exchange.ts';
import { READER_PATIENCE_MS } from '../http/paused-readers.ts';
import { takeConnection } from '../streams/takeover.ts';
import type { HttpRequest } from '../types.ts';

/** RFC 9110, 7.6.1. */
const HOP_BY_HOP = [
  'connection',
  'keep-alive',
  'proxy-authenticate',
  'proxy-authorization',
  'proxy-connection',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
];
/** Credentials for the API server must not reach a container; pseudo-headers belong to HTTP/2. */
const OURS = /^(authorization|expect|impersonate-.*|x-remote-.*|:.*)$/;

/** Reads and writes `pipe`, with backpressure both ways. Destroying it early aborts the pipe. */
export class ByteStream extends Duplex {
  readonly #pipe: ByteDuplex;
  readonly #input: AsyncIterator<Uint8Array>;
  #reading = false;

  constructor(pipe: ByteDuplex) {
    super();
    this.#pipe = pipe;
    this.#input = pipe.input[Symbol.asyncIterator]();
  }

  override _read(): void {
    if (this.#reading) return;
    this.#reading = true;
    this.#input.next().then(
      ({ done, value }) => {
        this.#reading = false;
        if (done) this.push(null);
        else if (this.push(value)) this._read();
      },
      (error: Error) => this.destroy(error),
    );
  }

  override _write(chunk: Buffer, _encoding: string, done: (error?: Error | null) => void): void {
    this.#pipe.write(chunk).then(() => done(), done);
  }

  override _final(done: () => void): void {
    this.#pipe.closeWrite();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    // After both have ended, the last bytes may still be on their way to the pod's node.
    if (!this.readableEnded || !this.writableFinished) this.#pipe.abort();
    done(error);
  }
}

/**
 * Fails an incomplete response when its connection breaks. Node.js would end a body that has no
 * declared length as if it were complete.
 */
export function failWithRequest(answer: IncomingMessage, request: ClientRequest): void {
  request.on('error', (error) => {
    if (!answer.complete) answer.destroy(error);
  });
}

/** The request headers for the container. */
export function requestHeaders(request: HttpRequest, path: string): OutgoingHttpHeaders {
  const headers = endToEnd(request.headers);
  for (const name in headers) if (OURS.test(name)) delete headers[name];
  const protocols = (request.headers['sec-websocket-protocol'] ?? '')
    .split(',')
    .filter((protocol) => !protocol.trim().startsWith(TOKEN_SUBPROTOCOL))
    .join(',');
  if (protocols === '') delete headers['sec-websocket-protocol'];
  else headers['sec-websocket-protocol'] = protocols;
  const { remoteAddress } = request.socket;
  const before = request.headers['x-forwarded-for'];
  const chain = [before, remoteAddress && unmappedIp(remoteAddress)]
    .filter((one) => one !== undefined)
    .join(', ');
  if (chain !== '') headers['x-forwarded-for'] = chain;
  headers['x-forwarded-uri'] = path;
  headers['x-forwarded-proto'] = 'https';
  if (request.headers.host !== undefined) headers['x-forwarded-host'] = request.headers.host;
  // A body of unknown length stays chunked, also with methods that rarely have a body.
  if (request.headers['transfer-encoding'] !== undefined) headers['transfer-encoding'] = 'chunked';
  return headers;
}

/** The response headers for the client; redirects within the container's site stay below `base`. */
export function responseHeaders(answer: IncomingMessage, base: string): OutgoingHttpHeaders {
  const headers = endToEnd(answer.headers);
  const { location } = answer.headers;
  if (location?.startsWith('/') && !location.startsWith('//'))
    headers['location'] = base + location;
  return headers;
}

function endToEnd(given: IncomingHttpHeaders): OutgoingHttpHeaders {
  const headers: OutgoingHttpHeaders = { ...given };
  const named = (given.connection ?? '').split(',').map((one) => one.trim().toLowerCase());
  for (const name of [...HOP_BY_HOP, ...named]) delete headers[name];
  return headers;
}

/** Both sides have upgraded: copies bytes both ways until both have ended or one side breaks. */
export async function joinUpgraded(
  exchange: Exchange,
  answer: IncomingMessage,
  server: { readonly socket: Duplex; readonly head: Buffer },
): Promise<void> {
  const lines: string[] = [];
  for (let at = 0; at + 1 < answer.rawHeaders.length; at += 2) {
    lines.push(`${answer.rawHeaders[at]}: ${answer.rawHeaders[at + 1]}`);
  }
  const client = takeConnection(exchange, lines);
  const { socket, head } = server;
  if (head.length > 0) client.write(head);
  const early = exchange.upgrade?.head;
  if (early !== undefined && early.length > 0) socket.write(early);
  await Promise.all([copy(client, socket), copy(socket, client)]);
}

/** Passes on the bytes and the end of `from`; resolves when it has closed. */
function copy(from: Duplex & Partial<Pick<Socket, 'setTimeout'>>, to: Duplex): Promise<void> {
  return new Promise((resolve) => {
    const onClose = () => {
      // After a clean close, `to` still has bytes to write, and then closes by itself.
      if (!from.readableEnded || !from.writableFinished) to.destroy();
      resolve();
    };
    if (from.destroyed) return onClose();
    from.allowHalfOpen = true;
    from.on('error', () => undefined).once('close', onClose);
    // Nothing shows that a peer which has ended its half has gone, unless it is sent something.
    from.once('end', () => from.setTimeout?.(READER_PATIENCE_MS, () => from.destroy()));
    from.pipe(to);
  });
}
