/**
 * The endpoints below /skein/v1/sessions (README.md lists them). They need no permission, since
 * they give nobody more than the credential that was shown.
 */

import type { TLSSocket } from 'node:tls';
import type { ConsoleSession, LoginCode, PortLink } from '../../contracts/console-session.ts';
import { bearerToken } from '../auth/authenticator.ts';
import { asksToImpersonate } from '../auth/impersonation.ts';
import { readBody } from '../http/body.ts';
import { unknownPath } from '../http/errors.ts';
import type { Exchange } from '../http/exchange.ts';
import { describeRefusal, type Refuse } from '../refusal-log.ts';
import { type ApiError, badRequest, failure } from '../status.ts';
import type { HttpRequest } from '../types.ts';
import { CODE_SECONDS, LoginCodes } from './login-codes.ts';
import { OpenIdLogin } from './openid-login.ts';
import { type Login, Sessions } from './sessions.ts';
import { type ConsoleComponents, SESSION_TOKEN_PREFIX, SESSIONS_PATH } from './types.ts';

/** Some of these endpoints read a body before they know the sender. */
const BODY_BYTES_MAX = 8 * 1024;
const PROXY_PATH =
  /^\/api\/v1\/namespaces\/[a-z0-9-]+\/(pods|services)\/[a-z0-9][a-z0-9.:-]*\/proxy$/;

/** Serves the session endpoints of one server. */
export class SessionEndpoints {
  readonly sessions: Sessions;
  readonly #codes: LoginCodes;
  readonly #authenticator: ConsoleComponents['authenticator'];
  readonly #openId: OpenIdLogin | undefined;

  constructor(components: ConsoleComponents) {
    this.sessions = new Sessions(components);
    this.#codes = new LoginCodes(components.clock);
    this.#authenticator = components.authenticator;
    this.#openId = components.openId && new OpenIdLogin(components.openId);
  }

  /** Answers the request; rejects with ApiError. */
  async serve(exchange: Exchange): Promise<void> {
    const answer = await this.#answer(exchange);
    // Do not use `send`, which would pass the body, with its credential, to the audit log.
    const headers = { 'Content-Type': 'application/json', 'Cache-Control': 'no-store' };
    exchange.response.writeHead(200, headers).end(JSON.stringify(answer));
  }

  async #answer(exchange: Exchange): Promise<object> {
    switch (`${exchange.request.method} ${exchange.path.slice(SESSIONS_PATH.length) || '/'}`) {
      case 'POST /':
        return this.sessions.issue(await this.#loginOf(exchange));
      case 'DELETE /':
        await this.sessions.end(await this.#loginOf(exchange));
        return {};
      case 'POST /codes':
        return this.#issueCode(exchange);
      case 'POST /by-code':
        return this.#redeemCode(exchange);
      case 'GET /by-openid':
        return this.#provider().start(this.#refuseOf(exchange));
      case 'POST /by-openid':
        return this.#redeemOpenId(exchange);
      case 'POST /by-openid/errors':
        return this.#logProviderError(exchange);
      case 'POST /links':
        return this.#link(exchange);
      default:
        throw unknownPath();
    }
  }

  async #loginOf({ request, user }: Exchange): Promise<Login> {
    const refused = (why: string) => this.#refused(request, why);
    // Refuse impersonation: the session would stay valid after the permission to impersonate is
    // revoked.
    if (asksToImpersonate(request)) {
      throw badRequest('a session cannot impersonate; log in with a credential of that user');
    }
    const token = bearerToken(request);
    const isProxied = this.#authenticator().proxy?.userOf(request) !== undefined;
    const isKnown = user.groups.includes('system:authenticated');
    // The request has the proxy's certificate, and may have a token that is meant for the proxy.
    if (isProxied && !token?.startsWith(SESSION_TOKEN_PREFIX)) {
      if (isKnown) return this.sessions.ofProxy(user);
      throw refused('the authenticating proxy does not know the user');
    }
    if (token !== undefined) {
      const login = await this.sessions.ofToken(token, this.#refuseOf({ request }));
      if (login === undefined) throw failure(401, 'Unauthorized', 'the token is not valid');
      if (!('isProxied' in login.grant.of)) return login;
      if (!isProxied || !isKnown || user.name !== login.user.name) {
        throw refused('this session works only through the authenticating proxy, for its own user');
      }
      // The user's groups may have changed since the login.
      return { user, grant: { ...login.grant, of: { user, isProxied } } };
    }
    const certificate = (request.socket as TLSSocket).getPeerX509Certificate();
    if (certificate === undefined || !isKnown) {
      throw refused('neither a token nor a client certificate of this cluster was shown');
    }
    return this.sessions.ofCertificate(user, Date.parse(certificate.validTo));
  }

  async #issueCode(exchange: Exchange): Promise<LoginCode> {
    const session = await this.sessions.issue(await this.#loginOf(exchange));
    const serving = (exchange.request.socket as TLSSocket).getX509Certificate();
    return {
      code: this.#codes.issue(session),
      user: session.user.name,
      validSeconds: CODE_SECONDS,
      fingerprint: serving?.fingerprint256 ?? '',
    };
  }

  async #redeemCode(exchange: Exchange): Promise<ConsoleSession> {
    const { code } = await textFields(exchange, ['code']);
    const session = this.#codes.redeem(code);
    if (session === undefined) {
      const why = 'this link was used, has expired, or is for another node; run skein ui again';
      throw this.#refused(exchange.request, why);
    }
    exchange.annotate?.('skein.io/session-user', session.user.name);
    return session;
  }

