/**
 * Takes one sample of an HTTP or TCP probe. Each sample opens a new connection, like a new client.
 */

import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { isIP, Socket } from 'node:net';
import { connect as tlsConnect } from 'node:tls';
import { messageOf } from '../../../../lib/errors.ts';
import { tcpSocketIn } from '../../../../lib/linux/network-namespace.ts';
import { http } from '../../../../lib/node-http.ts';
import {
  type Check,
  type HostAndPort,
  parseStatusCodes,
  WRONG_STATUS,
} from '../../kinds/probes.ts';

/** `unmeasured`: the prober itself has failed, which says nothing about the application. */
export type CheckResult =
  | { readonly kind: 'success' | 'unmeasured' }
  | { readonly kind: 'failure'; readonly message: string };

/** Without `netnsPath` the connection comes from the node. */
export type Route = HostAndPort & { readonly netnsPath: string | undefined };

type HttpCheck = Extract<Check, { type: 'http' }>;

/** An answer counts as complete after this much of its body. */
const BODY_BYTES_MAX = 1024 * 1024;
const OWN_FAILURES = ['EMFILE', 'ENFILE', 'ENOBUFS', 'ENOMEM', 'network-failed'];
const WORDS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'connection reset',
  EHOSTUNREACH: 'no route to host',
  ENETUNREACH: 'network is unreachable',
  ENOTFOUND: 'no such host',
};

/** Never rejects. Nothing of a response but its status code gets into the result. */
export async function connectAndCheck(
  check: Exclude<Check, { type: 'exec' }>,
  route: Route,
  signal: AbortSignal,
): Promise<CheckResult> {
  let socket: Socket | undefined;
  try {
    const { address, family } = await lookup(route.host);
    signal.throwIfAborted();
    const { netnsPath, port } = route;
    socket = netnsPath ? tcpSocketIn(netnsPath, family === 6 ? 6 : 4) : new Socket();
    // Errors reach the code that awaits the socket. This listener only ignores later ones.
    socket.on('error', () => undefined);
    await once(socket.connect({ host: address, port }), 'connect', { signal });
    return check.type === 'tcp' ? { kind: 'success' } : await request(check, socket, signal);
  } catch (error) {
    const code = String((error as { code?: unknown }).code);
    if (OWN_FAILURES.includes(code)) return { kind: 'unmeasured' };
    return { kind: 'failure', message: WORDS[code] ?? messageOf(error).trim() };
  } finally {
    socket?.destroy();
  }
}

async function request(
  check: HttpCheck,
  socket: Socket,
  signal: AbortSignal,
): Promise<CheckResult> {
  const url = new URL(check.url);
  const connection = url.protocol === 'https:' ? secure(socket, url) : socket;
  const { method = 'GET', body = '' } = check;
  const sent = http.request({
    createConnection: () => connection,
    method,
    path: url.pathname + url.search,
    headers: { host: url.host, 'user-agent': 'skein-probe', connection: 'close' },
    signal,
  });
  sent.on('error', () => undefined);
  for (const [name, values] of Object.entries(check.headers ?? {})) {
    if (values.length > 0) sent.setHeader(name, values.length === 1 ? values.join() : values);
  }
  if (body !== '') sent.setHeader('content-length', Buffer.byteLength(body));
  const [answer] = (await once(sent.end(body), 'response', { signal })) as [IncomingMessage];
  const [first = 0, last = 0] = parseStatusCodes(check.statusCode) ?? [];
  const { statusCode = 0 } = answer;
  if (statusCode < first || statusCode > last) {
    return { kind: 'failure', message: `${WRONG_STATUS} ${statusCode}, not ${check.statusCode}` };
  }
  let bytes = 0;
  for await (const chunk of answer) {
    bytes += (chunk as Buffer).length;
    if (bytes > BODY_BYTES_MAX) break;
  }
  return { kind: 'success' };
}

/** As with a pod's probes, the certificate is not verified: nodes rarely know its CA. */
function secure(socket: Socket, { hostname }: URL): Socket {
  const isName = isIP(hostname) === 0 && !hostname.startsWith('[');
  const options = { socket, rejectUnauthorized: false, ...(isName && { servername: hostname }) };
  return tlsConnect(options).on('error', () => undefined);
}
