/** Equality of JSON values in the API: an absent field equals an undefined or null one. */

/** True if two JSON values are equal. Key order does not matter; null equals absent. */
export function sameJson(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (a === undefined || a === null) return b === undefined || b === null;
  if (typeof a !== 'object' || typeof b !== 'object' || b === null) return false;
  if (Array.isArray(a) || Array.isArray(b)) {
    if (!Array.isArray(a) || !Array.isArray(b) || a.length !== b.length) return false;
    return a.every((item, index) => sameJson(item, b[index]));
  }
  return sameFields(a as Record<string, unknown>, b as Record<string, unknown>);
}

/**
 * As `sameJson`, but an empty list or map also equals an absent one, like upstream's semantic
 * equality.
 */
export function sameMeaning(a: unknown, b: unknown): boolean {
  if (isEmpty(a) && isEmpty(b)) return true;
  if (a === b) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (Array.isArray(a) || Array.isArray(b)) {
    if (!Array.isArray(a) || !Array.isArray(b) || a.length !== b.length) return false;
    return a.every((item, index) => sameMeaning(item, b[index]));
  }
  const left = a as Record<string, unknown>;
  const right = b as Record<string, unknown>;
  for (const key of Object.keys(left)) if (!sameMeaning(left[key], right[key])) return false;
  for (const key of Object.keys(right)) {
    if (!Object.hasOwn(left, key) && !isEmpty(right[key])) return false;
  }
  return true;
}

/**
 * A text that is equal for two JSON values exactly if `sameJson` holds for them: a key for sets and
 * maps.
 */
export const identityOf = (value: unknown): string => textOf(value, isAbsent);

/** As `identityOf`, for `sameMeaning`. */
export const meaningOf = (value: unknown): string => textOf(value, isEmpty);

function textOf(value: unknown, isNothing: (value: unknown) => boolean): string {
  if (isNothing(value)) return 'null';
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map((item) => textOf(item, isNothing)).join()}]`;
  const fields = value as Record<string, unknown>;
  const members = Object.keys(fields)
    .filter((key) => !isNothing(fields[key]))
    .sort()
    .map((key) => `${JSON.stringify(key)}:${textOf(fields[key], isNothing)}`);
  return `{${members.join()}}`;
}

function sameFields(a: Record<string, unknown>, b: Record<string, unknown>): boolean {
  for (const key of Object.keys(a)) if (!sameJson(a[key], b[key])) return false;
  for (const key of Object.keys(b)) {
    if (!Object.hasOwn(a, key) && b[key] !== undefined && b[key] !== null) return false;
  }
  return true;
}

const isAbsent = (value: unknown): boolean => value === undefined || value === null;

function isEmpty(value: unknown): boolean {
  if (isAbsent(value)) return true;
  return Array.isArray(value) && value.length === 0;
}

/**
 * For each value, whether an equal one precedes it in the list. Strings and numbers only; use
 * `meaningOf` for objects.
 */
export function repeats(values: readonly unknown[]): readonly boolean[] {
  const seen = new Set<unknown>();
  return values.map((value) => {
    const isRepeated = seen.has(value);
    seen.add(value);
    return isRepeated;
  });
}
