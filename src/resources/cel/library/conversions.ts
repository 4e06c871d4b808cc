/** Conversions between the scalar types, and values as Go prints them. */

import { isUtf8 } from 'node:buffer';
import { spend } from '../../../lib/event-loop/work-budget.ts';
import {
  CelMap,
  checkedInt,
  fail,
  fitsInt,
  fitsUint,
  isList,
  TypeValue,
  typeNameOf,
  Uint,
  type Value,
} from '../values.ts';
import { COPIES, type Overload, overload, scanCost, spendParsing } from './overload.ts';

const ESCAPES: Readonly<Record<string, string>> = {
  '\x07': 'a',
  '\b': 'b',
  '\f': 'f',
  '\n': 'n',
  '\r': 'r',
  '\t': 't',
  '\v': 'v',
  '\\': '\\',
  '"': '"',
};
const QUOTE_STEPS_PER_CHARACTER = 4;

/** Declares the conversion functions, such as `int()` and `string()`. */
export function conversions(): Overload[] {
  const same = (value: Value) => value;
  return [
    ...'bool int uint double string bytes timestamp duration'
      .split(' ')
      .map((type) => overload(`${type}(${type}): ${type}`, same)),
    ...'bool int uint double timestamp duration'
      .split(' ')
      .map((type) => overload(`string(${type}): string`, textOf)),
    overload('dyn(A): dyn', same),
    overload('type(A): type(A)', (value: Value) => new TypeValue(typeNameOf(value))),
    overload('string(bytes): string', textOf, COPIES),
    overload('bytes(string): bytes', (text: string) => Buffer.from(text), {
      cost: scanCost,
      resultSize: ({ size }) => size * 4,
    }),
    overload('bool(string): bool', parseBool),
    overload('int(uint): int', ({ key }: Uint) => checkedInt(key)),
    overload('int(double): int', (value: number) =>
      Math.abs(value) < 2 ** 63 ? BigInt(Math.trunc(value)) : fail('integer overflow'),
    ),
    overload('int(string): int', (text: string) => parseInteger(text, 'int')),
    overload('uint(int): uint', (value: bigint) => new Uint(value)),
    overload(
      'uint(double): uint',
      (value: number) => new Uint(Number.isFinite(value) ? BigInt(Math.floor(value)) : -1n),
    ),
    overload('uint(string): uint', (text: string) => new Uint(parseInteger(text, 'uint'))),
    overload('double(int): double', Number),
    overload('double(uint): double', ({ key }: Uint) => Number(key)),
    overload('double(string): double', parseDouble),
  ];
}

/** Throws the Failure for a string that is no value of `type`. */
export function failToConvert(type: string): never {
  return fail(`type conversion error from 'string' to '${type}'`);
}

/** Converts a scalar as `string()` does. For a list or map, returns the name of its type. */
export function textOf(value: Value): string {
  if (typeof value === 'number') return doubleText(value);
  if (value instanceof Uint || value instanceof TypeValue) return String(value.key);
  if (isList(value) || value instanceof CelMap) return typeNameOf(value);
  if (!(value instanceof Uint8Array)) return String(value);
  if (!isUtf8(value)) fail('invalid UTF-8 in bytes, cannot convert to string');
  return Buffer.from(value).toString();
}

/**
 * Quotes a string like Go's `%q`. With `keep`, an unprintable character is escaped only if it has a
 * one-letter escape such as `\n`.
 */
export function quote(text: string, unprintable: 'escape' | 'keep' = 'escape'): string {
  spend(text.length * QUOTE_STEPS_PER_CHARACTER);
  const escaped = text.replaceAll(/["\\]|(?! )[\p{C}\p{Z}]/gu, (character) => {
    if (character in ESCAPES) return `\\${ESCAPES[character]}`;
    if (unprintable === 'keep') return character;
    const code = character.codePointAt(0) ?? 0;
    const [letter, digits] = code < 0x80 ? ['x', 2] : code < 0x10000 ? ['u', 4] : ['U', 8];
    return `\\${letter}${code.toString(16).padStart(digits, '0')}`;
  });
  return `"${escaped}"`;
}

/** Go's `%g`. */
function doubleText(value: number): string {
  if (Number.isNaN(value)) return 'NaN';
  if (!Number.isFinite(value)) return value > 0 ? '+Inf' : '-Inf';
  if (value === 0) return Object.is(value, -0) ? '-0' : '0';
  if (Math.abs(value) >= 1e-4 && Math.abs(value) < 1e6) return String(value);
  return value.toExponential().replace(/(?<=e[+-])\d$/, '0$&');
}

function parseBool(text: string): boolean {
  if (/^(?:1|t|T|true|True|TRUE)$/.test(text)) return true;
  return /^(?:0|f|F|false|False|FALSE)$/.test(text) ? false : failToConvert('bool');
}

function parseInteger(text: string, type: 'int' | 'uint'): bigint {
  spendParsing(text);
  const [syntax, fits] = type === 'int' ? [/^[+-]?\d+$/, fitsInt] : [/^\d+$/, fitsUint];
  return syntax.test(text) && fits(BigInt(text)) ? BigInt(text) : failToConvert(type);
}

function parseDouble(text: string): number {
  spendParsing(text);
  if (/^(?:nan|[+-]?inf(?:inity)?)$/i.test(text)) return Number(text.replace(/inf.*/i, 'Infinity'));
  const value = /^[+-]?0x/i.test(text) ? hexadecimalOf(text) : decimalOf(text);
  return Number.isFinite(value) ? value : failToConvert('double');
}

/** Parses a decimal number such as `1_000.5e3`. Returns NaN for other text. */
function decimalOf(text: string): number {
  const plain = text.replaceAll(/(?<=\d)_(?=\d)/g, '');
  return /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i.test(plain) ? Number(plain) : Number.NaN;
}

/** Parses a hexadecimal float such as `0x1.8p-2`. Returns NaN for other text. */
function hexadecimalOf(text: string): number {
  const [, sign, whole = '', fraction = '', exponent] =
    /^([+-]?)0x([\da-f]*)(?:\.([\da-f]*))?p([+-]?\d+)$/i.exec(text) ?? [];
  const value = Number(`0x${whole}${fraction}`) * 2 ** (Number(exponent) - 4 * fraction.length);
  return sign === '-' ? -value : value;
}
