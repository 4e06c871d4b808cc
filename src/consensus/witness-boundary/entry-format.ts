/**
 * An entry's data as a witness gets and stores it: `c1 c1 | form | key id (8) | body`. No other
 * entry begins with these two bytes. The body of an encrypted entry is the ciphertext; that of a
 * signed one is a proof, then the plaintext, since a witness must apply membership changes and
 * feature levels. Nothing here needs a key.
 */

import type { Entry } from '../../../raft/types.ts';
import { OVERHEAD_BYTES } from '../../encryption/value-cipher.ts';

export type Wrapped = {
  readonly form: 'encrypted' | 'signed';
  /** In hex. */
  readonly keyId: string;
  readonly body: Buffer;
};

export const KEY_ID_BYTES = 8;

const MARK = 0xc1;
const FORMS = ['encrypted', 'signed'] as const;
const HEAD_BYTES = 3 + KEY_ID_BYTES;

export function encodeWrapped({ form, keyId, body }: Wrapped): Buffer {
  const head = Buffer.of(MARK, MARK, FORMS.indexOf(form));
  return Buffer.concat([head, Buffer.from(keyId, 'hex'), body]);
}

/** Returns undefined for data in any other format. */
export function decodeWrapped(data: Uint8Array): Wrapped | undefined {
  const form = data[0] === MARK && data[1] === MARK ? FORMS[data[2] ?? -1] : undefined;
  if (form === undefined || data.length < HEAD_BYTES + OVERHEAD_BYTES) return undefined;
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.length);
  return { form, keyId: bytes.toString('hex', 3, HEAD_BYTES), body: bytes.subarray(HEAD_BYTES) };
}

/** Returns what a witness applies: a signed entry's plaintext, or bytes that are no GroupCommand. */
export function readablePart(entry: Entry): Entry {
  const { index, term, kind, data } = entry;
  const wrapped = decodeWrapped(data);
  if (wrapped === undefined) return entry;
  const part = wrapped.form === 'signed' ? wrapped.body.subarray(OVERHEAD_BYTES) : data.subarray(2);
  return { index, term, kind, data: part };
}
