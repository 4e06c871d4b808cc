/**
 * The subset of OpenAPI v3 that upstream accepts in a CustomResourceDefinition, besides the schema
 * being structural: supported features, list and map types, the form of validation rules.
 */

import { forbidden, invalid, notSupported, required } from '../common/field-errors.ts';
import { validateOptionalChoice } from '../common/values-validation.ts';
import { forEachSubschema, isSchema } from '../custom/schema.ts';
import type { CustomResourceDefinition, JSONSchemaProps } from '../generated/kinds.ts';
import { isKnownFormat } from '../patterns/formats.ts';
import type { FieldError } from '../types.ts';

const UNSUPPORTED = [
  'id',
  'additionalItems',
  'patternProperties',
  'definitions',
  'dependencies',
  '$ref',
] as const;
const TYPES = ['array', 'boolean', 'integer', 'number', 'object', 'string'];
const REASONS = [
  'FieldValueDuplicate',
  'FieldValueForbidden',
  'FieldValueInvalid',
  'FieldValueRequired',
];

/** Validates a schema and all its subschemas. `path` is that of the schema. */
export function schemaErrors(schema: JSONSchemaProps, path: string): FieldError[] {
  const errors: FieldError[] = [];
  addErrors(schema, path, errors);
  return errors;
}

function addErrors(schema: JSONSchemaProps, path: string, errors: FieldError[]): void {
  for (const find of [featureErrors, listErrors, mapErrors, ruleErrors]) {
    const found = find(schema, path);
    if (found.length > 0) errors.push(...found);
  }
  forEachSubschema(schema, path, (inner, at) => addErrors(inner, at, errors));
}

/** Returns a warning for each unknown `format`, since values are not checked against it. */
export function unknownFormats({ spec }: CustomResourceDefinition): string[] {
  const unknown = new Set<string>();
  const look = (schema: JSONSchemaProps): void => {
    const { format = '' } = schema;
    if (format !== '' && !isKnownFormat(format)) unknown.add(format);
    forEachSubschema(schema, '', look);
  };
  for (const { schema } of spec.versions) look(schema?.openAPIV3Schema ?? {});
  return [...unknown].map((format) => `unrecognized format ${JSON.stringify(format)}`);
}

function featureErrors(schema: JSONSchemaProps, path: string): FieldError[] {
  const errors: FieldError[] = [];
  for (const name of UNSUPPORTED) {
    if (schema[name] === undefined || (name === 'id' && schema[name] === '')) continue;
    errors.push(forbidden(`${path}.${name}`, `${name} is not supported`));
  }
  const { type = '', items, additionalProperties, properties = {} } = schema;
  if (type !== '' && !TYPES.includes(type)) {
    errors.push(notSupported(`${path}.type`, type, TYPES));
  }
  if (type === 'null') {
    const detail = 'type cannot be set to null, use nullable as an alternative';
    errors.push(forbidden(`${path}.type`, detail));
  }
  if (Array.isArray(items)) {
    errors.push(forbidden(`${path}.items`, 'items must be a schema object and not an array'));
  }
  if (schema.uniqueItems === true) {
    const detail =
      'uniqueItems cannot be set to true since the runtime complexity becomes quadratic';
    errors.push(forbidden(`${path}.uniqueItems`, detail));
  }
  const excludes = additionalProperties === false || isSchema(additionalProperties);
  if (excludes && Object.keys(properties).length > 0) {
    const detail = 'additionalProperties and properties are mutual exclusive';
    errors.push(forbidden(`${path}.additionalProperties`, detail));
  }
  if (schema['x-kubernetes-preserve-unknown-fields'] === false) {
    const at = `${path}.x-kubernetes-preserve-unknown-fields`;
    errors.push(invalid(at, false, 'must be true or undefined'));
  }
  return errors;
}

function mapErrors(schema: JSONSchemaProps, path: string): FieldError[] {
  const mapType = schema['x-kubernetes-map-type'];
  if (mapType === undefined) return [];
  const errors = wrongType(schema, path, 'object', 'x-kubernetes-map-type');
  if (mapType !== 'atomic' && mapType !== 'granular') {
    errors.push(notSupported(`${path}.x-kubernetes-map-type`, mapType, ['atomic', 'granular']));
  }
  return errors;
}

function listErrors(schema: JSONSchemaProps, path: string): FieldError[] {
  const listType = schema['x-kubernetes-list-type'];
  const keys = schema['x-kubernetes-list-map-keys'] ?? [];
  const at = `${path}.x-kubernetes-list-type`;
  const onlyMaps = 'must be map if x-kubernetes-list-map-keys is non-empty';
  if (listType === undefined) return keys.length === 0 ? [] : [required(at, onlyMaps)];
  const errors = wrongType(schema, path, 'array', 'x-kubernetes-list-type');
  if (!['atomic', 'set', 'map'].includes(listType)) {
    errors.push(notSupported(at, listType, ['atomic', 'set', 'map']));
  }
  const items = isSchema(schema.items) ? schema.items : undefined;
  if (listType === 'map') errors.push(...mapListErrors(keys, items, path));
  if (listType === 'set' && items !== undefined) {
    errors.push(...setItemErrors(items, `${path}.items`));
  }
  if (listType !== 'map' && keys.length > 0) errors.push(invalid(at, listType, onlyMaps));
  return errors;
}

