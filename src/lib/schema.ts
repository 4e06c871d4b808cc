/** Checks messages from other nodes, which may be untrusted or of another release, with Valibot. Pure. */

import * as v from 'valibot';
import { SkeinError } from './errors.ts';
import { isRecord } from './is-record.ts';

/** The type of the values that fit a schema. */
export type Infer<S extends v.GenericSchema> = Frozen<v.InferOutput<S>>;

/** Read-only at every depth. */
export type Frozen<T> = T extends Uint8Array | string | number | boolean | bigint
  ? T
  : T extends object
    ? { readonly [K in keyof T]: Frozen<T[K]> }
    : T;

const PATH_CHARACTERS_MAX = 100;

/** A number other than NaN and the infinities. */
export const finite = v.pipe(v.number(), v.finite());

/** A finite number that is not negative. */
export const amount = v.pipe(v.number(), v.finite(), v.minValue(0));

/** A whole number that is not negative. */
export const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

/** Binary data. */
export const bytes = v.custom<Uint8Array>((value) => value instanceof Uint8Array);

/** A string that matches `pattern`. */
export const matching = (pattern: RegExp) => v.pipe(v.string(), v.regex(pattern));

/** An object with these fields and no others. Unlike `v.strictObject`, it refuses an array. */
export function exactObject<E extends v.ObjectEntries>(entries: E) {
  const schema = v.strictObject(entries);
  return v.pipe(v.custom<v.InferInput<typeof schema>>(isRecord), schema);
}

/** An object with any keys. Unlike `v.record`, it refuses an array, and checks a key `constructor`. */
export function recordOf<S extends v.GenericSchema>(item: S) {
  return v.custom<Record<string, v.InferOutput<S>>>(
    (value) => isRecord(value) && Object.values(value).every((one) => v.is(item, one)),
  );
}

/** A list whose length is checked before its items, so that a long one costs no time. */
export function listOf<S extends v.GenericSchema>(item: S, lengthMax: number) {
  const isShort = (value: unknown) => Array.isArray(value) && value.length <= lengthMax;
  return v.pipe(v.custom<v.InferInput<S>[]>(isShort), v.array(item));
}

/**
 * Returns `value` itself, with the fields that a later release may have added. Throws data-damaged,
 * which names `what` and the first field that does not fit.
 */
export function expectValid<S extends v.GenericSchema>(
  schema: S,
  value: unknown,
  what: string,
): Infer<S> {
  const { issues } = v.safeParse(schema, value, { abortEarly: true });
  if (issues === undefined) return value as Infer<S>;
  throw new SkeinError('data-damaged', malformedText(what, issues[0]));
}

/** Says that `what` is malformed, and in which field. */
export function malformedText(what: string, issue: v.BaseIssue<unknown>): string {
  // Sanitize the path: the sender has chosen its keys, and the message may reach a terminal.
  const path = v
    .getDotPath(issue)
    ?.slice(0, PATH_CHARACTERS_MAX)
    .replace(/[^ -~]/g, '?');
  return `${what} is malformed${path ? ` at ${path}` : ''}`;
}
