/**
 * Keeps decrypted values out of messages. Parsers and the API quote parts of their input in too
 * many ways to list. So every word that is in a plaintext, but not in its encrypted file, is
 * redacted from messages. Pure.
 */

import { hash } from 'node:crypto';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';

/**
 * Short digests of the words, so that a long word takes little room. They are not safe to publish:
 * a weak password can be guessed from its digest.
 */
export type SecretWords = readonly string[];

/** Shorter words are not redacted, since they occur in any message. */
const WORD_LENGTH_MIN = 4;
const DIGEST_DIGITS = 8;
/**
 * Two ways to split a text into words: into values that end at a quote, `=`, a backslash or a
 * space, and into runs of letters and digits. In both, an escape such as `\n` ends a word.
 */
const WORDS = [/\\[nrt]|[^\s"'`=\\]+/g, /\\[nrt]|[\p{L}\p{N}]+/gu];

/** Returns the digests of the plaintext's words that do not appear in the encrypted file. */
export function* secretWordsOf(plaintext: Buffer, encrypted: Buffer): Steps<SecretWords> {
  const shown = yield* wordsOf(String(encrypted));
  const digests: string[] = [];
  for (const word of yield* wordsOf(String(plaintext))) {
    if (!shown.has(word)) digests.push(digestOf(word));
    yield;
  }
  return digests;
}

/** Returns a function that puts `[redacted]` in the place of these words. */
export function redactorOf(words: Iterable<string>): (text: string) => string {
  const digests = new Set(words);
  const redact = (word: string) => (digests.has(digestOf(word)) ? '[redacted]' : word);
  return (text) =>
    digests.size === 0 ? text : WORDS.reduce((rest, form) => rest.replace(form, redact), text);
}

function* wordsOf(text: string): Steps<Set<string>> {
  const words = new Set<string>();
  for (const form of WORDS)
    for (const [word] of text.matchAll(form)) {
      if (word.length >= WORD_LENGTH_MIN) words.add(word);
      yield;
    }
  return words;
}

const digestOf = (word: string): string => hash('sha256', word).slice(0, DIGEST_DIGITS);
