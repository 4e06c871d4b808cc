/**
 * Writes the files of a download site other than the releases: indexes, keys and install.sh. The
 * indexes are rebuilt from all releases each time.
 */

import { createPublicKey } from 'node:crypto';
import { globSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ARCHITECTURE_NAMES, formatOf } from '../../../src/extension/package-architectures.ts';
import { runTool, withStage, writeFiles } from '../package/stage.ts';
import { gzip, template } from '../package/tree.ts';
import type { Site } from './add-release.ts';

/**
 * The suite is not called `stable`, because a machine's apt pin or default release may use that
 * name.
 */
const SUITE = 'skein';

/**
 * Returns the URL without a trailing slash. Throws if it has characters that a shell, apt or dnf
 * would not take literally.
 */
export function parseBaseUrl(text: string): string {
  if (/^https?:\/\/[\w[][\w.:[\]-]*(\/[\w.~+/-]*)?$/.test(text)) return text.replace(/\/+$/, '');
  throw new Error(
    '--base-url must be an http or https URL without login, query or special characters',
  );
}

/** Writes the indexes of apt and dnf, the public keys, and install.sh. `root` is the checkout. */
export async function writeRepositories(root: string, site: Site, url: string): Promise<void> {
  const { folder, ed25519, openPgp } = site;
  const KEY = await openPgp.export();
  await writeFiles(folder, {
    'skein.asc': `${KEY}\n`,
    'skein.pub': createPublicKey(ed25519).export({ type: 'spki', format: 'pem' }),
    'install.sh': await template(root, 'install.sh', { URL: url, KEY }),
  });
  await openPgp.signBeside(join(folder, 'install.sh'));
  await writeAptIndex(site);
  await writeDnfIndex(site);
}

async function writeAptIndex({ folder, openPgp }: Site): Promise<void> {
  const archive = (...args: string[]) =>
    runTool('env', [`--chdir=${folder}`, 'apt-ftparchive', ...args]);
  const suite = join(folder, 'dists', SUITE);
  const architectures = ARCHITECTURE_NAMES.filter((name) => formatOf(name) === 'deb');
  await rm(suite, { recursive: true, force: true });
  for (const architecture of architectures) {
    const Packages = await archive('--arch', architecture, 'packages', 'releases');
    await writeFiles(join(suite, `main/binary-${architecture}`), {
      Packages,
      'Packages.gz': gzip(Packages),
    });
  }
  const fields = {
    Origin: 'Skein',
    Label: 'Skein',
    Suite: SUITE,
    Codename: SUITE,
    Components: 'main',
    Architectures: architectures.join(' '),
  };
  const options = Object.entries(fields).map(
    (field) => `--option=APT::FTPArchive::Release::${field.join('=')}`,
  );
  await writeFile(join(suite, 'Release'), await archive(...options, 'release', suite));
  await openPgp.signInto(join(suite, 'Release'), join(suite, 'InRelease'));
}

async function writeDnfIndex({ folder, openPgp }: Site): Promise<void> {
  // An interrupted createrepo_c leaves this folder behind, and the next run would treat it as a
  // lock.
  await rm(join(folder, '.repodata'), { recursive: true, force: true });
  await withStage(async (stage) => {
    const rpms = globSync('releases/*/*.rpm', { cwd: folder });
    await writeFile(join(stage, 'list'), rpms.map((file) => `${file}\n`).join(''));
    await runTool('createrepo_c', ['--no-database', `--pkglist=${stage}/list`, folder]);
  });
  await openPgp.signBeside(join(folder, 'repodata/repomd.xml'));
}
