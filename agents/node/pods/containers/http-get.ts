/** One HTTP request to a pod, for probes and hooks. Certificates are not verified, as upstream. */

import type { IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { joinHostPort } from '../../../../src/lib/ip.ts';
import { http } from '../../../../src/lib/node-http.ts';
import type { HTTPGetAction } from '../../../common/kinds.ts';

export type HttpTarget = {
  readonly host: string;
  readonly port: number;
  readonly path: string;
  readonly scheme: 'HTTP' | 'HTTPS';
  readonly headers: readonly { readonly name: string; readonly value: string }[];
};

export type HttpResult =
  | {
      readonly kind: 'answered';
      readonly status: number;
      readonly body: string;
      readonly location?: string;
    }
  | { readonly kind: 'failed'; readonly message: string };

/** Part of the error message when an HTTPS request is answered in plain HTTP. The text is Go's. */
export const SPEAKS_HTTP = 'http: server gave HTTP response to HTTPS client';
/** Part of the error message when a plain HTTP request reaches a server that expects TLS. */
export const SPEAKS_TLS = 'the server expects HTTPS';

/** The first byte of a TLS record with an alert. */
const TLS_ALERT = 0x15;
/** The response body is truncated here. */
const BODY_BYTES_MAX = 10 * 1024;

/** The target of an httpGet action, with defaults applied. */
export function httpTarget(
  action: HTTPGetAction,
  how: { readonly podIP: string; readonly port: number },
): HttpTarget {
  const path = action.path || '/';
  return {
    host: action.host || how.podIP,
    port: how.port,
    path: path.startsWith('/') ? path : `/${path}`,
    scheme: action.scheme === 'HTTPS' ? 'HTTPS' : 'HTTP',
    headers: action.httpHeaders ?? [],
  };
}

/** The URL as messages show it. */
export function urlOf({ scheme, host, port, path }: HttpTarget): string {
  return `${scheme.toLowerCase()}://${joinHostPort(host, port)}${path}`;
}

/** Sends a GET; every failure is a value. */
export function httpGet(
  target: HttpTarget,
  how: { readonly userAgent: string; readonly signal: AbortSignal },
): Promise<HttpResult> {
  const { host, port, scheme } = target;
  const path = target.path.replace(/[^!-~]+/g, (text) => encodeURI(text.toWellFormed()));
  const headers: Record<string, string | string[]> = {
    'user-agent': how.userAgent,
    accept: '*/*',
    connection: 'close',
  };
  for (const { name, value } of target.headers) {
    const key = name.toLowerCase();
    const old = headers[key];
    const custom = old !== undefined && !['user-agent', 'accept', 'connection'].includes(key);
    headers[key] = custom ? [old, value].flat() : value;
  }
  for (const key of ['user-agent', 'accept']) if (headers[key] === '') delete headers[key];
  const options = {
    host,
    port,
    path,
    headers,
    agent: false,
    signal: how.signal,
    // The kubelet's client accepts header lines that end in a bare LF, as CGI scripts write them.
    // Lenient parsing cannot mix up two responses here, because a connection carries only one.
    insecureHTTPParser: true,
  } as const;
  return new Promise((resolve) => {
    const fail = (error: Error) => resolve({ kind: 'failed', message: failureText(target, error) });
    try {
      const onResponse = (message: IncomingMessage) => {
        read(message).then(resolve, fail);
      };
      const sent =
        scheme === 'HTTPS'
          ? httpsRequest({ ...options, rejectUnauthorized: false }, onResponse)
          : http.request(options, onResponse);
      sent.on('error', fail);
      sent.end();
    } catch (error) {
      fail(error as Error); // A header or path that cannot be sent.
    }
  });
}

async function read(message: IncomingMessage): Promise<HttpResult> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of message) {
    size += (chunk as Buffer).length;
    chunks.push(chunk as Buffer);
    if (size > BODY_BYTES_MAX) break;
  }
  const { location } = message.headers;
  return {
    kind: 'answered',
    status: message.statusCode ?? 0,
    body: Buffer.concat(chunks).subarray(0, BODY_BYTES_MAX).toString('utf8'),
    ...(location === undefined ? {} : { location }),
  };
}

/** Formats connection errors like Go's net/http. */
function failureText(
  target: HttpTarget,
  error: Error & { code?: string; rawPacket?: Buffer },
): string {
  const prefix = `Get "${urlOf(target)}"`;
  const dial = `dial tcp ${joinHostPort(target.host, target.port)}`;
  if (error.rawPacket?.[0] === TLS_ALERT)
    return `${prefix}: malformed HTTP response: ${SPEAKS_TLS}`;
  if (/wrong version number|packet length too long/.test(error.message))
    return `${prefix}: ${SPEAKS_HTTP}`;
  switch (error.code) {
    case 'ECONNREFUSED':
      return `${prefix}: ${dial}: connect: connection refused`;
    case 'EHOSTUNREACH':
      return `${prefix}: ${dial}: connect: no route to host`;
    case 'ENETUNREACH':
      return `${prefix}: ${dial}: connect: network is unreachable`;
    case 'ECONNRESET':
      return `${prefix}: read: connection reset by peer`;
    case 'ABORT_ERR':
      return `${prefix}: context deadline exceeded (Client.Timeout exceeded while awaiting headers)`;
    default:
      return `${prefix}: ${error.message}`;
  }
}
