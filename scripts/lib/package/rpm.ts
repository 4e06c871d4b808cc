/** Builds an rpm for RHEL and Fedora, from the tree of the Debian package. */

import { copyFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { OUR_LEVELS } from '../../../src/consensus/versions.ts';
import {
  ARCHITECTURES,
  type PackageArchitecture,
  RPM_MARKER,
} from '../../../src/extension/package-architectures.ts';
import {
  LEVELS_CAPABILITY,
  rpmVersionOf,
} from '../../../src/features/maintenance/packages/package-fields.ts';
import { VERSION } from '../../../src/lib/version.ts';
import { addDebianPrograms } from './debian-programs.ts';
import { writeSbom } from './sbom.ts';
import { normalizeModes, runTool, withStage, writeFiles } from './stage.ts';
import { dateOfBuild, PRODUCT, setDates, stageTree, template } from './tree.ts';

type Target = { readonly out: string; readonly architecture: string; readonly version: string };

/** Writes skein-<version>-1.<architecture>.rpm and its SBOM into the folder `out`; returns its path. */
export function buildRpm(
  root: string,
  out: string,
  architecture: PackageArchitecture,
): Promise<string> {
  return withStage(async (stage) => {
    const licenses = await stageTree(root, stage, architecture);
    const programs = await addDebianPrograms(stage, ARCHITECTURES[architecture].cpu);
    await writeFiles(join(stage, PRODUCT), { [RPM_MARKER]: `${architecture}\n` });
    const file = await packRpm(root, stage, { out, architecture, version: VERSION });
    await writeSbom(file, { licenses, programs });
    return file;
  });
}

/** Makes the rpm of a complete tree; returns its path. */
export function packRpm(
  root: string,
  stage: string,
  { out, architecture, version }: Target,
): Promise<string> {
  return withStage(async (top) => {
    const values = {
      VERSION: rpmVersionOf(version),
      STAGE: stage,
      LEVELS: `${LEVELS_CAPABILITY} = ${OUR_LEVELS.min}-${OUR_LEVELS.max}`,
      SHARED: (await template(root, 'shared.sh')).replaceAll('%', '%%'),
    };
    const spec = join(top, 'skein.spec');
    await writeFile(spec, await template(root, 'skein.spec', values));
    await normalizeModes(stage);
    const macros = { _topdir: top, _dbpath: `${top}/db`, _rpmdir: top, _rpmfilename: 'built.rpm' };
    const options = Object.entries(macros).map((macro) => `--define=${macro.join(' ')}`);
    const environment = await setDates(stage, await dateOfBuild(root));
    await runTool(
      'rpmbuild',
      ['-bb', `--target=${architecture}-linux`, ...options, spec],
      environment,
    );
    const file = join(out, `skein-${version}-1.${architecture}.rpm`);
    await copyFile(join(top, 'built.rpm'), file);
    return file;
  });
}
