/** Encrypts entries for witnesses, and verifies and decrypts those that come back from one. */

import type { Entry } from '../../../raft/types.ts';
import { derive, OVERHEAD_BYTES, ValueCipher } from '../../encryption/value-cipher.ts';
import { isGroupCommand } from '../group-command.ts';
import { encodeWrapped, KEY_ID_BYTES, type Wrapped } from './entry-format.ts';

/**
 * Returns the keys for witnesses, 32 bytes each, as the same array until they change. The first key
 * is used to encrypt, so every replica must have it. Any of the keys may be used to decrypt.
 */
export type WitnessKeys = () => readonly Uint8Array[];

export type WitnessKey = { readonly id: string; readonly cipher: ValueCipher };

const NOTHING = new Uint8Array(0);

/** The ciphers of a replica's keys, made on first use. */
export class WitnessKeyring {
  readonly #source: WitnessKeys;
  #bytes: readonly Uint8Array[] | undefined;
  #keys: readonly WitnessKey[] = [];

  constructor(source: WitnessKeys = () => []) {
    this.#source = source;
  }

  /** Undefined until the replica has been given a key. */
  get current(): WitnessKey | undefined {
    return this.#all()[0];
  }

  find(id: string): WitnessKey | undefined {
    return this.#all().find((key) => key.id === id);
  }

  #all(): readonly WitnessKey[] {
    const bytes = this.#source();
    if (bytes === this.#bytes) return this.#keys;
    this.#bytes = bytes;
    this.#keys = bytes.map((key) => ({
      id: derive(key, 'skein witness: id').toString('hex', 0, KEY_ID_BYTES),
      cipher: new ValueCipher(key, 'witness'),
    }));
    return this.#keys;
  }
}

/** Returns the entry as a witness gets it. An empty one stays as it is. */
export function wrapEntry(entry: Entry, { id: keyId, cipher }: WitnessKey): Entry {
  const { index, term, kind } = entry;
  if (kind === 'empty') return entry;
  // Read once: the data of an old entry comes from the disk.
  const { data } = entry;
  const form = kind === 'config' || isGroupCommand(data) ? 'signed' : 'encrypted';
  const body =
    form === 'signed'
      ? Buffer.concat([cipher.encrypt(signedPlace(entry, data), NOTHING), data])
      : cipher.encrypt(placeOf(entry), data);
  return { index, term, kind, data: encodeWrapped({ form, keyId, body }) };
}

/** Returns the original of `entry`; undefined unless a replica made it for this index and term. */
export function unwrapEntry(
  entry: Entry,
  { form, body }: Wrapped,
  { cipher }: WitnessKey,
): Entry | undefined {
  if (form === 'encrypted') {
    const data = cipher.decrypt(placeOf(entry), body);
    return data && { ...entry, data };
  }
  const data = body.subarray(OVERHEAD_BYTES);
  const proof = body.subarray(0, OVERHEAD_BYTES);
  return cipher.decrypt(signedPlace(entry, data), proof) && { ...entry, data };
}

function placeOf({ index, term, kind }: Entry): string {
  return `entry ${index} ${term} ${kind}`;
}

function signedPlace(entry: Entry, data: Uint8Array): string {
  return `${placeOf(entry)} ${Buffer.from(data).toString('base64')}`;
}
