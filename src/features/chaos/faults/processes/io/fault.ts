/** A fault of file operations, and the paths that it hits. Pure. */

import { RE2JS } from 're2js';

export type Timespec = { readonly sec: number; readonly nsec: number };

export type Attributes = {
  readonly ino?: number;
  readonly size?: number;
  readonly blocks?: number;
  readonly atime?: Timespec;
  readonly mtime?: Timespec;
  readonly ctime?: Timespec;
  /** The bits of `st_mode` that give the file's type. */
  readonly type?: number;
  readonly perm?: number;
  readonly nlink?: number;
  readonly uid?: number;
  readonly gid?: number;
  readonly rdev?: number;
};

export type Mistake = {
  readonly filling: 'zero' | 'random';
  readonly maxOccurrences: number;
  readonly maxLength: number;
};

export type IoAction =
  | { readonly kind: 'latency'; readonly delayMs: number }
  | { readonly kind: 'fault'; readonly errno: number }
  | { readonly kind: 'attrOverride'; readonly attributes: Attributes }
  | { readonly kind: 'mistake'; readonly mistake: Mistake };

export type IoFault = {
  readonly action: IoAction;
  /** An absolute path in the container, without a slash at its end. */
  readonly directory: string;
  /** A glob pattern for the affected paths. Empty means everything in `directory`. */
  readonly pattern: string;
  /** The affected FUSE methods, in lower case. Empty means all. */
  readonly methods: readonly string[];
  readonly percent: number;
};

const WILDCARDS: Readonly<Record<string, string>> = {
  '**/': '(?:.*/)?',
  '**': '.*',
  '*': '[^/]*',
  '?': '[^/]',
};

/** Returns the test for a container's absolute paths. It takes linear time for every pattern. */
export function pathMatcher({
  directory,
  pattern,
}: Pick<IoFault, 'directory' | 'pattern'>): (path: string) => boolean {
  const isInside = (path: string): boolean => `${path}/`.startsWith(`${directory}/`);
  if (pattern === '') return isInside;
  const source = pattern.replace(/\*\*\/|\*\*|\[!?[^\]]+\]|./gsu, (part) => {
    if (part.length < 3 || !part.startsWith('[')) return WILDCARDS[part] ?? RE2JS.quote(part);
    const members = part.slice(part[1] === '!' ? 2 : 1, -1).replace(/[\\[^]/g, '\\$&');
    return part[1] === '!' ? `[^/${members}]` : `[${members}]`;
  });
  const expression = RE2JS.compile(source, RE2JS.DOTALL);
  return (path) => isInside(path) && expression.matches(path);
}

/**
 * The most corrupted parts in one call. Each costs the tracer memory, which no pod's limit covers.
 */
const OCCURRENCES_MAX = 1000;

/** Returns the parts of `length` bytes that a mistake overwrites. `random` is like Math.random. */
export function mistakesIn(
  length: number,
  { filling, maxOccurrences, maxLength }: Mistake,
  random: () => number,
): { readonly offset: number; readonly bytes: Uint8Array }[] {
  const upTo = (limit: number): number => 1 + Math.floor(random() * limit);
  const byte = (): number => (filling === 'zero' ? 0 : upTo(256) - 1);
  const parts = [];
  const occurrences = upTo(Math.min(maxOccurrences, OCCURRENCES_MAX));
  // In total, generate no more bytes than the call has read or written.
  for (let left = occurrences, budget = length; left > 0 && budget > 0; left--) {
    const offset = upTo(length) - 1;
    const size = upTo(Math.min(maxLength, length - offset, budget));
    parts.push({ offset, bytes: Uint8Array.from({ length: size }, byte) });
    budget -= size;
  }
  return parts;
}
