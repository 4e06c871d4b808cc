/** Reads one repository of a registry (OCI distribution): TLS, Basic and Bearer authentication, redirects. */

import type { Agent, IncomingMessage, OutgoingHttpHeaders } from 'node:http';
import https from 'node:https';
import { setImmediate } from 'node:timers/promises';
import { createSecureContext, getCACertificates, type SecureContext } from 'node:tls';
import { readTextFile } from '../../../../../src/lib/decode-text.ts';
import { messageOf, SkeinError } from '../../../../../src/lib/errors.ts';
import { http } from '../../../../../src/lib/node-http.ts';
import { VERSION } from '../../../../../src/lib/version.ts';
import type { RegistryAuth } from '../../ports.ts';
import type { Endpoint } from './endpoints.ts';
import type { RegistryTls } from './registries-file.ts';

export type RegistryRequest = {
  readonly method: string;
  readonly headers: OutgoingHttpHeaders;
  readonly body?: string;
  readonly signal: AbortSignal;
};

const REDIRECTS_MAX = 10;
const TOKEN_CHARS_MAX = 1024 * 1024;
/** A mirror that is switched off must not hold up the next endpoint for long. */
const CONNECT_MS = 10_000;

/** A TLS context with the machine's CAs and the files of `tls`. Rejects with config-invalid. */
export async function secureContextOf(tls: RegistryTls | undefined): Promise<SecureContext> {
  // Reading the system CAs and building the context each block for tens of milliseconds, so they
  // run in separate turns of the event loop.
  const system = new Set(getCACertificates('system'));
  await setImmediate();
  try {
    const paths = [tls?.caFile, tls?.certFile, tls?.keyFile];
    const [ca, cert, key] = await Promise.all(
      paths.map((path) => (path ? readTextFile(path) : undefined)),
    );
    if (ca?.includes('-----BEGIN') === false)
      throw new Error(`${tls?.caFile} is not in PEM format`);
    const authorities = [...system, ...(ca ? [ca] : [])];
    return createSecureContext({ ca: authorities, cert, key, allowPartialTrustChain: true });
  } catch (cause) {
    throw new SkeinError('config-invalid', `the files of tls are unusable: ${messageOf(cause)}`, {
      cause,
    });
  }
}

/** A registry's token service answered without a token. */
export class TokenError extends SkeinError {
  readonly status: number | undefined;

  constructor(response: IncomingMessage) {
    super('remote-failed', `its token service gave no token: ${statusOf(response)}`);
    this.status = response.statusCode;
  }
}

export class EndpointClient {
  readonly #endpoint: Endpoint;
  readonly #auth: RegistryAuth | undefined;
  readonly #plain = new http.Agent({ keepAlive: true, proxyEnv: process.env });
  #secure: Promise<Agent> | undefined;
  #authorization: string | undefined;

  constructor(endpoint: Endpoint, auth: RegistryAuth | undefined) {
    this.#endpoint = endpoint;
    this.#auth = auth;
  }

  /** Requests `manifests/<reference>` or `blobs/<digest>`; any status resolves. The caller reads the body. */
  async request(path: string, request: RegistryRequest): Promise<IncomingMessage> {
    const { url: base, repository, mirrorOf } = this.#endpoint;
    let url = new URL(`${base.href}/${repository}/${path}`);
    // containerd's convention, by which one mirror serves several registries.
    if (mirrorOf !== undefined) url.searchParams.set('ns', mirrorOf);
    let mayAuthenticate = true;
    for (let hops = 0; hops <= REDIRECTS_MAX; hops++) {
      // Blobs are often redirected to object storage, which must not see the credentials.
      const isRegistry = url.origin === base.origin;
      const authorization = isRegistry && this.#authorization;
      const headers = { ...request.headers, ...(authorization && { authorization }) };
      const response = await this.#send(url, { ...request, headers });
      const { location, 'www-authenticate': challenge } = response.headers;
      const { statusCode = 0 } = response;
      if (statusCode === 401 && challenge && isRegistry && mayAuthenticate) {
        response.resume();
        mayAuthenticate = false;
        this.#authorization = await this.#authenticate(challenge, request.signal);
      } else if (statusCode >= 300 && statusCode < 400 && location) {
        response.resume();
        url = new URL(location, url);
      } else return response;
    }
    throw new SkeinError('remote-failed', `more than ${REDIRECTS_MAX} redirects`);
  }

