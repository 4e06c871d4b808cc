/**
 * Authentication: the headers of an authenticating proxy, a client certificate, then a bearer token,
 * tried with each kind of token in turn.
 * A request without credentials is anonymous; one with invalid credentials is refused, not treated
 * as anonymous, since the mistake would go unnoticed.
 */

import type { TLSSocket } from 'node:tls';
import type { Clock } from '../../lib/clock.ts';
import { unmappedIp } from '../../lib/ip.ts';
import type { Registry } from '../../lib/metrics.ts';
import type { LogRefusal, Refusal, Refuse } from '../refusal-log.ts';
import { failure } from '../status.ts';
import type { HttpRequest, UserInfo } from '../types.ts';
import { browserSite } from './browsers.ts';
import { ClientCertificates } from './client-certificate.ts';
import { LargeTokens } from './large-tokens.ts';
import type { ServiceAccountTokens, VerifiedToken } from './service-account-tokens.ts';
import { statedClaims } from './stated-claims.ts';
import { vouchedOf } from './vouched.ts';

/** Authenticates a request; undefined if it must be refused. Logs the reason of each refusal. */
export interface Authenticator {
  /** Rejects with 403 if a page of another site makes a browser show its certificate. */
  authenticate(request: HttpRequest): Promise<UserInfo | undefined>;
  /**
   * Like `authenticate`, for public paths. A request without credentials is anonymous there, unless
   * the path is for health or version and `isAnonymousAt` returns false for it.
   */
  authenticateAtOpenPath(request: HttpRequest): Promise<UserInfo | undefined>;
  /**
   * The cause of a refusal, if the sender may know it: the client certificate has expired or is not
   * yet valid.
   */
  explainRefusal(request: HttpRequest): string | undefined;
  /** Logs a refusal that the caller has decided, and keeps it for `refusalOf`. */
  refuse(request: HttpRequest, refusal: Refusal): undefined;
  /** Why the request was refused, for the audit log. The sender must not learn it. */
  refusalOf(request: HttpRequest): Refusal | undefined;
  /**
   * The user of a bearer token, and the audiences of `wanted` for which it is valid (TokenReview).
   * The reason of a refusal goes to `refuse`, by default the log. Rejects with 429 if too many
   * large tokens are being checked.
   */
  readonly authenticateToken: TokenVerifier;
  readonly proxy?: AuthenticatingProxy | undefined;
}

/**
 * The user of a valid token, and the audiences of `wanted` that it is for. Default: this API's.
 * Calls `refuse` for a token that is of its own kind and is not valid.
 */
export type TokenVerifier = (
  token: string,
  wanted?: readonly string[],
  refuse?: Refuse,
) => Promise<VerifiedToken | undefined>;

export type AuthenticatingProxy = {
  /** The user that the request's headers name, if it has come with the proxy's certificate. */
  userOf(request: HttpRequest): UserInfo | undefined;
  /** Takes those headers out of `request.headers`, so that they are passed on to nobody. */
  removeHeaders(request: HttpRequest): void;
};

/**
 * Authenticator of one kind of bearer token: the user of a valid one, undefined for all others.
 * Such tokens are valid only for the audiences of this API. Calls `refuse` for a token that is of
 * its own kind and is not valid.
 */
export type TokenLookup = (
  token: string,
  refuse?: Refuse,
) => UserInfo | undefined | Promise<UserInfo | undefined>;

export type AuthenticatorComponents = {
  readonly clock: Clock;
  /** Absent: the lifetimes of client certificates are not measured. */
  readonly metrics?: Registry;
  /** Absent: refusals are not logged. */
  readonly logRefusal?: LogRefusal;
  readonly serviceAccounts: ServiceAccountTokens;
  /** Tried in this order, before service account tokens. Default none. */
  readonly lookups?: readonly TokenLookup[];
  /**
   * Tried in this order, after service account tokens, so that a webhook that is down delays no
   * other kind of token. Default none.
   */
  readonly verifiers?: readonly TokenVerifier[];
  readonly proxy?: AuthenticatingProxy | undefined;
};

