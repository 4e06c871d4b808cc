/** Clients outside the cluster: the test's own machine. Each call has a connection of its own. */

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type IncomingHttpHeaders, request as requestHttp1 } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { connect as connectTcp, isIPv6, type Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { connect as connectTls, type PeerCertificate, TLSSocket } from 'node:tls';
import type { KeyPair } from '../../../src/api/auth/pki.ts';
import type { Echo } from './echo-program.ts';

export type Call = {
  /** Default GET; POST for gRPC. */
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string | string[]>>;
  /** A stream is sent without Content-Length. */
  readonly body?: string | Buffer | Readable;
  /** Default http1. */
  readonly protocol?: 'http1' | 'h2' | 'grpc';
  /** Verifies the server's certificate against this PEM. Default: any is accepted. */
  readonly ca?: string;
  /** Shown to a server that asks for a certificate. */
  readonly identity?: KeyPair;
  /** Default: the URL's host. */
  readonly serverName?: string;
  /** Default 10 s. */
  readonly timeoutMs?: number;
};

export type Answer = {
  readonly status: number;
  /** With the trailers. */
  readonly headers: IncomingHttpHeaders;
  /** Names and values in turn, as they arrived. */
  readonly rawHeaders: readonly string[];
  readonly text: string;
  /** Present if an echo server answered. */
  readonly echo: Echo | undefined;
  readonly certificate: PeerCertificate | undefined;
};

type Received = Pick<Answer, 'status' | 'headers' | 'rawHeaders'> & { readonly body: Buffer };

const TIMEOUT_MS = 10_000;
const GRPC_HEADERS = { 'content-type': 'application/grpc', te: 'trailers' };
const GRPC_PREFIX_BYTES = 5;

/** Sends the request for `url` to the address `ip`. The path is sent as it is written. */
export async function ask(ip: string, url: string, call: Call = {}): Promise<Answer> {
  const path = url.replace(/^\w+:\/\/[^/]*/, '') || '/';
  const { host } = new URL(url);
  const socket = await connect(ip, url, call);
  try {
    const certificate = socket instanceof TLSSocket ? socket.getPeerCertificate() : undefined;
    const send = (call.protocol ?? 'http1') === 'http1' ? sendHttp1 : sendHttp2;
    const { body, ...received } = await send(socket, { host, path }, call);
    const text = body.subarray(call.protocol === 'grpc' ? GRPC_PREFIX_BYTES : 0).toString();
    const echo = text.startsWith('{"backend"') ? JSON.parse(text) : undefined;
    return { ...received, text, echo, certificate };
  } finally {
    socket.destroy();
  }
}

/** Connects to `ip` at the URL's port, with TLS unless its scheme is http, ws or tcp. */
export async function connect(ip: string, url: string, call: Call = {}): Promise<Socket> {
  const { protocol: scheme, hostname, port } = new URL(url);
  const isPlain = ['http:', 'ws:', 'tcp:'].includes(scheme);
  const { ca, serverName = hostname, protocol = 'http1', timeoutMs = TIMEOUT_MS } = call;
  const place = { host: ip, port: Number(port || (isPlain ? 80 : 443)) };
  const ALPNProtocols = [protocol === 'http1' ? 'http/1.1' : 'h2'];
  const trust = ca === undefined ? { rejectUnauthorized: false } : { ca };
  const identity = call.identity && {
    cert: call.identity.certificatePem,
    key: call.identity.keyPem,
  };
  const socket = isPlain
    ? connectTcp(place)
    : connectTls({ ...place, ...trust, ...identity, ALPNProtocols, servername: serverName });
  const timer = setTimeout(() => socket.destroy(new Error(`${url}: no answer`)), timeoutMs);
  socket.once('close', () => clearTimeout(timer));
  await once(socket, isPlain ? 'connect' : 'secureConnect');
  return socket;
}

/** Sends a text over `tcp://name:port` or `tls://name:port`, and returns the first answer. */
export async function askStream(ip: string, url: string, call: Call = {}): Promise<string> {
  const socket = await connect(ip, url, call);
  socket.write('hello');
  for await (const data of socket) return String(data);
  throw new Error(`${url}: closed without an answer`);
}

/** Sends one datagram from a new port, and returns the answer. */
export async function askUdp(ip: string, port: number): Promise<string> {
  await using socket = createSocket(isIPv6(ip) ? 'udp6' : 'udp4');
  socket.send('hello', port, ip);
  const [data] = await once(socket, 'message', { signal: AbortSignal.timeout(2000) });
  return String(data);
}

type Target = { readonly host: string; readonly path: string };

async function sendHttp1(socket: Socket, { host, path }: Target, call: Call): Promise<Received> {
  const { method = 'GET', headers, body } = call;
  const request = requestHttp1({
    createConnection: () => socket,
    method,
    path,
    headers: { host, ...headers },
  });
  if (typeof body === 'object' && 'pipe' in body) body.pipe(request);
  else request.end(body);
  const [response] = await once(request, 'response');
  // A refusal may close the connection before the body is sent.
  request.on('error', () => {});
  const { statusCode: status, rawHeaders } = response;
  return { status, headers: response.headers, rawHeaders, body: await buffer(response) };
}

async function sendHttp2(socket: Socket, { host, path }: Target, call: Call): Promise<Received> {
  const isGrpc = call.protocol === 'grpc';
  const {
    method = isGrpc ? 'POST' : 'GET',
    body = isGrpc ? Buffer.alloc(GRPC_PREFIX_BYTES) : undefined,
  } = call;
  const scheme = socket instanceof TLSSocket ? 'https' : 'http';
  const session = connectHttp2(`${scheme}://${host}`, { createConnection: () => socket });
  session.on('error', () => {});
  const stream = session.request(
    { ':method': method, ':path': path, ...(isGrpc && GRPC_HEADERS), ...call.headers },
    { endStream: body === undefined },
  );
  if (typeof body === 'object' && 'pipe' in body) body.pipe(stream);
  else if (body !== undefined) stream.end(body);
  const trailers = {};
  stream.once('trailers', (fields) => Object.assign(trailers, fields));
  const [headers, _flags, rawHeaders] = await once(stream, 'response');
  const received = await buffer(stream);
  return {
    status: headers[':status'],
    headers: { ...headers, ...trailers },
    rawHeaders,
    body: received,
  };
}
