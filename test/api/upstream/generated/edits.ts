/** Random changes of an object, by its published schema. */

import { isRecord } from '../../../../src/lib/is-record.ts';
import type { Random } from '../../../../src/lib/random.ts';
import { type Change, type Definitions, escaped, resolved, type Schema } from '../changes.ts';
import { isSpelled, type Scalar, spellingOf } from './spellings.ts';

export type Editor = {
  readonly random: Random;
  readonly definitions: Definitions;
  /** Matches the names of fields that are never changed. */
  readonly leftAlone: RegExp;
};

/** A change, with the merge key of each list on the way to its place, by the list's pointer. */
export type Edit = Change & { readonly mergeKeys: ReadonlyMap<string, string> };

type Place = { readonly schema: Schema; readonly value: unknown; readonly pointer: string };

/** Below this depth, new objects have only their required fields. */
const FRESH_DEPTH = 3;
const FREE_TEXT = /\/(message|note|description|value|annotations\/.*|data\/.*|args\/\d+|text)$/;
const ADDRESS = /(ip|ips\/\d+|addresses\/\d+)$/i;
const RESOURCES = ['cpu', 'memory', 'storage', 'example.com/a'];
const ANY: readonly Scalar[] = ['number', 'int64', 'text', 'boolean'];
const BY_NAME: Readonly<Record<string, Scalar>> = {
  Quantity: 'quantity',
  IntOrString: 'int-or-string',
  MicroTime: 'micro-time',
};
const BY_FORMAT: Readonly<Record<string, Scalar>> = {
  'date-time': 'time',
  duration: 'duration',
  byte: 'bytes',
  int32: 'int32',
};
const BY_TYPE: Readonly<Record<string, Scalar>> = {
  integer: 'int64',
  number: 'number',
  boolean: 'boolean',
};

/** One change at or below a place. */
export function editAt(editor: Editor, start: Place): Edit {
  const { random, definitions } = editor;
  const mergeKeys = new Map<string, string>();
  for (let place = start; ; ) {
    const { schema, value, pointer } = place;
    const mergeKey = schema['x-kubernetes-patch-merge-key'];
    if (mergeKey !== undefined) mergeKeys.set(pointer, mergeKey);
    const inner = placeIn(editor, place);
    if (inner !== undefined && (place === start || random.chance(0.93))) {
      place = inner;
    } else if (random.chance(value === undefined ? 0.1 : inner === undefined ? 0.25 : 0.8)) {
      const empty = emptyOf(resolved(definitions, schema));
      const isRemoved = !/\/\d+$/.test(pointer) && random.chance(0.3);
      return { pointer, value: isRemoved ? undefined : random.pick([null, empty]), mergeKeys };
    } else {
      return { pointer, value: fresh(editor, schema, pointer, 0), mergeKeys };
    }
  }
}

/** A field or item of the value at a place, present or not; undefined if there is none. */
function placeIn(editor: Editor, { schema, value, pointer }: Place): Place | undefined {
  const { random, definitions } = editor;
  const { items, properties, additionalProperties } = resolved(definitions, schema);
  if (Array.isArray(value) && items !== undefined) {
    const index = random.chance(0.1) ? value.length : random.int(0, Math.max(0, value.length - 1));
    return { schema: items, value: value[index], pointer: `${pointer}/${index}` };
  }
  if (!isRecord(value) || isSpelled(value)) return undefined;
  const present = Object.keys(value).filter((name) => !editor.leftAlone.test(name));
  const name =
    present.length > 0 && random.chance(0.55)
      ? random.pick(present)
      : additionalProperties === undefined
        ? fieldOf(editor, properties ?? {})
        : keyOf(random, additionalProperties);
  const field = properties?.[name ?? ''] ?? additionalProperties;
  if (name === undefined || field === undefined) return undefined;
  return { schema: field, value: value[name], pointer: `${pointer}/${escaped(name)}` };
}

/** A field's name; more often than not one whose type has many spellings. */
function fieldOf(editor: Editor, fields: Readonly<Record<string, Schema>>): string | undefined {
  const { random, definitions, leftAlone } = editor;
  const names = Object.keys(fields).filter((name) => !leftAlone.test(name));
  const rich = names.filter((name) => {
    const field = fields[name] ?? {};
    return name === 'resources' || scalarOf(definitions, field.additionalProperties ?? field);
  });
  if (names.length === 0) return undefined;
  return random.pick(rich.length > 0 && random.chance(0.5) ? rich : names);
}

const keyOf = (random: Random, values: Schema): string =>
  random.pick(values.$ref?.endsWith('.Quantity') ? RESOURCES : ['a', 'b', 'example.com/c']);

function scalarOf(definitions: Definitions, schema: Schema): Scalar | undefined {
  if (schema['x-kubernetes-int-or-string']) return 'int-or-string';
  const { format = '', type = '' } = resolved(definitions, schema);
  return BY_NAME[schema.$ref?.split('.').at(-1) ?? ''] ?? BY_FORMAT[format] ?? BY_TYPE[type];
}

function fresh(editor: Editor, schema: Schema, pointer: string, depth: number): unknown {
  const { random, definitions } = editor;
  const scalar = scalarOf(definitions, schema);
  if (scalar !== undefined) return spellingOf(random, scalar);
  const { type, items, properties, additionalProperties, ...rest } = resolved(definitions, schema);
  const below = (field: Schema, name: string): unknown =>
    fresh(editor, field, `${pointer}/${name}`, depth + 1);
  if (rest.enum !== undefined) return random.pick(rest.enum);
  if (type === 'string') return textAt(random, pointer);
  if (items !== undefined) return [below(items, '0')];
  if (additionalProperties !== undefined) {
    const key = keyOf(random, additionalProperties);
    return { [key]: below(additionalProperties, key) };
  }
  if (properties === undefined) return { a: spellingOf(random, random.pick(ANY)) };
  const required = (rest.required ?? []).filter(() => random.chance(0.9));
  const optional = depth < FRESH_DEPTH ? [0, 1].map(() => fieldOf(editor, properties)) : [];
  const names = [...required, ...optional].filter((name) => name !== undefined);
  return Object.fromEntries(names.map((name) => [name, below(properties[name] ?? {}, name)]));
}

/** A string that is likely to be valid at the place. */
function textAt(random: Random, pointer: string): unknown {
  if (FREE_TEXT.test(pointer)) return spellingOf(random, 'text');
  if (ADDRESS.test(pointer)) return random.pick(['192.0.2.1', '2001:db8::1']);
  if (/conditions\/\d+\/status$/.test(pointer)) return random.pick(['True', 'False']);
  return random.pick(['a', 'b']);
}

function emptyOf({ type }: Schema): unknown {
  if (type === 'array') return [];
  if (type === 'string') return '';
  if (type === 'boolean') return false;
  return type === 'integer' || type === 'number' ? 0 : {};
}
