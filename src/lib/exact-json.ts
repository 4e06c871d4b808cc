/**
 * JSON whose 64-bit integers keep every digit, as in Go. An integer is a `number` wherever that is
 * written with the same digits again, and a `bigint` otherwise. Each value so has one form, `===`
 * compares it, and a `number` that was written is read as a `number`.
 */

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
    return rawJSON(String(this));
  },
});

/** As JSON.parse, with exact 64-bit integers. Throws its SyntaxError. */
export function parseJson(text: string): unknown {
  const value: unknown = JSON.parse(text);
  const quoted = quoteLongIntegers(text);
  // A reviver would be given the digits too, but costs a call for every value of the text.
  return quoted === undefined ? value : restoreIntegers(value, JSON.parse(quoted));
}

/** A replacer for JSON.stringify that sorts the keys of objects. */
export function withSortedKeys(_key: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  if (isRawJSON(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** The one form of an integer. Beyond 64 bits it is rounded, as Go then reads a float64. */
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
function quoteLongIntegers(text: string): string | undefined {
  let quoted = '';
  let copied = 0;
  let outside = 0;
  // Every run of sixteen digits covers one of the sampled characters.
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
  }
  return copied === 0 ? undefined : quoted + text.slice(copied);
}

const isDigit = (code: number): boolean => code >= 0x30 && code <= 0x39;

/** The first offset from `target` on that is outside of strings, as `from` is. */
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
function restoreIntegers(value: unknown, twin: unknown): unknown {
  const root = { value };
  const pending: [Holder, Holder][] = [[root, { value: twin }]];
  for (let pair = pending.pop(); pair !== undefined; pair = pending.pop()) {
    const [holder, twins] = pair;
    for (const key of Array.isArray(holder) ? holder.keys() : Object.keys(holder)) {
      const inner = holder[key];
      const digits = twins[key];
      if (typeof inner === 'number' && typeof digits === 'string') {
        holder[key] = toInt64(BigInt(digits));
      } else if (typeof inner === 'object' && inner !== null) {
        pending.push([inner as Holder, digits as Holder]);
      }
    }
  }
  return root.value;
}
