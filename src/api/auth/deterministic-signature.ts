/** ECDSA with a nonce that follows from key and message, since Node's is always random. Pure. */

import { createECDH, createHash, hkdfSync, type KeyObject } from 'node:crypto';

/** Of the group P-256. */
export const P256_ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;

/** The signature of `message` with P-256 and SHA-256 (FIPS 186-5, 6.4.1): r and s, 32 bytes each. */
export function signDeterministically(key: KeyObject, message: Uint8Array): Buffer {
  const secret = Buffer.from(key.export({ format: 'jwk' }).d ?? '', 'base64url');
  const digest = createHash('sha256').update(message).digest();
  // 64 bits more than the order has make all nonces equally likely (A.3.1).
  const bits = Buffer.from(hkdfSync('sha256', secret, digest, 'skein ecdsa nonce', 40));
  const nonce = (numberOf(bits) % (P256_ORDER - 1n)) + 1n;
  const ecdh = createECDH('prime256v1');
  ecdh.setPrivateKey(bytesOf(nonce));
  const r = numberOf(ecdh.getPublicKey().subarray(1, 33)) % P256_ORDER;
  const s = (inverseOf(nonce) * (numberOf(digest) + r * numberOf(secret))) % P256_ORDER;
  return Buffer.concat([bytesOf(r), bytesOf(s)]);
}

/** By Fermat's little theorem. */
function inverseOf(value: bigint): bigint {
  let power = 1n;
  for (const bit of (P256_ORDER - 2n).toString(2)) {
    power = (power * power * (bit === '1' ? value : 1n)) % P256_ORDER;
  }
  return power;
}

const numberOf = (bytes: Buffer): bigint => BigInt(`0x${bytes.toString('hex')}`);
const bytesOf = (value: bigint): Buffer => Buffer.from(value.toString(16).padStart(64, '0'), 'hex');
