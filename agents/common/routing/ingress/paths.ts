/** The path matches of Ingress rules and their order, as ingress-nginx has them. */

import type { HTTPIngressPath } from '../../kinds.ts';
import type { PathMatch } from '../model.ts';
import { CHALLENGES } from '../model.ts';
import { whyNoRegex } from '../references.ts';
import type { ServedIngress } from './served-ingress.ts';

export type PlainMatch = Exclude<PathMatch, { type: 'regex' }>;

export const EVERY_PATH: PlainMatch = { type: 'prefix', value: '/' };
/** Leaves room for quoting and anchoring within the length of a regular expression. */
export const PATH_CHARACTERS_MAX = 500;

const SOLVER_SERVICE = 'cm-acme-http-solver-';
const SPECIAL = /[\\.+*?()|[\]{}^$]/;
const SPECIALS = new RegExp(SPECIAL, 'g');
const VERDICTS_MAX = 10_000;

/** Caches the results of `whyNoRegex`: compiling a regular expression takes up to a millisecond. */
const verdicts = new Map<string, string | undefined>();

/** The match of a path on a host without regular expressions. */
export function plainMatchOf(
  { path, pathType }: HTTPIngressPath,
  owner: ServedIngress,
): PlainMatch {
  const value = path || '/';
  if (pathType === 'Exact') return { type: 'exact', value };
  if (pathType !== 'Prefix' && value !== '/' && !owner.rewritesPrefix)
    return { type: 'begins', value };
  return { type: 'prefix', value: value.replace(/(?<=.)\/$/, '') };
}

/** True if this path turns all paths of its host into regular expressions. */
export function asksForRegex(path: string, { settings, rewritesPrefix }: ServedIngress): boolean {
  const target = rewritesPrefix ? undefined : settings['rewrite-target'];
  const isRewritten = target !== undefined && !(target.length === 1 && target[0] === path);
  return isRewritten || settings['use-regex'] === true;
}

/**
 * Returns a match that is anchored at the start and ignores case. A path that is not a valid
 * regular expression is matched literally.
 */
export function regexMatchOf(path: string): PathMatch {
  if (path === '/') return EVERY_PATH;
  return {
    type: 'regex',
    value: anchored(whyNoPathRegex(path) ? path.replace(SPECIALS, '\\$&') : path),
  };
}

/** Why the path is no regular expression; undefined if it is one. */
export function whyNoPathRegex(path: string): string | undefined {
  return SPECIAL.test(path) ? whyNoPattern(anchored(path)) : undefined;
}

/** `whyNoRegex`, with a cache. */
export function whyNoPattern(pattern: string): string | undefined {
  if (!verdicts.has(pattern)) {
    if (verdicts.size >= VERDICTS_MAX) verdicts.clear();
    verdicts.set(pattern, whyNoRegex(pattern));
  }
  return verdicts.get(pattern);
}

/** The text before the first special character of an expression. */
export function literalStartOf(path: string): string {
  return path.split(SPECIAL, 1)[0] ?? '/';
}

/** Sorts exact paths first, then the longest. At equal length, `prefix` comes before `begins`. */
export function mostSpecificFirst(a: PlainMatch, b: PlainMatch): number {
  const by = (type: PlainMatch['type']) => Number(b.type === type) - Number(a.type === type);
  return by('exact') || b.value.length - a.value.length || by('prefix');
}

/** True if a request for `path` matches. */
export function matchesPath({ type, value }: PlainMatch, path: string): boolean {
  if (type === 'exact' || path === value) return path === value;
  return path.startsWith(type === 'begins' || value === '/' ? value : `${value}/`);
}

/** True for the path that cert-manager adds for one HTTP-01 challenge, which leads to its solver. */
export function isSolverPath({ path = '', backend }: HTTPIngressPath): boolean {
  if (!path.startsWith(`${CHALLENGES}/`) || !backend.service?.name.startsWith(SOLVER_SERVICE))
    return false;
  return /^[\w-]{1,256}$/.test(path.slice(CHALLENGES.length + 1));
}

function anchored(path: string): string {
  return `(?i)^${path}`;
}
