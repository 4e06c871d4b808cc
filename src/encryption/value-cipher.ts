/**
 * Deterministic AES-256-GCM: the nonce is derived from the plaintext, so equal input gives equal
 * bytes on every member, and two different inputs never share a nonce, however often a process
 * restarts and however bad its random numbers are.
 *
 * Two keys are derived from the given one. With the first, HMAC-SHA256 over the place and the
 * plaintext gives the nonce (truncated to 96 bits: a collision becomes likely after about 2^48
 * values); the second encrypts the value. The place, an identifier of where the value belongs, is
 * authenticated as additional data: a value cannot be decrypted at another place.
 */

import {
  createCipheriv,
  createDecipheriv,
  createHmac,
  createSecretKey,
  hkdfSync,
  type KeyObject,
} from 'node:crypto';
import { invariant } from '../lib/invariant.ts';

/** Length of every key. */
export const KEY_BYTES = 32;
/** An encrypted value is longer than its plaintext by this much. */
export const OVERHEAD_BYTES = 28;

const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const ALGORITHM = 'aes-256-gcm';

/**
 * Encrypts and decrypts with one key. The key's bytes are in no property, so no log or inspection
 * shows them.
 */
export class ValueCipher {
  readonly #encryption: KeyObject;
  readonly #nonces: KeyObject;

  /**
   * @param key 32 secret bytes. @param purpose separates different uses of one key; part of the
   * format.
   */
  constructor(key: Uint8Array, purpose: string) {
    invariant(key.length === KEY_BYTES, 'a key has 32 bytes', { bytes: key.length });
    this.#encryption = createSecretKey(derive(key, `skein ${purpose}: encryption`));
    this.#nonces = createSecretKey(derive(key, `skein ${purpose}: nonces`));
  }

  /** Returns `nonce (12) | ciphertext | tag (16)`; equal for equal input. */
  encrypt(place: string, plaintext: Uint8Array): Buffer {
    const context = Buffer.from(place);
    const nonce = this.#nonceOf(context, plaintext);
    const cipher = createCipheriv(ALGORITHM, this.#encryption, nonce).setAAD(context);
    const body = cipher.update(plaintext);
    cipher.final();
    const encrypted = Buffer.allocUnsafeSlow(plaintext.length + OVERHEAD_BYTES);
    encrypted.set(nonce, 0);
    encrypted.set(body, NONCE_BYTES);
    encrypted.set(cipher.getAuthTag(), NONCE_BYTES + body.length);
    return encrypted;
  }

  /**
   * Returns the plaintext in a buffer of its own; undefined when the value was modified, or
   * encrypted for another place or with another key.
   */
  decrypt(place: string, encrypted: Uint8Array): Buffer | undefined {
    if (encrypted.length < OVERHEAD_BYTES) return undefined;
    const end = encrypted.length - TAG_BYTES;
    const decipher = createDecipheriv(
      ALGORITHM,
      this.#encryption,
      encrypted.subarray(0, NONCE_BYTES),
    )
      .setAAD(Buffer.from(place))
      .setAuthTag(encrypted.subarray(end));
    const plaintext = decipher.update(encrypted.subarray(NONCE_BYTES, end));
    try {
      decipher.final();
    } catch {
      return undefined;
    }
    return plaintext;
  }

  /**
   * The place's length comes first: otherwise a longer place with a shorter value could have the
   * same nonce.
   */
  #nonceOf(context: Buffer, plaintext: Uint8Array): Buffer {
    const length = Buffer.allocUnsafe(4);
    length.writeUInt32LE(context.length);
    const hmac = createHmac('sha256', this.#nonces);
    return hmac.update(length).update(context).update(plaintext).digest().subarray(0, NONCE_BYTES);
  }
}

/**
 * Derives 32 bytes that reveal neither `key` nor the keys of other purposes (HKDF-SHA256, RFC
 * 5869).
 */
export function derive(key: Uint8Array, purpose: string): Buffer {
  return Buffer.from(hkdfSync('sha256', key, new Uint8Array(0), purpose, KEY_BYTES));
}
