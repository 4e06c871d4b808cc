/**
 * Validation of a value against its schema, with the messages of upstream's OpenAPI validator:
 * `spec.replicas in body should be less than or equal to 10`. Unchanged values are not validated
 * again (ratcheting, KEP 4008): a stricter schema must not block other changes to a stored object.
 */

import { spend } from '../../lib/event-loop/work-budget.ts';
import { isJsonNumber, parseJson, toBigInt } from '../../lib/exact-json.ts';
import { sameJson } from '../common/equality.ts';
import {
  duplicate,
  invalid,
  notSupported,
  required,
  tooLong,
  tooMany,
} from '../common/field-errors.ts';
import { hasFormat, isInRange } from '../patterns/formats.ts';
import type { SchemaNode } from '../schema-types.ts';
import type { FieldError } from '../types.ts';
import { correlated, isUnchanged, keyOf, oldMember } from './correlation.ts';
import { memberNode } from './schema.ts';

type Json = Readonly<Record<string, unknown>>;

/** The first number that is too large for Go's int64. */
const INT64 = 2 ** 63;

/** The work that validating one value charges to the event loop's work budget. */
const STEPS_PER_SCALAR = 10;
const STEPS_PER_CONTAINER = 200;

/** Upstream's name for the object itself, in errors without a field. */
export const ROOT_FIELD = '<nil>';

/**
 * Validates `value` at `path` ('' for the whole object). `old`, if given, is the stored value:
 * equal parts pass.
 */
export function validateValue(
  value: unknown,
  node: SchemaNode,
  path: string,
  old?: unknown,
): FieldError[] {
  spend(typeof value === 'object' ? STEPS_PER_CONTAINER : STEPS_PER_SCALAR);
  if (old !== undefined && sameJson(value, old)) return [];
  if (value === null && node.nullable) return [];
  const errors: FieldError[] = [];
  const found = typeOf(value);
  const wanted = node.intOrString ? 'integer,string' : node.type;
  if (!fitsType(found, wanted)) {
    errors.push(typeInvalid(path, found, wanted));
  }
  checkEnum(value, node, path, errors);
  if (typeof value === 'string') checkString(value, node, path, errors);
  else if (isJsonNumber(value)) checkNumber(value, node, path, errors);
  else if (Array.isArray(value)) checkArray(value, node, path, errors, old);
  else if (typeof value === 'object' && value !== null) {
    checkObject(value as Json, node, path, errors, old);
  }
  checkCombinations(value, node, path, errors);
  return errors.length > 0 && isUnchanged(value, old, node) ? [] : errors;
}

/** OpenAPI's name for a value's type. */
function typeOf(value: unknown): string {
  if (value === null || value === undefined) return 'null';
  if (Array.isArray(value)) return 'array';
  if (typeof value === 'bigint') return 'integer';
  if (typeof value === 'number') {
    return Number.isInteger(value) && Math.abs(value) < INT64 ? 'integer' : 'number';
  }
  return typeof value;
}

function fitsType(found: string, wanted: string): boolean {
  if (wanted === '' || found === wanted) return true;
  if (wanted === 'number') return found === 'integer';
  return wanted === 'integer,string' && (found === 'integer' || found === 'string');
}

function typeInvalid(path: string, badValue: string, wanted: string): FieldError {
  const detail = `${path} in body must be of type ${wanted}: ${JSON.stringify(badValue)}`;
  return { type: 'TypeInvalid', field: path || ROOT_FIELD, badValue, detail };
}

function checkEnum(value: unknown, node: SchemaNode, path: string, errors: FieldError[]): void {
  const values = node.source.enum;
  spend(values?.length ?? 0);
  if (values === undefined || values.some((one) => sameJson(one, value))) return;
  const known = values.map((one) => (typeof one === 'string' ? one : JSON.stringify(one)));
  errors.push(notSupported(path || ROOT_FIELD, value, known));
}

