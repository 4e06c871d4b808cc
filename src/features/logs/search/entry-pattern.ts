/**
 * Translates a pattern for log messages into a pattern for the entries of a log file, where a
 * message has a time beside it, and may be a JSON string. With the result, grep discards most entries before any is parsed. It may match
 * more entries than the original pattern would, but never fewer. Pure.
 */

import type { LogFormat } from '../../../../agents/node/pods/runtime/logs/log-entries.ts';

type Pattern = { readonly text: string; readonly ignoreCase: boolean };

/** A bracket expression, an escape or one character, and how often it is repeated. */
const PIECE = /(\[\^?\]?(?:\[([:.=]).*?\2\]|[^\]])*\]|\\.|.)((?:[*+?]|\{\d*,?\d*\})*)/gsu;
/** An atom for a character that a JSON entry never escapes. Go also escapes `<`, `>` and `&`. */
const PLAIN = /^(?:[\w !#%',/:;=@`~-]|\\[$()*+.?[\]^{|}])$/;
const ASSERTION = /^(?:[$^]|\\[bB<>`'])$/;
/**
 * Matches a JSON escape, or the bytes of non-ASCII characters. The escape `\n` is excluded, since
 * it occurs only at the end of a message.
 */
const ENCODED = String.raw`\\u....|\\[^nu]|[^ -~]+`;
/** Repeat counts such as `{100}` are capped, since they multiply the states of grep's automaton. */
const COUNT_MAX = 16;

/**
 * Returns a pattern for `grep -E` in the C locale. Undefined if the input has a form that
 * implementations of grep interpret differently.
 */
export function entryPattern(
  { text, ignoreCase }: Pattern,
  { around }: LogFormat,
): string | undefined {
  let depth = 0;
  let pattern = '';
  for (const { 0: piece, 1: atom = '', 3: repeats = '', index } of text.matchAll(PIECE)) {
    depth += Number(atom === '(') - Number(atom === ')');
    const isRepeatable = !/^[(|]$/.test(atom) && !ASSERTION.test(atom);
    if (depth < 0 || /^[*+?{[]$/.test(atom) || (repeats !== '' && !isRepeatable)) return undefined;
    // A leading `^` becomes what precedes the message, and a trailing `$` becomes what follows
    // it. An anchor consumes no text, so it can match twice at one position, as in
    // `^^a` or `(^a*){2}b`. These replacements do consume text, and would lose such matches. So
    // `inEntry` drops the anchors in all other places, which only lets more entries through.
    if (piece === '^' && index === 0) pattern += around.start;
    else if (piece === '$' && index === text.length - 1) pattern += around.end;
    else pattern += inEntry(atom, ignoreCase) + repeats.replace(/\{(\d*).*?\}/g, atLeast);
  }
  return depth === 0 ? `${around.before}(${pattern})${around.after}` : undefined;
}

function inEntry(atom: string, ignoreCase: boolean): string {
  if (PLAIN.test(atom) || /^[()|]$/.test(atom)) return atom;
  if (ASSERTION.test(atom)) return '()';
  if (/^\\[1-9]$/.test(atom)) return '(.*)';
  // In the C locale, classes and ignoring case work only for ASCII, so allow any other character.
  if (/^[ -~]+$/.test(atom)) return `(${atom}|${ENCODED})`;
  return /^\p{L}$/u.test(atom) && !ignoreCase ? `(${atom})` : `(.|${ENCODED})`;
}

const atLeast = (_: string, count: string): string => `{${Math.min(Number(count), COUNT_MAX)},}`;
