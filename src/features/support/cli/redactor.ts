/** Removes from a text the secrets that it was told of, and whatever has the form of one. Pure. */

import { jsonOrUndefined } from '../../../lib/json-or-undefined.ts';

const REDACTED = '[redacted]';
/** Shorter values are words and numbers that any log has. */
const VALUE_LENGTH_MIN = 6;
/** A longer line is an archive, such as Helm's record of a release. */
const VALUE_LENGTH_MAX = 8192;
const PREFIX_LENGTH = 4;
/** No generated password looks so. */
const PLAIN_NAME = /^[a-z]{1,16}(?:-[a-z]{1,16}){0,3}$/;

const PASSWORD = 'password|passwd|passphrase|(?<![a-z])(?:pass|pwd?)';
const KEY = 'token|(?:api|access|secret)[_-]?key';
const JSON_KEY = String.raw`(?:${PASSWORD}|${KEY})\\*": ?`;
const AFTER_JSON_STRING = String.raw`(?:[,}\]]+["\s]|[}\]]+,[{[]|[,}\]]*(?:\r?\n|$))`;
/** Not one that ends a string of JSON. */
const OPENING_QUOTE = String.raw`(?<quote>\\*["'])(?!${AFTER_JSON_STRING})`;
/** The opening quote again, or the end of the JSON string around a line that was cut. */
const CLOSING_QUOTE = String.raw`(?<!\\)\k<quote>|"${AFTER_JSON_STRING}`;
/** YAML and SQL escape a single quote with another. */
const QUOTED_CHARACTER = String.raw`(?:''|(?!${CLOSING_QUOTE})\\?[^\n])`;
/** It only looks ahead, since after a stray quote it would run over the name of the next value. */
const QUOTED = `(?=(?<ahead>${QUOTED_CHARACTER}{1,8192}))`;
const WORD = String.raw`[^\s"'&\\]+`;

const quotedAfter = (name: string): RegExp =>
  new RegExp(`(${name}${OPENING_QUOTE})${QUOTED}`, 'gi');

const valueAfter = (name: string): RegExp[] => [
  new RegExp(`(${name}(?:${OPENING_QUOTE})?)${WORD}`, 'gi'),
  quotedAfter(name),
];

