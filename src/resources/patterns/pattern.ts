/**
 * Regular expressions of schemas and CEL, by re2js: a port of Go's `regexp`, with its syntax, its
 * messages and its linear time. The library is loaded for the first pattern.
 */
import { createRequire } from 'node:module';
import type { RE2JS } from 're2js';
import { messageOf } from '../../lib/errors.ts';
import { spend } from '../../lib/event-loop/work-budget.ts';

export interface Pattern {
  /** True if the text has a match. */
  test(text: string): boolean;
  /** The first `limit` matches that do not overlap. */
  findAll(text: string, limit: number): string[];
}

/** The cache is cleared at this many instructions, of about 100 bytes each. */
const CACHED_INSTRUCTIONS_MAX = 100_000;
/** The memory of a pattern besides its program, counted in instructions. */
const INSTRUCTIONS_PER_PATTERN = 200;
const COMPILE_STEPS_PER_INSTRUCTION = 30;
/** The estimated size of a Unicode class such as `\pL`, which has hundreds of ranges. */
const INSTRUCTIONS_PER_UNICODE_CLASS = 20;
/** A literal text, an escape, a class, a count, the start of a named group, or any other character. */
const TOKEN =
  /\\Q.*?(?:\\E|$)|\\[pPx]\{[^}]*\}|\\[pP]?.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]\\])*\]?|\{(?:\d+,)?(\d+),?\}|\(\?P?<\w+>|./gs;

let library: typeof import('re2js') | undefined;
const cache = new Map<string, Pattern>();
let cachedInstructions = 0;

/** Go's message if `source` is not in RE2 syntax. */
export function patternError(source: string): string | undefined {
  const compiled = compile(source);
  return typeof compiled === 'string' ? compiled : undefined;
}

/**
 * Compiles a pattern in RE2 syntax. Patterns that only JavaScript accepts are still supported,
 * since earlier releases stored them. Throws SyntaxError if neither accepts it.
 */
export function patternOf(source: string): Pattern {
  const compiled = compile(source);
  if (typeof compiled !== 'string') return compiled;
  try {
    return backtracking(new RegExp(source, 'g'));
  } catch {
    throw new SyntaxError(compiled);
  }
}

/** The pattern, or the message of its syntax error. */
function compile(source: string): Pattern | string {
  const cached = cache.get(source);
  if (cached !== undefined) return cached;
  spend(source.length * COMPILE_STEPS_PER_INSTRUCTION);
  spend(estimateInstructions(source) * COMPILE_STEPS_PER_INSTRUCTION);
  let program: RE2JS;
  try {
    program = compileProgram(source);
  } catch (error) {
    // Go quotes the offending part even if it is empty.
    return messageOf(error).replace(/at end of expression$/, '$&: ``');
  }
  if (cachedInstructions > CACHED_INSTRUCTIONS_MAX) {
    cache.clear();
    cachedInstructions = 0;
  }
  cachedInstructions += program.programSize() + INSTRUCTIONS_PER_PATTERN;
  const pattern = linear(program);
  cache.set(source, pattern);
  return pattern;
}

/**
 * Compiles a pattern with re2js, and throws on a syntax error. Go lets several groups have the same
 * name and re2js does not, so a group that repeats a name is made unnamed first.
 */
export function compileProgram(source: string): RE2JS {
  library ??= createRequire(import.meta.url)('re2js') as typeof import('re2js');
  const names = new Set<string>();
  const distinct = source.replaceAll(TOKEN, (token) => {
    if (!token.startsWith('(?')) return token;
    const name = token.slice(token.indexOf('<'));
    if (names.has(name)) return '(';
    names.add(name);
    return token;
  });
  return library.RE2JS.compile(distinct);
}

/** The size of a pattern's program, in which counted repetitions are written out. */
export function estimateInstructions(source: string): number {
  // In a case-insensitive pattern, the compiler folds a non-ASCII range character by character.
  // That work cannot be estimated from the pattern's length.
  if (/\(\?[msU]*i/.test(source) && /-(?:\\x\{|[^ -~])/.test(source)) {
    return Number.POSITIVE_INFINITY;
  }
  const groupStarts: number[] = [];
  let total = 0;
  let operand = 0;
  for (const [token, count] of source.matchAll(TOKEN)) {
    if (token.startsWith('(')) groupStarts.push(total);
    else if (token === ')') operand = Math.max(operand, total - (groupStarts.pop() ?? 0));
    else if (count !== undefined) total += (operand + 1) * Number(count);
    else {
      const classes = token.split(/\\p/i).length - 1;
      operand = token.startsWith('\\Q') ? token.length : 1;
      operand += classes * INSTRUCTIONS_PER_UNICODE_CLASS;
      total += operand;
    }
  }
  return total;
}

/**
 * Wraps a re2js program. Even `test` uses `matcher`, because the library's own `test` keeps a DFA
 * of up to 8 MiB for each pattern.
 */
function linear(program: RE2JS): Pattern {
  const findAll = (text: string, limit: number): string[] => {
    const matcher = program.matcher(text);
    const found: string[] = [];
    let end = -1;
    while (found.length < limit) {
      spend((text.length - end) * program.programSize());
      if (!matcher.find()) break;
      // Go skips an empty match right behind another match.
      if (matcher.end() > end) found.push(text.slice(matcher.start(), matcher.end()));
      end = matcher.end();
    }
    return found;
  };
  return { findAll, test: (text) => findAll(text, 1).length > 0 };
}

/**
 * Wraps a JavaScript RegExp. Its engine can take exponential time, so each match charges infinite
 * work to the work budget, which moves it from the event loop to a worker thread.
 */
function backtracking(expression: RegExp): Pattern {
  const findAll = (text: string, limit: number): string[] => {
    spend(Number.POSITIVE_INFINITY);
    return Array.from(text.matchAll(expression), ([whole]) => whole).slice(0, limit);
  };
  return { findAll, test: (text) => findAll(text, 1).length > 0 };
}
