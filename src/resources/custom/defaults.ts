/**
 * Defaults of a custom resource's schema. They are applied on write and on read, so that a default
 * added later also applies to stored objects.
 */
import { parseJson } from '../../lib/exact-json.ts';
import type { SchemaNode } from '../schema-types.ts';
import { META_FIELDS, memberNode } from './schema.ts';

type Json = Record<string, unknown>;

/** The progress of defaulting one object. */
type Run = { changed: boolean; addedBytes: number };

/**
 * The most bytes that defaults may add to one object. A default in each item of a long list could
 * otherwise grow a small object to gigabytes. The store refuses an object of this size anyway.
 */
const ADDED_BYTES_MAX = 2 * 1024 * 1024;

const defaultTexts = new WeakMap<SchemaNode, string>();
const defaultedFields = new WeakMap<SchemaNode, readonly (readonly [string, SchemaNode])[]>();

/**
 * Applies defaults in place, and removes nulls where the schema is not `nullable`: they count as
 * absent. Returns true if anything changed.
 */
export function applyDefaults(object: object, root: SchemaNode): boolean {
  const run: Run = { changed: false, addedBytes: 0 };
  const fields = object as Json;
  for (const [key, node] of fieldsWithDefault(root)) {
    if (!META_FIELDS.has(key) && isUnset(fields, key, node))
      fields[key] = copyDefault(node, key, run);
  }
  for (const key of Object.keys(fields)) {
    if (!META_FIELDS.has(key)) enter(fields[key], memberNode(root, key), run);
  }
  dropNulls(fields, root, run);
  return run.changed;
}

function enter(value: unknown, node: SchemaNode | undefined, run: Run): void {
  if (node === undefined || typeof value !== 'object' || value === null) return;
  if (run.addedBytes > ADDED_BYTES_MAX) return;
  if (Array.isArray(value)) {
    const { items } = node;
    for (let index = 0; index < value.length; index += 1) {
      const item = defaultMember(value[index], items, run);
      if (item !== value[index]) value[index] = item;
    }
    return;
  }
  const object = value as Json;
  for (const [key, inner] of fieldsWithDefault(node)) {
    if (isUnset(object, key, inner)) object[key] = copyDefault(inner, key, run);
  }
  for (const key of Object.keys(object)) {
    const member = defaultMember(object[key], memberNode(node, key), run);
    if (member !== object[key]) object[key] = member;
  }
  dropNulls(object, node, run);
}

/** Defaults an item or a field's value; returns it, or the default that replaces a null. */
function defaultMember(value: unknown, node: SchemaNode | undefined, run: Run): unknown {
  if (typeof value !== 'object' || node === undefined || run.addedBytes > ADDED_BYTES_MAX)
    return value;
  const isReplaced = value === null && !node.nullable && node.source.default !== undefined;
  const member = isReplaced ? copyDefault(node, '', run) : value;
  enter(member, node, run);
  return member;
}

function fieldsWithDefault(node: SchemaNode): readonly (readonly [string, SchemaNode])[] {
  let fields = defaultedFields.get(node);
  if (fields === undefined) {
    fields = [...node.properties].filter(([, { source }]) => source.default !== undefined);
    defaultedFields.set(node, fields);
  }
  return fields;
}

function isUnset(object: Json, key: string, node: SchemaNode): boolean {
  const present = Object.hasOwn(object, key) ? object[key] : undefined;
  return present === undefined || (present === null && !node.nullable);
}

function copyDefault(node: SchemaNode, key: string, run: Run): unknown {
  const text = defaultTexts.get(node) ?? JSON.stringify(node.source.default);
  defaultTexts.set(node, text);
  run.changed = true;
  run.addedBytes += key.length + text.length;
  return parseJson(text);
}

function dropNulls(object: Json, node: SchemaNode, run: Run): void {
  for (const key of Object.keys(object)) {
    // An object from the in-process client was never serialized, so it can contain `undefined`.
    if (object[key] === undefined) delete object[key];
    if (object[key] !== null) continue;
    const inner = memberNode(node, key);
    // Nulls without a schema are preserved.
    if (inner === undefined || inner.nullable) continue;
    delete object[key];
    run.changed = true;
  }
}
