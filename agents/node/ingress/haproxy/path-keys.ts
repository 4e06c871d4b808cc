/**
 * Turns "the first rule that matches" into "the longest key that the request begins with", which
 * HAProxy can look up in a tree. A request's key is its path in hexadecimal, followed by `$`.
 */

import { appendTo } from '../../../../src/lib/append-to.ts';
import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import type { PathMatch, Rule } from '../../../common/routing/model.ts';
import { hex } from './names.ts';

/** Requests with a longer path get 414, as from nginx. */
export const PATH_BYTES_MAX = 8192;
/**
 * If a host's keys would have more candidates than this per rule, the host's rules are not split by
 * keys.
 */
const CANDIDATES_PER_RULE_MAX = 32;

/** A quote, a class, a character other than visible ASCII, or an escape of RE2 or of URLs. */
const REGEX_PIECE =
  /\\Q.*?(?:\\E|$)|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]\\])*\]|\\?[^!-~]|\\.|%[0-9a-fA-F]{2}/gsu;

type Ranked = { readonly rank: number; readonly rule: Rule };

/**
 * For each key, returns the rules, in order, that may apply to a request whose longest matching key
 * it is. A regex rule is a candidate under every key, so the total can grow with the square of the
 * number of rules. Returns undefined if the total exceeds CANDIDATES_PER_RULE_MAX per rule.
 */
export function* candidatesByKey(rules: readonly Rule[]): Steps<Map<string, Rule[]> | undefined> {
  const own = new Map<string, Ranked[]>();
  for (const [rank, rule] of rules.entries()) {
    for (const key of keysOf(rule.path)) appendTo(own, key, { rank, rule });
    if (endsStep()) yield;
  }
  const result = new Map<string, Rule[]>();
  const ancestors: { key: string; candidates: Ranked[] }[] = [];
  let budget = rules.length * CANDIDATES_PER_RULE_MAX;
  // In sorted order, every key comes after the keys that are its prefixes.
  for (const key of [...own.keys()].sort()) {
    while (!key.startsWith(ancestors.at(-1)?.key ?? '')) ancestors.pop();
    const inherited = ancestors.at(-1)?.candidates ?? [];
    const candidates = untilCertain([...inherited, ...(own.get(key) ?? [])]);
    budget -= candidates.length;
    if (budget < 0) return undefined;
    ancestors.push({ key, candidates });
    result.set(
      key,
      candidates.map(({ rule }) => rule),
    );
    if (endsStep()) yield;
  }
  return result;
}

/**
 * Normalizes a rule's path in the same way as `paths.normal` in paths.lua normalizes the paths of
 * requests.
 */
export function withNormalPath(rule: Rule): Rule {
  const { type, value } = rule.path;
  if (!/[^!-~]|%|\/\//.test(value)) return rule;
  const normal =
    type === 'regex' ? value.replace(REGEX_PIECE, spellInRegex) : spell(value).replace(/\/+/g, '/');
  return { ...rule, path: { type, value: normal } };
}

function spell(text: string): string {
  return text
    .replace(/%[0-9a-f]{2}/gi, (escaped) => {
      const character = String.fromCharCode(Number.parseInt(escaped.slice(1), 16));
      return /[^!-~]|[%/?#\\]/.test(character) ? escaped.toUpperCase() : character;
    })
    .replace(/[^!-~]+/g, (raw) => hex(raw).replace(/../g, '%$&'));
}

/** Normalizes one REGEX_PIECE. Character classes and `\Q...\E` quotes stay as they are. */
function spellInRegex(piece: string): string {
  if (/^(\[|\\[!-~])/.test(piece)) return piece;
  const spelled = spell(piece.replace(/^\\/, ''));
  return spelled.length === 1 ? `(?:\\x${hex(spelled)}|${piece})` : `(?:${spelled})`;
}

function keysOf({ type, value }: PathMatch): string[] {
  if (type === 'regex') return [''];
  if (Buffer.byteLength(value) > PATH_BYTES_MAX) return [];
  if (type === 'exact') return [`${hex(value)}$`];
  if (type === 'begins' || value === '/') return [hex(value)];
  return [`${hex(value)}$`, hex(`${value}/`)];
}

/** Sorts by rank, and drops the rules after one that matches for certain. */
function untilCertain(candidates: Ranked[]): Ranked[] {
  const last = candidates
    .sort((a, b) => a.rank - b.rank)
    .findIndex(({ rule }) => rule.path.type !== 'regex' && rule.conditions.length === 0);
  return last < 0 ? candidates : candidates.slice(0, last + 1);
}
