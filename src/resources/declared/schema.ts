/**
 * Valibot schemas in the forms that a CustomResourceDefinition can have. Each yields a TypeScript
 * type, a check, and the OpenAPI schema by which the API validates. Pure.
 */

import { toJsonSchema } from '@valibot/to-json-schema';
import * as v from 'valibot';
import type { JSONSchemaProps, ValidationRule } from '../generated/kinds.ts';

export type Schema = v.GenericSchema;

/** Schemas by field name. A name that ends in `!` is that of a required field. */
export type Fields = Readonly<Record<string, Schema>>;

type Entries<F extends Fields> = {
  -readonly [K in keyof F as K extends `${infer Name}!` ? Name : K]: K extends `${string}!`
    ? F[K]
    : F[K] extends { readonly type: 'optional' }
      ? F[K]
      : v.OptionalSchema<F[K], undefined>;
};

export type ObjectOf<F extends Fields> = v.ObjectSchema<Entries<F>, undefined>;

export const flag = v.boolean();

/** An integer, or a string such as `25%`. */
export const intOrString = annotated(
  { 'x-kubernetes-int-or-string': true },
  v.custom<string | number>((value) => typeof value === 'string' || Number.isInteger(value)),
);

/** Returns the OpenAPI schema for a definition. */
export function toOpenApi(schema: Schema): JSONSchemaProps {
  return toJsonSchema(schema, {
    target: 'openapi-3.0',
    ignoreActions: ['check'],
    overrideSchema({ valibotSchema, jsonSchema }) {
      // A `v.custom` schema cannot be converted. Its OpenAPI keywords come from `annotated`.
      if (valibotSchema.type === 'custom') return {};
      if (jsonSchema.required?.length === 0) delete jsonSchema.required;
      return undefined;
    },
  }) as JSONSchemaProps;
}

/** Adds OpenAPI keywords to a schema. Only the API obeys them; Valibot's own check does not. */
export function annotated<S extends Schema>(keywords: JSONSchemaProps, schema: S): S {
  return piped(schema, v.metadata(keywords));
}

/**
 * Like `v.pipe`, but extends a pipe and does not wrap it. Every node keeps thousands of schemas,
 * and each wrapper has its own copy of the schema's fields and functions.
 */
function piped<S extends Schema>(
  schema: S,
  action: v.PipeAction<v.InferOutput<S>, v.InferOutput<S>, v.BaseIssue<unknown>>,
): S {
  const [first, ...actions] =
    'pipe' in schema ? (schema.pipe as [Schema, ...v.GenericPipeAction[]]) : [schema];
  return v.pipe(first, ...actions, action as unknown as v.GenericPipeAction) as Schema as S;
}

/** The schema with the description that `kubectl explain` shows. */
export function about<S extends Schema>(description: string, schema: S): S {
  return annotated({ description }, schema);
}

/** The schema with a default. The API fills it in, so the field is present in the type. */
export function orElse<S extends Schema>(value: v.InferInput<S> & {}, schema: S) {
  return v.optional(schema, value);
}

/** A string of `min` to `max` characters. `pattern` must be valid in RE2 and in JavaScript. */
export function text(min = 0, max?: number, pattern?: string): v.GenericSchema<string> {
  let schema: v.GenericSchema<string> = v.string();
  if (min > 0) schema = piped(schema, v.minLength(min));
  if (max !== undefined) schema = piped(schema, v.maxLength(max));
  if (pattern === undefined) return schema;
  // `v.regex` would publish the pattern with JavaScript's escapes.
  const matches = v.check((value: string) => new RegExp(pattern).test(value));
  return annotated({ pattern }, piped(schema, matches));
}

/** One of some strings. */
export function choice<const Values extends readonly string[]>(...values: Values) {
  return v.picklist(values);
}

/** An integer; both bounds are inclusive. */
export function integer(minimum?: number, maximum?: number): v.GenericSchema<number> {
  let schema: v.GenericSchema<number> = v.pipe(v.number(), v.integer());
  if (minimum !== undefined) schema = piped(schema, v.minValue(minimum));
  return maximum === undefined ? schema : piped(schema, v.maxValue(maximum));
}

/** An integer of 32 bits; both bounds are inclusive. */
export function int32(minimum?: number, maximum?: number): v.GenericSchema<number> {
  return annotated({ format: 'int32' }, integer(minimum, maximum));
}

/**
 * A 64-bit integer. Its TypeScript type is `number`, which is exact enough for values that Skein
 * counts itself.
 */
export function int64(minimum?: number): v.GenericSchema<number> {
  return annotated({ format: 'int64' }, integer(minimum));
}

/** A time in RFC 3339, of at most `max` characters. */
export function dateTime(max?: number): v.GenericSchema<string> {
  return annotated({ format: 'date-time' }, text(0, max));
}

/** An object with fixed fields. */
export function object<const F extends Fields>(fields: F): ObjectOf<F> {
  const names = Object.keys(fields);
  const required = names.filter((name) => name.endsWith('!')).map((name) => name.slice(0, -1));
  const entries = Object.entries(fields).map(([name, schema]) =>
    name.endsWith('!') || schema.type === 'optional'
      ? [name.replace(/!$/, ''), schema]
      : [name, v.optional(schema)],
  );
  const schema: Schema = v.object(Object.fromEntries(entries));
  const whole = required.length === 0 ? schema : annotated({ required: required.sort() }, schema);
  return whole as unknown as ObjectOf<F>;
}

/** An object whose fields the API keeps without checking them. The caller vouches for `T`. */
export function anyObject<T extends object = Readonly<Record<string, unknown>>>() {
  const keywords = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };
  return annotated(
    keywords,
    v.custom<T>((value) => typeof value === 'object' && value !== null && !Array.isArray(value)),
  );
}

/** An object with any keys. */
export function map<S extends Schema>(values: S, maxProperties?: number) {
  const schema = v.record(v.string(), values);
  return maxProperties ? annotated({ maxProperties }, schema) : schema;
}

/** A list that server-side apply replaces as a whole. */
export function list<S extends Schema>(items: S, maxItems?: number, minItems?: number) {
  let schema: v.GenericSchema<unknown[]> = v.array(items);
  if (maxItems) schema = piped(schema, v.maxLength(maxItems));
  if (minItems) schema = piped(schema, v.minLength(minItems));
  return annotated({ 'x-kubernetes-list-type': 'atomic' }, schema) as v.ArraySchema<S, undefined>;
}

/** The list as a set of scalars. */
export function asSet<S extends Schema>(schema: S): S {
  return annotated({ 'x-kubernetes-list-type': 'set' }, schema);
}

/** The list as a map: no two items have the same `key`. */
export function keyedBy<S extends Schema>(key: string, schema: S): S {
  const keywords = { 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': [key] };
  return annotated(keywords, schema);
}

/** The schema with further rules, which only the API evaluates. */
export function checked<S extends Schema>(schema: S, ...rules: ValidationRule[]): S {
  const before = (v.getMetadata(schema) as JSONSchemaProps)['x-kubernetes-validations'] ?? [];
  return annotated({ 'x-kubernetes-validations': [...before, ...rules] }, schema);
}

/** A CEL expression that must be true, and the message if it is not. */
export function rule(message: string, expression: string): ValidationRule {
  return { message, rule: expression };
}
