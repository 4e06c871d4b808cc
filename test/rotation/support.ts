/** Keys and identities for the tests of rotations. */

import { generateKeyPairSync } from 'node:crypto';
import { type AuthorityOptions, createAuthority } from '../../src/api/auth/pki.ts';
import { createTokenKey } from '../../src/api/auth/service-account-tokens.ts';
import { ClusterKey } from '../../src/encryption/cluster-key.ts';
import type { EnvelopeOpener, Recipient } from '../../src/encryption/envelope.ts';
import type { ClusterKeys } from '../../src/encryption/key-set.ts';

/** The keys of a new cluster. */
export async function firstKeys(options: AuthorityOptions = {}): Promise<ClusterKeys> {
  const { certificatePem, keyPem } = await createAuthority(options);
  return {
    caCertificatePem: certificatePem,
    caKeyPem: keyPem,
    tokenKeyPem: await createTokenKey(),
    secretsKey: ClusterKey.generate().toText(),
  };
}

/** Both halves of a new X25519 key. */
export function identityOf(peer: string): Recipient & EnvelopeOpener {
  const { d = '', x = '' } = generateKeyPairSync('x25519').privateKey.export({ format: 'jwk' });
  return { peer, privateKey: Buffer.from(d, 'base64url'), publicKey: Buffer.from(x, 'base64url') };
}
