/** Removes secret words from a message, also where the message encodes or joins them. Pure. */

import { digestOfWord, RUN, VALUE, WORD_LENGTH_MIN } from './secret-words.ts';

/** Returns the text with `[redacted]` in the place of each secret word. */
export type Redactor = (text: string) => string;

const REDACTED = '[redacted]';
/** A longer text is cut, since searching all of it would block the event loop. */
const TEXT_CHARACTERS_MAX = 8_000;
/** The limit for one text. Whatever cannot be checked within it is redacted. */
const CHECKS_MAX = 20_000;
/** A secret word must have this length to be found inside a longer word. */
const INNER_LENGTH_MIN = 6;
/** Such a word is not looked for inside longer words, or "server" would redact "apiserver". */
const ORDINARY = /^\p{L}\p{Ll}{0,9}$/u;
const PIECE = /[\p{L}\p{N}]+|./gsu;
const BASE64 = /[A-Za-z\d+/]{6,}/g;
const UNPRINTABLE = /\ufffd|[^\P{Cc}\s]/u;

/** `words` are digests from `secret-words.ts`. */
export function redactorOf(words: Iterable<string>): Redactor {
  const digests = new Set(words);
  if (digests.size === 0) return (text) => text;
  return (text) => new Search(digests).redact(cut(text));
}

/** Cuts between two values, since the first half of a secret word would not be recognized. */
function cut(text: string): string {
  if (text.length <= TEXT_CHARACTERS_MAX) return text;
  const ends = [' ', '\n', '"'].map((mark) => text.lastIndexOf(mark, TEXT_CHARACTERS_MAX));
  return `${text.slice(0, Math.max(0, ...ends))} ...`;
}

/** The search of one text. */
class Search {
  readonly #digests: ReadonlySet<string>;
  #checksLeft = CHECKS_MAX;

  constructor(digests: ReadonlySet<string>) {
    this.#digests = digests;
  }

  redact(text: string): string {
    return text.replace(VALUE, (value) => {
      // A decrypted Secret has its `data` in base64, and a message may quote the decoded text.
      const encoded = Buffer.from(value).toString('base64').replace(/=+$/, '');
      if (value.length >= WORD_LENGTH_MIN && this.#isSecret(encoded)) return REDACTED;
      return this.#withoutWords(value)
        .replace(BASE64, (found) => (this.#encodesSecret(found) ? REDACTED : found))
        .replace(RUN, (run) => (this.#enclosesSecret(run) ? REDACTED : run));
    });
  }

  /** Redacts the longest secret words that begin and end at punctuation, as in `map[key:p#ss]`. */
  #withoutWords(value: string): string {
    const pieces = value.match(PIECE) ?? [];
    const offsets = [0];
    for (const piece of pieces) offsets.push((offsets.at(-1) ?? 0) + piece.length);
    let result = '';
    for (let from = 0; from < pieces.length; ) {
      let to = pieces.length;
      while (to > from && !this.#isSecret(value.slice(offsets[from], offsets[to]))) to--;
      result += to > from ? REDACTED : pieces[from];
      from = Math.max(to, from + 1);
    }
    return result;
  }

  #encodesSecret(base64: string): boolean {
    const decoded = Buffer.from(base64, 'base64').toString();
    if (UNPRINTABLE.test(decoded)) return false;
    return (decoded.match(VALUE) ?? []).some((value) => this.#withoutWords(value) !== value);
  }

  /** True if a template has joined a secret word with other letters or digits. */
  #enclosesSecret(run: string): boolean {
    for (let from = 0; from + INNER_LENGTH_MIN <= run.length; from++)
      for (let to = from + INNER_LENGTH_MIN; to <= run.length; to++) {
        const inner = run.slice(from, to);
        if (!ORDINARY.test(inner) && this.#isSecret(inner)) return true;
      }
    return false;
  }

  #isSecret(word: string): boolean {
    if (word.length < WORD_LENGTH_MIN) return false;
    // A long word costs more to hash.
    this.#checksLeft -= Math.ceil(word.length / 256);
    return this.#checksLeft < 0 || this.#digests.has(digestOfWord(word));
  }
}
