/**
 * Finds the words of a secret text, so that `redactor.ts` can keep them out of messages. Parsers,
 * helm and the API quote parts of their input in too many ways to list. Pure.
 */

import { hash } from 'node:crypto';
import { endsStep, type Steps } from '../../lib/event-loop/time-budget.ts';

/**
 * Short digests of the words, so that a long word takes little room. They are not safe to publish:
 * a weak password can be guessed from its digest. They are stored, so the formula must stay.
 */
export type SecretWords = readonly string[];

/** Shorter words are not redacted, since they occur in any message. */
export const WORD_LENGTH_MIN = 4;
/** A value, which ends at a quote, `=`, a backslash, a space, or an escape such as `\n`. */
export const VALUE = /\\(?:[nrt]|u[\da-f]{4})|[^\s"'`=\\]+/g;
/** A run of letters and digits. */
export const RUN = /\\(?:[nrt]|u[\da-f]{4})|[\p{L}\p{N}]+/gu;

const DIGEST_DIGITS = 8;
/**
 * Words of which the messages of Skein, helm and the API consist. A secret text may contain them
 * too, for example in a script. Redacting them would hide nothing, and make messages unreadable.
 */
const COMMON = new Set(
  `after again already apply available because been before bound cannot change chart check complete
  completed condition container containers context controller could create created data date
  deadline delete deleted does error evaluate exceeded executing exist exists expected failed false
  field file find forbidden found from have helm hook hooks http https image install installation
  interface into invalid json kind line match matches metadata missing must name namespace null
  object only over parse patch pods post range ready redacted release required resource
  resources revision running seen should spec status string template templates than that this timed
  timeout true type unable unknown upgrade user valid value values version wait waiting when with
  yaml`.split(/\s+/),
);
/** The parts of a line of YAML or JSON. Group 1 or 2 is the colon after a key in quotes. */
const PART = /"[^"\\]*(?:\\.[^"\\]*)*"?(\s?:)?|'[^']*'?(\s?:)?|(?<!\S)#.*|[^\s"']+/g;
const BLOCK_START = /^[|>][-+\d]{0,2}$/;
const FLOW_MARKS = /^[[{,]{1,8}|[\]},]{1,8}$/g;

export const digestOfWord = (word: string): string => hash('sha256', word).slice(0, DIGEST_DIGITS);

/** Returns the words of `secret` that are not in `shown`, such as the file before its decryption. */
export function* secretWordsOf(
  secret: Buffer | string,
  shown: Buffer | string,
): Steps<SecretWords> {
  const known = yield* wordsOf(String(shown));
  const digests: string[] = [];
  for (const word of yield* wordsOf(String(secret))) {
    if (!known.has(word) && !COMMON.has(word.toLowerCase())) digests.push(digestOfWord(word));
    if (endsStep()) yield;
  }
  return digests;
}

/**
 * Returns the words of the values in YAML or JSON. Keys and comments are not secret, and neither
 * are the words of `shown`. The text is scanned and not parsed, since an invalid text is the one
 * that a parser's error will quote.
 */
export function* secretValuesOf(yaml: string, shown = ''): Steps<SecretWords> {
  const [keys, values]: [string[], string[]] = [[shown], []];
  /** Lines that are indented further than this belong to a block scalar. */
  let blockIndent = Infinity;
  for (const [line] of yaml.matchAll(/^.*$/gm)) {
    if (endsStep()) yield;
    const indent = line.search(/\S/);
    if (indent > blockIndent) values.push(line);
    if (indent > blockIndent || indent < 0) continue;
    blockIndent = Infinity;
    for (const [part, afterDouble, afterSingle] of line.matchAll(PART)) {
      if (endsStep()) yield;
      if (BLOCK_START.test(part)) blockIndent = indent;
      else if (afterDouble || afterSingle) keys.push(part);
      else if (/^[^"'#].*:$/.test(part)) keys.push(part.slice(0, -1));
      else if (!part.startsWith('#')) values.push(part);
    }
  }
  return yield* secretWordsOf(values.join('\n'), keys.join('\n'));
}

/** Returns those of the secret words that occur in `text`. */
export function* secretWordsIn(text: string, words: ReadonlySet<string>): Steps<SecretWords> {
  return (yield* secretWordsOf(text, '')).filter((digest) => words.has(digest));
}

function* wordsOf(text: string): Steps<Set<string>> {
  const words = new Set<string>();
  for (const form of [VALUE, RUN])
    for (const [found] of text.matchAll(form)) {
      const word = found.replace(FLOW_MARKS, '');
      if (word.length >= WORD_LENGTH_MIN && !word.startsWith('\\')) words.add(word);
      if (endsStep()) yield;
    }
  return words;
}
