/**
 * Checks stored values against the fields that the translator knows. The API server checked them
 * against a definition, but users may install an older, a newer or an experimental one.
 */

import { isRecord } from '../../../../src/lib/is-record.ts';
import { portNumberProblems } from '../../../../src/resources/common/names-validation.ts';
import { Problem } from './conditions.ts';

/** Returns the path of the first fault and its description: `.port must be ...`. */
export type Shape<T> = ((value: unknown) => string | undefined) & { readonly fits?: T };
export type Shaped<S> = S extends Shape<infer T> ? T : never;

type Fields = Readonly<Record<string, Shape<unknown>>>;
type Struct<Required extends Fields, Optional extends Fields> = {
  readonly [K in keyof Required]: Shaped<Required[K]>;
} & { readonly [K in keyof Optional]?: Shaped<Optional[K]> };

const TEXT_CHARACTERS_MAX = 4096;
const MAP_ENTRIES_MAX = 64;

/** The value itself if it has the shape; otherwise an UnsupportedValue that names `field`. */
export function read<T>(shape: Shape<T>, value: unknown, field: string): T | Problem {
  const fault = shape(value);
  return fault === undefined ? (value as T) : unsupported(`${field}${fault}.`);
}

/** A problem with the reason UnsupportedValue. */
export const unsupported = (message: string): Problem => new Problem('UnsupportedValue', message);

/** A string that passes a test; `what` continues "must be". */
export function textThat(what: string, test: (text: string) => boolean): Shape<string> {
  return (value) =>
    typeof value === 'string' && value.length <= TEXT_CHARACTERS_MAX && test(value)
      ? undefined
      : ` must be ${what}`;
}

/** One of these strings. */
export function oneOf<const T extends string>(...values: T[]): Shape<T> {
  return (value) => (values.includes(value as T) ? undefined : ` must be ${values.join(' or ')}`);
}

/** An integer within these bounds, which are included. */
export function integer(min: number, max: number): Shape<number> {
  return (value) =>
    typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max
      ? undefined
      : ` must be an integer from ${min} to ${max}`;
}

/** A list of at most `itemsMax` items. */
export function listOf<T>(item: Shape<T>, itemsMax: number): Shape<readonly T[]> {
  return (value) => {
    if (!Array.isArray(value) || value.length > itemsMax)
      return ` must be a list of at most ${itemsMax} items`;
    for (let index = 0; index < value.length; index++) {
      const fault = item(value[index]);
      if (fault !== undefined) return `[${index}]${fault}`;
    }
    return undefined;
  };
}

/** An object with only these fields. An unknown one may restrict access, so it is a fault. */
export function struct<Required extends Fields, Optional extends Fields>(
  required: Required,
  optional: Optional,
): Shape<Struct<Required, Optional>> {
  const shapes = new Map(Object.entries<Shape<unknown>>({ ...required, ...optional }));
  const names = Object.keys(required);
  return (value) => {
    if (!isRecord(value)) return ' must be an object';
    for (const name of names) if (value[name] === undefined) return `.${name} is required`;
    for (const name in value) {
      const fault = (shapes.get(name) ?? absent)(value[name]);
      if (fault !== undefined) return `.${name}${fault}`;
    }
    return undefined;
  };
}

/**
 * Accepts any value. Used for a part that is checked separately, so that its faults do not
 * invalidate the enclosing object.
 */
export const anything: Shape<unknown> = () => undefined;
export const text = textThat(`text of at most ${TEXT_CHARACTERS_MAX} characters`, () => true);
export const flag: Shape<boolean> = (value) =>
  typeof value === 'boolean' ? undefined : ' must be true or false';
export const portNumber: Shape<number> = (value) =>
  portNumberProblems(value as number).length === 0 ? undefined : ' must be a port number';
export const textMap: Shape<Readonly<Record<string, string>>> = (value) =>
  isRecord(value) && textValues(Object.values(value)) === undefined
    ? undefined
    : ` must be a map of at most ${MAP_ENTRIES_MAX} strings`;

/** The fields of a reference to another object, besides its `name`. */
export const REFERENCE_FIELDS = { group: text, kind: text, namespace: text };
export const REFERENCE = struct({ name: text }, REFERENCE_FIELDS);
export type Reference = Shaped<typeof REFERENCE>;

const textValues = listOf(text, MAP_ENTRIES_MAX);
const absent: Shape<never> = () => ' is not supported: remove it';
