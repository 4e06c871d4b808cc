/**
 * Builds the manual as a static site, which works on any web server and from disk. The site has the
 * layout of the checkout, so the links between the pages need no change.
 */

import { globSync, readdirSync, statSync } from 'node:fs';
import { cp, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { copyDocuments } from '../../package/documents.ts';
import { normalizeModes, runTool, withStage, writeFiles } from '../../package/stage.ts';
import { template } from '../../package/tree.ts';
import { brokenLinks } from './broken-links.ts';
import { bookScript, runMdbook, siteLicenses } from './mdbook.ts';
import { FRONT_PAGE, summaryOf } from './navigation.ts';

/** The time of all files in the archive, so that the same pages always give the same bytes. */
const FILE_TIME = '2000-01-01T00:00:00Z';
/** The line of mdBook's searcher.js that loads the search index. */
const LOAD_INDEX = "loadScript(path_to_root + 'searchindex.js', 'search-index');";

const folderOf = (version: string): string => `skein-manual-${version}`;
export const manualArchiveOf = (version: string): string => `${folderOf(version)}.tar.gz`;

/**
 * Builds the site from the checkout `root`, and writes its archive into the folder `out`. Returns
 * the archive's path. Throws if a link is broken, or if the navigation lacks a page.
 */
export function buildManual(root: string, out: string, version: string): Promise<string> {
  return withStage(async (book) => {
    const site = join(book, folderOf(version));
    await cp(join(root, 'scripts/packaging/manual'), book, { recursive: true });
    await writeFiles(book, {
      'book.toml': await template(root, 'manual/book.toml', { VERSION: version }),
    });
    await stagePages(root, join(book, 'src'));
    await runMdbook(book);
    await completeSite(root, site);
    const broken = brokenLinks(site);
    if (broken.length > 0) throw new Error(`the manual has broken links:\n${broken.join('\n')}`);

    await normalizeModes(site);
    const tar = join(book, 'site.tar');
    await runTool('tar', [
      '--create',
      `--file=${tar}`,
      '--format=gnu',
      '--sort=name',
      `--mtime=${FILE_TIME}`,
      '--owner=root:0',
      '--group=root:0',
      `--directory=${book}`,
      folderOf(version),
    ]);
    const archive = join(out, manualArchiveOf(version));
    await writeFile(archive, gzipSync(await readFile(tar), { level: 9 }));
    return archive;
  });
}

/** Fills mdBook's source folder with the documents that the packages ship, and their list. */
async function stagePages(root: string, sources: string): Promise<void> {
  await copyDocuments(root, sources);
  const pages = new Map<string, string>();
  for (const page of globSync('**/*.md', { cwd: sources }).sort())
    pages.set(page, await readFile(join(sources, page), 'utf8'));
  // A browser would download a file without an extension, so the licence becomes a page.
  const license = await readFile(join(sources, 'LICENSE'), 'utf8');
  pages.set('LICENSE.md', `# Licence\n\n\`\`\`text\n${license}\`\`\`\n`);
  for (const [page, text] of pages)
    pages.set(page, text.replace(/(\]\((?:\.\.\/)*LICENSE)\)/g, '$1.md)'));
  await writeFiles(sources, { ...Object.fromEntries(pages), 'SUMMARY.md': summaryOf(pages) });
}

/** Makes the changes to mdBook's output for which mdBook has no setting. */
async function completeSite(root: string, site: string): Promise<void> {
  const searcher = await readFile(join(site, 'searcher.js'), 'utf8');
  if (!searcher.includes(LOAD_INDEX))
    throw new Error("mdBook's searcher.js has changed; adapt LOAD_INDEX in build-manual.ts");
  const loadOnDemand = await template(root, 'manual/load-index.js');
  const frontPage = FRONT_PAGE.replace(/\.md$/, '.html');
  await writeFiles(site, {
    'book.js': bookScript(),
    'searcher.js': searcher.replace(LOAD_INDEX, () => loadOnDemand),
    // mdBook puts a copy of the front page here, whose relative links would start one folder too high.
    'index.html': plainPage(
      'The Skein manual',
      `<meta http-equiv="refresh" content="0; url=${frontPage}"><a href="${frontPage}">The Skein manual</a>`,
    ),
    'THIRD-PARTY-LICENSES.txt': siteLicenses(),
  });
  await listLinkedFolders(site);
}

/** A git host shows the files of a linked folder, but most web servers do not. Adds such lists. */
async function listLinkedFolders(site: string): Promise<void> {
  for (const page of globSync(join(site, '**/*.html'))) {
    let html = await readFile(page, 'utf8');
    for (const [link, target = ''] of html.matchAll(/<a href="([\w./-]+)"/g)) {
      const folder = join(dirname(page), target);
      const isFolder = statSync(folder, { throwIfNoEntry: false })?.isDirectory();
      if (!isFolder || !folder.startsWith(`${site}/`)) continue;
      const items = readdirSync(folder)
        .filter((name) => name !== 'index.html')
        .sort()
        .map((name) => `<li><a href="${name}">${name}</a></li>`);
      await writeFile(join(folder, 'index.html'), plainPage('Files', `<ul>${items.join('')}</ul>`));
      html = html.replace(link, `<a href="${join(target, 'index.html')}"`);
      await writeFile(page, html);
    }
  }
}

function plainPage(title: string, content: string): string {
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>${title}</title>
${content}
</html>
`;
}
