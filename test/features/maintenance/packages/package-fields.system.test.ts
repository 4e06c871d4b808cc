import { chmod } from 'node:fs/promises';
import t from 'tap';
import { readPackageFields } from '../../../../src/features/maintenance/packages/package-fields.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { testdir } from '../../../support/testdir.ts';

const CONTROL = `Package: skein
Version: 1.2.3
Architecture: arm64
Maintainer: nobody <nobody@example.com>
Skein-Feature-Levels: 2-7
Description: a package for a test
`;

for (const compression of ['zstd', 'gzip', 'xz', 'none']) {
  t.test(`package fields: those of a deb that dpkg-deb packs with ${compression}`, async (t) => {
    const root = testdir(t, { stage: { DEBIAN: { control: CONTROL } } });
    const [stage, path] = [`${root}/stage`, `${root}/skein.deb`];
    await chmod(`${stage}/DEBIAN`, 0o755);
    await runCommand('dpkg-deb', [`-Z${compression}`, '--build', stage, path]);
    t.match(await readPackageFields(path), {
      version: '1.2.3',
      architecture: 'arm64',
      levels: { min: 2, max: 7 },
    });
  });
}
