/** The manual as the static site that scripts/release builds, opened in Chromium. */

import { once } from 'node:events';
import { globSync } from 'node:fs';
import { appendFile, copyFile, cp, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { extname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { BrowserContextOptions } from 'playwright-core';
import t, { type Test } from 'tap';
import { copyDocuments } from '../../scripts/lib/package/documents.ts';
import { writeFiles } from '../../scripts/lib/package/stage.ts';
import { buildManual, manualArchiveOf } from '../../scripts/lib/release/manual/build-manual.ts';
import { publishManual } from '../../scripts/lib/release/manual/publish-manual.ts';
import { launchChromium, screenshot } from '../console/support/browser.ts';
import { pagesIn } from '../support/markdown.ts';
import { testdir } from '../support/testdir.ts';

const ROOT = new URL('../../', import.meta.url).pathname;
const CONTENT_TYPES: Readonly<Record<string, string>> = {
  '.css': 'text/css',
  '.html': 'text/html',
  '.js': 'text/javascript',
  '.svg': 'image/svg+xml',
};
/** A fence, a link, bold text, a table's rule, a heading or a list's item that was not rendered. */
const LEFTOVER_MARKDOWN = /```|\]\(|\*\*\w|\| *---|^ *(#+|-) \S/m;

t.setTimeout(0);
const downloads = testdir(t);
const site = join(downloads, 'manual');
const archive = await addManual(ROOT, downloads, '1.0.0');
await publishManual(downloads);

const server = createServer(({ url = '' }, response) => {
  const path = new URL(url, 'http://localhost').pathname.replace(/\/$/, '/index.html');
  const headers = { 'content-type': CONTENT_TYPES[extname(path)] ?? 'application/octet-stream' };
  readFile(join(downloads, path)).then(
    (content) => response.writeHead(200, headers).end(content),
    () => response.writeHead(404).end(),
  );
}).listen(0, '127.0.0.1');
await once(server, 'listening');
const browser = await launchChromium();
t.teardown(async () => {
  await browser.close();
  server.close();
});
const SERVED = `http://127.0.0.1:${(server.address() as AddressInfo).port}/manual/`;
const ON_DISK = `${pathToFileURL(site)}/`;

/** Builds the manual of the checkout `root` as a release of the download site in `folder`. */
async function addManual(root: string, folder: string, version: string): Promise<string> {
  const release = join(folder, 'releases', version);
  await mkdir(release, { recursive: true });
  return buildManual(root, release, version);
}

/** Makes a checkout whose manual has only a front page and the page `docs/a.md`. */
async function smallCheckout(t: Test, text: string): Promise<string> {
  const root = testdir(t);
  await copyDocuments(ROOT, root);
  await cp(join(ROOT, 'scripts/packaging/manual'), join(root, 'scripts/packaging/manual'), {
    recursive: true,
  });
  await rm(join(root, 'docs'), { recursive: true });
  const others = pagesIn(root);
  const links = [...others, 'LICENSE'].map((page) => `[${page}](../${page})`).join(' ');
  await writeFiles(root, {
    ...Object.fromEntries(others.map((page) => [page, `# ${page}\n`])),
    'docs/README.md': `# Manual\n\n## All\n\n[a](a.md) ${links}\n`,
    'docs/a.md': `# A\n\n${text}\n`,
  });
  return root;
}

/**
 * Opens a tab. `faults` collects its uncaught errors, its missing files, and its requests for
 * anything outside `base`. Such requests are not sent.
 */
async function openTab(base: string, options: BrowserContextOptions = {}) {
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, ...options });
  const faults: string[] = [];
  await page.route(
    ({ href }) => !href.startsWith(base),
    (route) => {
      faults.push(`left the site: ${route.request().url()}`);
      return route.abort();
    },
  );
  page.on('pageerror', (error) => faults.push(String(error)));
  page.on('response', (response) => {
    if (response.status() >= 400) faults.push(`missing: ${response.url()}`);
  });
  return { page, faults };
}

for (const [place, base] of [
  ['on a web server', SERVED],
  ['on disk', ON_DISK],
] as const) {
  await t.test(
    `site: ${place}, a reader navigates and searches without another host`,
    async (t) => {
      const { page, faults } = await openTab(base);
      const requested: string[] = [];
      page.on('request', (request) => requested.push(request.url()));
      await page.goto(`${base}index.html`);
      await page.waitForURL('**/docs/README.html');
      t.equal(await page.locator('main h1').textContent(), 'The Skein manual');
      await screenshot(page, 'manual-front');

      const sidebar = page.locator('#sidebar');
      await sidebar.locator('li', { hasText: 'Understand it' }).click();
      await sidebar.getByRole('link', { name: 'Architecture' }).click();
      await page.waitForURL('**/concepts/architecture.html');
      t.equal(await sidebar.locator('.active').textContent(), 'Architecture');
      await page.locator('main').getByRole('link', { name: 'without reaching any other' }).click();
      await page.waitForURL('**/high-availability.html#without-a-quorum');
      t.equal(await page.locator(':target').textContent(), 'Without a quorum');

      t.notOk(requested.includes(`${base}searchindex.js`), 'only a search loads the index');
      await page.locator('#search-toggle').click();
      await page.keyboard.type('linearizable');
      const result = page.locator('#searchresults a', { hasText: 'Consistency of reads' });
      await result.waitFor();
      await screenshot(page, 'manual-search');
      await result.click();
      await page.waitForURL('**/high-availability.html?highlight=*#consistency-of-reads');
      t.equal(await page.locator('main mark').first().textContent(), 'linearizable');

      await page.goto(`${base}CONTRIBUTING.html`);
      await page.locator('main').getByRole('link', { name: 'Apache License' }).click();
      await page.waitForURL('**/LICENSE.html');
      t.match(await page.locator('main').textContent(), 'TERMS AND CONDITIONS');
      t.strictSame(faults, []);
    },
  );
}

