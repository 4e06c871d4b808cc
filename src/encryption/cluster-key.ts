/**
 * The cluster key: every member has it on disk, and no replicated data reveals it. It wraps the
 * data keys, which are part of the replicated state; so a log, a snapshot or a backup alone cannot
 * be decrypted.
 */

import { createHash, randomBytes } from 'node:crypto';
import { REJOIN_REMEDY, SkeinError } from '../lib/errors.ts';
import { DataKey } from './data-key.ts';
import { derive, KEY_BYTES, ValueCipher } from './value-cipher.ts';

const PREFIX = 'skein-key1.';
const CHECK_BYTES = 4;
const ID_LENGTH = 16;

/** A data key encrypted with the cluster key; not secret. */
export type WrappedKey = {
  readonly id: string;
  /** Base64 of the encrypted data key. */
  readonly wrapped: string;
  /** The cluster key's id. */
  readonly clusterKey: string;
};

/** Wraps and unwraps data keys. */
export class ClusterKey {
  /** Identifies the key without revealing it. */
  readonly id: string;
  readonly #bytes: Buffer;
  readonly #wrapper: ValueCipher;

  private constructor(bytes: Buffer) {
    this.#bytes = bytes;
    this.#wrapper = new ValueCipher(bytes, 'cluster key');
    this.id = derive(bytes, 'skein cluster key: id').toString('hex').slice(0, ID_LENGTH);
  }

  /** Generates a random key. */
  static generate(): ClusterKey {
    return new ClusterKey(randomBytes(KEY_BYTES));
  }

  /**
   * Derives the key of a cluster created before there were cluster keys: every member has the CA's
   * key, so all derive the same one without exchanging it.
   */
  static fromAuthority(keyPem: string): ClusterKey {
    return new ClusterKey(derive(Buffer.from(keyPem.trim()), 'skein cluster key of an authority'));
  }

  /**
   * Parses the output of `toText`. Throws config-invalid; the message does not contain the text.
   */
  static fromText(text: string): ClusterKey {
    const trimmed = text.trim();
    const bytes = Buffer.from(trimmed.slice(PREFIX.length), 'base64url');
    const key = bytes.subarray(0, KEY_BYTES);
    const whole =
      bytes.length === KEY_BYTES + CHECK_BYTES &&
      // Buffer ignores characters that are no base64.
      trimmed === PREFIX + bytes.toString('base64url') &&
      bytes.subarray(KEY_BYTES).equals(checkOf(key));
    if (whole) return new ClusterKey(Buffer.from(key));
    throw new SkeinError(
      'config-invalid',
      `this is no cluster key: expected ${PREFIX} and ${Math.ceil(((KEY_BYTES + CHECK_BYTES) * 4) / 3)} letters and digits, as \`skein secrets key\` prints them`,
    );
  }

  /** Returns the secret key as text with a checksum. */
  toText(): string {
    return PREFIX + Buffer.concat([this.#bytes, checkOf(this.#bytes)]).toString('base64url');
  }

  /** Generates a data key. */
  makeDataKey(): WrappedKey {
    const id = randomBytes(ID_LENGTH / 2).toString('hex');
    const wrapped = this.#wrapper.encrypt(placeOf(id), randomBytes(KEY_BYTES));
    return { id, wrapped: wrapped.toString('base64'), clusterKey: this.id };
  }

  /**
   * Decrypts a data key. Throws key-missing when it belongs to another cluster key, data-damaged
   * when it was modified.
   */
  unwrap(key: WrappedKey): DataKey {
    if (key.clusterKey !== this.id) {
      throw new SkeinError(
        'key-missing',
        `secrets are encrypted under cluster key ${key.clusterKey}, and this node has cluster key ${this.id}; put the right one into its cluster.json as "secretsKey" (\`skein secrets key\` on a member prints it), or ${REJOIN_REMEDY}`,
      );
    }
    const bytes = this.#wrapper.decrypt(placeOf(key.id), Buffer.from(key.wrapped, 'base64'));
    if (bytes !== undefined) return new DataKey(key.id, bytes);
    const text = `data key ${key.id} cannot be unwrapped: it was changed since it was made`;
    throw new SkeinError('data-damaged', text);
  }

  /** Derives the key with which replicas encrypt the log for witnesses. */
  witnessKey(): Buffer {
    return derive(this.#bytes, 'skein cluster key: witnesses');
  }

  /** Returns a ValueCipher for local files, such as the list of running pods. */
  localCipher(purpose: string): ValueCipher {
    return new ValueCipher(this.#bytes, purpose);
  }
}

function checkOf(key: Uint8Array): Buffer {
  return createHash('sha256')
    .update('skein cluster key')
    .update(key)
    .digest()
    .subarray(0, CHECK_BYTES);
}

const placeOf = (id: string): string => `data key ${id}`;
