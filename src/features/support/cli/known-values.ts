/** The secret values of a cluster, and the search for them in a text. Pure. */

import {
  digestOfWord,
  RUN,
  VALUE,
  WORD_LENGTH_MIN,
} from '../../../extension/secrecy/secret-words.ts';
import { isRecord } from '../../../lib/is-record.ts';
import { type Span, VALUE_LENGTH_MAX } from './credentials.ts';

/**
 * A `secret` is redacted everywhere. A `setting` is stored among secrets, but may as well be an
 * image or a path, as most values of a chart are. It is redacted only from messages, and only if no
 * object in the archive shows it.
 */
export type Secrecy = 'secret' | 'setting';

/** A `message` may quote any input. In contrast, `facts` are names, addresses and states. */
export type TextKind = 'message' | 'facts';

/** Shorter values are not redacted: they would match ordinary words and numbers in any log. */
const VALUE_LENGTH_MIN = 6;
/** Short lowercase words joined by hyphens. No generated password looks like this. */
const PLAIN_NAME = /^[a-z]{1,16}(?:-[a-z]{1,16}){0,3}$/;
/** A word such as `server` or `Always`, which messages use for reasons of their own. */
const ORDINARY_WORD = /^[A-Za-z][a-z]{0,9}$/;
const MESSAGE_FIELD = /message|note|error|cause|warning/i;
const CACHED_WORDS_MAX = 100_000;
/** Without an ellipsis after it, a shorter start of a value may be in a message by chance. */
const CUT_LENGTH_MIN = 16;
const ELLIPSIS = /^(?:\.\.\.|…)/;
/** What follows a quoted value. A name that only begins like a known value goes on instead. */
const QUOTATION_END = /^(?:$|[\s"'`\\,;()[\]{}<>]|[.:](?:\s|$))/;
/** Of an image reference, only so many parts and separators are noted. */
const IMAGE_PARTS_MAX = 16;

/** The kind of the text in a field of an object. */
export const kindOfField = (field: string, text: string): TextKind =>
  MESSAGE_FIELD.test(field) || /\s/.test(text) ? 'message' : 'facts';

export class KnownValues {
  /** Every spelling of every value. */
  readonly #values = new Map<string, Secrecy>();
  /**
   * The lengths of the spellings, by their first `VALUE_LENGTH_MIN` characters. A text is then
   * scanned once, however many values there are.
   */
  readonly #lengths = new Map<string, Set<number>>();
  /** The spellings in order, to find the one that a text follows longest. Sorted on demand. */
  #sorted: string[] | undefined;
  readonly #digests = new Set<string>();
  /** Whether a word has one of the digests. Most words of a log repeat. */
  readonly #isDecrypted = new Map<string, boolean>();
  readonly #shown = new Set<string>();
  readonly #names = new Set<string>();

  /** Adds a value, also in the spellings of JSON, URLs and base64. */
  add(value: string, secrecy: Secrecy): void {
    if (value.length < VALUE_LENGTH_MIN || value.length > VALUE_LENGTH_MAX) return;
    if (secrecy === 'setting' && (ORDINARY_WORD.test(value) || this.#values.has(value))) return;
    const escaped = JSON.stringify(value).slice(1, -1);
    const spellings = [
      value,
      escaped,
      // Go's JSON also escapes the characters that HTML reserves.
      escaped.replace(/[<>&]/g, (mark) => `\\u00${mark.charCodeAt(0).toString(16)}`),
      JSON.stringify(escaped).slice(1, -1),
      encodeURIComponent(value.toWellFormed()),
      Buffer.from(value).toString('base64').replace(/=+$/, ''),
    ];
    this.#sorted = undefined;
    for (const spelling of spellings) {
      if (this.#values.get(spelling) !== 'secret') this.#values.set(spelling, secrecy);
      const prefix = spelling.slice(0, VALUE_LENGTH_MIN);
      this.#lengths.set(prefix, (this.#lengths.get(prefix) ?? new Set()).add(spelling.length));
    }
  }

  /** Adds a decrypted word by its digest (`digestOfWord`). */
  addDigest(digest: string): void {
    this.#digests.add(digest);
    this.#isDecrypted.clear();
  }

  /**
   * Notes the facts that an outline shows, which are then no settings to hide. A plain name or
   * label is even spared if it is a secret, as `default` and `postgres` often are. Redacting it
   * would garble every object, and the gaps would reveal it anyway.
   */
  noteShown(outline: unknown): void {
    const metadata = isRecord(outline) ? outline['metadata'] : undefined;
    const { name, labels } = isRecord(metadata) ? metadata : {};
    for (const text of [name, ...Object.values(isRecord(labels) ? labels : {})])
      if (typeof text === 'string' && PLAIN_NAME.test(text)) this.#names.add(text);
    this.#noteFacts(outline, '');
  }

  /** True if the whole text is a secret. */
  isSecret(text: string): boolean {
    return this.#values.get(text) === 'secret';
  }

  /** Yields the parts of a text that must be redacted. They may overlap. */
  *spansIn(text: string, kind: TextKind): Iterable<Span> {
    for (let at = 0; at + VALUE_LENGTH_MIN <= text.length; at++) {
      const lengths = this.#lengths.get(text.slice(at, at + VALUE_LENGTH_MIN));
      if (lengths === undefined) continue;
      for (const length of lengths)
        if (at + length <= text.length && this.#hides(text.slice(at, at + length), kind))
          yield [at, at + length];
      if (kind === 'message') yield* this.#cutSpansAt(text, at);
    }
    if (this.#digests.size === 0) return;
    for (const form of [VALUE, RUN])
      for (const { 0: word, index } of text.matchAll(form))
        if (this.#hidesWord(word, kind)) yield [index, index + word.length];
  }

  /** Yields the start of a value that a message has truncated, if one begins at `at`. */
  *#cutSpansAt(text: string, at: number): Iterable<Span> {
    const rest = text.slice(at, at + VALUE_LENGTH_MAX);
    this.#sorted ??= [...this.#values.keys()].sort();
    for (const value of neighboursOf(rest, this.#sorted)) {
      let length = sharedLengthOf(value, rest);
      if (length === value.length || !this.#hides(value, 'message')) continue;
      // The value may have a dot just where the ellipsis begins.
      if (rest[length - 1] === '.' && rest.startsWith('...', length - 1)) length--;
      const [start, after] = [rest.slice(0, length), rest.slice(length, length + 3)];
      if (length < VALUE_LENGTH_MIN || this.#shown.has(start)) continue;
      const isSecret = this.isSecret(value);
      // A setting that ends at a separator is rather a parent folder or an image without its tag.
      const isCut = ELLIPSIS.test(after)
        ? isSecret || !ORDINARY_WORD.test(start)
        : length >= CUT_LENGTH_MIN &&
          QUOTATION_END.test(after) &&
          (isSecret || /^[a-z\d]{2}/i.test(value.slice(length - 1)));
      if (isCut) yield [at, at + length];
    }
  }

  #hides(text: string, kind: TextKind): boolean {
    const secrecy = this.#values.get(text);
    if (secrecy === 'setting') return kind === 'message' && !this.#shown.has(text);
    return secrecy === 'secret' && !this.#names.has(text);
  }

  #hidesWord(word: string, kind: TextKind): boolean {
    if (word.length < WORD_LENGTH_MIN || this.#names.has(word)) return false;
    // A decrypted file also has words such as `true` and `status`, and numbers such as a port.
    const isShort = word.length < VALUE_LENGTH_MIN;
    const isOrdinary = ORDINARY_WORD.test(word);
    if (kind === 'facts' ? isShort || isOrdinary : isShort && isOrdinary) return false;
    if (this.#isDecrypted.size > CACHED_WORDS_MAX) this.#isDecrypted.clear();
    const isDecrypted = this.#isDecrypted.get(word) ?? this.#digests.has(digestOfWord(word));
    this.#isDecrypted.set(word, isDecrypted);
    return isDecrypted;
  }

  /** A chart has the registry, repository and tag of an image as separate values. */
  #noteImage(image: string): void {
    const parts = image.split(/([/:@])/, IMAGE_PARTS_MAX);
    for (let from = 0; from < parts.length; from += 2)
      for (let to = from + 1; to <= parts.length; to += 2)
        this.#shown.add(parts.slice(from, to).join(''));
  }

  #noteFacts(value: unknown, field: string): void {
    if (typeof value === 'string' && field === 'image') this.#noteImage(value);
    if (typeof value === 'string' && kindOfField(field, value) === 'facts') this.#shown.add(value);
    else if (Array.isArray(value)) for (const item of value) this.#noteFacts(item, field);
    else if (isRecord(value))
      for (const [name, inner] of Object.entries(value)) {
        this.#shown.add(name);
        this.#noteFacts(inner, name);
      }
  }
}

/** The texts before and after the place of `text`. No other text shares a longer start with it. */
function neighboursOf(text: string, sorted: readonly string[]): string[] {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] ?? '') < text) low = middle + 1;
    else high = middle;
  }
  return sorted.slice(Math.max(0, low - 1), low + 1);
}

/** The length of the common start. Comparing slices is far cheaper than a loop over characters. */
function sharedLengthOf(one: string, other: string): number {
  let [low, high] = [0, Math.min(one.length, other.length)];
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    if (one.slice(low, middle) === other.slice(low, middle)) low = middle;
    else high = middle - 1;
  }
  return low;
}