export type AuthenticatorOptions = {
  /** CA certificates of clients, PEM; the same array until they change. */
  readonly authorityPems: () => readonly string[];
  /** Whether requests without credentials are served as system:anonymous. Default true. */
  readonly anonymous?: boolean;
  /** Overrides `anonymous` unless it returns undefined, also for health and version. */
  readonly isAnonymousAt?: ((path: string) => boolean | undefined) | undefined;
};

/** The subprotocol in which browsers, which cannot set headers on WebSockets, send a token. */
export const TOKEN_SUBPROTOCOL = 'base64url.bearer.authorization.k8s.io.';
/**
 * As much as kube-apiserver takes in the headers of a request. Longer tokens are refused unread.
 */
export const TOKEN_LENGTH_MAX = 1024 * 1024;
const OVERSIZED = 'the token is larger than 1 MiB; have its issuer put fewer groups into it';
const BUSY = 'too many tokens of more than 64 KiB are being checked at once';
const NOT_BEARER = 'the Authorization header has no bearer token; passwords are not accepted';
const NO_CREDENTIAL = 'the request has no credential, and anonymous requests are turned off';
const FOREIGN_PAGE =
  "a page of another origin cannot use the browser's client certificate; send a token";
/**
 * The public paths for health and version. All other public paths belong to the console's login.
 */
const OF_SERVER = /^\/(healthz|livez|readyz|version)(\/|$)/;
const ANONYMOUS: UserInfo = { name: 'system:anonymous', groups: ['system:unauthenticated'] };

/** The authenticator of the API server. */
export function createAuthenticator(
  components: AuthenticatorComponents,
  options: AuthenticatorOptions,
): Authenticator {
  const { serviceAccounts, lookups = [], verifiers = [], proxy, logRefusal } = components;
  const { authorityPems, anonymous = true, isAnonymousAt } = options;
  const certificates = new ClientCertificates(
    authorityPems,
    components.clock,
    components.metrics?.instruments('apiserver'),
  );

  const all: readonly TokenVerifier[] = [
    ...lookups.map((lookup) => verifierOf(lookup, serviceAccounts.audiences)),
    serviceAccounts.verify,
    ...verifiers,
  ];
  const largeTokens = new LargeTokens();
  const refusals = new WeakMap<HttpRequest, Refusal>();

  function refuse(request: HttpRequest, refusal: Refusal): undefined {
    refusals.set(request, refusal);
    const { remoteAddress } = request.socket;
    logRefusal?.(refusal, remoteAddress && unmappedIp(remoteAddress));
  }

  const authenticateToken: TokenVerifier = async (token, asked = [], onRefusal = logRefusal) => {
    if (token === '') return onRefusal?.({ problem: 'the token is empty' });
    if (token.length > TOKEN_LENGTH_MAX) return onRefusal?.({ problem: OVERSIZED });
    if (largeTokens.hasRoomFor(token)) {
      return largeTokens.run(token, () => askAuthenticators(token, asked, onRefusal));
    }
    onRefusal?.({ problem: BUSY });
    throw failure(429, 'TooManyRequests', BUSY, { retryAfterSeconds: 1 });
  };

  async function askAuthenticators(token: string, asked: readonly string[], onRefusal?: Refuse) {
    const own = serviceAccounts.audiences;
    const wanted = asked.length > 0 ? asked : own;
    // The first reason counts, because the token webhook, which is last, refuses every kind.
    const reasons: Refusal[] = [];
    for (const verify of all) {
      const found = await verify(token, wanted, (reason) => void reasons.push(reason));
      if (found !== undefined) return { ...found, user: withAuthenticated(found.user) };
    }
    const isForApi = wanted.some((audience) => own.includes(audience));
    return onRefusal?.(reasons[0] ?? whyUnknown(token, isForApi));
  }

  function anonymousAt(request: HttpRequest, isOpen: boolean): UserInfo | undefined {
    const [path = ''] = (request.url ?? '').split('?', 1);
    if (isOpen && !OF_SERVER.test(path)) return ANONYMOUS;
    const isAllowed = isAnonymousAt?.(path) ?? (anonymous || isOpen);
    return isAllowed ? ANONYMOUS : refuse(request, { problem: NO_CREDENTIAL });
  }

  async function userOf(request: HttpRequest, isOpen: boolean): Promise<UserInfo | undefined> {
    const vouched = vouchedOf(request);
    if (vouched !== undefined) return vouched.user;
    const named = proxy?.userOf(request);
    proxy?.removeHeaders(request);
    if (named !== undefined) return withAuthenticated(named);
    const verdict = certificates.userOf(request.socket as TLSSocket);
    const site = browserSite(request.headers);
    if (verdict.kind === 'valid' && site === undefined) return verdict.user;
    // A browser presents its certificate without being asked, so a token takes precedence over it.
    const token = bearerToken(request);
    if (token !== undefined) {
      return (await authenticateToken(token, [], (reason) => refuse(request, reason)))?.user;
    }
    if (verdict.kind === 'rejected') return refuse(request, verdict.refusal);
    if (verdict.kind === 'valid') {
      if (site === 'own') return verdict.user;
      if (isOpen) return anonymousAt(request, isOpen);
      refuse(request, { problem: FOREIGN_PAGE });
      throw failure(403, 'Forbidden', FOREIGN_PAGE);
    }
    if (request.headers.authorization === undefined) return anonymousAt(request, isOpen);
    return refuse(request, { problem: NOT_BEARER });
  }

  return {
    authenticate: (request) => userOf(request, false),
    authenticateAtOpenPath: (request) => userOf(request, true),
    explainRefusal: (request) =>
      bearerToken(request) === undefined
        ? certificates.periodFault(request.socket as TLSSocket)
        : undefined,
    refuse,
    refusalOf: (request) => refusals.get(request),
    authenticateToken,
    proxy,
  };
}

