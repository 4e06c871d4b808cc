/** The keys that are the same in every run: the cluster's first ones, and those of its machines. */

import { createHash } from 'node:crypto';
import { x25519 } from '@noble/curves/ed25519.js';
import type { EnvelopeOpener, Recipient } from '../../../src/encryption/envelope.ts';
import type { ClusterKeys } from '../../../src/encryption/key-set.ts';

/** As in the first release: the cluster key is derived from the CA's. */
export const FIRST_KEYS: ClusterKeys = {
  caCertificatePem: 'CA',
  caKeyPem: 'simulation',
  tokenKeyPem: 'token key',
};

const identities = new Map<string, Recipient & EnvelopeOpener>();

/** Returns both halves of a machine's X25519 key. */
export function identityOf(peer: string): Recipient & EnvelopeOpener {
  const known = identities.get(peer);
  if (known !== undefined) return known;
  const privateKey = createHash('sha256').update(peer).digest();
  const identity = { peer, privateKey, publicKey: x25519.getPublicKey(privateKey) };
  identities.set(peer, identity);
  return identity;
}
