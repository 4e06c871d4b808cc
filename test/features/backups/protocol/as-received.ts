import type * as v from 'valibot';
import { decode, encode } from '../../../../src/lib/codec.ts';
import { expectValid, type Infer } from '../../../../src/lib/schema.ts';

/** An order or report as another node takes it. Throws if that would refuse it. */
export function asReceived<S extends v.GenericSchema>(schema: S, value: unknown): Infer<S> {
  return expectValid(schema, decode(encode(value)), 'the message');
}
