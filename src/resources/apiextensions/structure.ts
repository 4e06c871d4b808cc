/**
 * Structural schemas: every field is described exactly once, with a type; schemas under `allOf`,
 * `anyOf`, `oneOf` and `not` only restrict values. Pruning and defaulting depend on it.
 */
import { sameJson } from '../common/equality.ts';
import { fieldErrorText, forbidden, invalid, required } from '../common/field-errors.ts';
import { isSchema } from '../custom/schema.ts';
import type { JSONSchemaProps } from '../generated/kinds.ts';
import { patternError } from '../patterns/pattern.ts';
import type { FieldError } from '../types.ts';

type Level = 'root' | 'item' | 'field';

const WITHOUT_TYPE: Readonly<Record<Level, string>> = {
  root: 'must not be empty at the root',
  item: 'must not be empty for specified array items',
  field: 'must not be empty for specified object fields',
};
const INT_OR_STRING = [{ type: 'integer' }, { type: 'string' }];
const NOT_WITH_INT_OR_STRING = [
  'x-kubernetes-preserve-unknown-fields',
  'x-kubernetes-embedded-resource',
] as const;
const EMPTY = 'must be empty to be structural';
const UNDEFINED = 'must be undefined to be structural';
const FALSE = 'must be false to be structural';

/**
 * Fields that are forbidden under `allOf`, `anyOf`, `oneOf` and `not`, with their error messages.
 */
const ONLY_IN_STRUCTURE: readonly (readonly [keyof JSONSchemaProps, string])[] = [
  ['type', EMPTY],
  ['additionalProperties', UNDEFINED],
  ['default', UNDEFINED],
  ['title', EMPTY],
  ['description', EMPTY],
  ['nullable', FALSE],
  ['x-kubernetes-preserve-unknown-fields', FALSE],
  ['x-kubernetes-embedded-resource', FALSE],
  ['x-kubernetes-int-or-string', FALSE],
  ['x-kubernetes-list-map-keys', EMPTY],
  ['x-kubernetes-list-type', UNDEFINED],
  ['x-kubernetes-map-type', UNDEFINED],
  ['x-kubernetes-validations', EMPTY],
];

/**
 * Errors if a schema is not structural, sorted by message; empty if it is. `path` is that of the
 * schema.
 */
export function structuralErrors(schema: JSONSchemaProps, path: string): FieldError[] {
  const found = incomplete(schema, { structure: schema, at: path }, path);
  addInvariants(schema, 'root', path, found);
  const errors = found.map((error) => ({ error, text: fieldErrorText(error) }));
  return errors.sort((a, b) => (a.text < b.text ? -1 : 1)).map(({ error }) => error);
}

function addInvariants(
  schema: JSONSchemaProps,
  level: Level,
  path: string,
  errors: FieldError[],
): void {
  const { type = '', items, properties, additionalProperties } = schema;
  const embedded = schema['x-kubernetes-embedded-resource'] === true;
  const intOrString = schema['x-kubernetes-int-or-string'] === true;
  if (type === 'array' && items === undefined) {
    errors.push(required(`${path}.items`, 'must be specified'));
  }
  if (isSchema(items)) addInvariants(items, 'item', `${path}.items`, errors);
  for (const name in properties) {
    if (level === 'root' && name === 'metadata') continue;
    const inner = properties[name] as JSONSchemaProps;
    addInvariants(inner, 'field', `${path}.properties[${name}]`, errors);
  }
  if (additionalProperties !== undefined) {
    const at = `${path}.additionalProperties`;
    if (level === 'root') errors.push(forbidden(at, 'must not be used at the root'));
    if (isSchema(additionalProperties)) addInvariants(additionalProperties, 'field', at, errors);
    if (embedded) {
      errors.push(forbidden(at, 'must not be used if x-kubernetes-embedded-resource is set'));
    }
  }
  if (intOrString) {
    for (const name of NOT_WITH_INT_OR_STRING) {
      const detail = 'must be false if x-kubernetes-int-or-string is true';
      if (schema[name] === true) errors.push(invalid(`${path}.${name}`, true, detail));
    }
  }
  if (isRestricted(schema)) errors.push(...restrictions(schema, path, intOrString));
  errors.push(...typeErrors(schema, level, path));
  if (level === 'root' || embedded) errors.push(...metaErrors(schema, level, path));
}

function isRestricted({ allOf, anyOf, oneOf, not, pattern }: JSONSchemaProps): boolean {
  return (allOf ?? anyOf ?? oneOf ?? not ?? pattern) !== undefined;
}

function typeErrors(schema: JSONSchemaProps, level: Level, path: string): FieldError[] {
  const { type = '', properties = {} } = schema;
  const at = `${path}.type`;
  const preserves = schema['x-kubernetes-preserve-unknown-fields'] === true;
  if (schema['x-kubernetes-embedded-resource'] === true) {
    const errors: FieldError[] = [];
    const detail = 'must be object if x-kubernetes-embedded-resource is true';
    if (type === '') errors.push(required(at, detail));
    else if (type !== 'object') errors.push(invalid(at, type, detail));
    if (preserves || Object.keys(properties).length > 0) return errors;
    const why =
      'must not be empty if x-kubernetes-embedded-resource is true without x-kubernetes-preserve-unknown-fields';
    return [...errors, required(`${path}.properties`, why)];
  }
  if (type === '') {
    const any = preserves || schema['x-kubernetes-int-or-string'] === true;
    return any ? [] : [required(at, WITHOUT_TYPE[level])];
  }
  if (level !== 'root' || type === 'object') return [];
  return [invalid(at, type, 'must be object at the root')];
}

