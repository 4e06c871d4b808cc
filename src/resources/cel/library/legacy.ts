/** Functions that Kubernetes lacks, but expressions stored by release 0.2 may call. */

import { parseJson } from '../../../lib/exact-json.ts';
import { fromJson } from '../json.ts';
import { allocate } from '../meter.ts';
import { fail, type Value } from '../values.ts';
import { type Overload, overload, spendParsing } from './overload.ts';

/** Declares the functions, which are available only with the `legacy` extension. */
export function legacyFunctions(): Overload[] {
  const encoding = (name: BufferEncoding) => (bytes: Uint8Array) => {
    allocate(2 * bytes.length);
    return Buffer.from(bytes).toString(name);
  };
  return [
    overload('.reverse(string): string', reverse),
    overload('.string(bytes): string', encoding('utf8')),
    overload('.hex(bytes): string', encoding('hex')),
    overload('.base64(bytes): string', encoding('base64')),
    overload('.json(bytes): dyn', json),
    overload('.at(bytes, int): int', (bytes: Uint8Array, at: bigint) =>
      BigInt(bytes[Number(at)] ?? fail(`index out of range: ${at}`)),
    ),
  ].map((one) => ({ ...one, extension: 'legacy' }));
}

function reverse(text: string): string {
  spendParsing(text);
  return [...text].reverse().join('');
}

function json(bytes: Uint8Array): Value {
  const text = Buffer.from(bytes).toString();
  spendParsing(text);
  try {
    return fromJson(parseJson(text));
  } catch (error) {
    if (error instanceof SyntaxError) fail(error.message);
    throw error;
  }
}
