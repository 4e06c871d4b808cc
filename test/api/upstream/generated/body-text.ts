/** Writes a body as JSON or YAML, now and then with escapes, odd keys, anchors and comments. */

import { isRecord } from '../../../../src/lib/is-record.ts';
import type { Random } from '../../../../src/lib/random.ts';
import { isSpelled } from './spellings.ts';

type Member = readonly [key: string, value: unknown];
/** `oddKeys` and `escapes` are the chances for each key, and for each string. */
type Style = { readonly random: Random; readonly oddKeys: number; readonly escapes: number };

/** Words that YAML 1.1 reads as strings when they have no quotes. */
const PLAIN = /^(?!(y|n|yes|no|on|off|true|false|null)$)[a-z][\w./-]*$/i;

const styleOf = (random: Random): Style => ({
  random,
  oddKeys: random.chance(0.1) ? 0.08 : 0,
  escapes: random.chance(0.1) ? 0.3 : 0,
});

export const jsonText = (random: Random, body: unknown): string => json(styleOf(random), body);

export function yamlText(random: Random, body: object): string {
  const start = random.pick(['', '', '---\n', '# a comment\n']);
  return `${start}${block(styleOf(random), body, '')}\n`;
}

function json(style: Style, value: unknown): string {
  if (isSpelled(value)) return value.$json;
  if (typeof value === 'string') return quoted(style, value);
  if (Array.isArray(value)) return `[${value.map((item) => json(style, item))}]`;
  if (!isRecord(value)) return JSON.stringify(value ?? null);
  const members = membersOf(style, value);
  return `{${members.map(([key, inner]) => `${quoted(style, key)}:${json(style, inner)}`)}}`;
}

function block(style: Style, value: object, indent: string): string {
  const lines = Array.isArray(value)
    ? value.map((item) => `-${after(style, item, indent)}`)
    : membersOf(style, value).map(
        ([key, inner]) => `${word(style, key)}:${after(style, inner, indent)}`,
      );
  return lines.map((line) => indent + line).join('\n');
}

/** The text after a key's colon or an item's dash. */
function after(style: Style, value: unknown, indent: string): string {
  const { random } = style;
  const inner = `${indent}  `;
  if (value === 'a\nb\n')
    return random.pick([` |\n${inner}a\n${inner}b`, ` >\n${inner}a\n\n${inner}b`]);
  const isFilled = typeof value === 'object' && value !== null && Object.keys(value).length > 0;
  if (!isFilled || isSpelled(value) || random.chance(0.2)) return ` ${flow(style, value)}`;
  if (isRecord(value) && random.chance(0.03)) return `\n${inner}<<: &a ${flow(style, value)}`;
  return `\n${block(style, value, inner)}`;
}

function flow(style: Style, value: unknown): string {
  if (isSpelled(value)) return value.$yaml;
  if (typeof value === 'string') return word(style, value);
  if (value === null || value === undefined) return style.random.pick(['null', '~', 'Null']);
  if (Array.isArray(value)) return `[${value.map((item) => flow(style, item)).join(', ')}]`;
  if (!isRecord(value)) return String(value);
  const members = membersOf(style, value);
  return `{${members.map(([key, inner]) => `${word(style, key)}: ${flow(style, inner)}`).join(', ')}}`;
}

const word = (style: Style, text: string): string =>
  PLAIN.test(text) && style.escapes === 0 ? text : quoted(style, text);

/** A string in double quotes, which JSON and YAML read alike. */
function quoted({ random, escapes }: Style, text: string): string {
  const escapedChars = random.chance(escapes) ? /(?<=^")\w|[\u007f\u2028]/g : /[\u007f\u2028]/g;
  return JSON.stringify(text).replace(
    escapedChars,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** An object's members, some of them twice or with a capital letter. */
function membersOf({ random, oddKeys }: Style, object: object): readonly Member[] {
  return Object.entries(object).flatMap(([key, value]): readonly Member[] => {
    if (value === undefined) return [];
    if (!random.chance(oddKeys)) return [[key, value]];
    const capital = key.charAt(0).toUpperCase() + key.slice(1);
    const member: Member = [key, value];
    return random.pick<readonly Member[]>([
      [member, member],
      [[key, null], member],
      [member, [capital, value]],
      [[capital, value]],
    ]);
  });
}
