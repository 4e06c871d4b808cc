/**
 * Sessions and port links. Each stands for the credential that it was made from: it has the same
 * user, and never outlives it.
 */

import { randomBytes } from 'node:crypto';
import { decodeJwt } from 'jose';
import type { ConsoleSession, PortLink } from '../../contracts/console-session.ts';
import { TOKEN_LENGTH_MAX } from '../auth/authenticator.ts';
import { badRequest, failure } from '../status.ts';
import type { UserInfo } from '../types.ts';
import { decryptGrant, encryptGrant, type Grant, type Purpose } from './grants.ts';
import { isLoggedOut, recordLogout } from './logouts.ts';
import { type ConsoleComponents, LINKS_PATH, SESSION_TOKEN_PREFIX } from './types.ts';

/** A valid grant and its user. */
export type Login = { readonly grant: Grant; readonly user: UserInfo };

const SESSION_MS = 8 * 3_600_000;
const LINK_MS = 15 * 60_000;

/**
 * Issues and verifies sessions and port links. Holds no state, so any node can verify what another
 * node issued.
 */
export class Sessions {
  readonly #components: ConsoleComponents;

  constructor(components: ConsoleComponents) {
    this.#components = components;
  }

  /** The login of a verified client certificate. */
  ofCertificate(user: UserInfo, notAfterMs: number): Login {
    return { user, grant: this.#newGrant({ user }, notAfterMs) };
  }

  /** The login of a user whom the authenticating proxy has named. */
  ofProxy(user: UserInfo): Login {
    return { user, grant: this.#newGrant({ user, isProxied: true }, Number.POSITIVE_INFINITY) };
  }

  /** The login of a bearer token, if that is valid. A session's token gives the same session again. */
  async ofToken(token: string): Promise<Login | undefined> {
    if (token.startsWith(SESSION_TOKEN_PREFIX)) {
      return this.#verify('session', token.slice(SESSION_TOKEN_PREFIX.length));
    }
    const found = await this.#components.authenticator().authenticateToken(token);
    return found && { user: found.user, grant: this.#newGrant({ token }, expiryOf(token)) };
  }

  /** The user of a session token; undefined if it is not valid. */
  async userOf(token: string): Promise<UserInfo | undefined> {
    const login = await this.ofToken(token);
    return login === undefined || 'isProxied' in login.grant.of ? undefined : login.user;
  }

  /** The session to hand to the browser. Rejects with 400 if the login's token is too long. */
  async issue({ grant, user }: Login): Promise<ConsoleSession> {
    const token =
      SESSION_TOKEN_PREFIX + (await encryptGrant(this.#components.keys, 'session', grant));
    if (token.length > TOKEN_LENGTH_MAX) {
      throw badRequest('the token is too long for a session; use one with fewer claims');
    }
    const { name, groups } = user;
    return { token, user: { name, groups }, expiresAtMs: grant.expiresAtMs };
  }

  /** Ends the session and its links. Rejects while there is no quorum. */
  end({ grant, user }: Login): Promise<void> {
    return recordLogout(this.#components, user.name, grant);
  }

  /** A link to the proxy subresource at `path`. Its requests are authorized like any other. */
  async link({ grant }: Login, path: string): Promise<PortLink> {
    const { clock, keys } = this.#components;
    const expiresAtMs = Math.min(grant.expiresAtMs, clock.nowMs() + LINK_MS);
    const credential = await encryptGrant(keys, 'link', { ...grant, expiresAtMs, path });
    return { path: `${LINKS_PATH}${credential}${path}/`, expiresAtMs };
  }

  /** The user of a link's credential. Rejects with 401 unless it is valid for `path`. */
  async userOfLink(credential: string, path: string): Promise<UserInfo> {
    const login = await this.#verify('link', credential);
    if (login !== undefined && `${path}/`.startsWith(`${login.grant.path}/`)) return login.user;
    const why =
      'this link has expired or is for another port; open the port from the console again';
    throw failure(401, 'Unauthorized', why);
  }

  #newGrant(of: Grant['of'], notAfterMs: number): Grant {
    const startedAtMs = this.#components.clock.nowMs();
    const expiresAtMs = Math.min(startedAtMs + SESSION_MS, notAfterMs);
    return { id: randomBytes(12).toString('base64url'), startedAtMs, expiresAtMs, of };
  }

  async #verify(purpose: Purpose, text: string): Promise<Login | undefined> {
    const { keys, clock, authenticator } = this.#components;
    const grant = await decryptGrant(keys, purpose, text);
    if (grant === undefined || grant.expiresAtMs <= clock.nowMs()) return undefined;
    const { of } = grant;
    const user = 'user' in of ? of.user : (await authenticator().authenticateToken(of.token))?.user;
    if (user === undefined || isLoggedOut(this.#components, user.name, grant)) return undefined;
    return { grant, user };
  }
}

/** The expiry that a JWT states; other tokens have none. */
function expiryOf(token: string): number {
  try {
    return (decodeJwt(token).exp ?? Number.POSITIVE_INFINITY) * 1000;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}
