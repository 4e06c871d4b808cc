/** Makes the key of a pod certificate, and the empty PKCS #10 request that proves its possession. */

import 'reflect-metadata';
import type { webcrypto } from 'node:crypto';
import { PemConverter, Pkcs10CertificateRequestGenerator } from '@peculiar/x509';
import { KeyedMutex } from '../../../../../src/lib/keyed-mutex.ts';
import type { KeyType } from '../../../../../src/resources/common/pod-certificates.ts';

export type PodKey = {
  /** PKCS #8. */
  readonly keyPem: string;
  /** DER in base64. */
  readonly stubRequest: string;
};

const RSA = { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256', publicExponent: Uint8Array.of(1, 0, 1) };

/** WebCrypto parameters by key type, used both to generate the key and to sign. */
const ALGORITHMS = {
  RSA3072: { ...RSA, modulusLength: 3072 },
  RSA4096: { ...RSA, modulusLength: 4096 },
  ECDSAP256: { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' },
  ECDSAP384: { name: 'ECDSA', namedCurve: 'P-384', hash: 'SHA-384' },
  ECDSAP521: { name: 'ECDSA', namedCurve: 'P-521', hash: 'SHA-512' },
  ED25519: { name: 'Ed25519' },
} satisfies Record<KeyType, object>;

/**
 * Generates keys in two queues, each one key at a time: one for RSA, which is slow, and one for the
 * other types, which take a millisecond.
 */
export class KeyMaker {
  readonly #turns = new KeyedMutex();

  /** Rejects for an unknown type, which a pod stored by release 0.4.0 may have. */
  async make(keyType: string, namespace: string, signal: AbortSignal): Promise<PodKey> {
    if (!Object.hasOwn(ALGORITHMS, keyType)) throw new Error(`unknown keyType "${keyType}"`);
    const queue = keyType.startsWith('RSA') ? 'slow' : 'fast';
    // Each namespace may have only one waiter in the queue, so that namespaces take turns.
    const leave = await this.#turns.take(`${queue}/${namespace}`, signal);
    try {
      const end = await this.#turns.take(queue, signal);
      return await generate(keyType as KeyType).finally(end);
    } finally {
      leave();
    }
  }
}

async function generate(keyType: KeyType): Promise<PodKey> {
  const signingAlgorithm = ALGORITHMS[keyType];
  const pair = await crypto.subtle.generateKey(signingAlgorithm, true, ['sign', 'verify']);
  const keys = pair as webcrypto.CryptoKeyPair;
  const request = await Pkcs10CertificateRequestGenerator.create({ keys, signingAlgorithm });
  const key = await crypto.subtle.exportKey('pkcs8', keys.privateKey);
  return {
    keyPem: `${PemConverter.encode(key, 'PRIVATE KEY')}\n`,
    stubRequest: request.toString('base64'),
  };
}
