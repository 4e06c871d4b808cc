/** Constructors of OpenAPI schemas and of the CEL rules that recur in them. */

import type { JSONSchemaProps, ValidationRule } from '../../../common/kinds.ts';

export type Schema = JSONSchemaProps;

/** Schemas by field name. A name that ends in `!` is that of a required field. */
export type Fields = Readonly<Record<string, Schema>>;

/** The schema with the description that `kubectl explain` shows. */
export function about(description: string, schema: Schema): Schema {
  return { description, ...schema };
}

/** The schema with a default. */
export function orElse(value: unknown, schema: Schema): Schema {
  return { ...schema, default: value };
}

/** The schema with further rules. */
export function checked(schema: Schema, ...rules: ValidationRule[]): Schema {
  const all = [...(schema['x-kubernetes-validations'] ?? []), ...rules];
  return { ...schema, 'x-kubernetes-validations': all };
}

/** A string of `min` to `max` characters. */
export function text(min: number, max: number, pattern?: string): Schema {
  return {
    type: 'string',
    ...(min > 0 && { minLength: min }),
    maxLength: max,
    ...(pattern !== undefined && { pattern }),
  };
}

/** One of some strings. */
export function choice(...values: string[]): Schema {
  return { type: 'string', enum: values };
}

/** An integer of 32 bits; both bounds are inclusive. */
export function int32(minimum?: number, maximum?: number): Schema {
  return {
    type: 'integer',
    format: 'int32',
    ...(minimum !== undefined && { minimum }),
    ...(maximum !== undefined && { maximum }),
  };
}

/** An object with fixed fields. */
export function object(fields: Fields): Schema {
  const names = Object.keys(fields);
  const required = names.filter((name) => name.endsWith('!')).map((name) => name.slice(0, -1));
  const entries = Object.entries(fields).map(([name, schema]) => [name.replace(/!$/, ''), schema]);
  return {
    type: 'object',
    properties: Object.fromEntries(entries),
    ...(required.length > 0 && { required: required.sort() }),
  };
}

/** An object with any keys. */
export function map(values: Schema, maxProperties?: number): Schema {
  return { type: 'object', additionalProperties: values, ...(maxProperties && { maxProperties }) };
}

/** A list that server-side apply replaces as a whole. */
export function list(items: Schema, maxItems?: number, minItems?: number): Schema {
  return {
    type: 'array',
    items,
    ...(maxItems && { maxItems }),
    ...(minItems && { minItems }),
    'x-kubernetes-list-type': 'atomic',
  };
}

/** The list as a set of scalars. */
export function asSet(schema: Schema): Schema {
  return { ...schema, 'x-kubernetes-list-type': 'set' };
}

/** The list as a map: no two items have the same `key`. */
export function keyedBy(key: string, schema: Schema): Schema {
  return { ...schema, 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': [key] };
}

/** A CEL expression that must be true, and the message if it is not. */
export function rule(message: string, expression: string): ValidationRule {
  return { message, rule: expression };
}

/** The rule of a union: `field` is set if and only if `type` has that value. */
export function memberOf(type: string, field: string): ValidationRule {
  return rule(
    `${field} must be set for type ${type}, and for no other type`,
    `(self.type == '${type}') == has(self.${field})`,
  );
}

/** CEL: the items `a` and `b` both lack an optional field, or have the same value in it. */
export function sameOptional(field: string): string {
  return `(has(a.${field}) ? has(b.${field}) && a.${field} == b.${field} : !has(b.${field}))`;
}

/** CEL: no two items `a` and `b` of the list fulfil `same`. */
export function distinct(same: string): string {
  return `self.all(a, self.exists_one(b, ${same}))`;
}

/**
 * The rules of a list of references, whose `sameTarget` is CEL about `a` and `b`: a target is named
 * once as a whole, or once for each section.
 */
export function sectionRules(sameTarget: string): ValidationRule[] {
  return [
    rule(
      'references to the same object must all have a sectionName',
      `self.all(a, self.all(b, !(${sameTarget}) || has(a.sectionName) == has(b.sectionName)))`,
    ),
    rule(
      'references to the same object must differ in sectionName',
      distinct(`${sameTarget} && ${sameOptional('sectionName')}`),
    ),
  ];
}
