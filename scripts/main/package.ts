/** Builds the packages, and prints the checksum and path of each. `scripts/package` */

import { hash } from 'node:crypto';
import { mkdir, readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { Argument, Command } from 'commander';
import {
  parsePrivateKey,
  signPackage,
} from '../../src/features/maintenance/packages/package-signature.ts';
import { messageOf } from '../../src/lib/errors.ts';
import { VERSION } from '../../src/lib/version.ts';
import { buildKind, KINDS, type Kind } from '../lib/package/build-package.ts';
import { buildManual } from '../lib/release/manual/build-manual.ts';

type Target = Kind | 'manual';
type Options = { readonly out: string; readonly signKey?: string; readonly signOnly?: string[] };

/**
 * The rpms and the manual's site are not built by default, because they need access to Debian's
 * mirror. The rpms also need rpmbuild.
 */
const DEFAULT_KINDS = ['npm', 'amd64', 'arm64'];
const root = join(import.meta.dirname, '../..');

await new Command('scripts/package')
  .description('Builds packages. Their date is that of the last commit, or SOURCE_DATE_EPOCH.')
  .addArgument(
    new Argument(
      '[kinds...]',
      'amd64 and arm64 are Debian packages, x86_64 and aarch64 are rpms, manual is a static site',
    )
      .choices([...KINDS, 'manual'])
      .default(DEFAULT_KINDS),
  )
  .option('--out <folder>', 'where to put them', join(root, 'packages'))
  .option(
    '--sign-key <file>',
    'sign the Debian packages and rpms with this Ed25519 private key (PEM)',
  )
  .option('--sign-only <package...>', 'build nothing, and sign these packages in place')
  .action(async (kinds: Target[], options: Options, command: Command) => {
    const { signKey, signOnly } = options;
    if (signOnly && signKey === undefined) command.error('--sign-only needs --sign-key');
    const key =
      signKey === undefined
        ? undefined
        : await readFile(signKey, 'utf8')
            .then(parsePrivateKey)
            .catch((error: unknown) => command.error(`--sign-key: ${messageOf(error)}`));
    for await (const file of signOnly ?? build(kinds, resolve(options.out))) {
      if (key && /\.(deb|rpm)$/.test(file)) await signPackage(file, key);
      else if (key) console.error(`${file} is not signed: it is no .deb or .rpm`);
      console.log(`${hash('sha256', await readFile(file))}  ${file}`);
    }
  })
  .parseAsync();

async function* build(kinds: Target[], out: string): AsyncGenerator<string> {
  await mkdir(out, { recursive: true });
  for (const kind of kinds)
    yield kind === 'manual' ? buildManual(root, out, VERSION) : buildKind(root, out, kind);
}