  /** Ends all connections. */
  async close(): Promise<void> {
    this.#plain.destroy();
    (await this.#secure?.catch(() => undefined))?.destroy();
  }

  /** The Authorization header that answers a challenge. */
  async #authenticate(challenge: string, signal: AbortSignal): Promise<string | undefined> {
    const { username = '', password, identitytoken } = this.#auth ?? {};
    const basic = password && `Basic ${Buffer.from(`${username}:${password}`).toString('base64')}`;
    const bearer = /(?:^|,)\s*Bearer\s(.*)/i.exec(challenge)?.[1];
    if (bearer === undefined) return basic;
    const parameter = (name: string) => new RegExp(`\\b${name}="?([^",]*)`, 'i').exec(bearer)?.[1];
    const realm = new URL(parameter('realm') ?? '', this.#endpoint.url);
    if (this.#auth && this.#endpoint.url.protocol === 'https:' && realm.protocol !== 'https:') {
      throw new SkeinError('remote-failed', `its token service ${realm.origin} lacks TLS`);
    }
    const query = {
      service: parameter('service') ?? '',
      scope: parameter('scope') ?? `repository:${this.#endpoint.repository}:pull`,
    };
    if (identitytoken) {
      const grant = {
        grant_type: 'refresh_token',
        refresh_token: identitytoken,
        client_id: 'skein',
      };
      const body = new URLSearchParams({ ...query, ...grant }).toString();
      const headers = { 'content-type': 'application/x-www-form-urlencoded' };
      return bearerOf(await this.#send(realm, { method: 'POST', headers, body, signal }));
    }
    for (const [name, value] of Object.entries(query)) realm.searchParams.set(name, value);
    const headers = basic ? { authorization: basic } : {};
    return bearerOf(await this.#send(realm, { method: 'GET', headers, signal }));
  }

  async #send(url: URL, { body, ...options }: RegistryRequest): Promise<IncomingMessage> {
    const isSecure = url.protocol === 'https:';
    if (isSecure) this.#secure ??= this.#secureAgent();
    const agent = isSecure ? await this.#secure : this.#plain;
    return new Promise((resolve, reject) => {
      const request = (isSecure ? https : http).request(
        url,
        { ...options, agent, timeout: CONNECT_MS },
        resolve,
      );
      request.on('timeout', () => {
        if (!request.socket?.connecting) return;
        request.destroy(
          new SkeinError('deadline-exceeded', `no connection within ${CONNECT_MS / 1000} s`),
        );
      });
      request.on('error', reject).setHeader('user-agent', `skein/${VERSION}`).end(body);
    });
  }

  async #secureAgent(): Promise<Agent> {
    const { tls } = this.#endpoint;
    return new https.Agent({
      keepAlive: true,
      proxyEnv: process.env,
      secureContext: await secureContextOf(tls),
      rejectUnauthorized: !tls?.insecureSkipVerify,
    });
  }
}

/** The status line for messages, without any text of the server. */
export function statusOf({ statusCode = 0 }: IncomingMessage): string {
  return `${statusCode} ${http.STATUS_CODES[statusCode] ?? ''}`;
}

async function bearerOf(response: IncomingMessage): Promise<string> {
  let text = '';
  for await (const chunk of response) {
    text += String(chunk);
    if (text.length > TOKEN_CHARS_MAX) break;
  }
  try {
    const { token, access_token: accessToken } = JSON.parse(text) as Record<string, unknown>;
    if (token || accessToken) return `Bearer ${token || accessToken}`;
  } catch {
    // Ignored: the JSON parser's message would quote the body, which may hold a token.
  }
  throw new TokenError(response);
}
