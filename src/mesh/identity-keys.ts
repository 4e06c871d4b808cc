/**
 * The X25519 keys of identities, with which secrets are encrypted for a member. They follow from its
 * Ed25519 keys (RFC 7748, 4.1), so a peer id is all that a sender needs.
 */

import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { invariant } from '../lib/invariant.ts';
import type { PeerId } from './types.ts';

/** In libp2p's protobuf form of a private key, the type and a length precede the seed. */
const SEED_AT = 4;
const KEY_BYTES = 32;

/** Returns the private key of the identity in a file that `loadIdentity` has accepted. */
export async function readExchangeKey(path: string): Promise<Uint8Array> {
  const seed = (await readFile(path)).subarray(SEED_AT, SEED_AT + KEY_BYTES);
  // The scalar of an Ed25519 key (RFC 8032, 5.1.5); X25519 clamps it in the same way.
  return createHash('sha512').update(seed).digest().subarray(0, KEY_BYTES);
}

/** Returns the public key of a peer. The libraries are loaded on first use. */
export async function exchangeKeyOfPeer(peer: PeerId): Promise<Uint8Array> {
  const { peerIdFromString } = await import('@libp2p/peer-id');
  const { ed25519 } = await import('@noble/curves/ed25519.js');
  const id = peerIdFromString(peer);
  invariant(id.type === 'Ed25519', 'a member has an Ed25519 key', { peer });
  return ed25519.utils.toMontgomery(id.publicKey.raw);
}
