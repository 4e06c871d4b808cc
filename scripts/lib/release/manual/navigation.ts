/** Derives the navigation of the manual's site from docs/README.md, the only list of pages. Pure. */

import { posix } from 'node:path';

export const FRONT_PAGE = 'docs/README.md';

/**
 * Returns mdBook's SUMMARY.md. `pages` has the text of every page, by its path from the checkout's
 * root.
 *
 * Each `##` heading of the front page becomes a group. A page appears under its own title, in the
 * first group that links to it. Throws if a page is in no group or has no title.
 */
export function summaryOf(pages: ReadonlyMap<string, string>): string {
  const unlisted = new Set(pages.keys());
  const entryOf = (page: string): string => {
    const title = /^# (.+)/.exec(pages.get(page) ?? '')?.[1];
    if (title === undefined) throw new Error(`${page} must begin with a title, as in "# Title"`);
    return `[${title}](${page})`;
  };
  const lines = [entryOf(FRONT_PAGE), ''];
  unlisted.delete(FRONT_PAGE);
  const [, ...sections] = (pages.get(FRONT_PAGE) ?? '').split(/^## /m);
  for (const section of sections) {
    // To mdBook, a link without a target is an entry that has no page of its own.
    lines.push(`- [${section.split('\n', 1)[0]}]()`);
    for (const [, target = ''] of section.matchAll(/\]\(([^)#\s]+)/g)) {
      const page = posix.join(posix.dirname(FRONT_PAGE), target);
      if (unlisted.delete(page)) lines.push(`  - ${entryOf(page)}`);
    }
  }
  if (unlisted.size > 0)
    throw new Error(
      `link to these pages in a section of ${FRONT_PAGE}: ${[...unlisted].join(', ')}`,
    );
  return `${lines.join('\n')}\n`;
}