/** What the first group matches stays. The group `ahead` is removed with the match. */
const FORMS: readonly RegExp[] = [
  /()-----BEGIN [A-Z ]*PRIVATE KEY[A-Z ]*-----(?:[\w+/=:,\s]|\\+[nr]|-(?!----))*(?:-----END [A-Z ]+-----)?/g,
  /()\b(?:skein1\.|skein-key1\.|skein-fleet-1\.|AGE-SECRET-KEY-)[\w-]+/g,
  // A signed JWT has three parts, and an encrypted one, such as a session of the console, has five.
  /()\beyJ(?:(?!-eyJ)[\w-]){8,}(?:\.[\w-]*){2,4}/g,
  /(:\/\/)[^\s/"]{1,1000}(?=@)/g,
  // A slash in its password makes a URL invalid, and so has it quoted. Digits there are a port.
  /(:\/\/)[^\s/":@[]{0,256}:(?!\d+\/)(?:(?!:\/\/)[^\s"@]){1,1000}(?=@)/g,
  // Without a scheme: an image, or a data source of MySQL.
  /(\w:)[^\s/":@]{1,256}(?=@[\w.:-]{1,256}[/(])/g,
  /(\b(?:Bearer|Basic) )[\w.~+/=-]{12,}/g,
  /(\bAuthorization: (?:Bearer|Basic|token) )[\w.~+/=-]+/gi,
  ...valueAfter(String.raw`(?:${PASSWORD}|${KEY}|secret|signature|\bsig)=`),
  new RegExp(String.raw`(${JSON_KEY}\\*")[^"\\]+`, 'gi'),
  quotedAfter(JSON_KEY),
  // Not `token: `, which errors follow with their cause.
  ...valueAfter(String.raw`(?:--(?:\w+-){0,3}password|(?:password|api[_-]?key):) (?!-)`),
];

/**
 * Where errors quote what an outline leaves out. Events have them, and so have the logs of Skein and
 * Docker. What the first group matches stays. None reads past the start of its next match, so that
 * the time is linear.
 */
const QUOTATIONS: readonly RegExp[] = [
  // runc's, for a command line that was written as one word, and for a binary value of a variable.
  /(\bexec: )\\*"(?:(?!exec: \\*").){1,16384}?(?=: (?:executable file not found|no such file|permission denied|(?:is|not) a directory|file name too long))/g,
  /(contain null\(\\+x00\): )(?:(?!contain null).){1,16384}?(?=: unknown)/g,
  /(\bSubPath `)[^`\n]+/g,
  // Go's, which the kubelet's hooks imitate.
  /(\b(?:Get|Head|Post|Put) \\*"https?:\/\/[^\s/"]+\/)(?:[^\s"\\]|\\+u)+/g,
  // Helm's and kustomize's, for a password that begins with an asterisk.
  /(\bunknown anchor ')[^'\s"]+/g,
];

export class Redactor {
  /** By their first characters, so that a text is read once, however many there are. */
  readonly #values = new Map<string, Set<string>>();
  readonly #spared = new Set<string>();

  /** Each of its lines and passwords counts alone, also as JSON, a URL or base64 would spell it. */
  learn(secret: string): void {
    for (const value of partsOf(secret)) {
      if (value.length < VALUE_LENGTH_MIN || value.length > VALUE_LENGTH_MAX) continue;
      const escaped = JSON.stringify(value).slice(1, -1);
      const spellings = [
        value,
        escaped,
        JSON.stringify(escaped).slice(1, -1),
        encodeURIComponent(value.toWellFormed()),
        Buffer.from(value).toString('base64').replace(/=+$/, ''),
      ];
      for (const spelling of spellings) {
        const prefix = spelling.slice(0, PREFIX_LENGTH);
        this.#values.set(prefix, (this.#values.get(prefix) ?? new Set()).add(spelling));
      }
    }
  }

  /**
   * Lets a name stay although a Secret has it, as many have `default` or `postgres`. To remove it
   * would garble every object, and the gaps would give it away.
   */
  spare(name: string): void {
    if (PLAIN_NAME.test(name)) this.#spared.add(name);
  }

  redact(text: string): string {
    // Both look at the original, since a replacement by one would hide the rest from the other.
    const spans = [...this.#spansOfValues(text), ...spansOfForms(text, [...FORMS, ...QUOTATIONS])];
    const parts: string[] = [];
    let done = 0;
    for (const [start, end] of spans.sort(([one], [other]) => one - other)) {
      if (start >= done) parts.push(text.slice(done, start), REDACTED);
      done = Math.max(done, end);
    }
    return parts.join('') + text.slice(done);
  }

  *#spansOfValues(text: string): Iterable<[number, number]> {
    for (let at = 0; at < text.length; at++) {
      const values = this.#values.get(text.slice(at, at + PREFIX_LENGTH));
      if (values === undefined) continue;
      for (const value of values)
        if (text.startsWith(value, at) && !this.#spared.has(value)) yield [at, at + value.length];
    }
  }
}

/** A Secret may be a file or a URL, of which a program quotes only the password. */
function* partsOf(secret: string): Iterable<string> {
  yield secret;
  yield* secret.split('\n').map((line) => line.trim());
  for (const [start, end] of spansOfForms(secret, FORMS)) {
    const part = secret.slice(start, end);
    // Such a quote has closed a prompt, as in `read -p "password: " answer`.
    if (/^\s/.test(part) && !/["'\\]/.test(secret.charAt(end))) continue;
    yield* [part, part.slice(part.indexOf(':') + 1), part.replace(/["'\\].*/s, '')];
    const unescaped = jsonOrUndefined(`"${part}"`);
    if (typeof unescaped === 'string') yield unescaped.trim();
  }
}

function* spansOfForms(text: string, forms: readonly RegExp[]): Iterable<[number, number]> {
  for (const form of forms)
    for (const { 0: match, 1: kept = '', index, groups } of text.matchAll(form))
      yield [index + kept.length, index + match.length + (groups?.['ahead']?.length ?? 0)];
}
