/**
 * The keys that sign service account tokens. All are derived from one secret of the cluster by
 * their number, so that a rotation is a number in the replicated state: every member has the new
 * key once it applies that, and no key is sent or stored. `skein rotate` replaces the secret.
 */

import {
  createECDH,
  createHash,
  createPrivateKey,
  createPublicKey,
  hkdfSync,
  type KeyObject,
} from 'node:crypto';
import type { JWK } from 'jose';
import { checkUnchanged, internalKey } from '../../store/keys.ts';
import type { Revision, Store, StoreReader } from '../../store/types.ts';
import { conflict } from '../status.ts';

/** One ES256 key. */
export type TokenKey = {
  readonly privateKey: KeyObject;
  readonly publicKey: KeyObject;
  /** The public key; its id is the hash of its DER form, as upstream's. */
  readonly jwk: JWK & { readonly kid: string };
};

/**
 * The signing key first, then earlier ones whose tokens are still valid. Returns the same array
 * while nothing changes.
 */
export type TokenKeys = () => readonly TokenKey[];

/** The record of valid keys by number; the first key is 0. */
type KeyRecord = { readonly signing: number; readonly oldest: number };

const RECORD = internalKey('token-keys', 'record');
const FIRST: KeyRecord = { signing: 0, oldest: 0 };
/** Maximum of accepted earlier keys: a forged token costs one more check for each. */
const EARLIER_MAX = 4;
/** Order of the P-256 group, minus one. */
const SCALARS = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632550n;

/** Keys that never change, PKCS #8 PEM, the signing key first. */
export function fixedTokenKeys(...pems: readonly string[]): TokenKeys {
  const keys = pems.map((pem) => tokenKey(createPrivateKey(pem)));
  return () => keys;
}

/**
 * The keys in the replicated state, derived from each trusted generation's first one. `trusted`
 * returns the signing generation first, and the same array while nothing changes.
 */
export function replicatedTokenKeys(
  store: Pick<StoreReader, 'get'>,
  trusted: () => readonly { readonly tokenKeyPem: string }[],
): TokenKeys {
  let revision: Revision | 0 | undefined;
  let generations: ReturnType<typeof trusted> = [];
  let keys: readonly TokenKey[] = [];
  return () => {
    const found = store.get(RECORD);
    if (revision !== (found?.revision ?? 0) || generations !== trusted()) {
      revision = found?.revision ?? 0;
      generations = trusted();
      const { signing, oldest } = (found?.object as KeyRecord | undefined) ?? FIRST;
      const length = signing - oldest + 1;
      keys = generations.flatMap(({ tokenKeyPem }) => {
        const first = createPrivateKey(tokenKeyPem);
        return Array.from({ length }, (_, age) => tokenKey(deriveKey(first, signing - age)));
      });
    }
    return keys;
  };
}

/**
 * Rotates the signing key. With `revoke`, earlier tokens become invalid. Rejects with a Conflict if
 * another change came first.
 */
export async function rotateTokenKey(store: Store, revoke: boolean): Promise<void> {
  await store.readBarrier();
  const found = store.get(RECORD);
  const { signing, oldest } = (found?.object as KeyRecord | undefined) ?? FIRST;
  const next = signing + 1;
  const record = { signing: next, oldest: revoke ? next : Math.max(oldest, next - EARLIER_MAX) };
  const result = await store.transact({
    checks: [checkUnchanged(RECORD, found)],
    operations: [
      { op: 'put', key: RECORD, value: Buffer.from(JSON.stringify(record)), revisionOffset: -1 },
    ],
  });
  if (result.kind !== 'committed') {
    throw conflict({ group: '', plural: 'serviceaccounts' }, 'token key');
  }
}

function tokenKey(privateKey: KeyObject): TokenKey {
  const publicKey = createPublicKey(privateKey);
  const der = publicKey.export({ type: 'spki', format: 'der' });
  const kid = createHash('sha256').update(der).digest('base64url');
  const jwk = { ...publicKey.export({ format: 'jwk' }), kid, alg: 'ES256', use: 'sig' } as JWK;
  return { privateKey, publicKey, jwk: { ...jwk, kid } };
}

/** FIPS 186-5, A.2.1: 64 bits more than the order has, so that all scalars are equally likely. */
function deriveKey(first: KeyObject, number: number): KeyObject {
  if (number === 0) return first;
  const secret = first.export({ type: 'pkcs8', format: 'der' });
  const bits = Buffer.from(hkdfSync('sha256', secret, '', `service account tokens ${number}`, 40));
  const scalar = (BigInt(`0x${bits.toString('hex')}`) % SCALARS) + 1n;
  const d = Buffer.from(scalar.toString(16).padStart(64, '0'), 'hex');
  const ecdh = createECDH('prime256v1');
  ecdh.setPrivateKey(d);
  const point = ecdh.getPublicKey();
  const text = (bytes: Buffer) => bytes.toString('base64url');
  const place = { x: text(point.subarray(1, 33)), y: text(point.subarray(33)) };
  return createPrivateKey({
    format: 'jwk',
    key: { kty: 'EC', crv: 'P-256', d: text(d), ...place },
  });
}
