/** The orders that decide conflicts: of objects by age, and of host patterns by their width. */

import { keyOf } from '../../../src/client/keys.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import type { HostPattern } from './model.ts';

/** Orders by creation, and within a second by namespace and name. */
export function oldestFirst(a: KubeObject, b: KubeObject): number {
  const [left, right] = [createdAt(a), createdAt(b)];
  if (left !== right) return left < right ? -1 : 1;
  return keyOf(a) < keyOf(b) ? -1 : 1;
}

/** Returns the creation timestamp, which can be compared as a string. */
export function createdAt({ metadata }: KubeObject): string {
  return metadata.creationTimestamp ?? '';
}

/** The pattern and all that cover it, the most specific first: `a.b`, `.b`, the empty one. */
export function coveringPatterns(pattern: HostPattern): HostPattern[] {
  const patterns = [pattern];
  for (let dot = pattern.indexOf('.', 1); dot > 0; dot = pattern.indexOf('.', dot + 1))
    patterns.push(pattern.slice(dot));
  return pattern === '' ? patterns : [...patterns, ''];
}

/** As `coveringPatterns`, with the wildcard of Ingresses: `a.b`, `*.b`, `.b`, the empty one. */
export function widerHosts(pattern: HostPattern): HostPattern[] {
  const [own = '', ...wider] = coveringPatterns(pattern);
  const isExact = /^[^*.].*\./.test(own);
  return [own, ...(isExact ? [own.replace(/^[^.]+/, '*')] : []), ...wider];
}
