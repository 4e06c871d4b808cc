/** Functions of strings and regular expressions. Indexes count code points. */

import { spend } from '../../../lib/event-loop/work-budget.ts';
import { type Pattern, patternOf } from '../../patterns/pattern.ts';
import { allocate } from '../meter.ts';
import { fail, type List, SURROGATE, sizeOf } from '../values.ts';
import { quote, textOf } from './conversions.ts';
import { TRAVERSES } from './lists.ts';
import {
  COPIES,
  matchCost,
  type Operand,
  type Overload,
  type OverloadOptions,
  overload,
  scanCost,
  UNBOUNDED,
} from './overload.ts';

/** How many character comparisons of a native search count as one step of the work budget. */
const COMPARISONS_PER_STEP = 64;

const AFFIX: OverloadOptions = { cost: scanCost, estimate: (_, affix) => scanCost(affix.size) };
const REPLACES: OverloadOptions = { cost: (size) => scanCost(2 * size), resultSize: replacedSize };
const SPLITS: OverloadOptions = { cost: (size) => scanCost(2 * size), resultSize: splitSize };
const JOINS: OverloadOptions = {
  estimate: (list, separator) => scanCost(joinedSize(list, separator)),
  actual: (list: List, separator?: string) => scanCost(2 * sizeOf(join(list, separator))),
  resultSize: joinedSize,
};

/** Declares the functions of strings. */
export function stringFunctions(): Overload[] {
  const changeCase = (letters: RegExp, change: (run: string) => string) => (text: string) => {
    spend(text.length);
    return text.replaceAll(letters, change);
  };
  return [
    overload('.contains(string, string): bool', contains, {
      cost: (text, part) => scanCost(text) * scanCost(part),
    }),
    overload('.startsWith(string, string): bool', (a: string, b: string) => a.startsWith(b), AFFIX),
    overload('.endsWith(string, string): bool', (a: string, b: string) => a.endsWith(b), AFFIX),
    overload(
      '.charAt(string, int): string',
      (text: string, at: bigint) => [...substring(text, at).slice(0, 2)][0] ?? '',
    ),
    overload(
      '.lowerAscii(string): string',
      changeCase(/[A-Z]+/g, (run) => run.toLowerCase()),
      COPIES,
    ),
    overload(
      '.upperAscii(string): string',
      changeCase(/[a-z]+/g, (run) => run.toUpperCase()),
      COPIES,
    ),
    overload('.trim(string): string', trim, COPIES),
    ...['', ', int'].flatMap((more) => [
      overload(`.indexOf(string, string${more}): int`, searching('indexOf'), TRAVERSES),
      overload(`.lastIndexOf(string, string${more}): int`, searching('lastIndexOf'), TRAVERSES),
      overload(`.substring(string, int${more}): string`, substring, COPIES),
      overload(`.replace(string, string, string${more}): string`, replace, REPLACES),
      overload(`.split(string, string${more}): list(string)`, split, SPLITS),
    ]),
    overload('.join(list(string)): string', join, JOINS),
    overload('.join(list(string), string): string', join, JOINS),
    overload('strings.quote(string): string', (text: string) => quote(text, 'keep'), {
      cost: scanCost,
      resultSize: ({ size }) => 2 * size + 2,
    }),
    overload(
      'jsonpatch.escapeKey(string): string',
      (key: string) => replace(replace(key, '~', '~0'), '/', '~1'),
      { ...COPIES, extension: 'jsonpatch' },
    ),
  ];
}

/** Declares the functions of regular expressions. */
export function patternFunctions(): Overload[] {
  const finds = { ...COPIES, cost: matchCost };
  const matches = (text: string, source: string) => compilePattern(source, '').test(text);
  const findAll = (text: string, source: string, limit = -1n) =>
    compilePattern(source, 'Illegal regex: ').findAll(text, limit < 0n ? UNBOUNDED : Number(limit));
  return [
    overload('matches(string, string): bool', matches),
    overload('.matches(string, string): bool', matches, { cost: matchCost }),
    overload(
      '.find(string, string): string',
      (text: string, source: string) => findAll(text, source, 1n)[0] ?? '',
      finds,
    ),
    overload('.findAll(string, string): list(string)', findAll, finds),
    overload('.findAll(string, string, int): list(string)', findAll, finds),
  ];
}

