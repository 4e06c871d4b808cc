/**
 * The node's part in the authorization code flow with PKCE (RFC 7636). It redeems the code for the
 * browser, which then needs no CORS at the provider and connects to nothing but the cluster.
 */

import type { OpenIdStart } from '../../contracts/console-session.ts';
import { messageOf } from '../../lib/errors.ts';
import { discoverProvider, fetchFrom, type OpenIdOptions } from '../access/jwt/provider.ts';
import { tooManyRequests } from '../http/errors.ts';
import { failure } from '../status.ts';

export type OpenIdReturn = {
  readonly code: string;
  readonly verifier: string;
  readonly redirectUri: string;
};

/** Maximum of concurrent requests to the provider. Anybody can trigger one without logging in. */
const REQUESTS_MAX = 8;
/** Providers refuse scopes that they do not know, so only those they list are asked for. */
const SCOPES = ['email', 'profile', 'groups'];

/** Logins at one provider. Its methods reject with 503 if the provider cannot be used. */
export class OpenIdLogin {
  readonly #options: OpenIdOptions;
  #requests = 0;

  constructor(options: OpenIdOptions) {
    this.#options = options;
  }

  /** Where the browser is sent. */
  start(): Promise<OpenIdStart> {
    return this.#withProvider(async (provider) => {
      const known = provider['scopes_supported'];
      const scopes = SCOPES.filter((scope) =>
        Array.isArray(known) ? known.includes(scope) : scope !== 'groups',
      );
      return {
        authorizationEndpoint: endpointOf(provider, 'authorization_endpoint'),
        clientId: this.#options.clientId,
        scope: ['openid', ...scopes].join(' '),
      };
    });
  }

  /** The ID token for a code, not yet verified. */
  redeem({ code, verifier, redirectUri }: OpenIdReturn): Promise<string> {
    const { clientId, authorityPem } = this.#options;
    const form = new URLSearchParams({
      grant_type: 'authorization_code',
      client_id: clientId,
      code,
      code_verifier: verifier,
      redirect_uri: redirectUri,
    });
    return this.#withProvider(async (provider) => {
      const answer = await fetchFrom(endpointOf(provider, 'token_endpoint'), authorityPem, form);
      const { id_token: token } = (await answer.json()) as Record<string, unknown>;
      if (typeof token !== 'string') throw new Error('its answer has no ID token');
      return token;
    });
  }

  async #withProvider<T>(work: (provider: Record<string, unknown>) => Promise<T>): Promise<T> {
    if (this.#requests >= REQUESTS_MAX) throw tooManyRequests();
    this.#requests++;
    try {
      return await work(await discoverProvider(this.#options));
    } catch (error) {
      const remedy = `it needs a public client "${this.#options.clientId}" with PKCE`;
      const why = `the login at the OpenID provider failed: ${messageOf(error)}; ${remedy}`;
      throw failure(503, 'ServiceUnavailable', why);
    } finally {
      this.#requests--;
    }
  }
}

function endpointOf(provider: Record<string, unknown>, name: string): string {
  const url = provider[name];
  if (typeof url === 'string' && url.startsWith('https://')) return url;
  throw new Error(`its ${name} is no https URL`);
}
