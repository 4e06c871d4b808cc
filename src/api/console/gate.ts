/** What the request handler knows of the console. The rest is loaded at its first use. */

import type { ServerResponse } from 'node:http';
import type { TokenLookup } from '../auth/authenticator.ts';
import type { Exchange } from '../http/exchange.ts';
import type { Refuse } from '../refusal-log.ts';
import type { HttpRequest, UserInfo } from '../types.ts';
import type { SessionEndpoints } from './session-endpoints.ts';
import type { StaticSite } from './static-site.ts';
import {
  type ConsoleComponents,
  LINKS_PATH,
  SESSION_TOKEN_PREFIX,
  SESSIONS_PATH,
} from './types.ts';

const PREFLIGHT_SECONDS = 600;
const METHODS = 'GET, HEAD, POST, PUT, PATCH, DELETE';
const EXPOSED_HEADERS = 'Warning, Retry-After, ETag';

/** The console's part in the requests of one server. */
export class ConsoleGate {
  readonly #components: ConsoleComponents;
  #site: Promise<StaticSite> | undefined;
  #endpoints: Promise<SessionEndpoints> | undefined;

  constructor(components: ConsoleComponents) {
    this.#components = components;
  }

  /** Authenticates session tokens. */
  readonly lookup: TokenLookup = (token, refuse) =>
    token.startsWith(SESSION_TOKEN_PREFIX)
      ? this.#load().then(({ sessions }) => sessions.userOf(token, refuse))
      : undefined;

  /**
   * If the URL is a port link, removes the link's prefix from it and returns that. Called first, so
   * that no log sees the credential in it.
   */
  takeLink(request: HttpRequest): string | undefined {
    const { url = '' } = request;
    const end = url.startsWith(LINKS_PATH) ? url.indexOf('/', LINKS_PATH.length) : -1;
    if (end < 0) return undefined;
    request.url = url.slice(end);
    return url.slice(0, end);
  }

  /**
   * Adds the CORS headers. A console page that another node served may read the response, and a
   * sandboxed page may read the responses of its own port link. Cookies and certificates are never
   * allowed. Returns true if the request was a preflight, which has then been answered.
   */
  allowOrigin({ headers, method }: HttpRequest, response: ServerResponse, isLink: boolean) {
    const { origin } = headers;
    if (origin === undefined || headers['sec-fetch-site'] === 'same-origin') return false;
    if (!isLink && !this.#components.servers().some((one) => one.origin === origin)) return false;
    response.setHeader('Access-Control-Allow-Origin', isLink ? '*' : origin);
    response.setHeader('Access-Control-Expose-Headers', EXPOSED_HEADERS);
    if (method !== 'OPTIONS' || headers['access-control-request-method'] === undefined)
      return false;
    response.writeHead(204, {
      'Access-Control-Allow-Methods': METHODS,
      'Access-Control-Allow-Headers': 'Authorization, *',
      'Access-Control-Max-Age': PREFLIGHT_SECONDS,
    });
    response.end();
    return true;
  }

  /** Whether `path` is one of the static files. */
  isStatic(path: string): boolean {
    return path === '/ui' || path.startsWith('/ui/');
  }

  async serveStatic(asked: Pick<Exchange, 'request' | 'response' | 'path'>): Promise<void> {
    this.#site ??= import('./static-site.ts').then(
      ({ StaticSite }) => new StaticSite(this.#components),
    );
    await (await this.#site).serve(asked);
  }

  /** Whether `path` is an endpoint of sessions. They check credentials themselves. */
  isOfSessions(path: string): boolean {
    return path === SESSIONS_PATH || path.startsWith(`${SESSIONS_PATH}/`);
  }

  async serveSessions(exchange: Exchange): Promise<void> {
    await (await this.#load()).serve(exchange);
  }

  /** The user for whom `link` was made. Undefined unless the link is valid for `path`. */
  async userOfLink(link: string, path: string, refuse: Refuse): Promise<UserInfo | undefined> {
    return (await this.#load()).sessions.userOfLink(link.slice(LINKS_PATH.length), path, refuse);
  }

  #load(): Promise<SessionEndpoints> {
    this.#endpoints ??= import('./session-endpoints.ts').then(
      ({ SessionEndpoints }) => new SessionEndpoints(this.#components),
    );
    return this.#endpoints;
  }
}
