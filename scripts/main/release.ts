/** Adds a release to the folder of a download site. `scripts/release` */

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { Command } from 'commander';
import { parsePrivateKey } from '../../src/features/maintenance/packages/package-signature.ts';
import { messageOf } from '../../src/lib/errors.ts';
import { findProgram } from '../../src/lib/linux/find-program.ts';
import { VERSION } from '../../src/lib/version.ts';
import { buildKind, KINDS } from '../lib/package/build-package.ts';
import { withStage } from '../lib/package/stage.ts';
import { addRelease, verifyReleases } from '../lib/release/add-release.ts';
import { buildManual } from '../lib/release/manual/build-manual.ts';
import { publishManual } from '../lib/release/manual/publish-manual.ts';
import { OpenPgpKey } from '../lib/release/openpgp.ts';
import { parseBaseUrl, writeRepositories } from '../lib/release/repositories.ts';

type Options = Readonly<Record<'baseUrl' | 'out' | 'signKey' | 'gpgKey', string>> & {
  readonly from?: string;
  readonly indexOnly?: true;
};

/** The required programs, each with the Debian package that provides it. */
const TOOLS = {
  'apt-ftparchive': 'apt-utils',
  createrepo_c: 'createrepo-c',
  gpg: 'gpg',
  rpmbuild: 'rpm',
  rpmsign: 'rpm',
};
const root = join(import.meta.dirname, '../..');

await new Command('scripts/release')
  .description(
    'Builds and signs all packages, and adds them and the manual to the static files of a download site.',
  )
  .requiredOption('--base-url <url>', 'where the folder will be served')
  .requiredOption('--out <folder>', 'the folder, with its earlier releases')
  .requiredOption('--sign-key <file>', 'the Ed25519 private key (PEM), for "skein upgrade"')
  .requiredOption('--gpg-key <id>', "the RSA key in gpg's keyring, for apt, dnf and the checksums")
  .option('--from <folder>', 'build nothing, and take what scripts/package has put there')
  .option(
    '--index-only',
    'add no release, and only write the repositories, manual/ and install.sh again',
  )
  .action((options: Options, command: Command) =>
    release(options).catch((error: unknown) => command.error(`error: ${messageOf(error)}`)),
  )
  .parseAsync();

async function release({ from, indexOnly, ...options }: Options): Promise<void> {
  if (from !== undefined && indexOnly) throw new Error('give either --from or --index-only');
  const url = parseBaseUrl(options.baseUrl);
  for (const [program, debian] of Object.entries(TOOLS)) findProgram({ program, package: debian });
  const site = {
    folder: resolve(options.out),
    ed25519: parsePrivateKey(await readFile(options.signKey, 'utf8')),
    openPgp: await OpenPgpKey.find(options.gpgKey),
  };
  await verifyReleases(site);
  if (from !== undefined) await addRelease(site, resolve(from));
  else if (!indexOnly) {
    if (existsSync(join(site.folder, 'releases', VERSION)))
      throw new Error(`${VERSION} is released already; raise the version, or give --index-only`);
    await withStage(async (built) => {
      // The manual comes first, so that a broken link shows before minutes of building packages.
      await buildManual(root, built, VERSION);
      for (const kind of KINDS) await buildKind(root, built, kind);
      await addRelease(site, built);
    });
  }
  await publishManual(site.folder);
  await writeRepositories(root, site, url);
  console.log(`Serve ${site.folder} at ${url}. Then: curl -fsSL ${url}/install.sh | sudo sh`);
}
