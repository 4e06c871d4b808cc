/** `'%s'.format([...])`, in the version of the strings library that Kubernetes has. */

import { spend } from '../../../lib/event-loop/work-budget.ts';
import { allocate } from '../meter.ts';
import { DURATION, TIMESTAMP } from '../types.ts';
import {
  CelMap,
  compare,
  fail,
  integerOf,
  isList,
  type List,
  typeNameOf,
  type Value,
} from '../values.ts';
import { quote, textOf } from './conversions.ts';
import { type Overload, overload, SCANS, spendParsing } from './overload.ts';

type Clause = { readonly verb: string; readonly precision: number };

/** For each formatting verb, the types that it accepts and the error message for other types. */
const VERBS: Readonly<Record<string, readonly [types: string, complaint: string]>> = {
  s: [
    `string bool bytes int uint double map list type null_type ${DURATION} ${TIMESTAMP}`,
    'string clause can only be used on strings, bools, bytes, ints, doubles, maps, lists, types, durations, and timestamps',
  ],
  d: ['int uint', 'decimal clause can only be used on integers'],
  f: ['double string', 'fixed-point clause can only be used on doubles'],
  e: ['double string', 'scientific clause can only be used on doubles'],
  b: ['int uint bool', 'only integers and bools can be formatted as binary'],
  x: ['int uint string bytes', 'only integers, byte buffers, and strings can be formatted as hex'],
  o: ['int uint', 'octal clause can only be used on integers'],
};
const RADIXES: Readonly<Record<string, number>> = { b: 2, o: 8, d: 10, x: 16, X: 16 };
const PRECISION_MAX = 100;
const STEPS_PER_VALUE = 20;
const STEPS_PER_DOUBLE = 1_000;

/** Declares the `format` method of strings. */
export function formatFunctions(): Overload[] {
  return [overload('.format(string, list(dyn)): string', format, SCANS)];
}

/** The texts and clauses of a format string. Throws Failure. */
export function parseFormat(text: string): (string | Clause)[] {
  spendParsing(text);
  const refuse = (why: string) => fail(`could not parse formatting clause: ${why}`);
  return Array.from(text.matchAll(/[^%]+|%%|%(?:\.(\d*))?(.?)/gs), ([whole, digits, verb]) => {
    if (verb === undefined) return whole === '%%' ? '%' : whole;
    if (whole === '%') fail('unexpected end of string');
    if (verb === '')
      refuse('error while parsing precision: could not find end of precision specifier');
    if (digits === '') {
      refuse(
        'error while parsing precision: error while converting precision to integer: strconv.Atoi: parsing "": invalid syntax',
      );
    }
    if (!(verb in VERBS) && verb !== 'X') refuse(`unrecognized formatting clause "${verb}"`);
    return { verb, precision: Math.min(Number(digits ?? 6), PRECISION_MAX) };
  });
}

/** The error if a verb does not take values of a type. */
export function clauseError(verb: string, type: string): string | undefined {
  return VERBS[verb.toLowerCase()]?.[0].split(' ').includes(type)
    ? undefined
    : complaint(verb, type);
}

function complaint(verb: string, type: string): string {
  return `error during formatting: ${VERBS[verb.toLowerCase()]?.[1]}, was given ${type}`;
}

function format(text: string, values: List): string {
  let index = 0;
  const pieces = parseFormat(text).map((part) => {
    if (typeof part === 'string') return part;
    if (index >= values.length) fail(`index ${index} out of range`);
    return formatValue(part.verb, values[index++] ?? null, part.precision);
  });
  return joinPieces(pieces, '');
}

function formatValue(verb: string, value: Value, precision = 0): string {
  spend(STEPS_PER_VALUE);
  const error = clauseError(verb, typeNameOf(value));
  if (error !== undefined) fail(error);
  if (verb === 's')
    return isList(value) || value instanceof CelMap ? memberText(value) : textOf(value);
  if (verb === 'f' || verb === 'e') {
    if (typeof value === 'string' && !/^(?:NaN|-?Infinity)$/.test(value))
      fail(complaint(verb, 'string'));
    return doubleText({ verb, precision }, Number(value));
  }
  const isText = typeof value === 'string' || value instanceof Uint8Array;
  if (isText) allocate(2 * value.length);
  const digits = isText
    ? Buffer.from(value).toString('hex')
    : (integerOf(value) ?? Number(value)).toString(RADIXES[verb]);
  return verb === 'X' ? digits.toUpperCase() : digits;
}

/** Formats a double for `%f` or `%e` in the en-US style: `1,234.50`, `1.234500×10⁰³`. */
function doubleText({ verb, precision }: Clause, value: number): string {
  spend(STEPS_PER_DOUBLE);
  if (verb === 'f' || !Number.isFinite(value)) {
    const digits = { minimumFractionDigits: precision, maximumFractionDigits: precision };
    // Pass Intl all digits as a string. Given a number, it would round the number's shortest
    // decimal form instead of its exact value.
    const exact = value.toFixed(PRECISION_MAX) as `${number}`;
    return new Intl.NumberFormat('en-US', { ...digits, roundingMode: 'halfEven' }).format(exact);
  }
  const [mantissa, sign, exponent = ''] = value.toExponential(6).split(/e([+-])/);
  const raised = exponent
    .padStart(2, '0')
    .replaceAll(/\d/g, (digit) => '⁰¹²³⁴⁵⁶⁷⁸⁹'.charAt(Number(digit)));
  return `${mantissa}×10${sign === '-' ? '⁻' : ''}${raised}`.padStart(precision);
}

/** Inside of lists and maps, values look like literals. */
function memberText(value: Value): string {
  spend(STEPS_PER_VALUE);
  if (isList(value)) return `[${joinPieces(value.map(memberText), ', ')}]`;
  if (value instanceof CelMap) {
    const entries = value
      .keys()
      .map((key) => [memberText(key), memberText(value.get(key) ?? null)] as const);
    spend(entries.length * STEPS_PER_VALUE);
    entries.sort(([a], [b]) => compare(a, b));
    return `{${joinPieces(
      entries.map(([key, member]) => `${key}:${member}`),
      ', ',
    )}}`;
  }
  const text = formatValue('s', value);
  switch (typeNameOf(value)) {
    case 'string':
      return quote(text);
    case 'bytes':
      return `b${quote(text)}`;
    case 'double':
      return Number.isFinite(value) ? Number(value).toFixed(6) : quote(text);
    case TIMESTAMP:
      return `timestamp("${text}")`;
    case DURATION:
      return `duration("${text}")`;
    default:
      return text;
  }
}

function joinPieces(pieces: readonly string[], separator: string): string {
  allocate(pieces.reduce((sum, { length }) => sum + length + separator.length, 0));
  return pieces.join(separator);
}
