/**
 * Formats of strings and numbers in schemas, as upstream checks them, which is sometimes wider and
 * sometimes narrower than their standards. Unknown formats are ignored, as in OpenAPI.
 */

import { isIPv4, isIPv6 } from 'node:net';
import { parseDurationNanos } from '../../lib/duration.ts';
import { spend } from '../../lib/event-loop/work-budget.ts';
import { cidrAddress, parseCidr } from '../../lib/ip.ts';

/** As upstream, the format `byte` refuses line breaks, although the fields of built-in kinds take them. */
const BASE64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=|[A-Za-z0-9+/]{4})$/;
const DURATION_STEPS_PER_CHARACTER = 8;
const DATE = /^\d{4}-\d{2}-\d{2}$/;
const DNS_LABEL = /^[a-z0-9](?:[-a-z0-9]*[a-z0-9])?$/;
const TIME = /^([01]\d|2[0-3]):[0-5]\d:[0-5]\d(?:\.\d+)?(?:z|[+-]\d{2}:\d{2})$/i;
/** A single label, or several with an alphabetic top-level domain. */
const HOSTNAME =
  /^(?:[\p{S}\p{L}\d]-?[\p{S}\p{L}\d]{0,62}|(?:[\p{S}\p{L}\d](?:[-\p{S}\p{L}\d]{0,61}[\p{S}\p{L}\d])?\.)+\p{L}{2,63})$/u;
const ATOMS = String.raw`[^\s()<>@,;:\\".[\]]+(?:\.[^\s()<>@,;:\\".[\]]+)*`;
const ADDRESS = String.raw`(?:${ATOMS}|"[^"]*")@(?:${ATOMS}|\[[^\]]*\])`;
const EMAIL = new RegExp(`^(?:${ADDRESS}|[^<>@,]*<${ADDRESS}>)$`);
const CARD =
  /^(?:4\d{12}(?:\d{3})?|5[1-5]\d{14}|6(?:011|5\d\d)\d{12}|3[47]\d{13}|3(?:0[0-5]|[68]\d)\d{11}|(?:2131|1800|35\d{3})\d{11})$/;
const COLOR = String.raw`\s*(?:\d|[1-9]\d|1\d\d|2[0-4]\d|25[0-5])\s*`;
const MAC =
  /^[0-9a-f]{2}(?:([:-])[0-9a-f]{2})(?:\1[0-9a-f]{2}){4}(?:(?:\1[0-9a-f]{2}){2}|(?:\1[0-9a-f]{2}){14})?$/i;
const DOTTED_MAC = /^[0-9a-f]{4}(?:\.[0-9a-f]{4}){2}(?:\.[0-9a-f]{4}|(?:\.[0-9a-f]{4}){7})?$/i;
const UUID = (version: string, variant: string) =>
  new RegExp(
    `^[0-9a-f]{8}-?[0-9a-f]{4}-?${version}[0-9a-f]{3}-?${variant}[0-9a-f]{3}-?[0-9a-f]{12}$`,
    'i',
  );
/**
 * The work that checking a format charges per character to the event loop's work budget. The
 * formats with checksums are the slowest.
 */
const STEPS_PER_CHARACTER = 4;
const ANY = '[0-9a-f]';

