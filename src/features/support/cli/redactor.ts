/** Removes from a text all known secret values, and anything that looks like a secret. Pure. */

import { jsonOrUndefined } from '../../../lib/json-or-undefined.ts';

const REDACTED = '[redacted]';
/** Shorter values are not redacted: they would match ordinary words and numbers in any log. */
const VALUE_LENGTH_MIN = 6;
/**
 * Of a longer value, only the shorter lines and passwords in it are redacted. A single line of this
 * length is an encoded archive, such as Helm's record of a release.
 */
const VALUE_LENGTH_MAX = 8192;
const PREFIX_LENGTH = 4;
/** Short lowercase words joined by hyphens. No generated password looks like this. */
const PLAIN_NAME = /^[a-z]{1,16}(?:-[a-z]{1,16}){0,3}$/;

const PASSWORD = 'password|passwd|passphrase|(?<![a-z])(?:pass|pwd?)';
const KEY = 'token|(?:api|access|secret)[_-]?key';
const JSON_KEY = String.raw`(?:${PASSWORD}|${KEY})\\*": ?`;
const AFTER_JSON_STRING = String.raw`(?:[,}\]]+["\s]|[}\]]+,[{[]|[,}\]]*(?:\r?\n|$))`;
/** A quote that opens a value. A quote that closes a JSON string does not match. */
const OPENING_QUOTE = String.raw`(?<quote>\\*["'])(?!${AFTER_JSON_STRING})`;
/** The opening quote again, or the end of the JSON string around a line that was cut. */
const CLOSING_QUOTE = String.raw`(?<!\\)\k<quote>|"${AFTER_JSON_STRING}`;
/** YAML and SQL escape a single quote with another. */
const QUOTED_CHARACTER = String.raw`(?:''|(?!${CLOSING_QUOTE})\\?[^\n])`;
/**
 * A quoted value. It is matched in a lookahead, which consumes nothing: after a stray quote, a
 * normal match would swallow the name of the next secret, whose value would then be missed.
 */
const QUOTED = `(?=(?<ahead>${QUOTED_CHARACTER}{1,8192}))`;
const WORD = String.raw`[^\s"'&\\]+`;

const quotedAfter = (name: string): RegExp =>
  new RegExp(`(${name}${OPENING_QUOTE})${QUOTED}`, 'gi');

const valueAfter = (name: string): RegExp[] => [
  new RegExp(`(${name}(?:${OPENING_QUOTE})?)${WORD}`, 'gi'),
  quotedAfter(name),
];

/**
 * Patterns for text that looks like a secret. The text of the first group is kept. The rest of the
 * match is redacted, together with the lookahead group `ahead`.
 */
const FORMS: readonly RegExp[] = [
  /()-----BEGIN [A-Z ]*PRIVATE KEY[A-Z ]*-----(?:[\w+/=:,\s]|\\+[nr]|-(?!----))*(?:-----END [A-Z ]+-----)?/g,
  /()\b(?:skein1\.|skein-key1\.|skein-fleet-1\.|AGE-SECRET-KEY-)[\w-]+/g,
  // A signed JWT has three parts, and an encrypted one, such as a session of the console, has five.
  /()\beyJ(?:(?!-eyJ)[\w-]){8,}(?:\.[\w-]*){2,4}/g,
  /(:\/\/)[^\s/"]{1,1000}(?=@)/g,
  // A password with a slash makes a URL invalid, so error messages quote that URL. If only digits
  // lie between the colon and the slash, they are a port and not a password.
  /(:\/\/)[^\s/":@[]{0,256}:(?!\d+\/)(?:(?!:\/\/)[^\s"@]){1,1000}(?=@)/g,
  // Credentials without a URL scheme, as in an image reference or a MySQL data source name.
  /(\w:)[^\s/":@]{1,256}(?=@[\w.:-]{1,256}[/(])/g,
  /(\b(?:Bearer|Basic) )[\w.~+/=-]{12,}/g,
  /(\bAuthorization: (?:Bearer|Basic|token) )[\w.~+/=-]+/gi,
  ...valueAfter(String.raw`(?:${PASSWORD}|${KEY}|secret|signature|\bsig)=`),
  new RegExp(String.raw`(${JSON_KEY}\\*")[^"\\]+`, 'gi'),
  quotedAfter(JSON_KEY),
  // `token: ` is not matched, because in error messages it is followed by the cause of the error.
  ...valueAfter(String.raw`(?:--(?:\w+-){0,3}password|(?:password|api[_-]?key):) (?!-)`),
];

/**
 * Patterns for error messages that quote fields which `outline.ts` leaves out. Such messages appear
 * in events, and in the logs of Skein and Docker. The text of the first group is kept. No pattern
 * reads past the start of its next match, so matching takes linear time.
 */
const QUOTATIONS: readonly RegExp[] = [
  // runc's errors for a command line written as one word, and for a variable with a binary value.
  /(\bexec: )\\*"(?:(?!exec: \\*").){1,16384}?(?=: (?:executable file not found|no such file|permission denied|(?:is|not) a directory|file name too long))/g,
  /(contain null\(\\+x00\): )(?:(?!contain null).){1,16384}?(?=: unknown)/g,
  /(\bSubPath `)[^`\n]+/g,
  // The errors of Go's HTTP client, which quote the URL. The errors of lifecycle hooks imitate
  // them.
  /(\b(?:Get|Head|Post|Put) \\*"https?:\/\/[^\s/"]+\/)(?:[^\s"\\]|\\+u)+/g,
  // The YAML error of Helm and kustomize for a password that begins with an asterisk.
  /(\bunknown anchor ')[^'\s"]+/g,
];

export class Redactor {
  /**
   * The values to redact, by their first `PREFIX_LENGTH` characters. A text is then scanned once,
   * however many values there are.
   */
  readonly #values = new Map<string, Set<string>>();
  readonly #spared = new Set<string>();

  /**
   * Adds a secret to redact. Each of its lines and each password in it is also redacted on its own,
   * and so are their JSON-escaped, URL-encoded and base64 forms.
   */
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
   * Exempts a plain name from redaction even if it is also the value of a Secret, as `default` and
   * `postgres` often are. Redacting it would garble every object, and the gaps would reveal it
   * anyway.
   */
  spare(name: string): void {
    if (PLAIN_NAME.test(name)) this.#spared.add(name);
  }

  redact(text: string): string {
    // Search the original text for both values and patterns. Replacing the matches of one kind
    // first could break up a match of the other kind, and leave the rest of it visible.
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

/**
 * Yields the secret, its lines, and the credentials in it. A Secret may hold a whole file or URL,
 * of which a program logs only the password.
 */
function* partsOf(secret: string): Iterable<string> {
  yield secret;
  yield* secret.split('\n').map((line) => line.trim());
  for (const [start, end] of spansOfForms(secret, FORMS)) {
    const part = secret.slice(start, end);
    // Skip a false match, where the quote closed a prompt, as in `read -p "password: " answer`.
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