/** Confirms the tokens of `lookup` for `own`, the audiences of this API, and for no others. */
export function verifierOf(lookup: TokenLookup, own: readonly string[]): TokenVerifier {
  return async (token, wanted = own, refuse) => {
    const audiences = own.filter((one) => wanted.includes(one));
    const user = audiences.length === 0 ? undefined : await lookup(token, refuse);
    return user && { user, audiences };
  };
}

/** The reason for refusing a token that no authenticator has taken as its own. */
function whyUnknown(token: string, isForApi: boolean): Refusal {
  if (!isForApi) {
    return {
      problem: 'the TokenReview is for other audiences, and the token of no service account',
    };
  }
  const claims = statedClaims(token);
  if (claims !== undefined) {
    const problem =
      "the token's issuer is not in --oidc-issuer-url, --authentication-config or --service-account-issuer";
    return { problem, detail: claims.iss };
  }
  // The JSON of every JWT's header begins with `{"`, which is `eyJ` in base64.
  if (token.startsWith('eyJ')) return { problem: 'the token is a malformed or incomplete JWT' };
  return { problem: 'the token is no JWT, and is not in --token-auth-file' };
}

/** The token in the Authorization header, or in the subprotocols of a WebSocket. */
export function bearerToken(request: HttpRequest): string | undefined {
  const header = request.headers.authorization;
  if (header !== undefined) {
    return header.slice(0, 7).toLowerCase() === 'bearer ' ? header.slice(7).trim() : undefined;
  }
  const protocols = request.headers['sec-websocket-protocol'];
  const encoded = protocols
    ?.split(',')
    .map((protocol) => protocol.trim())
    .find((protocol) => protocol.startsWith(TOKEN_SUBPROTOCOL));
  if (encoded === undefined) return undefined;
  return Buffer.from(encoded.slice(TOKEN_SUBPROTOCOL.length), 'base64url').toString();
}

/**
 * Adds the group `system:authenticated`, unless a proxy or webhook has reported the user as
 * anonymous or unauthenticated.
 */
function withAuthenticated(user: UserInfo): UserInfo {
  if (user.groups.includes('system:unauthenticated')) return user;
  if (user.name === ANONYMOUS.name)
    return { ...user, groups: [...user.groups, ...ANONYMOUS.groups] };
  if (user.groups.includes('system:authenticated')) return user;
  return { ...user, groups: [...user.groups, 'system:authenticated'] };
}