const CHECKS: Readonly<Record<string, (value: string) => boolean>> = {
  bsonobjectid: matches(/^[0-9a-f]{24}$/i),
  byte: matches(BASE64),
  cidr: isCidr,
  creditcard: isCreditCard,
  date: isDate,
  'date-time': isDateTime,
  datetime: isDateTime,
  duration: (value) => durationFormatNanos(value) !== undefined,
  email: matches(EMAIL),
  hexcolor: matches(/^#?(?:[0-9a-f]{3}|[0-9a-f]{6})$/i),
  hostname: (value) => value.length < 256 && HOSTNAME.test(value),
  ipv4: (value) => isIPv4(withoutZeros(value)),
  ipv6: (value) => isIPv6(value) && !value.includes('%'),
  isbn: (value) => isIsbn10(value) || isIsbn13(value),
  isbn10: isIsbn10,
  isbn13: isIsbn13,
  'k8s-long-name': (value) => value.length <= 253 && value.split('.').every(matches(DNS_LABEL)),
  'k8s-short-name': (value) => value.length <= 63 && DNS_LABEL.test(value),
  mac: (value) => MAC.test(value) || DOTTED_MAC.test(value),
  password: () => true,
  rgbcolor: matches(new RegExp(`^rgb\\(${COLOR},${COLOR},${COLOR}\\)$`)),
  ssn: matches(/^\d{3}[- ]\d{2}[- ]\d{4}$/),
  uri: isUri,
  uuid: matches(UUID(ANY, ANY)),
  uuid3: matches(UUID('3', ANY)),
  uuid4: matches(UUID('4', '[89ab]')),
  uuid5: matches(UUID('5', '[89ab]')),
};

type Range = { readonly type: string; readonly holds: (value: number | bigint) => boolean };

const RANGES: Readonly<Record<string, Range>> = {
  int32: { type: 'integer', holds: (value) => value >= -(2 ** 31) && value < 2 ** 31 },
  int64: { type: 'integer', holds: (value) => value >= -(2 ** 63) && value < 2 ** 63 },
  float: { type: 'number', holds: (value) => Number.isFinite(Math.fround(Number(value))) },
  double: { type: 'number', holds: () => true },
};

/** True if `value` matches the format, or the format is unknown. */
export function hasFormat(value: string, format: string): boolean {
  spend(value.length * STEPS_PER_CHARACTER);
  // The format comes from a user's schema, and may name an inherited property such as `__proto__`.
  const check = Object.hasOwn(CHECKS, format) ? CHECKS[format] : undefined;
  return check?.(value) ?? true;
}

/** True if `value` is in the range of the format, or if the format does not apply to `type`. */
export function isInRange(value: number | bigint, type: string, format: string): boolean {
  const range = RANGES[format];
  return range?.type !== type || range.holds(value);
}

/** True if the format is checked. */
export function isKnownFormat(format: string): boolean {
  return Object.hasOwn(CHECKS, format) || Object.hasOwn(RANGES, format);
}

/** Parses a value of the format `duration` into nanoseconds; undefined if it is malformed. */
export function durationFormatNanos(value: string): bigint | undefined {
  spend(value.length * DURATION_STEPS_PER_CHARACTER);
  const nanos = parseDurationNanos(value, 'openapi');
  return typeof nanos === 'bigint' ? nanos : undefined;
}

function matches(pattern: RegExp): (value: string) => boolean {
  return (value) => pattern.test(value);
}

/**
 * Checks the date by formatting it again, because JavaScript's Date accepts a day such as February
 * 30 and turns it into a day in March.
 */
function isDate(value: string): boolean {
  if (!DATE.test(value)) return false;
  const time = Date.parse(`${value}T00:00:00Z`);
  return !Number.isNaN(time) && new Date(time).toISOString().startsWith(value);
}

function isDateTime(value: string): boolean {
  return isDate(value.slice(0, 10)) && /^t$/i.test(value.charAt(10)) && TIME.test(value.slice(11));
}

function isCidr(value: string): boolean {
  const address = cidrAddress(value);
  const ipv4 = withoutZeros(address);
  return parseCidr(isIPv4(ipv4) ? ipv4 + value.slice(address.length) : value) !== undefined;
}

/** An IPv4 address without leading zeros, which older programs write. */
function withoutZeros(address: string): string {
  return address.replaceAll(/\b0+(?=\d)/g, '');
}

/** A path, or a URI with a scheme. */
function isUri(value: string): boolean {
  if (/%(?![0-9a-f]{2})/i.test(value)) return false;
  if (value.startsWith('/')) return true;
  const [, rest] = /^[a-z][a-z0-9+.-]*:(.*)$/is.exec(value) ?? [];
  const host = /^\/\/([^/?#]*)/.exec(rest ?? '')?.[1] ?? '';
  return rest !== undefined && (host === '' || /^(?:[^\s[\]:]*|\[[^\]]*\])(?::\d*)?$/.test(host));
}

function isCreditCard(value: string): boolean {
  const digits = value.replaceAll(/\D/g, '');
  const sum = [...digits].reverse().reduce((total, digit, index) => {
    const weighed = Number(digit) * (index % 2 === 0 ? 1 : 2);
    return total + (weighed > 9 ? weighed - 9 : weighed);
  }, 0);
  return CARD.test(digits) && sum % 10 === 0;
}

function isIsbn10(value: string): boolean {
  const digits = value.replaceAll(/[\s-]/g, '');
  const sum = [...digits].reduce(
    (total, digit, index) => total + (digit === 'X' ? 10 : Number(digit)) * (10 - index),
    0,
  );
  return /^\d{9}[\dX]$/.test(digits) && sum % 11 === 0;
}

function isIsbn13(value: string): boolean {
  const digits = value.replaceAll(/[\s-]/g, '');
  const sum = [...digits].reduce(
    (total, digit, index) => total + Number(digit) * (index % 2 === 0 ? 1 : 3),
    0,
  );
  return /^97[89]\d{10}$/.test(digits) && sum % 10 === 0;
}
