/**
 * The site of a fleet that this page shows in place of the hub. It is fixed while the page lives, so
 * that nothing read from one cluster, and no draft or dialog, is ever applied to another.
 */

const SITE_PAGE = /^\/ui\/sites\/([a-z0-9][-a-z0-9]*)(\/|$)/;

/** The site that an address of the console shows; undefined for the cluster itself. */
export const siteOf = (pathname: string): string | undefined => SITE_PAGE.exec(pathname)?.[1];

const page = globalThis as { readonly location?: { readonly pathname: string } };

export const site = siteOf(page.location?.pathname ?? '');

/**
 * Converts an API path of the displayed cluster to the path to request. For a site, that goes
 * through the hub's proxy. Paths contain names that the site has sent, so this throws if a path
 * escapes the proxy's prefix: a site could otherwise make the user act on the hub.
 */
export function serverPath(path: string, shown = site): string {
  if (shown === undefined) return path;
  const prefix = `/apis/skein.io/v1/sites/${shown}/proxy`;
  const { pathname, search } = new URL(prefix + path, 'https://hub.invalid');
  if (pathname.startsWith(`${prefix}/`)) return pathname + search;
  throw new Error(`The site ${shown} has named a path outside its API.`);
}
