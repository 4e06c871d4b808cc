/** Builds and parses the console's URLs below /ui/. */

import { withQuery } from '../api/refs.ts';
import type { KindRef, ObjectRef, Query } from '../api/types.ts';
import { site } from '../session/site.ts';

export { site };

export type Route =
  | { readonly type: 'page'; readonly name: string }
  | { readonly type: 'list'; readonly of: KindRef }
  | { readonly type: 'object'; readonly subject: ObjectRef }
  | { readonly type: 'unknown' };

/** The address of the console of a site, at its hub. */
export const siteHref = (name: string): string => `/ui/sites/${encodeURIComponent(name)}/`;

export const ROOT = site === undefined ? '/ui/' : siteHref(site);
/** The URL of the hub's list of sites. It is valid from within a site's console too. */
export const FLEET_HREF = '/ui/fleet';
/**
 * Stands for the core API group in URLs. It cannot clash with a custom group, whose name has a dot.
 */
const CORE = 'core';

/** The address of a page that belongs to no kind; the overview's name is empty. */
export function pageHref(name: string, query?: Query): string {
  return withQuery(`${ROOT}${name}`, query);
}

/** The address of a kind's table. `namespace: '*'` asks for all namespaces. */
export function listHref(
  { apiVersion, kind }: KindRef,
  filters?: Readonly<Partial<Record<'namespace' | 'labels' | 'fields', string | undefined>>>,
): string {
  const parts = apiVersion.includes('/') ? apiVersion.split('/') : [CORE, apiVersion];
  return pageHref(['kinds', ...parts, kind].map(segment).join('/'), filters);
}

/** The address of an object's page. */
export function objectHref(ref: ObjectRef, tab?: string): string {
  const names = ref.namespace ? [ref.namespace, ref.name] : [ref.name];
  return withQuery([listHref(ref), ...names.map(segment)].join('/'), { tab });
}

/** The route of a URL's path. */
export function routeOf(pathname: string): Route {
  let parts: string[];
  try {
    parts = pathname.slice(ROOT.length).split('/').filter(Boolean).map(decodeURIComponent);
  } catch {
    return { type: 'unknown' };
  }
  const [first = '', group, version, kind, ...names] = parts;
  if (parts.length <= 1) return { type: 'page', name: first };
  if (first !== 'kinds' || !version || !kind || names.length > 2) return { type: 'unknown' };
  const of = { apiVersion: group === CORE ? version : `${group}/${version}`, kind };
  const [name, namespace] = names.reverse();
  if (name === undefined) return { type: 'list', of };
  return { type: 'object', subject: { ...of, name, ...(namespace ? { namespace } : {}) } };
}

/**
 * Encodes a path segment, and replaces `..`, which no real object is named. A browser resolves `..`
 * even if it is encoded, so a site could otherwise produce links to its hub's pages.
 */
function segment(name: string): string {
  return name === '..' ? '-' : encodeURIComponent(name);
}
