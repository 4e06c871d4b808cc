/**
 * JSON whose 64-bit integers keep every digit, as in Go. An integer is a `number` if that prints as
 * the same digits again, and a `bigint` otherwise. So each value has exactly one form, `===`
 * compares values, and a `number` that was written is read back as a `number`.
 */

import { atOnce, endsStep, type Steps } from './event-loop/time-budget.ts';

/** A signed 64-bit integer. Compare it as it is; calculate with `Number(x)` or `toBigInt(x)`. */
export type Int64 = number | bigint;

export const INT64_MAX = 2n ** 63n - 1n;
export const INT64_MIN = -(2n ** 63n);

/** Digits of 2^53, below which every integer is exact. */
const LONG_DIGITS = 16;
/** Matches at the first digit of a long integer that may be a JSON value. */
const LONG_INTEGER = /(?<=(?:^|[\s:,[])-?)\d{16,19}(?=[\s,\]}]|$)/y;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
/** Every integer of up to this many characters fits into 64 bits. */
const FITTING_DIGITS = 18;
/** The most bigints that one step may write. Each costs JSON.stringify about a microsecond. */
const BIGINTS_PER_STEP = 5000;
/** Thrown by the hook below when `bigintsLeft` is used up. */
const TOO_MANY_BIGINTS = Symbol('too many bigints');

let bigintsLeft = Number.POSITIVE_INFINITY;

// TypeScript's library does not declare these yet.
const { rawJSON, isRawJSON } = JSON as JSON & {
  rawJSON(text: string): unknown;
  isRawJSON(value: unknown): boolean;
};

// JSON.stringify throws at a bigint unless it has this hook. A replacer would slow every object
// down, and each caller that writes a part of an object would have to remember it.
Object.defineProperty(BigInt.prototype, 'toJSON', {
  configurable: true,
  writable: true,
  value(this: bigint): unknown {
    if (--bigintsLeft < 0) throw TOO_MANY_BIGINTS;
    return rawJSON(String(this));
  },
});

/** As JSON.parse, with exact 64-bit integers. Throws its SyntaxError. */
export function parseJson(text: string): unknown {
  return atOnce(parseJsonInSteps(text));
}

/** As `parseJson`. A text without long integers takes one step. */
export function* parseJsonInSteps(text: string): Steps<unknown> {
  const value: unknown = JSON.parse(text);
  const quoted = yield* quoteLongIntegers(text);
  // A reviver would be given the digits too, but costs a call for every value of the text.
  return quoted === undefined ? value : yield* restoreIntegers(value, JSON.parse(quoted));
}

/** As JSON.stringify, for plain data. A value with few bigints takes one step. */
export function* stringifyJsonInSteps(value: object): Steps<string> {
  bigintsLeft = BIGINTS_PER_STEP;
  try {
    return JSON.stringify(value);
  } catch (error) {
    if (error !== TOO_MANY_BIGINTS) throw error;
  } finally {
    bigintsLeft = Number.POSITIVE_INFINITY;
  }
  return (yield* writeJson(value)) ?? 'null';
}

/** Undefined for a value that JSON leaves out. */
function* writeJson(value: unknown): Steps<string | undefined> {
  if (endsStep()) yield;
  if (typeof value === 'bigint') return String(value);
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  const parts: string[] = [];
  if (Array.isArray(value)) {
    for (const item of value) parts.push((yield* writeJson(item)) ?? 'null');
    return `[${parts.join()}]`;
  }
  for (const key of Object.keys(value)) {
    const text = yield* writeJson((value as Holder)[key]);
    if (text !== undefined) parts.push(`${JSON.stringify(key)}:${text}`);
  }
  return `{${parts.join()}}`;
}

/** A replacer for JSON.stringify that sorts the keys of objects. */
export function withSortedKeys(_key: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  if (isRawJSON(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}

/**
 * Returns the canonical form of an integer. Beyond 64 bits it is rounded, since Go then reads a
 * float64.
 */
export function toInt64(value: bigint): Int64 {
  const rounded = Number(value);
  if (value > INT64_MAX || value < INT64_MIN) return rounded;
  return String(rounded) === String(value) ? rounded : value;
}

/** The integer that `value` is written as. Throws a RangeError for a fraction. */
export function toBigInt(value: Int64): bigint {
  if (typeof value === 'bigint') return value;
  const size = Math.abs(value);
  return BigInt(size > Number.MAX_SAFE_INTEGER && size <= 2 ** 63 ? String(value) : value);
}

/** True for a JSON number in either form. */
export function isJsonNumber(value: unknown): value is number | bigint {
  return typeof value === 'number' || typeof value === 'bigint';
}

/** Valid JSON with its long integers as strings; undefined if it has none. */
function* quoteLongIntegers(text: string): Steps<string | undefined> {
  let quoted = '';
  let copied = 0;
  let outside = 0;
  // Only every sixteenth character is examined: any run of sixteen digits includes one of those.
  for (let at = LONG_DIGITS - 1; at < text.length; at += LONG_DIGITS) {
    if (!isDigit(text.charCodeAt(at))) continue;
    let start = at;
    while (start > 0 && isDigit(text.charCodeAt(start - 1))) start--;
    while (at < text.length && isDigit(text.charCodeAt(at))) at++;
    if (at - start < LONG_DIGITS) continue;
    LONG_INTEGER.lastIndex = start;
    if (!LONG_INTEGER.test(text)) continue;
    outside = skipStrings(text, outside, start);
    if (outside > start) continue;
    if (text[start - 1] === '-') start--;
    quoted += `${text.slice(copied, start)}"${text.slice(start, at)}"`;
    copied = at;
    if (endsStep()) yield;
  }
  return copied === 0 ? undefined : quoted + text.slice(copied);
}

const isDigit = (code: number): boolean => code >= 0x30 && code <= 0x39;

/**
 * Returns the first offset at or after `target` that is outside a string. `from` must be outside a
 * string.
 */
function skipStrings(text: string, from: number, target: number): number {
  let at = from;
  for (let inString = false; inString || at < target; at++) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) inString = !inString;
    else if (code === BACKSLASH) at++;
  }
  return at;
}

type Holder = Record<string | number, unknown>;

/** Replaces the numbers of `value` that are strings in `twin`. Nesting may be of any depth. */
function* restoreIntegers(value: unknown, twin: unknown): Steps<unknown> {
  const root = { value };
  const pending: [Holder, Holder][] = [[root, { value: twin }]];
  for (let pair = pending.pop(); pair !== undefined; pair = pending.pop()) {
    const [holder, twins] = pair;
    for (const key of Array.isArray(holder) ? holder.keys() : Object.keys(holder)) {
      if (endsStep()) yield;
      const inner = holder[key];
      const digits = twins[key];
      if (typeof inner === 'number' && typeof digits === 'string') {
        if (digits.length > FITTING_DIGITS) holder[key] = toInt64(BigInt(digits));
        else if (String(inner) !== digits) holder[key] = BigInt(digits);
      } else if (typeof inner === 'object' && inner !== null) {
        pending.push([inner as Holder, digits as Holder]);
      }
    }
  }
  return root.value;
}