/**
 * The server defines the schema of metadata; a definition may only restrict `name` and
 * `generateName`.
 */
function metaErrors(schema: JSONSchemaProps, level: Level, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const { apiVersion, kind, metadata } = schema.properties ?? {};
  for (const [name, field] of Object.entries({ apiVersion, kind })) {
    if (field === undefined || field.type === 'string') continue;
    errors.push(invalid(`${path}.properties[${name}].type`, field.type ?? '', 'must be string'));
  }
  if (metadata === undefined) return errors;
  const at = `${path}.properties[metadata]`;
  if (metadata.type !== 'object') {
    errors.push(invalid(`${at}.type`, metadata.type ?? '', 'must be object'));
  }
  if (level !== 'root') return errors;
  const { type: _type, properties = {}, ...others } = metadata;
  const allowed = Object.keys(properties).every((name) => ['name', 'generateName'].includes(name));
  if (!allowed || Object.keys(others).some((name) => name !== 'description')) {
    const detail =
      'must not specify anything other than name and generateName, but metadata is implicitly specified';
    errors.push(forbidden(at, detail));
  }
  return errors;
}

/**
 * Value validations beside the structure: patterns, and the schemas under `allOf`, `anyOf`, `oneOf`
 * and `not`.
 */
function restrictions(schema: JSONSchemaProps, path: string, intOrString: boolean): FieldError[] {
  const errors: FieldError[] = [];
  const { allOf = [], anyOf = [], oneOf = [], not, pattern = '' } = schema;
  const isPair = (one: readonly JSONSchemaProps[]) => intOrString && sameJson(one, INT_OR_STRING);
  if (!isPair(anyOf)) {
    anyOf.forEach((inner, at) => {
      errors.push(...restricting(inner, `${path}.anyOf[${at}]`, false));
    });
  }
  allOf.forEach((inner, at) => {
    errors.push(
      ...restricting(inner, `${path}.allOf[${at}]`, at === 0 && isPair(inner.anyOf ?? [])),
    );
  });
  oneOf.forEach((inner, at) => {
    errors.push(...restricting(inner, `${path}.oneOf[${at}]`, false));
  });
  if (not !== undefined) errors.push(...restricting(not, `${path}.not`, false));
  const syntaxError = pattern === '' ? undefined : patternError(pattern);
  if (syntaxError !== undefined) {
    const why = `must be a valid regular expression, but isn't: ${syntaxError}`;
    errors.push(invalid(`${path}.pattern`, pattern, why));
  }
  return errors;
}

function restricting(schema: JSONSchemaProps, path: string, intOrString: boolean): FieldError[] {
  const errors = restrictions(schema, path, intOrString);
  for (const [name, detail] of ONLY_IN_STRUCTURE) {
    const value = schema[name];
    if (value === undefined || value === '' || value === false) continue;
    errors.push(forbidden(`${path}.${name}`, detail));
  }
  if (isSchema(schema.items)) errors.push(...restricting(schema.items, `${path}.items`, false));
  for (const [name, inner] of Object.entries(schema.properties ?? {})) {
    const at = `${path}.properties[${name}]`;
    errors.push(...restricting(inner, at, false));
    if (name === 'metadata') {
      errors.push(forbidden(at, 'must not be specified in a nested context'));
    }
  }
  return errors;
}

type Described = { readonly structure: JSONSchemaProps | undefined; readonly at: string };

/** Every field that a value validation names must also be described by the structure. */
function incomplete(schema: JSONSchemaProps, described: Described, path: string): FieldError[] {
  const { allOf = [], anyOf = [], oneOf = [], not } = schema;
  const errors = not === undefined ? [] : undescribed(not, described, `${path}.not`);
  for (const [name, list] of Object.entries({ allOf, anyOf, oneOf })) {
    list.forEach((inner, index) => {
      errors.push(...undescribed(inner, described, `${path}.${name}[${index}]`));
    });
  }
  return errors;
}

function undescribed(schema: JSONSchemaProps, described: Described, path: string): FieldError[] {
  const { structure, at } = described;
  if (structure === undefined) return [required(at, `because it is defined in ${path}`)];
  const errors = incomplete(schema, described, path);
  if (isSchema(schema.items)) {
    const items = isSchema(structure.items) ? structure.items : undefined;
    const inner = { structure: items, at: `${at}.items` };
    errors.push(...undescribed(schema.items, inner, `${path}.items`));
  }
  for (const [name, restricted] of Object.entries(schema.properties ?? {})) {
    const place = `properties[${name}]`;
    const inner = { structure: structure.properties?.[name], at: `${at}.${place}` };
    errors.push(...undescribed(restricted, inner, `${path}.${place}`));
  }
  return errors;
}