await t.test('site: on a phone the menu opens, and the diagrams load and fit', async (t) => {
  const viewport = { width: 375, height: 700 };
  const { page, faults } = await openTab(SERVED, { viewport, colorScheme: 'dark' });
  for (const [name, count] of [
    ['architecture', 2],
    ['high-availability', 1],
  ] as const) {
    await page.goto(`${SERVED}docs/concepts/${name}.html`);
    const shown = await page.evaluate(`[...document.querySelectorAll('main img')]
      .filter((image) => image.naturalWidth > 0 && image.alt !== '').length`);
    t.equal(shown, count, name);
    const overflow = await page.evaluate('content.scrollWidth - content.clientWidth');
    t.equal(overflow, 0, 'the page does not scroll sideways');
  }
  await page.locator('#sidebar-toggle').click();
  await page.locator('#sidebar').getByRole('link', { name: 'Architecture' }).click();
  await page.waitForURL('**/architecture.html');
  t.strictSame(faults, []);
});

await t.test('site: no page shows raw Markdown, or hides a <placeholder> as a tag', async (t) => {
  const { page } = await openTab(SERVED);
  const files = globSync('{*,docs/**/*}.html', { cwd: site });
  t.ok(files.length > 100, `${files.length} pages`);
  const faults: string[] = [];
  for (const file of files) {
    const html = JSON.stringify(await readFile(join(site, file), 'utf8'));
    const { prose, unknown } = await page.evaluate<{ prose: string; unknown: string[] }>(`{
      const parsed = new DOMParser().parseFromString(${html}, 'text/html');
      for (const code of parsed.querySelectorAll('code')) code.replaceWith('code');
      ({
        prose: parsed.querySelector('main')?.textContent ?? '',
        unknown: [...parsed.querySelectorAll('main *')]
          .filter((element) => element instanceof HTMLUnknownElement)
          .map((element) => '<' + element.localName + '>'),
      });
    }`);
    const leftover = LEFTOVER_MARKDOWN.exec(prose)?.[0] ?? [];
    faults.push(...unknown.concat(leftover).map((text) => `${file}: ${text}`));
  }
  t.strictSame(faults, []);
});

await t.test('site: the same pages give the same archive', async (t) => {
  const again = await addManual(ROOT, testdir(t), '1.0.0');
  t.ok((await readFile(again)).equals(await readFile(archive)));
});

await t.test(
  'site: the build fails on a broken link, and on a page that is not listed',
  async (t) => {
    const links =
      '[x](b.md) [x](README.md#none) [x](#a) [x](README.md#all) ![x](//localhost/x.png)';
    const root = await smallCheckout(t, links);
    await t.rejects(buildManual(root, root, '1.0.0'), {
      message: `the manual has broken links:
docs/a.html: b.html leads to no file
docs/a.html: README.html#none leads to no heading
docs/a.html: //localhost/x.png is loaded from another host`,
    });
    await writeFile(join(root, 'docs/b.md'), '# B\n');
    await t.rejects(buildManual(root, root, '1.0.0'), /section of docs\/README.md: docs\/b.md$/);
    await appendFile(join(root, 'docs/README.md'), '[b](b.md)\n');
    await writeFile(join(root, 'docs/a.md'), 'No title\n');
    await t.rejects(buildManual(root, root, '1.0.0'), /docs\/a.md must begin with a title/);
  },
);

await t.test('site: manual/ shows only the highest version', async (t) => {
  const root = await smallCheckout(t, '[The files](files)');
  await writeFiles(root, { 'docs/files/one.json': '{}' });
  const folder = join(root, 'downloads');
  await mkdir(join(folder, 'releases/1.9.0'), { recursive: true });
  await copyFile(archive, join(folder, 'releases/1.9.0', manualArchiveOf('1.9.0')));
  await publishManual(folder);
  await addManual(root, folder, '1.10.0');
  await publishManual(folder);
  t.strictSame(globSync('**/*.html', { cwd: join(folder, 'manual/docs') }).sort(), [
    'README.html',
    'a.html',
    'files/index.html',
  ]);
});
