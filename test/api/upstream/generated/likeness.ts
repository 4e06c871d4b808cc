/** Tests that two answers differ in one respect only, for the entries of known.ts. */

import { isDeepStrictEqual } from 'node:util';
import { isRecord } from '../../../../src/lib/is-record.ts';

/** True for a zero, and for a structure of zeros. */
export function isBlank(value: unknown): boolean {
  return typeof value === 'object' && value !== null ? Object.values(value).every(isBlank) : !value;
}

/** Matches a refusal with the code 422 whose causes all name a field that `field` matches. */
export const onlyFields = (field: RegExp): RegExp =>
  new RegExp(`^422 (?=.*"field":")(?!.*"field":"(?!(${field.source})"))`);

/** The value in a JSON text, without the fields that are null. */
export const setFieldsOf = (text: unknown): unknown =>
  JSON.parse(String(text), (_, value: unknown) => value ?? undefined);

/** Warnings without the amounts that they quote. */
export const withoutAmounts = (warnings: unknown): string =>
  String(warnings).replaceAll(/(?<=fractional byte value )\S+/g, '');

const linesOf = (warnings: unknown): readonly string[] =>
  warnings === undefined ? [] : String(warnings).split('\n');

/** True if each warning that only one server gives is excused. */
export function differsOnlyIn(
  theirs: unknown,
  ours: unknown,
  isExcused: (line: string, side: 'theirs' | 'ours') => boolean,
): boolean {
  const [their, our] = [linesOf(theirs), linesOf(ours)];
  return (
    their.every((line) => our.includes(line) || isExcused(line, 'theirs')) &&
    our.every((line) => their.includes(line) || isExcused(line, 'ours'))
  );
}

/**
 * True if `line` warns of a key, and the `others` warn of a field around that key, or of the same
 * key in a JSON patch.
 */
export function isNamedOtherwise(line: string, others: unknown): boolean {
  const pathIn = (warning: string) => /(?:unknown|duplicate) field \\"(.*)\\"/.exec(warning)?.[1];
  const path = pathIn(line);
  if (path === undefined) return false;
  return linesOf(others).some((warning) => {
    const other = pathIn(warning);
    if (other === undefined) return false;
    if (!warning.startsWith('"json patch'))
      return path.startsWith(other) && /^[.[]/.test(path.slice(other.length));
    return path.endsWith(other.replace(/^\[\d+\]\.value/, ''));
  });
}

/**
 * True if the managedFields entry `more` owns the same as `fewer`, apart from the field at `path`.
 * An entry that owns nothing is absent.
 */
export function ownsAlike(more: unknown, fewer: unknown, ...path: readonly string[]): boolean {
  const fieldsOf = (entry: unknown): unknown =>
    entry === undefined ? {} : JSON.parse(String(entry).replace(/^[^{]*/, ''));
  return isDeepStrictEqual(without(fieldsOf(more), path), fieldsOf(fewer));
}

function without(fields: unknown, [name, ...rest]: readonly string[]): unknown {
  if (!isRecord(fields)) return fields;
  const { [`f:${name}`]: inner, ...others } = fields;
  if (rest.length === 0 || inner === undefined) return others;
  const left = without(inner, rest);
  return isDeepStrictEqual(left, {}) ? others : { ...others, [`f:${name}`]: left };
}