function checkString(value: string, node: SchemaNode, path: string, errors: FieldError[]): void {
  const { minLength, maxLength, pattern, format } = node.source;
  if (minLength !== undefined || maxLength !== undefined) spend(value.length);
  // Counts characters, not UTF-16 code units.
  const length = minLength === undefined && maxLength === undefined ? 0 : [...value].length;
  if (maxLength !== undefined && length > maxLength) errors.push(tooLong(path, Number(maxLength)));
  else if (minLength !== undefined && length < minLength) {
    errors.push(invalidInBody(path, value, `should be at least ${minLength} chars long`));
  } else if (node.pattern !== undefined && !node.pattern.test(value)) {
    errors.push(invalidInBody(path, value, `should match '${pattern}'`));
  }
  if (format !== undefined && format !== '' && !hasFormat(value, format)) {
    errors.push(typeInvalid(path, value, format));
  }
}

function checkNumber(
  value: number | bigint,
  node: SchemaNode,
  path: string,
  errors: FieldError[],
): void {
  const { minimum, maximum, exclusiveMinimum, exclusiveMaximum, multipleOf, format } = node.source;
  if (format !== undefined && !isInRange(value, node.type, format)) {
    const detail = `Checked value must be of type ${node.type} with format ${format} in ${path}`;
    errors.push(invalid(path || ROOT_FIELD, value, detail));
  }
  if (maximum !== undefined && (exclusiveMaximum ? value >= maximum : value > maximum)) {
    const than = exclusiveMaximum ? 'less than' : 'less than or equal to';
    errors.push(invalidInBody(path, value, `should be ${than} ${maximum}`));
  }
  if (minimum !== undefined && (exclusiveMinimum ? value <= minimum : value < minimum)) {
    const than = exclusiveMinimum ? 'greater than' : 'greater than or equal to';
    errors.push(invalidInBody(path, value, `should be ${than} ${minimum}`));
  }
  if (multipleOf !== undefined && multipleOf > 0 && !isMultiple(value, multipleOf)) {
    errors.push(invalidInBody(path, value, `should be a multiple of ${multipleOf}`));
  }
}

/** Allows for rounding errors of binary floating point, so that 0.3 is a multiple of 0.1. */
function isMultiple(value: number | bigint, of: number): boolean {
  if (typeOf(value) === 'integer' && Number.isInteger(of))
    return toBigInt(value) % toBigInt(of) === 0n;
  const times = Number(value) / of;
  return Math.abs(times - Math.round(times)) < 1e-9;
}

function checkArray(
  value: readonly unknown[],
  node: SchemaNode,
  path: string,
  errors: FieldError[],
  old: unknown,
): void {
  const { minItems, maxItems } = node.source;
  if (maxItems !== undefined && value.length > maxItems) {
    errors.push(tooMany(path, value.length, Number(maxItems)));
    // For a list with a million items, report only its length, not each item.
    return;
  }
  if (minItems !== undefined && value.length < minItems) {
    errors.push(invalidInBody(path, value.length, `should have at least ${minItems} items`));
  }
  const { items } = node;
  if (items === undefined) return;
  const before = correlated(old, node);
  value.forEach((item, index) => {
    errors.push(...validateValue(item, items, `${path}[${index}]`, before(item)));
  });
}

function checkObject(
  value: Json,
  node: SchemaNode,
  path: string,
  errors: FieldError[],
  old: unknown,
): void {
  const { minProperties, maxProperties } = node.source;
  const names = Object.keys(value);
  if (maxProperties !== undefined && names.length > maxProperties) {
    errors.push(tooMany(path, names.length, Number(maxProperties)));
  }
  if (minProperties !== undefined && names.length < minProperties) {
    errors.push(
      invalidInBody(path, names.length, `should have at least ${minProperties} properties`),
    );
  }
  spend(names.length + node.required.length * STEPS_PER_SCALAR);
  for (const name of node.required) {
    if (!Object.hasOwn(value, name)) errors.push(required(join(path, name)));
  }
  for (const name of names) {
    const inner = memberNode(node, name);
    if (inner === undefined) {
      if (!node.open && !node.properties.has(name)) {
        errors.push(
          invalid(path || ROOT_FIELD, name, `${join(path, name)} in body is a forbidden property`),
        );
      }
      continue;
    }
    errors.push(...validateValue(value[name], inner, join(path, name), oldMember(old, name)));
  }
}

