/** Every kind in every version it is served in survives the way into protobuf and back. */

import { deepStrictEqual } from 'node:assert';
import fc from 'fast-check';
import t from 'tap';
import { decodeProtobuf } from '../../../src/api/protobuf/decode.ts';
import { encodeMessage } from '../../../src/api/protobuf/encode.ts';
import { envelopeHead } from '../../../src/api/protobuf/envelope.ts';
import { messageOfKind } from '../../../src/api/protobuf/messages.ts';
import { checkStructure } from '../../../src/resources/common/decode.ts';
import { type FieldSchema, typeSchema } from '../../../src/resources/common/schema.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import { drawObject, generatorOf } from '../../resources/random-objects.ts';
import { registry } from '../../resources/support.ts';

/** Encodes and decodes the object, as a Go client does. */
function roundTrip(apiVersion: string, kind: string, object: object): KubeObject {
  const message = messageOfKind(apiVersion, kind);
  if (message === undefined) throw new Error(`no message for ${apiVersion} ${kind}`);
  const raw = encodeMessage(message, object);
  return decodeProtobuf(
    Buffer.concat([envelopeHead(apiVersion, kind, raw.length), raw]),
  ) as KubeObject;
}

/**
 * Drops the values that neither Go's JSON nor protobuf keeps: empty lists and maps, and zeros.
 * Another test covers significant zeros; an empty object is always significant.
 */
function kept(value: unknown, field: FieldSchema): unknown {
  switch (field.type) {
    case 'object':
      return field.ref === undefined ? value : keptFields(value as object, field.ref);
    case 'array':
      return unless((value as unknown[]).map((item) => kept(item, field.items ?? STRING) ?? item));
    case 'map': {
      const entries = Object.entries(value as object);
      const values = entries.map(([key, one]) => [key, kept(one, field.values ?? STRING) ?? one]);
      return unless(values) && Object.fromEntries(values);
    }
    case 'any':
    case 'int-or-string':
      return value;
    default:
      return value === 0 || value === '' || value === false ? undefined : value;
  }
}

/** By the schema these take anything, by their message a JSON schema or nothing: they have a test of their own. */
const TYPED =
  /\.(CustomResourceSubresources\.status|JSONSchemaProps\.(items|additional\w+|dependencies))$/;

const STRING: FieldSchema = { type: 'string' };

function unless<T>(list: readonly T[]): readonly T[] | undefined {
  return list.length === 0 ? undefined : list;
}

function keptFields(object: object, type: string): object {
  const { fields, gvk } = typeSchema(type);
  const entries = Object.entries(object).flatMap(([name, value]) => {
    // The envelope has apiVersion and kind; an embedded object, such as a claim template, has
    // neither.
    if (gvk !== undefined && (name === 'kind' || name === 'apiVersion')) return [];
    if (TYPED.test(`${type}.${name}`)) return [];
    const field = fields[name];
    const left = field === undefined ? value : kept(value, field);
    return left === undefined ? [] : [[name, left]];
  });
  return Object.fromEntries(entries);
}

for (const kind of registry.kinds) {
  for (const { group, version, schema } of [kind, ...kind.served]) {
    const apiVersion = group === '' ? version : `${group}/${version}`;
    t.test(`protobuf: ${apiVersion} ${kind.kind} survives encoding and decoding`, async () => {
      const check = (seed: number) => {
        const object = { ...drawObject(schema, generatorOf(seed)), apiVersion, kind: kind.kind };
        checkStructure(object, schema);
        const once = roundTrip(apiVersion, kind.kind, object);
        deepStrictEqual(keptFields(once, schema), keptFields(object, schema));
        deepStrictEqual(roundTrip(apiVersion, kind.kind, once), once);
      };
      fc.assert(fc.property(fc.nat(), check), { numRuns: 60, seed: 7 });
    });
  }
}
