/** References to objects, and the paths of the API that they stand for. */

import type { Kind, KubeObject, ObjectRef, Query } from './types.ts';

/** The reference to an object. */
export function refOf({ apiVersion, kind, metadata }: KubeObject): ObjectRef {
  const { name, namespace } = metadata;
  return { apiVersion, kind, name, ...(namespace ? { namespace } : {}) };
}

/** The collection of a kind. The namespace is ignored for kinds that have none. */
export function pathOf(kind: Kind, namespace?: string): string {
  const root = `${kind.group === '' ? '/api' : '/apis'}/${kind.apiVersion}`;
  const scope = kind.namespaced && namespace ? `/namespaces/${encodeURIComponent(namespace)}` : '';
  return `${root}${scope}/${kind.plural}`;
}

/** The path with these parameters added; empty and undefined ones are left out. */
export function withQuery(path: string, query: Query = {}): string {
  const search = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined && value !== '') search.set(name, String(value));
  }
  return search.size === 0 ? path : `${path}${path.includes('?') ? '&' : '?'}${search}`;
}

/** The plural with the capitals of the kind: `NetworkPolicies`. */
export function titleOf({ kind, plural }: Pick<Kind, 'kind' | 'plural'>): string {
  let shared = 0;
  while (shared < kind.length && kind[shared]?.toLowerCase() === plural[shared]) shared++;
  // If the plural hardly resembles the kind, use the kind: PodMetrics has the plural `pods`.
  return shared < kind.length - 2 ? kind : kind.slice(0, shared) + plural.slice(shared);
}