function checkCombinations(
  value: unknown,
  node: SchemaNode,
  path: string,
  errors: FieldError[],
): void {
  const named = JSON.stringify(path);
  const whole = (sentence: string) => errors.push(invalid(ROOT_FIELD, '', `${named} ${sentence}`));
  if (node.allOf.length > 0) {
    const failures = node.allOf.map((one) => validateValue(value, one, path));
    if (failures.some((found) => found.length > 0)) {
      errors.push(...failures.flat());
      const none = failures.every((found) => found.length > 0) ? '. None validated' : '';
      whole(`must validate all the schemas (allOf)${none}`);
    }
  }
  if (node.anyOf.length > 0) {
    const failures = node.anyOf.map((one) => validateValue(value, one, path));
    if (failures.every((found) => found.length > 0)) {
      whole('must validate at least one schema (anyOf)');
      errors.push(...(failures[nearest(value, node.anyOf)] ?? []));
    }
  }
  if (node.oneOf.length > 0) {
    const failures = node.oneOf.map((one) => validateValue(value, one, path));
    const valid = failures.filter((found) => found.length === 0).length;
    if (valid !== 1) {
      const count = valid === 0 ? 'Found none valid' : `Found ${valid} valid alternatives`;
      whole(`must validate one and only one schema (oneOf). ${count}`);
      if (valid === 0) errors.push(...(failures[nearest(value, node.oneOf)] ?? []));
    }
  }
  if (node.not !== undefined && validateValue(value, node.not, path).length === 0) {
    whole('must not validate the schema (not)');
  }
}

/**
 * The index of the `anyOf` or `oneOf` alternative whose errors are reported. As upstream, this is
 * the alternative with the most subschemas that apply to the value, and the first one in a tie.
 */
function nearest(value: unknown, alternatives: readonly SchemaNode[]): number {
  const counts = alternatives.map((one) => countChecks(value, one));
  return counts.indexOf(counts.reduce((a, b) => Math.max(a, b)));
}

/** The number of subschemas that apply to the value and its parts. */
function countChecks(value: unknown, node: SchemaNode | undefined): number {
  if (node === undefined) return 0;
  spend(STEPS_PER_SCALAR);
  let count = 1;
  for (const one of node.allOf) count += countChecks(value, one);
  for (const alternatives of [node.anyOf, node.oneOf]) {
    count += alternatives.reduce((most, one) => Math.max(most, countChecks(value, one)), 0);
  }
  if (typeof value !== 'object' || value === null) return count;
  for (const [name, inner] of Object.entries(value)) {
    spend(1);
    count += countChecks(inner, Array.isArray(value) ? node.items : memberNode(node, name));
  }
  return count;
}

/** Duplicate items of lists with type set or map, in `value` and below. */
export function findDuplicates(value: unknown, node: SchemaNode, path: string): FieldError[] {
  if (typeof value !== 'object' || value === null) return [];
  spend(STEPS_PER_CONTAINER);
  if (!Array.isArray(value)) {
    return Object.entries(value).flatMap(([name, inner]) => {
      const below = memberNode(node, name);
      return below === undefined ? [] : findDuplicates(inner, below, join(path, name));
    });
  }
  const errors: FieldError[] = [];
  const odd = node.listType === 'map' ? value.findIndex(isNoObject) : -1;
  if (odd >= 0) {
    const detail = 'must be an object for an array of list-type map';
    errors.push(invalid(`${path}[${odd}]`, value[odd], detail));
  } else if (node.listType !== 'atomic') {
    const times = new Map<string, number>();
    value.forEach((item, index) => {
      const key = keyOf(item, node);
      const before = times.get(key) ?? 0;
      times.set(key, before + 1);
      // Report each duplicate once.
      if (before === 1) errors.push(duplicate(`${path}[${index}]`, parseJson(key)));
    });
  }
  const { items } = node;
  if (items === undefined) return errors;
  const below = value.flatMap((item, at) => findDuplicates(item, items, `${path}[${at}]`));
  return [...errors, ...below];
}

const isNoObject = (item: unknown): boolean => typeof item !== 'object' || Array.isArray(item);

function invalidInBody(path: string, badValue: unknown, sentence: string): FieldError {
  return invalid(path || ROOT_FIELD, badValue, `${path} in body ${sentence}`);
}

function join(path: string, name: string): string {
  return path === '' ? name : `${path}.${name}`;
}
