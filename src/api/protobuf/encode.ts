/**
 * Encodes JSON values as protobuf messages. The encoder of a message is compiled once; then each
 * field is one property access and one call. All present fields are encoded, including zeros: Go's
 * clients distinguish present optional fields from absent ones.
 */

import type { Int64 } from '../../lib/exact-json.ts';
import { invariant } from '../../lib/invariant.ts';
import { ProtoWriter } from '../../lib/protobuf.ts';
import { formOf } from './forms.ts';
import { INLINE, type MessageField, messageNamed, type Scalar } from './messages.ts';

type Json = Readonly<Record<string, unknown>>;
/** Writes the fields of a message. */
type WriteFields = (value: unknown) => void;
/** Writes one value as a field. */
type WriteValue = (number: number, value: unknown) => void;
type Step = { readonly name: string; readonly write: (value: unknown) => void };

/** Encoding is synchronous, so that one buffer serves all. */
const out = new ProtoWriter();
const compiled = new Map<string, WriteFields>();

/** Encodes `value` as the message with that full name, without envelope. */
export function encodeMessage(message: string, value: unknown): Buffer {
  out.clear();
  fieldsOf(message)(value);
  return out.finish();
}

function fieldsOf(name: string): WriteFields {
  const known = compiled.get(name);
  if (known !== undefined) return known;
  const message = messageNamed(name);
  invariant(message !== undefined, 'every message that a field names is in the table', { name });
  const form = formOf(name);
  const steps: Step[] = [];
  const write: WriteFields = (value) => {
    const fields = (form === undefined ? value : form.toFields(value)) as Json;
    for (const step of steps) {
      const member = step.name === INLINE ? fields : fields[step.name];
      if (member !== undefined && member !== null) step.write(member);
    }
  };
  // Registered before its fields, since messages may be recursive.
  compiled.set(name, write);
  for (const [number, field] of message) {
    steps.push({ name: field.name, write: fieldWriter(number, field) });
  }
  return write;
}

function fieldWriter(number: number, { shape, type }: MessageField): (value: unknown) => void {
  const write = type.kind === 'scalar' ? scalarWriter(type.scalar) : messageWriter(type.message);
  switch (shape) {
    case 'single':
      return (value) => write(number, value);
    case 'repeated':
      return (values) => {
        for (const value of values as readonly unknown[]) write(number, value);
      };
    case 'map':
      return (map) => writeMap(number, map as Json, write);
  }
}

/** Sorted, as Go writes maps: equal objects yield equal bytes. */
function writeMap(number: number, map: Json, write: WriteValue): void {
  for (const key of Object.keys(map).sort()) {
    const start = out.open(number);
    out.string(1, key);
    write(2, map[key]);
    out.close(start);
  }
}

function messageWriter(name: string): WriteValue {
  const write = fieldsOf(name);
  return (number, value) => {
    const start = out.open(number);
    write(value);
    out.close(start);
  };
}

function scalarWriter(scalar: Scalar): WriteValue {
  switch (scalar) {
    case 'string':
      return (number, value) => out.string(number, value as string);
    case 'bytes':
      return (number, value) =>
        out.bytes(
          number,
          typeof value === 'string' ? Buffer.from(value, 'base64') : (value as Buffer),
        );
    case 'bool':
      return (number, value) => out.bool(number, value === true);
    case 'double':
      return (number, value) => out.double(number, value as number);
    default:
      return (number, value) => out.integer(number, value as Int64);
  }
}