function setItemErrors(items: JSONSchemaProps, at: string): FieldError[] {
  const errors = nullableItems(items, at, 'set');
  const detail = 'must be atomic as item of a list with x-kubernetes-list-type=set';
  const { 'x-kubernetes-list-type': listType, 'x-kubernetes-map-type': mapType } = items;
  if (items.type === 'array' && listType !== undefined && listType !== 'atomic') {
    errors.push(invalid(`${at}.x-kubernetes-list-type`, listType, detail));
  }
  if (items.type === 'object' && mapType !== 'atomic') {
    errors.push(invalid(`${at}.x-kubernetes-map-type`, mapType, detail));
  }
  return errors;
}

function nullableItems(items: JSONSchemaProps, at: string, listType: string): FieldError[] {
  if (items.nullable !== true) return [];
  const detail = `cannot be nullable when x-kubernetes-list-type is ${listType}`;
  return [forbidden(`${at}.nullable`, detail)];
}

function mapListErrors(
  keys: readonly string[],
  items: JSONSchemaProps | undefined,
  path: string,
): FieldError[] {
  const at = `${path}.x-kubernetes-list-map-keys`;
  const errors =
    keys.length > 0 ? [] : [required(at, 'must not be empty if x-kubernetes-list-type is map')];
  if (items === undefined) {
    const detail = 'must have a schema if x-kubernetes-list-type is map';
    return [...errors, required(`${path}.items`, detail)];
  }
  errors.push(...nullableItems(items, `${path}.items`, 'map'));
  if (items.type !== 'object') {
    const detail = "must be object if parent array's x-kubernetes-list-type is map";
    return [...errors, invalid(`${path}.items.type`, items.type ?? '', detail)];
  }
  for (const key of keys) {
    if (items.properties?.[key] === undefined) {
      errors.push(invalid(at, keys, 'entries must all be names of item properties'));
    } else errors.push(...keyErrors(key, items, `${path}.items.properties[${key}]`));
  }
  if (new Set(keys).size < keys.length) {
    errors.push(invalid(at, keys, 'must not contain duplicate entries'));
  }
  return errors;
}

/**
 * Every key of `x-kubernetes-list-map-keys` must be scalar, not nullable, and required or with a
 * default.
 */
function keyErrors(key: string, items: JSONSchemaProps, at: string): FieldError[] {
  const { type, default: value, nullable } = items.properties?.[key] ?? {};
  const errors: FieldError[] = [];
  const isKey = 'this property is in x-kubernetes-list-map-keys, so it';
  if (type === 'array' || type === 'object') {
    const detail = "must be a scalar type if parent array's x-kubernetes-list-type is map";
    errors.push(invalid(`${at}.type`, type, detail));
  } else if (!(items.required ?? []).includes(key) && value === undefined) {
    const detail = `${isKey} must have a default or be a required property`;
    errors.push(required(`${at}.default`, detail));
  }
  if (nullable === true) errors.push(forbidden(`${at}.nullable`, `${isKey} cannot be nullable`));
  return errors;
}

function wrongType(
  { type = '' }: JSONSchemaProps,
  path: string,
  wanted: string,
  by: string,
): FieldError[] {
  if (type === wanted) return [];
  const detail = `must be ${wanted} if ${by} is specified`;
  return [type === '' ? required(`${path}.type`, detail) : invalid(`${path}.type`, type, detail)];
}

/** Validates the form of `x-kubernetes-validations`; their expressions are compiled later. */
function ruleErrors(schema: JSONSchemaProps, path: string): FieldError[] {
  const errors: FieldError[] = [];
  schema['x-kubernetes-validations']?.forEach((rule, index) => {
    const at = `${path}.x-kubernetes-validations[${index}]`;
    const { message = '', messageExpression = '', reason, fieldPath = '' } = rule;
    const told = message.trim();
    const text = rule.rule.trim();
    if (text === '') errors.push(required(`${at}.rule`, 'rule is not specified'));
    else if (message !== '' && told === '') {
      errors.push(invalid(`${at}.message`, message, 'must be non-empty if specified'));
    } else if (/[\r\n]/.test(told)) {
      errors.push(invalid(`${at}.message`, message, 'must not contain line breaks'));
    } else if (/[\r\n]/.test(text) && told === '') {
      const detail = 'message must be specified if rule contains line breaks';
      errors.push(required(`${at}.message`, detail));
    }
    if (messageExpression !== '' && messageExpression.trim() === '') {
      const detail = 'messageExpression must be non-empty if specified';
      errors.push(required(`${at}.messageExpression`, detail));
    }
    errors.push(...validateOptionalChoice(reason, REASONS, `${at}.reason`));
    if (fieldPath !== '' && fieldPath.trim() === '') {
      for (const detail of ['must be non-empty if specified', 'must be a valid path']) {
        errors.push(invalid(`${at}.fieldPath`, fieldPath, detail));
      }
    }
  });
  return errors;
}
