/**
 * The parser of durations. A duration is an optional sign and one or more parts, each a decimal
 * number with a unit: `90s`, `1h30m`, `-.5s`. Zero alone needs no unit. The time to parse a text is
 * proportional to its length.
 */

/**
 * - `any`: Go's syntax, and also the units `d`, `w` and `y` (365 days), units in words, and spaces
 *   before a unit and between parts: `7d`, `2 days 1 hour`. For the flags of commands.
 * - `go`: only the syntax of Go's `time.ParseDuration`. For whatever Kubernetes parses that way, and
 *   for the fields of stored objects, which nodes of older releases must be able to read.
 * - `openapi`: the format `duration` of a schema, as Kubernetes reads it. If a text is not in Go's
 *   syntax, each whole number that a known unit follows counts, and all else is skipped, even a
 *   sign or a decimal point. Case does not matter, and `y` is no unit.
 */
export type DurationSyntax = 'any' | 'go' | 'openapi';

const SECOND = 1_000_000_000n;
const DAY = 86_400n * SECOND;
const NANOS_PER_MS = 1_000_000n;

/** Each unit in nanoseconds, with its names in Go's syntax and a pattern for its other names. */
const UNITS: readonly (readonly [nanos: bigint, goNames: readonly string[], others: RegExp])[] = [
  [1n, ['ns'], /^nano/],
  // The micro sign and the Greek letter mu are escaped, because a single non-ASCII character
  // doubles the memory that the bundle's source text takes.
  [1_000n, ['us', '\u00b5s', '\u03bcs'], /^micro/],
  [NANOS_PER_MS, ['ms'], /^milli/],
  [SECOND, ['s'], /^sec/],
  [60n * SECOND, ['m'], /^min/],
  [3_600n * SECOND, ['h'], /^(?:hr$|hour)/],
  [DAY, [], /^(?:d$|day)/],
  [7n * DAY, [], /^(?:wk?$|week)/],
];
const GO_UNITS = new Map(UNITS.flatMap(([nanos, names]) => names.map((name) => [name, nanos])));

/**
 * Arithmetic on longer numbers would take more than linear time. A longer whole number is refused,
 * and a longer fraction is cut off.
 */
const DIGITS_MAX = 64;
/** A text with more parts is refused before the rest of it is read. */
const PARTS_MAX = 1000;

/** Each pattern captures the whole number, the fraction and the unit of one part. */
const PART = {
  go: /(?=\.?\d)(\d*)(?:\.(\d*))?([^\d.]*)/y,
  any: /(?=\.?\d)(\d*)(?:\.(\d*))? *([a-z\u00b5\u03bc]*)(?: +(?=[\d.]))?/y,
};
const OPENAPI_PART = /(?<!\d)(\d+)\s*([a-z\u00b5]+)/gi;

/**
 * Parses a duration into nanoseconds, and drops fractions of a nanosecond. The result may be
 * negative or exceed 64 bits, so the caller checks the range. For a malformed text the result is an
 * error message, worded as Go words it.
 */
export function parseDurationNanos(text: string, syntax: DurationSyntax = 'any'): bigint | string {
  if (syntax === 'openapi') {
    const nanos = parseDurationNanos(text, 'go');
    return typeof nanos === 'bigint' ? nanos : (sumOfKnownParts(text) ?? nanos);
  }
  if (/^[+-]?0$/.test(text)) return 0n;
  const refusal = (why: string) => `time: ${why} ${JSON.stringify(text)}`;
  const part = PART[syntax];
  part.lastIndex = /^[+-]/.test(text) ? 1 : 0;
  let sum = 0n;
  let parts = 0;
  do {
    const [, whole, fraction = '', name = ''] = part.exec(text) ?? [];
    if (whole === undefined || ++parts > PARTS_MAX) return refusal('invalid duration');
    if (name === '') return refusal('missing unit in duration');
    const unit = syntax === 'go' ? GO_UNITS.get(name) : name === 'y' ? 365n * DAY : unitOf(name);
    if (unit === undefined) return refusal(`unknown unit "${name}" in duration`);
    const nanos = multiply(whole, fraction, unit);
    if (nanos === undefined) return refusal('invalid duration');
    sum += nanos;
  } while (part.lastIndex < text.length);
  return text.startsWith('-') ? -sum : sum;
}

/** As `parseDurationNanos`, but in milliseconds, and undefined for a malformed text. */
export function parseDurationMs(text: string, syntax: DurationSyntax = 'any'): number | undefined {
  const nanos = parseDurationNanos(text, syntax);
  return typeof nanos === 'bigint' ? nanosToMs(nanos) : undefined;
}

/** Parses Go's syntax into milliseconds. For a malformed text the result is Go's error message. */
export function goDurationMs(text: string): number | string {
  const nanos = parseDurationNanos(text, 'go');
  return typeof nanos === 'bigint' ? nanosToMs(nanos) : nanos;
}

/** Divides before converting, so that whole milliseconds stay whole beyond 2^53 nanoseconds. */
function nanosToMs(nanos: bigint): number {
  return Number(nanos / NANOS_PER_MS) + Number(nanos % NANOS_PER_MS) / 1e6;
}

function unitOf(name: string): bigint | undefined {
  return GO_UNITS.get(name) ?? UNITS.find(([, , others]) => others.test(name))?.[0];
}

/** Returns `whole.fraction` times `unit`, or undefined if `whole` is too long. */
function multiply(whole: string, fraction: string, unit: bigint): bigint | undefined {
  const digits = whole.length > DIGITS_MAX ? whole.replace(/^0+/, '') : whole;
  if (digits.length > DIGITS_MAX) return undefined;
  if (fraction === '') return BigInt(digits) * unit;
  const decimals = fraction.slice(0, DIGITS_MAX);
  return (BigInt(digits + decimals) * unit) / 10n ** BigInt(decimals.length);
}

/** Adds up the whole numbers with a known unit anywhere in `text`; undefined if there is none. */
function sumOfKnownParts(text: string): bigint | undefined {
  let sum: bigint | undefined;
  let parts = 0;
  for (const [, whole = '', name = ''] of text.matchAll(OPENAPI_PART)) {
    const unit = unitOf(name.toLowerCase());
    if (unit === undefined) continue;
    const nanos = multiply(whole, '', unit);
    if (nanos === undefined || ++parts > PARTS_MAX) return undefined;
    sum = (sum ?? 0n) + nanos;
  }
  return sum;
}
