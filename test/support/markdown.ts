/** Reads Markdown pages: their prose, their headings and their links. */

import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** The pages below `root`, as paths from it. */
export const pagesIn = (root: string): string[] =>
  globSync('**/*.md', {
    cwd: root,
    exclude: (path) => /(^|\/)(node_modules|dist)$/.test(path),
  }).sort();

/** The lines of a page, with those of fenced code blocks left empty. */
export function linesOutsideCode(file: string): string[] {
  return readFileSync(file, 'utf8')
    .replace(/^ *```.*?^ *```$/gms, (block) => block.replace(/.+/g, ''))
    .split('\n');
}

/** The targets of a page's links, as they are written. */
export function linksOf(file: string): string[] {
  const text = linesOutsideCode(file).join('\n');
  return [...text.matchAll(/\]\(([^)\s]+)[^)]*\)/g)].map(([, link = '']) => link);
}

/** The links of `page` that lead to no file or no heading. Links to other sites are not checked. */
export function deadLinks(root: string, page: string): string[] {
  const file = join(root, page);
  return linksOf(file).filter((link) => {
    if (/^[a-z]+:/.test(link)) return false;
    const [path, anchor] = link.split('#');
    const target = path ? join(dirname(file), path) : file;
    if (!existsSync(target)) return true;
    return anchor !== undefined && target.endsWith('.md') && !anchorsOf(target).includes(anchor);
  });
}

/** As GitHub derives them from headings. */
function anchorsOf(file: string): string[] {
  const headings = linesOutsideCode(file).flatMap((line) => /^#+ (.*)/.exec(line)?.[1] ?? []);
  return headings.map((heading) =>
    heading
      .toLowerCase()
      .replace(/\]\([^)]*\)|[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-'),
  );
}
