/**
 * The CEL types of schemas. A field gets its type when an expression names it: a schema may have
 * tens of thousands, and a rule uses a handful.
 */

import type { Environment } from '../../cel/checker.ts';
import { escapedName, KEYWORDS, unescapedName } from '../../cel/syntax/names.ts';
import {
  DURATION,
  DYN,
  namedType,
  OPTIONAL,
  STRING,
  TIMESTAMP,
  type Type,
} from '../../cel/types.ts';
import type { ValidationRule } from '../../generated/kinds.ts';
import type { SchemaNode } from '../../schema-types.ts';
import { compileSchema } from '../schema.ts';
import { sizeMax } from './sizes.ts';

/** Makes the type of the complete ObjectMeta, with `name` as the name of the type. */
type MetadataType = (name: string) => Type;

const SCALARS = new Map([
  ['string', 'string'],
  ['integer', 'int'],
  ['number', 'double'],
  ['boolean', 'bool'],
]);
const FORMATS = new Map([
  ['date', TIMESTAMP],
  ['date-time', TIMESTAMP],
  ['duration', DURATION],
  ['byte', 'bytes'],
]);
const TEXT = { type: 'string' };
/** The fields that every resource has. */
const RESOURCE = compileSchema({
  type: 'object',
  properties: {
    apiVersion: TEXT,
    kind: TEXT,
    metadata: { type: 'object', properties: { name: TEXT, generateName: TEXT } },
  },
});

/**
 * The type of `self` for rules on `node` in the schema `root`. Undefined if the node's schema has
 * no CEL type.
 */
export function selfType(root: SchemaNode, node: SchemaNode): Type | undefined {
  const isResource = node === root && node.type === 'object' && typeof node.additional !== 'object';
  return isResource ? objectTypeOf(node, 'selfType', { isResource }) : typeOf(node, 'selfType');
}

/**
 * The type of a whole object as admission policies see it, with complete metadata. In contrast,
 * validation rules see only `metadata.name` and `metadata.generateName`.
 */
export function resourceType(root: SchemaNode, name: string, metadata: MetadataType): Type {
  return objectTypeOf(root, name, { isResource: true, metadata });
}

/** The variables of a rule. */
export function ruleEnvironment(self: Type, { optionalOldSelf }: ValidationRule): Environment {
  return {
    variables: { self, oldSelf: optionalOldSelf === true ? namedType(OPTIONAL, self) : self },
  };
}

/**
 * The type of a field of the object type `holder`, by its identifier in an expression. `find` gets
 * the field's name in JSON, and the name for its type.
 */
export function declaredField(
  identifier: string,
  holder: string,
  find: (field: string, name: string) => Type | undefined,
): Type | undefined {
  const field = unescapedName(identifier);
  if (escapedName(field) !== identifier && !KEYWORDS.has(identifier)) return undefined;
  return find(field, `${holder}.${escapedName(field)}`);
}

function typeOf(node: SchemaNode, name: string, metadata?: MetadataType): Type | undefined {
  const { type, items, additional, source } = node;
  const sized = (found: Type): Type => ({ ...found, sizeMax: sizeMax(node) });
  if (node.intOrString) return sized(DYN);
  if (type === 'array') {
    const item = items && typeOf(items, `${name}.@idx`, metadata);
    return item && sized(namedType('list', item));
  }
  if (type === 'object' && typeof additional === 'object') {
    const value = typeOf(additional, `${name}.@elem`, metadata);
    return value && sized(namedType('map', STRING, value));
  }
  if (type === 'object') return objectTypeOf(node, name, { isResource: node.embedded, metadata });
  const scalar = (type === 'string' && FORMATS.get(source.format ?? '')) || SCALARS.get(type);
  return scalar === undefined ? undefined : sized(namedType(scalar));
}

function objectTypeOf(
  node: SchemaNode,
  name: string,
  { isResource, metadata }: { isResource: boolean; metadata?: MetadataType | undefined },
): Type {
  const addsResourceFields = isResource && !declares(node, RESOURCE);
  const find = (field: string, path: string): Type | undefined => {
    if (isResource && field === 'metadata' && metadata !== undefined) return metadata(path);
    const inner =
      (addsResourceFields && RESOURCE.properties.get(field)) || node.properties.get(field);
    return inner && typeOf(inner, path, metadata);
  };
  return { name, params: [], fields: (identifier) => declaredField(identifier, name, find) };
}

/**
 * True if `node` declares all fields of `wanted` with the same types. Upstream uses a schema's own
 * size limits for apiVersion, kind and metadata only if it declares all of them.
 */
function declares(node: SchemaNode | undefined, wanted: SchemaNode): boolean {
  if (node?.type !== wanted.type) return false;
  return [...wanted.properties].every(([name, inner]) =>
    declares(node.properties.get(name), inner),
  );
}
