/** The tokens of CEL, and the values of its literals. */

import { fitsInt, fitsUint, Uint, type Value } from '../values.ts';
import { FatalIssue, ISSUES_MAX, type Issue } from './tree.ts';

export type Token = {
  /** `double`, `uint`, `int`, `string`, `name`, `quoted`, END, or the text of a sign or keyword. */
  readonly kind: string;
  readonly text: string;
  readonly at: number;
};

export const END = '<EOF>';

const ESCAPE = String.raw`\\(?:[abfnrtv\\?"'\x60]|[xX][\da-fA-F]{2}|u[\da-fA-F]{4}|U[\da-fA-F]{8}|[0-3][0-7]{2})`;
const ESCAPED: Readonly<Record<string, number>> = { a: 7, b: 8, f: 12, n: 10, r: 13, t: 9, v: 11 };
const opened = (quote: string) => String.raw`${quote}(?:${ESCAPE}|[^\\\n\r${quote}])*`;
const stringIn = (quote: string) =>
  [
    `[rR]${quote}{3}.*?${quote}{3}`,
    String.raw`[rR]${quote}[^\n\r${quote}]*${quote}`,
    String.raw`${quote}{3}(?:${ESCAPE}|[^\\])*?${quote}{3}`,
    opened(quote) + quote,
  ].join('|');

/** The pattern of each kind of token. They are tried in order, and the first match wins. */
const PATTERNS: readonly (readonly [kind: string, pattern: RegExp])[] = [
  ['space', /[ \t\r\n\f]+|\/\/[^\n]*/y],
  ['double', /\d*\.\d+(?:[eE][+-]?\d+)?|\d+[eE][+-]?\d+/y],
  ['sign', /&&|\|\||[=!<>]=|[-+*/%<>!?:.,()[\]{}]|(?:true|false|null|in)\b/y],
  ['string', new RegExp(`[bB]?(?:${stringIn('"')}|${stringIn("'")})`, 'ys')],
  ['name', /[A-Za-z_]\w*/y],
  ['uint', /(?:0x[\da-fA-F]+|\d+)[uU]/y],
  ['int', /0x[\da-fA-F]+|\d+/y],
  ['quoted', /`[\w./ -]+`/y],
  // Fallback for invalid text: matches the start of a token up to and including the character that
  // cannot continue it.
  ['broken', new RegExp(String.raw`(?:(?:${opened('"')}|${opened("'")})\\?|[=&|])?.?`, 'ysu')],
];

/** The tokens of `source`. Text that is no token is skipped, and added to `issues`. */
export function tokenize(source: string, issues: Issue[]): Token[] {
  const tokens: Token[] = [];
  for (let at = 0; at < source.length && issues.length < ISSUES_MAX; ) {
    for (const [kind, pattern] of PATTERNS) {
      pattern.lastIndex = at;
      if (!pattern.test(source)) continue;
      const text = source.slice(at, pattern.lastIndex);
      if (kind === 'broken') {
        issues.push({ at, message: `Syntax error: token recognition error at: '${text}'` });
      } else if (kind !== 'space') tokens.push({ kind: kind === 'sign' ? text : kind, text, at });
      at += text.length;
      break;
    }
  }
  return tokens;
}

/** The value of a literal token, with the sign before it. Throws FatalIssue if it has none. */
export function literalOf(token: Token, sign: 1 | -1): Value {
  const { kind, text, at } = token;
  if (kind === 'string') return unquote(token);
  if (kind === 'null') return null;
  if (kind === 'true' || kind === 'false') return kind === 'true';
  if (kind === 'double') {
    if (Number.isFinite(Number(text))) return sign * Number(text);
  } else {
    const value = BigInt(sign) * BigInt(text.replace(/u$/i, ''));
    if (kind === 'int' && fitsInt(value)) return value;
    if (kind === 'uint' && fitsUint(value)) return new Uint(value);
  }
  throw new FatalIssue(at, `invalid ${kind} literal`);
}

function unquote({ text, at }: Token): string | Uint8Array {
  const [head = '', bytes, raw, quote = ''] = /^(b)?(r)?('''|"""|.)/i.exec(text) ?? [];
  const inside = text.slice(head.length, -quote.length).replaceAll(/\r\n?/g, '\n');
  const characterOf = (sequence: string): string => {
    const letter = sequence.charAt(1);
    if (sequence.length === 2) return String.fromCharCode(ESCAPED[letter] ?? letter.charCodeAt(0));
    if (bytes && /u/i.test(letter)) throw new FatalIssue(at, 'unable to unescape string');
    const code = Number(/\d/.test(letter) ? `0o${sequence.slice(1)}` : `0x${sequence.slice(2)}`);
    if (code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff)) {
      throw new FatalIssue(at, 'invalid unicode code point');
    }
    return String.fromCodePoint(code);
  };
  // In bytes, a character stands for its UTF-8 and an escape for one byte.
  const units = bytes ? Buffer.from(inside).toString('latin1') : inside;
  const value = raw ? units : units.replaceAll(new RegExp(ESCAPE, 'g'), characterOf);
  return bytes ? Buffer.from(value, 'latin1') : value;
}
