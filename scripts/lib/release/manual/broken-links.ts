/** Checks the links of a built site. mdBook does not check any. */

import { globSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';

/** Text and code cannot match these patterns, because HTML escapes their `<`. */
const REFERENCE = /<(\w+)\s(?:[^>]*\s)?(?:href|src)="([^"]*)"/g;
const ID = /<\w+\s(?:[^>]*\s)?id="([^"]*)"/g;
const OUTSIDE = /^([a-z][a-z0-9+.-]*:|\/\/)/i;

/**
 * Returns a line for each link, image, script or style sheet that leads to a missing file or anchor.
 * A link may lead to another host, and is then not checked. Nothing may be loaded from another host.
 */
export function brokenLinks(site: string): string[] {
  const files = new Set(globSync('**/*', { cwd: site }));
  const pages = new Map(
    [...files]
      .filter((file) => file.endsWith('.html'))
      .map((file) => [file, readFileSync(join(site, file), 'utf8')]),
  );
  const anchors = new Map(
    [...pages].map(([page, html]) => [page, new Set([...html.matchAll(ID)].map(([, id]) => id))]),
  );

  function faultOf(page: string, element: string, url: string): string | undefined {
    if (OUTSIDE.test(url)) return element === 'a' ? undefined : 'is loaded from another host';
    if (url.startsWith('/')) return 'is not relative';
    const [path, anchor] = url.split('#').map(decodeURIComponent);
    const target = path ? posix.join(posix.dirname(page), path) : page;
    if (!files.has(target)) return 'leads to no file';
    if (anchor && anchors.get(target)?.has(anchor) === false) return 'leads to no heading';
    return undefined;
  }

  return [...pages].flatMap(([page, html]) =>
    [...html.matchAll(REFERENCE)].flatMap(([, element = '', url = '']) => {
      const fault = faultOf(page, element, url);
      return fault === undefined ? [] : `${page}: ${url} ${fault}`;
    }),
  );
}
