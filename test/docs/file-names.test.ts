/** The pages of the project name only source files and folders that exist. */

import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t from 'tap';

const ROOT = new URL('../../', import.meta.url).pathname;
/** `verbs/get.ts`, but neither the tail of a pattern (`*.test.ts`) nor an import in an example. */
const SOURCE_FILE = /(?<![\w./>*}-]|from ')(?:\.\.?\/)*\w[\w./-]*\.ts\b/g;
/** A path from the repository's root, in backticks. */
const ROOTED_PATH = /(?<=`)(?:src|agents|raft|scripts|test|docs)\/[\w./-]*(?=`)/g;
/** A file that the reader is to create. test/e2e/extending.test.ts compiles these. */
const EXAMPLE_FILE = /^```ts\n\/\/ src\/features\/.*?^```$/gms;

const find = (pattern: string) =>
  globSync(pattern, { cwd: ROOT, exclude: (path) => path.includes('node_modules') });
const sources = find('**/*.ts').map((path) => `/${path}`);

/** A name is relative to the page or the root, or the end of a source file's path. */
function exists(page: string, name: string): boolean {
  if (existsSync(join(ROOT, dirname(page), name)) || existsSync(join(ROOT, name))) return true;
  return sources.some((path) => path.endsWith(`/${name}`));
}

t.test('docs: every source file and folder that a page names exists', async (t) => {
  const mentions = find('**/*.md').flatMap((page) => {
    const text = readFileSync(join(ROOT, page), 'utf8').replace(EXAMPLE_FILE, '');
    const names = [...(text.match(SOURCE_FILE) ?? []), ...(text.match(ROOTED_PATH) ?? [])];
    return [...new Set(names)].map((name) => ({ page, name }));
  });
  t.ok(mentions.length > 300, `${mentions.length} names`);
  const missing = mentions.filter(({ page, name }) => !exists(page, name));
  t.strictSame(
    missing.map(({ page, name }) => `${page}: ${name}`),
    [],
  );
});
