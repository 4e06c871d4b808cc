/**
 * Schemas of custom resources for the OpenAPI documents. Version 3 has them unchanged. Version 2
 * lacks some features, and old clients refuse what it does not allow: where it would be stricter
 * than the schema, the constraint is omitted.
 */

import type { JSONSchemaProps } from '../../resources/generated/kinds.ts';

export type Dialect = 'v2' | 'v3';

export type JsonSchema = { [key: string]: unknown };

/** Features that version 2 lacks. */
const ONLY_V3 = ['nullable', 'allOf', 'anyOf', 'oneOf', 'not', 'x-kubernetes-validations'];

/** The schema of whole objects. `common` has those of `apiVersion`, `kind` and `metadata`. */
export function customSchema(
  source: JSONSchemaProps,
  dialect: Dialect,
  common: JsonSchema,
): JsonSchema {
  // Old clients refuse any field that is not among `properties`. To allow unknown fields, the
  // schema must list no properties at all.
  if (dialect === 'v2' && source['x-kubernetes-preserve-unknown-fields'] === true) {
    return { type: 'object' };
  }
  const schema = schemaOf(source, dialect);
  const properties = (schema['properties'] ?? {}) as JsonSchema;
  return { ...schema, type: 'object', properties: { ...properties, ...common } };
}

function schemaOf(source: JSONSchemaProps, dialect: Dialect): JsonSchema {
  const schema: JsonSchema = {};
  for (const [key, value] of Object.entries(source)) {
    if (value === undefined || (dialect === 'v2' && ONLY_V3.includes(key))) continue;
    schema[key] = partOf(key, value, dialect);
  }
  return dialect === 'v3' ? schema : forOldClients(schema, source);
}

/**
 * Reduces a schema for old clients: a value without a type has neither fields nor items, and a list
 * always has items.
 */
function forOldClients(schema: JsonSchema, source: JSONSchemaProps): JsonSchema {
  const { type, items, properties, required, ...rest } = schema;
  const keepsUnknown = source['x-kubernetes-preserve-unknown-fields'] === true;
  const isUntyped = source.nullable === true || source['x-kubernetes-int-or-string'] === true;
  const isOpen = isUntyped || keepsUnknown;
  const hasType = type !== undefined && !isUntyped && !(type === 'array' && (isOpen || !items));
  // Version 2 has no `nullable`, and a null field counts as absent, so it must not be required.
  const needed = (source.required ?? []).filter(
    (name) => isOpen || source.properties?.[name]?.nullable !== true,
  );
  return {
    ...rest,
    ...(hasType ? { type } : {}),
    ...(items === undefined || isOpen ? {} : { items }),
    ...(properties === undefined || isOpen ? {} : { properties }),
    ...(required === undefined || needed.length === 0 ? {} : { required: needed }),
  };
}

function partOf(key: string, value: unknown, dialect: Dialect): unknown {
  switch (key) {
    case 'properties':
      return Object.fromEntries(
        Object.entries(value as Record<string, JSONSchemaProps>).map(([name, inner]) => [
          name,
          schemaOf(inner, dialect),
        ]),
      );
    case 'allOf':
    case 'anyOf':
    case 'oneOf':
      return (value as JSONSchemaProps[]).map((inner) => schemaOf(inner, dialect));
    case 'items':
    case 'not':
    case 'additionalProperties':
      return typeof value === 'object' ? schemaOf(value as JSONSchemaProps, dialect) : value;
    default:
      return value;
  }
}
