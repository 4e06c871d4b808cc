/**
 * Noise's ciphers with cached KeyObjects. If a key is passed as bytes, Node.js first tries to use
 * it as a KeyObject and catches the exception, which would happen for every packet.
 */

import { createCipheriv, createDecipheriv, createSecretKey, type KeyObject } from 'node:crypto';
import type { ICryptoInterface } from '@chainsafe/libp2p-noise';
import { asCrypto, defaultCrypto } from '@chainsafe/libp2p-noise/crypto';

const ALGORITHM = 'chacha20-poly1305';
/** The size of the tag that authenticates a message. */
export const TAG_BYTES = 16;
/**
 * Below this size Noise's own implementation in WebAssembly costs less. In a tight loop Node.js's
 * cipher wins from 600 bytes on, but its setup takes three times as long between system calls.
 */
const SHORT_BYTES = 2048;

/** The value of Noise's option `crypto`. */
export const NOISE_CRYPTO: ICryptoInterface = {
  ...defaultCrypto,
  chaCha20Poly1305Encrypt: (text, nonce, data, key) =>
    text.byteLength < SHORT_BYTES
      ? asCrypto.chaCha20Poly1305Encrypt(text, nonce, data, key)
      : encryptNatively(text.subarray(), nonce, data, key),
  chaCha20Poly1305Decrypt: (ciphertext, nonce, data, key, target) =>
    ciphertext.byteLength < SHORT_BYTES
      ? asCrypto.chaCha20Poly1305Decrypt(ciphertext, nonce, data, key, target)
      : decryptNatively(ciphertext.subarray(), nonce, data, key),
};

/** Keyed by noise's own byte array, which stays the same for the life of a connection. */
const prepared = new WeakMap<Uint8Array, KeyObject>();

function keyOf(bytes: Uint8Array): KeyObject {
  const known = prepared.get(bytes);
  if (known !== undefined) return known;
  const key = createSecretKey(bytes);
  prepared.set(bytes, key);
  return key;
}

/** Encrypts `text`; `data` is authenticated with it (RFC 8439, section 2.8). */
function encryptNatively(
  text: Uint8Array,
  nonce: Uint8Array,
  data: Uint8Array,
  key: Uint8Array,
): Uint8Array {
  const cipher = createCipheriv(ALGORITHM, keyOf(key), nonce, { authTagLength: TAG_BYTES });
  if (data.byteLength > 0) cipher.setAAD(data, { plaintextLength: text.byteLength });
  const parts = [cipher.update(text), cipher.final()];
  return Buffer.concat([...parts, cipher.getAuthTag()]);
}

/** Decrypts; throws if the authentication fails. */
function decryptNatively(
  ciphertext: Uint8Array,
  nonce: Uint8Array,
  data: Uint8Array,
  key: Uint8Array,
): Uint8Array {
  const end = ciphertext.byteLength - TAG_BYTES;
  const decipher = createDecipheriv(ALGORITHM, keyOf(key), nonce, { authTagLength: TAG_BYTES });
  if (data.byteLength > 0) decipher.setAAD(data, { plaintextLength: end });
  decipher.setAuthTag(ciphertext.subarray(end));
  const text = decipher.update(ciphertext.subarray(0, end));
  const rest = decipher.final();
  return rest.byteLength === 0 ? text : Buffer.concat([text, rest]);
}
