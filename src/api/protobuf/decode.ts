/**
 * Decodes protobuf bodies into the values that JSON would yield: kubectl and Go's typed clients
 * send them.
 */

import { parseJson } from '../../lib/exact-json.ts';
import { WIRE, WireError, WireReader } from '../../lib/protobuf.ts';
import { isZero, keepsZero } from '../../resources/common/pointers.ts';
import { MAGIC } from './envelope.ts';
import { formOf } from './forms.ts';
import {
  type FieldType,
  INLINE,
  type Message,
  type MessageField,
  messageNamed,
  messageOfKind,
  type Scalar,
} from './messages.ts';

/** Maximum nesting of messages: only the schemas in custom resource definitions are recursive. */
const DEPTH_MAX = 64;

type Json = Record<string, unknown>;

/**
 * The object in a body of type application/vnd.kubernetes.protobuf. Throws WireError with a message
 * for the client.
 */
export function decodeProtobuf(body: Buffer): unknown {
  if (!body.subarray(0, MAGIC.length).equals(MAGIC)) {
    throw new WireError('provided data does not appear to be a protobuf message');
  }
  const envelope = decodeNamed(
    'k8s.io.apimachinery.pkg.runtime.Unknown',
    body.subarray(MAGIC.length),
    0,
  ) as { typeMeta?: { apiVersion?: string; kind?: string }; contentType?: string; raw?: string };
  const { apiVersion = '', kind = '' } = envelope.typeMeta ?? {};
  const raw = Buffer.from(envelope.raw ?? '', 'base64');
  if (envelope.contentType === 'application/json') return parseJson(raw.toString());
  // DeleteOptions have the group version of their object, which may be a custom one.
  const message = messageOfKind(kind === 'DeleteOptions' ? 'v1' : apiVersion, kind);
  if (message === undefined) {
    throw new WireError(`no kind "${kind}" is registered for version "${apiVersion}"`);
  }
  const object = decodeNamed(message, raw, 0) as Json;
  return { kind, apiVersion, ...object };
}

function decodeNamed(name: string, bytes: Buffer, depth: number): unknown {
  const message = messageNamed(name);
  if (message === undefined) throw new WireError(`proto: unknown message ${name}`);
  if (depth > DEPTH_MAX) throw new WireError('proto: nested too deeply');
  const form = formOf(name);
  const fields = decodeFields(name, message, bytes, { depth, keepZeros: form !== undefined });
  return form === undefined ? fields : form.toJson(fields);
}

type FieldContext = { readonly depth: number; readonly keepZeros: boolean };

function decodeFields(name: string, message: Message, bytes: Buffer, context: FieldContext): Json {
  const reader = new WireReader(bytes);
  const result: Json = {};
  while (!reader.done) {
    const { number, wire } = reader.tag();
    const field = message.get(number);
    if (field === undefined) {
      reader.skip(wire);
      continue;
    }
    readField(reader, wire, field, { name, result, ...context });
  }
  return result;
}

function readField(
  reader: WireReader,
  wire: number,
  field: MessageField,
  into: FieldContext & { readonly name: string; readonly result: Json },
): void {
  const { result, depth } = into;
  if (field.shape === 'map') {
    expectWire(wire, WIRE.bytes, field);
    const [key, value] = readEntry(reader.bytes(), field.type, depth);
    const map = (result[field.name] as Json | undefined) ?? {};
    result[field.name] = map;
    // Clients choose the keys: `__proto__` must become a key like any other.
    Object.defineProperty(map, key, {
      value,
      enumerable: true,
      configurable: true,
      writable: true,
    });
    return;
  }
  if (field.shape === 'repeated') {
    const list = (result[field.name] as unknown[] | undefined) ?? [];
    list.push(...readRepeated(reader, wire, field, depth));
    result[field.name] = list;
    return;
  }
  const value = readValue(reader, wire, field, depth);
  if (value === undefined) return;
  if (field.name === INLINE) {
    Object.assign(result, value);
    return;
  }
  const droppable = field.type.kind === 'scalar' && !into.keepZeros && isZero(value);
  // Plain fields are always encoded; JSON omits their zero values.
  if (droppable && !keepsZero(schemaName(into.name), field.name)) return;
  result[field.name] = value;
}

/** The name of a message's type in the published API. */
export function schemaName(message: string): string {
  return message.replace(/^k8s\.io\./, 'io.k8s.').replace(/_(?=apiserver|aggregator)/, '-');
}

function readRepeated(
  reader: WireReader,
  wire: number,
  field: MessageField,
  depth: number,
): unknown[] {
  const { type } = field;
  const packable = type.kind === 'scalar' && type.scalar !== 'string' && type.scalar !== 'bytes';
  if (!packable || wire !== WIRE.bytes) return [readValue(reader, wire, field, depth)];
  const packed = new WireReader(reader.bytes());
  const values: unknown[] = [];
  while (!packed.done) values.push(readScalar(packed, type.scalar));
  return values;
}

function readEntry(bytes: Buffer, type: FieldType, depth: number): readonly [string, unknown] {
  const reader = new WireReader(bytes);
  let key = '';
  let value: unknown;
  while (!reader.done) {
    const { number, wire } = reader.tag();
    if (number === 1 && wire === WIRE.bytes) key = reader.bytes().toString();
    else if (number === 2) {
      value = readValue(reader, wire, { name: 'value', type, shape: 'single' }, depth);
    } else reader.skip(wire);
  }
  return [key, value ?? zeroOf(type)];
}

function zeroOf(type: FieldType): unknown {
  if (type.kind === 'message') return {};
  return type.scalar === 'string' || type.scalar === 'bytes' ? '' : 0;
}

function readValue(reader: WireReader, wire: number, field: MessageField, depth: number): unknown {
  const { type } = field;
  if (type.kind === 'message') {
    expectWire(wire, WIRE.bytes, field);
    return decodeNamed(type.message, reader.bytes(), depth + 1);
  }
  expectWire(wire, wireOf(type.scalar), field);
  return readScalar(reader, type.scalar);
}

function readScalar(reader: WireReader, scalar: Scalar): unknown {
  switch (scalar) {
    case 'string':
      return reader.bytes().toString();
    case 'bytes':
      return reader.bytes().toString('base64');
    case 'bool':
      return reader.varint() !== 0;
    case 'double':
      return reader.double();
    default:
      return reader.int64();
  }
}

function wireOf(scalar: Scalar): number {
  if (scalar === 'string' || scalar === 'bytes') return WIRE.bytes;
  return scalar === 'double' ? WIRE.fixed64 : WIRE.varint;
}

function expectWire(wire: number, expected: number, field: MessageField): void {
  if (wire === expected) return;
  throw new WireError(`proto: wrong wireType = ${wire} for field ${field.name}`);
}
