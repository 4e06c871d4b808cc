/** Checks an answer against the `required` lists of the published schema, as typed clients do. */

import { isRecord } from '../../../../src/lib/is-record.ts';
import { type Definitions, resolved, type Schema, schemaOf } from '../changes.ts';

/** The pointers of the required fields that an object lacks, or that are null. */
export function missingFields(definitions: Definitions, object: unknown): readonly string[] {
  if (!isRecord(object)) return [];
  const root = schemaOf(definitions, object);
  return root === undefined ? [] : [...missingIn(definitions, root, object, '')];
}

function* missingIn(
  definitions: Definitions,
  schema: Schema,
  value: unknown,
  pointer: string,
): Generator<string> {
  if (typeof value !== 'object' || value === null) return;
  const { required = [], properties, items, additionalProperties } = resolved(definitions, schema);
  for (const name of required) {
    if (isRecord(value) && (value[name] ?? null) === null) yield `${pointer}/${name}`;
  }
  for (const [name, inner] of Object.entries(value)) {
    const field = items ?? properties?.[name] ?? additionalProperties;
    if (field !== undefined) yield* missingIn(definitions, field, inner, `${pointer}/${name}`);
  }
}
