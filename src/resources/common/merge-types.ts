/**
 * Merge types of server-side apply: which values have one owner as a whole, and which merge by
 * field or item. The merge algorithm (src/api/apply/) knows this interface only. Built-in kinds get
 * their merge types from the generated schema, below; custom resources bring their own
 * (`ResourceKind.mergeType`).
 */

import type { KeyedMerge, MergeType } from '../schema-types.ts';
import { type FieldSchema, typeSchema } from './schema.ts';

export const LEAF: MergeType = { shape: 'leaf' };
export const OPEN: MergeType = { shape: 'open' };
const SET: MergeType = { shape: 'set' };

/** Key fields with a default. */
const KEY_DEFAULTS: KeyedMerge['keyDefaults'] = { protocol: 'TCP' };

const structures = new Map<string, MergeType>();

/** The merge type of a kind's version: declared, or from its generated schema. */
export function mergeTypeOf(version: {
  readonly schema: string;
  readonly mergeType?: MergeType;
}): MergeType {
  return version.mergeType ?? structure(version.schema);
}

/** The merge type of a generated type. */
function structure(name: string): MergeType {
  const known = structures.get(name);
  if (known !== undefined) return known;
  const made = typeSchema(name).map === 'atomic' ? LEAF : byFields(name);
  structures.set(name, made);
  return made;
}

/** The fields are resolved on first use, since types may be recursive. */
function byFields(name: string): MergeType {
  const { fields } = typeSchema(name);
  const types = new Map<string, MergeType>();
  const field = (key: string): MergeType | undefined => {
    const found = types.get(key);
    if (found !== undefined || !Object.hasOwn(fields, key)) return found;
    const type = typeOfField(fields[key]);
    types.set(key, type);
    return type;
  };
  return { shape: 'object', field };
}

function typeOfField(field: FieldSchema | undefined): MergeType {
  if (field === undefined) return OPEN;
  if (field.map === 'atomic') return LEAF;
  switch (field.type) {
    case 'object':
      if (field.ref === undefined) return OPEN;
      return field.map === 'granular' ? byFields(field.ref) : structure(field.ref);
    case 'map':
      return { shape: 'object', field: () => undefined, others: typeOfField(field.values) };
    case 'array':
      return typeOfList(field);
    default:
      return LEAF;
  }
}

function typeOfList({ list, listKeys = [], items }: FieldSchema): MergeType {
  if (list === 'set') return SET;
  if (list !== 'map') return LEAF;
  const keys = [...listKeys].sort();
  return { shape: 'keyed', keys, keyDefaults: defaultsOf(keys, items), items: typeOfField(items) };
}

/**
 * The value that each key field of a list item has if it is omitted. A required field defaults to
 * its zero value, as in a Go struct; validation reports that value if it is invalid.
 */
function defaultsOf(keys: readonly string[], items?: FieldSchema): KeyedMerge['keyDefaults'] {
  const fields = items?.ref === undefined ? {} : typeSchema(items.ref).fields;
  const zeros = keys
    .filter((key) => fields[key]?.required)
    .map((key) => [key, fields[key]?.type === 'integer' ? 0 : ''] as const);
  return { ...Object.fromEntries(zeros), ...KEY_DEFAULTS };
}
