/** Makes the keys of the next generation. */

import { extendAuthority } from '../api/auth/extend-authority.ts';
import { createAuthority, crossSign } from '../api/auth/pki.ts';
import { createTokenKey } from '../api/auth/service-account-tokens.ts';
import { ClusterKey } from '../encryption/cluster-key.ts';
import { type ClusterKeys, keysOf, signingKeysOf, stageOf } from '../encryption/key-set.ts';

/**
 * Most cross-signed CA certificates that are kept, since every TLS handshake carries all of them.
 */
const CROSS_CERTIFICATES_MAX = 4;

/** Returns new random keys. In the phase `trust` the present ones stay trusted beside them. */
export async function replacedKeys(
  present: ClusterKeys,
  phase: 'trust' | 'drop',
): Promise<ClusterKeys> {
  const generation = stageOf(present).generation + 1;
  const [authority, tokenKeyPem] = await Promise.all([
    // Each generation's CA has its own name. Otherwise the cross-signed certificate would have
    // equal issuer and subject, and OpenSSL would treat it as a root.
    createAuthority({ commonName: `skein-ca-${generation}` }),
    createTokenKey(),
  ]);
  const old = { certificatePem: present.caCertificatePem, keyPem: present.caKeyPem };
  const cross = await crossSign(old, authority.certificatePem);
  const chain = [cross, ...(present.crossCertificatePems ?? [])];
  return {
    caCertificatePem: authority.certificatePem,
    caKeyPem: authority.keyPem,
    tokenKeyPem,
    crossCertificatePems: chain.slice(0, CROSS_CERTIFICATES_MAX),
    secretsKey: ClusterKey.generate().toText(),
    rotation: {
      generation,
      phase,
      ...(phase === 'trust' && { previous: signingKeysOf(present) }),
      formerSecretsKeys: [keysOf(present).secretsKey, ...formerSecretsKeys(present)],
    },
  };
}

/** Returns the same keys with a CA certificate that does not expire. */
export async function renewedKeys(present: ClusterKeys): Promise<ClusterKeys> {
  const authority = { certificatePem: present.caCertificatePem, keyPem: present.caKeyPem };
  return {
    ...keysOf(present),
    caCertificatePem: await extendAuthority(authority),
    rotation: {
      generation: stageOf(present).generation + 1,
      phase: 'drop',
      formerSecretsKeys: formerSecretsKeys(present),
    },
  };
}

const formerSecretsKeys = ({ rotation }: ClusterKeys) => rotation?.formerSecretsKeys ?? [];
