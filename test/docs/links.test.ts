import { readFile } from 'node:fs/promises';
import t from 'tap';
import { copyDocuments } from '../../scripts/lib/package/documents.ts';
import { withStage } from '../../scripts/lib/package/stage.ts';
import { findTests } from '../../scripts/lib/test-runner/run-tests.ts';
import { deadLinks, linksOf, pagesIn } from '../support/markdown.ts';

const ROOT = new URL('../../', import.meta.url).pathname;

t.test('docs: every link between pages of the project leads somewhere', async (t) => {
  const pages = pagesIn(ROOT);
  t.ok(pages.length > 40, `${pages.length} pages`);
  for (const page of pages) t.strictSame(deadLinks(ROOT, page), [], page);
});

t.test('docs: the pages in the packages link only to what is shipped with them', (t) =>
  withStage(async (stage) => {
    await copyDocuments(ROOT, stage);
    const shipped = pagesIn(stage);
    const manual = pagesIn(ROOT).filter((page) => /^(docs\/|[^/]+$)/.test(page));
    t.strictSame(shipped, manual, 'docs/ and all top-level pages are shipped');
    for (const page of shipped) t.strictSame(deadLinks(stage, page), [], page);
  }),
);

t.test('docs: the index links to every page of the manual', async (t) => {
  const listed = ['README.md', ...linksOf(`${ROOT}docs/README.md`)];
  t.strictSame(
    pagesIn(`${ROOT}docs`).filter((page) => !listed.includes(page)),
    [],
  );
});

t.test('docs: each promise about data names a test that exists', async (t) => {
  const page = await readFile(`${ROOT}docs/concepts/data.md`, 'utf8');
  const names = [...page.matchAll(/`(\S+)` +\|$/gm)].map(([, name]) => name);
  const tests = await findTests(ROOT);
  t.ok(names.length > 20, `${names.length} promises`);
  t.strictSame(
    names.filter((name) => !tests.some((file) => file.endsWith(`/${name}.test.ts`))),
    [],
  );
});
