/** A data key: encrypts values in the log and in snapshots while it is current. */

import { ValueCipher } from './value-cipher.ts';

/** Encrypts values for a place in a command or in a snapshot. */
export class DataKey {
  /** Random; identifies the key in the log. */
  readonly id: string;
  readonly #cipher: ValueCipher;

  constructor(id: string, bytes: Uint8Array) {
    this.id = id;
    this.#cipher = new ValueCipher(bytes, 'data key');
  }

  encrypt(place: string, value: Uint8Array): Buffer {
    return this.#cipher.encrypt(place, value);
  }

  /** Decrypts a value; undefined when it was modified, or belongs to another place. */
  decrypt(place: string, encrypted: Uint8Array): Buffer | undefined {
    return this.#cipher.decrypt(place, encrypted);
  }
}
