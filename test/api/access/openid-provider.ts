/** An OpenID provider on loopback, with keys and a certificate of its own. */

import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import type { Test } from 'tap';
import {
  issuerOfFlags,
  type OpenIdFlags,
} from '../../../src/api/access/jwt/authentication-config.ts';
import { JwtIssuers } from '../../../src/api/access/jwt/issuers.ts';
import { createAuthority, issueServing } from '../../../src/api/auth/pki.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { holdPort } from '../../support/free-port.ts';

/** Authenticates tokens as a node with these --oidc flags does. */
export function lookupOfFlags(flags: OpenIdFlags) {
  const issuers = new JwtIssuers({ clock: systemClock, log: silentLogger }, 'flags');
  issuers.configure([issuerOfFlags(flags)]);
  return (token: string) => issuers.userOf(token);
}

/** Starts a provider that ends with the test. It has its discovery document at every path. */
export async function startProvider(t: Test) {
  const authority = await createAuthority();
  const serving = await issueServing(authority, { nodeName: 'id', addresses: [] });
  let { privateKey, jwk } = await newKey();
  let published = [jwk];
  /** Signs with a new key under the same ID. */
  async function rotate({ keepsOld = false } = {}) {
    ({ privateKey, jwk } = await newKey());
    published = [...(keepsOld ? published : []), jwk];
  }
  const asked: string[] = [];
  let issuer = '';
  const server = createServer(
    { cert: serving.certificatePem, key: serving.keyPem },
    ({ url = '' }, response) => {
      asked.push(url);
      const keys = url === '/keys';
      response.end(
        JSON.stringify(keys ? { keys: published } : { issuer, jwks_uri: `${issuer}/keys` }),
      );
    },
  );
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => server.close());
  const { port } = server.address() as AddressInfo;
  issuer = `https://127.0.0.1:${port}`;
  const sign = (claims: Record<string, unknown>, audience = 'skein', life = '1h') =>
    new SignJWT({ sub: 'ann', ...claims })
      .setProtectedHeader({ alg: 'ES256', kid: 'k1' })
      .setIssuer(issuer)
      .setAudience(audience)
      .setExpirationTime(life)
      .sign(privateKey);
  const lookup = (options: Partial<OpenIdFlags> = {}) =>
    lookupOfFlags({
      issuerUrl: issuer,
      clientId: 'skein',
      usernameClaim: 'sub',
      usernamePrefix: '',
      groupsClaim: 'groups',
      groupsPrefix: '',
      authorityPem: authority.certificatePem,
      ...options,
    });
  const leave = async () => {
    await new Promise((resolve) => server.close(resolve));
    const holder = await holdPort(port);
    t.teardown(() => holder.destroy());
  };
  const comeBack = () => new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
  const authorityPem = authority.certificatePem;
  return { issuer, authorityPem, asked, sign, lookup, rotate, leave, comeBack };
}

async function newKey() {
  const { privateKey, publicKey } = await generateKeyPair('ES256');
  return { privateKey, jwk: { ...(await exportJWK(publicKey)), kid: 'k1', alg: 'ES256' } };
}
