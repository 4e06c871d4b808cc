/** An OpenID provider on loopback that logs everybody in as ann, and insists on PKCE. */

import { createHash, randomUUID } from 'node:crypto';
import { createServer } from 'node:https';
import { text } from 'node:stream/consumers';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import type { Test } from 'tap';
import type { OpenIdFlags } from '../../../src/api/access/jwt/authentication-config.ts';
import { createAuthority, issueServing } from '../../../src/api/auth/pki.ts';
import { listen } from '../../api/proxy/fake-pod.ts';

/** Starts the provider; resolves to a node's settings for it. */
export async function startProvider(t: Test): Promise<OpenIdFlags> {
  const authority = await createAuthority();
  const { certificatePem, keyPem } = await issueServing(authority, {
    nodeName: 'id',
    addresses: [],
  });
  const { privateKey, publicKey } = await generateKeyPair('ES256');
  const asked = new Map<string, URLSearchParams>();

  async function redeem(form: URLSearchParams): Promise<object | undefined> {
    const query = asked.get(form.get('code') ?? '');
    const hash = createHash('sha256').update(form.get('code_verifier') ?? '');
    const fits =
      query?.get('code_challenge') === hash.digest('base64url') &&
      ['client_id', 'redirect_uri'].every((name) => query.get(name) === form.get(name));
    if (!fits) return undefined;
    const token = new SignJWT({ sub: 'ann', iss: issuer, aud: 'skein' });
    token.setProtectedHeader({ alg: 'ES256' }).setExpirationTime('1h');
    return { id_token: await token.sign(privateKey) };
  }

  const server = createServer({ cert: certificatePem, key: keyPem }, async (request, response) => {
    const { pathname, searchParams: query } = new URL(request.url ?? '', issuer);
    if (pathname === '/authorize') {
      const code = randomUUID();
      asked.set(code, query);
      const location = `${query.get('redirect_uri')}?code=${code}&state=${query.get('state')}`;
      return void response.writeHead(302, { location }).end();
    }
    const answer =
      pathname === '/token'
        ? await redeem(new URLSearchParams(await text(request)))
        : pathname === '/keys'
          ? { keys: [await exportJWK(publicKey)] }
          : metadata;
    response.writeHead(answer === undefined ? 400 : 200).end(JSON.stringify(answer));
  });
  const issuer = `https://127.0.0.1:${await listen(t, server)}`;
  const metadata = {
    issuer,
    jwks_uri: `${issuer}/keys`,
    authorization_endpoint: `${issuer}/authorize`,
    token_endpoint: `${issuer}/token`,
  };
  return {
    issuerUrl: issuer,
    clientId: 'skein',
    authorityPem: authority.certificatePem,
    usernameClaim: 'sub',
    usernamePrefix: 'sso:',
    groupsClaim: '',
    groupsPrefix: '',
  };
}
