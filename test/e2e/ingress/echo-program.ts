/**
 * Runs in pods, with only Node's own modules: a backend for each name on the command line. The nth
 * has the ports 8000 + 10 n and up: HTTP/1.1 with WebSocket, h2c with gRPC, HTTPS (TLS_CRT, TLS_KEY),
 * TCP, UDP. HTTP answers with an `Echo`; TCP and UDP with `<name>:<data>`. The query may ask for
 * `status=N`, `delay=MS`, `header=Name:value`, and `fail=N&id=X`: status 503, or that of `code`, for
 * the first N requests of X. A path that ends in /events is an endless event stream; one that ends
 * in /seen lists the URLs that the backend has received. SIGTERM lets open requests finish.
 */

import { createHash } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import * as http2 from 'node:http2';
import { createServer as createTcpServer } from 'node:net';
import { hostname } from 'node:os';
import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { TLSSocket } from 'node:tls';

export type Echo = {
  readonly backend: string;
  readonly pod: string;
  readonly method: string;
  readonly url: string;
  readonly host: string;
  /** `1.1` or `2.0`. */
  readonly version: string;
  /** Repeated ones are joined by commas. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  /** Names and values in turn, as they arrived. */
  readonly rawHeaders: readonly string[];
  readonly bodyBytes: number;
  /** Present with TLS; empty without SNI. */
  readonly serverName?: string;
  /** The common name of the client's certificate, if TLS_CA has signed it. */
  readonly client?: string;
};

const SEEN_MAX = 2000;
const WEBSOCKET_GUID = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11';
const tries = new Map<string, number>();

function handlerOf(backend: string) {
  const seen: string[] = [];
  return async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const { method = '', url = '', headers, rawHeaders, httpVersion: version } = request;
    const [path = '', search] = url.split(/\?(.*)/s);
    const query = new URLSearchParams(search);
    if (seen.push(url) > SEEN_MAX) seen.shift();
    let bodyBytes = 0;
    for await (const chunk of request) bodyBytes += chunk.length;
    if (path.endsWith('/seen')) return void response.end(JSON.stringify(seen));
    if (path.endsWith('/events')) return streamEvents(response);
    if (query.has('delay')) await sleep(Number(query.get('delay')));
    for (const header of query.getAll('header')) {
      const [name = '', value = ''] = header.split(/:(.*)/);
      response.appendHeader(name, value);
    }
    response.statusCode = statusOf(query);
    const socket = request.socket as TLSSocket;
    const tls = socket.encrypted && {
      serverName: socket.servername || '',
      ...(socket.authorized && { client: socket.getPeerCertificate().subject.CN }),
    };
    const host = String(headers[':authority'] ?? headers.host);
    const echo = { backend, pod: hostname(), method, url, host, version, headers, bodyBytes };
    const body = Buffer.from(JSON.stringify({ ...echo, rawHeaders, ...tls }));
    const isGrpc = headers['content-type']?.startsWith('application/grpc');
    response.setHeader('content-type', isGrpc ? 'application/grpc' : 'application/json');
    if (isGrpc) response.addTrailers({ 'grpc-status': '0' });
    const frame = Buffer.from([0, 0, 0, body.length >> 8, body.length & 0xff]);
    response.end(isGrpc ? Buffer.concat([frame, body]) : body);
  };
}

function statusOf(query: URLSearchParams): number {
  const id = query.get('id');
  if (id !== null) {
    tries.set(id, (tries.get(id) ?? 0) + 1);
    if ((tries.get(id) ?? 0) <= Number(query.get('fail'))) return Number(query.get('code') ?? 503);
  }
  return Number(query.get('status') ?? 200);
}

function streamEvents(response: ServerResponse): void {
  response.setHeader('content-type', 'text/event-stream');
  let count = 0;
  const timer = setInterval(() => response.write(`data: ${++count}\n\n`), 100);
  response.once('close', () => clearInterval(timer));
}

/** Echoes frames of up to 125 bytes. */
function acceptWebSocket({ headers }: IncomingMessage, socket: Duplex): void {
  const key = `${headers['sec-websocket-key']}${WEBSOCKET_GUID}`;
  const accept = createHash('sha1').update(key).digest('base64');
  socket.write(
    `HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: ${accept}\r\n\r\n`,
  );
  socket.on('error', () => {});
  socket.on('data', (frame: Buffer) => {
    const payload = frame.subarray(6).map((byte, at) => byte ^ frame.readUInt8(2 + (at % 4)));
    socket.write(Buffer.concat([Buffer.from([frame.readUInt8(0), payload.length]), payload]));
  });
}

function serve(backend: string, port: number) {
  const handle = handlerOf(backend);
  const handler = (request: unknown, response: unknown) =>
    handle(request as IncomingMessage, response as ServerResponse).catch(() => {});
  const { TLS_CRT: cert, TLS_KEY: key, TLS_CA: ca } = process.env;
  const web = createServer({ maxHeaderSize: 2 ** 17 }, handler).on('upgrade', acceptWebSocket);
  http2.createServer(handler).listen(port + 1);
  if (cert && key)
    http2
      .createSecureServer(
        { cert, key, ca, requestCert: true, rejectUnauthorized: false, allowHTTP1: true },
        handler,
      )
      .listen(port + 2);
  createTcpServer((socket) => {
    socket.on('data', (data) => socket.write(`${backend}:${data}`)).on('error', () => {});
  }).listen(port + 3);
  const udp = createSocket('udp6');
  udp.on('message', (data, from) => udp.send(`${backend}:${data}`, from.port, from.address));
  udp.bind(port + 4);
  return web.listen(port);
}

const servers = process.argv.slice(2).map((backend, index) => serve(backend, 8000 + 10 * index));
process.once('SIGTERM', async () => {
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  process.exit();
});
