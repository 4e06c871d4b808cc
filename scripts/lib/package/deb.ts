/** Builds a Debian package. The same commit and the same dpkg-deb produce the same bytes. */

import { hash } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { OUR_LEVELS } from '../../../src/consensus/versions.ts';
import type { PackageArchitecture } from '../../../src/extension/package-architectures.ts';
import { LEVELS_FIELD } from '../../../src/features/maintenance/packages/package-fields.ts';
import { VERSION } from '../../../src/lib/version.ts';
import { writeSbom } from './sbom.ts';
import { normalizeModes, runTool, withStage, writeFiles } from './stage.ts';
import {
  DOCS,
  dateOfBuild,
  gzip,
  NEEDRESTART_FILE,
  setDates,
  stageTree,
  template,
} from './tree.ts';

/** Writes skein_<version>_<architecture>.deb and its SBOM into the folder `out`; returns its path. */
export function buildDeb(
  root: string,
  out: string,
  architecture: PackageArchitecture,
): Promise<string> {
  return withStage(async (stage) => {
    const licenses = await stageTree(root, stage, architecture);
    const date = await dateOfBuild(root);
    const DATE = date.toUTCString().replace('GMT', '+0000');
    await writeFiles(stage, {
      'usr/share/lintian/overrides/skein': await template(root, 'lintian-overrides'),
      [`${DOCS}/copyright`]: await template(root, 'copyright'),
      [`${DOCS}/changelog.gz`]: gzip(await template(root, 'changelog', { VERSION, DATE })),
    });
    await addControl(root, stage, architecture);
    const file = join(out, `skein_${VERSION}_${architecture}.deb`);
    const options = ['--root-owner-group', '-Zzstd', '-z3', '--threads-max=1'];
    await runTool('dpkg-deb', [...options, '--build', stage, file], await setDates(stage, date));
    await writeSbom(file, { licenses });
    return file;
  });
}

async function addControl(
  root: string,
  stage: string,
  architecture: PackageArchitecture,
): Promise<void> {
  let sums = '';
  let sizeKib = 0;
  for (const file of await normalizeModes(stage)) {
    const content = await readFile(join(stage, file));
    sums += `${hash('md5', content)}  ${file}\n`;
    sizeKib += Math.ceil(content.length / 1024);
  }
  const folder = join(stage, 'DEBIAN');
  const values = { VERSION, ARCHITECTURE: architecture, SIZE: String(sizeKib) };
  const levels = `${LEVELS_FIELD}: ${OUR_LEVELS.min}-${OUR_LEVELS.max}\n`;
  const control = `${await template(root, 'control', values)}${levels}`;
  await writeFiles(folder, { control, md5sums: sums, conffiles: `/${NEEDRESTART_FILE}\n` });
  const SHARED = await template(root, 'shared.sh');
  for (const script of ['preinst', 'postinst', 'prerm', 'postrm']) {
    await writeFile(join(folder, script), await template(root, script, { SHARED }), {
      mode: 0o755,
    });
  }
  await normalizeModes(folder);
}