function compilePattern(source: string, prefix: string): Pattern {
  try {
    return patternOf(source);
  } catch (error) {
    if (error instanceof SyntaxError) fail(prefix + error.message);
    throw error;
  }
}

function spendSearching(text: string, part: string): void {
  spend((text.length * part.length) / COMPARISONS_PER_STEP);
}

function contains(text: string, part: string): boolean {
  spendSearching(text, part);
  return text.includes(part);
}

/** The offset in UTF-16 units of the code point `index`, which may be the end. */
function offsetOf(text: string, index: bigint): number {
  if (index < 0n || index > sizeOf(text)) fail(`index out of range: ${index}`);
  return SURROGATE.test(text) ? [...text].slice(0, Number(index)).join('').length : Number(index);
}

function searching(direction: 'indexOf' | 'lastIndexOf') {
  return (text: string, part: string, from?: bigint): bigint => {
    if (from !== undefined && part === '') return from;
    if (from !== undefined && from >= sizeOf(text)) return -1n;
    spendSearching(text, part);
    const found = text[direction](part, from === undefined ? undefined : offsetOf(text, from));
    return found < 0 ? -1n : BigInt(sizeOf(text.slice(0, found)));
  };
}

function substring(text: string, start: bigint, end?: bigint): string {
  if (end === undefined) return text.slice(offsetOf(text, start));
  if (start > end) fail(`invalid substring range. start: ${start}, end: ${end}`);
  return text.slice(offsetOf(text, start), offsetOf(text, end));
}

/** Trims white space as Go defines it. `String.trim` differs for U+0085 and U+FEFF. */
function trim(text: string): string {
  spend(text.length);
  return /\P{White_Space}(?:.*\P{White_Space})?/su.exec(text)?.[0] ?? '';
}

/** At most `limit` parts, the last with the rest of the text. */
function split(text: string, separator: string, limit = -1n): string[] {
  if (limit === 0n) return [];
  spend(text.length);
  spendSearching(text, separator);
  const parts = separator === '' ? [...text] : text.split(separator);
  if (limit > 0n && limit < parts.length)
    parts.push(parts.splice(Number(limit) - 1).join(separator));
  return parts;
}

function replace(text: string, old: string, ...[by, limit = -1n]: [string, bigint?]): string {
  const parts = old === '' ? ['', ...split(text, ''), ''] : split(text, old);
  if (limit >= 0n && limit < parts.length) parts.push(parts.splice(Number(limit)).join(old));
  return join(parts, by);
}

function join(list: List, separator = ''): string {
  spend(list.length);
  let length = 0;
  for (const item of list) {
    if (typeof item !== 'string') fail(`join: invalid input: ${textOf(item)}`);
    length += item.length + separator.length;
  }
  allocate(length);
  return list.join(separator);
}

function replacedSize({ size }: Operand, old: Operand, by: Operand): number {
  const shortest = old.literal === undefined ? 0 : old.size;
  if (shortest === 0) return size + (size + 1) * by.size;
  return by.size <= shortest ? size : Math.ceil(size / shortest) * by.size;
}

function splitSize({ size }: Operand, _separator: Operand, limit?: Operand): number {
  return typeof limit?.literal === 'bigint' ? Number(BigInt.asUintN(64, limit.literal)) : size;
}

function joinedSize({ type, size, itemSize }: Operand, separator?: Operand): number {
  const items = type.name === 'list' ? size * itemSize : 0;
  return items + Math.max(0, size - 1) * (separator?.size ?? 0);
}