  async #redeemOpenId(exchange: Exchange): Promise<ConsoleSession> {
    const returned = await textFields(exchange, ['code', 'verifier', 'redirectUri']);
    const uri = URL.parse(returned.redirectUri);
    // If the node adds the client's secret, it redeems only codes that were meant for a console.
    const isOfConsole = uri?.protocol === 'https:' && uri.pathname === '/ui/';
    if (uri === null || (this.#provider().hasSecret && !isOfConsole)) {
      throw badRequest('redirectUri: expected https://<address>/ui/');
    }
    const token = await this.#provider().redeem(returned, this.#refuseOf(exchange));
    // The sender has logged in at the provider, and may therefore know the reason.
    let why = '';
    const login = await this.sessions.ofToken(token, (refusal) => {
      why = describeRefusal(refusal);
      return this.#authenticator().refuse(exchange.request, refusal);
    });
    if (login === undefined) {
      throw failure(401, 'Unauthorized', `this node refuses the provider's ID token: ${why}`);
    }
    exchange.annotate?.('skein.io/session-user', login.user.name);
    return this.sessions.issue(login);
  }

  /** Logs the error with which the provider has sent a browser back. Only the browser sees it. */
  async #logProviderError(exchange: Exchange): Promise<object> {
    this.#provider();
    const { reason } = await textFields(exchange, ['reason']);
    const problem = 'a browser reports that the OpenID provider has refused its login';
    this.#refuseOf(exchange)({ problem, detail: reason });
    return {};
  }

  async #link(exchange: Exchange): Promise<PortLink> {
    const login = await this.#loginOf(exchange);
    const { path } = await textFields(exchange, ['path']);
    if (PROXY_PATH.test(path)) return this.sessions.link(login, path);
    throw badRequest('path: expected /api/v1/namespaces/<name>/<pods or services>/<name>/proxy');
  }

  #refuseOf({ request }: Pick<Exchange, 'request'>): Refuse {
    return (refusal) => this.#authenticator().refuse(request, refusal);
  }

  /** Logs a refusal whose reason the sender may know, and returns the 401 for it. */
  #refused(request: HttpRequest, why: string): ApiError {
    this.#authenticator().refuse(request, { problem: `a login at the console: ${why}` });
    return failure(401, 'Unauthorized', why);
  }

  #provider(): OpenIdLogin {
    if (this.#openId !== undefined) return this.#openId;
    throw failure(404, 'NotFound', 'this node has no OpenID provider; set --oidc-issuer-url');
  }
}

/** The named fields of a small JSON body. Rejects with 400 unless each is a text. */
async function textFields<Name extends string>(
  { request }: Exchange,
  names: readonly Name[],
): Promise<Record<Name, string>> {
  const expected = badRequest(
    `expected a JSON object with ${names.join(', ')}, and a Content-Length of at most ${BODY_BYTES_MAX}`,
  );
  if (!(Number(request.headers['content-length']) <= BODY_BYTES_MAX)) throw expected;
  const text = (await readBody(request)).toString();
  try {
    const body = JSON.parse(text) as Record<Name, string>;
    if (names.every((name) => typeof body[name] === 'string')) return body;
  } catch {
    // The parser's message would quote the body, which may hold a code.
  }
  throw expected;
}
