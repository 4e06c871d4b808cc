/**
 * Provides mdBook, the generator of the manual's site. Debian 12 has no package of mdBook, so every
 * machine runs the build of Debian 13 with that release's C library. This needs no root, and gives
 * the same site everywhere.
 */

import { existsSync, globSync, readFileSync } from 'node:fs';
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { messageOf } from '../../../../src/lib/errors.ts';
import { downloadDebian } from '../../package/debian-programs.ts';
import { runTool, withStage } from '../../package/stage.ts';

/** mdBook puts files of these packages into a site. All but mdBook are here for their licences. */
const SITE_PACKAGES = ['mdbook', 'fonts-font-awesome', 'libjs-highlight.js', 'node-clipboard'];
const PACKAGES = [...SITE_PACKAGES, 'librust-mdbook-dev', 'libc6', 'libgcc-s1'];
const UNPACKED = join(import.meta.dirname, '../../../../node_modules/.cache/mdbook');

/** Runs `mdbook build` on the folder that has book.toml. The first call downloads mdBook. */
export async function runMdbook(book: string): Promise<void> {
  if (!existsSync(UNPACKED)) await unpack();
  const loader = unpackedFile('usr/lib/*-linux-gnu/ld-linux*.so*');
  const program = join(UNPACKED, 'usr/bin/mdbook');
  await runTool(loader, ['--library-path', dirname(loader), program, 'build', book]);
}

/**
 * Returns book.js, the script behind the menu, the themes and the copy buttons. Debian's build of
 * mdBook refers to this file but does not write it, so it comes from the package of the sources.
 * Call `runMdbook` first.
 */
export function bookScript(): Buffer {
  const sources = 'usr/share/cargo/registry/mdbook-*/src';
  return readFileSync(unpackedFile(`${sources}/front-end/js/book.js`));
}

/** Returns the licences of the scripts, styles and icons in a site. Call `runMdbook` first. */
export function siteLicenses(): string {
  const licenseOf = (name: string) =>
    readFileSync(join(UNPACKED, 'usr/share/doc', name, 'copyright'), 'utf8');
  return SITE_PACKAGES.map((name) => `== ${name}\n\n${licenseOf(name)}`).join('\n');
}

function unpackedFile(pattern: string): string {
  const [file] = globSync(pattern, { cwd: UNPACKED });
  if (file === undefined) throw new Error(`${UNPACKED} lacks ${pattern}; delete that folder`);
  return join(UNPACKED, file);
}

/** The folder appears atomically, so an interrupted or a parallel run does no harm. */
async function unpack(): Promise<void> {
  await mkdir(dirname(UNPACKED), { recursive: true });
  const partial = await mkdtemp(`${UNPACKED}-`);
  try {
    await withStage(async (downloads) => {
      const architecture = await runTool('dpkg', ['--print-architecture']);
      await downloadDebian(downloads, architecture.trim(), PACKAGES);
      for (const file of globSync(join(downloads, '*.deb')))
        await runTool('dpkg-deb', ['--extract', file, partial]);
    });
    await rename(partial, UNPACKED);
  } catch (error) {
    if (existsSync(UNPACKED)) return;
    throw new Error(
      `cannot download mdBook, which builds the manual. Run this on Debian with access to its mirror, or name another mirror in SKEIN_DEBIAN_MIRROR. The cause: ${messageOf(error)}`,
    );
  } finally {
    await rm(partial, { recursive: true, force: true });
  }
}
