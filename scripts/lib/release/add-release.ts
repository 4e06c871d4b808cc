/**
 * Manages the folders releases/<version> of a download site. Each folder appears atomically, and
 * never changes afterwards.
 */

import { hash, type KeyObject } from 'node:crypto';
import { existsSync, globSync } from 'node:fs';
import {
  chmod,
  copyFile,
  cp,
  mkdir,
  readdir,
  readFile,
  rename,
  rm,
  writeFile,
} from 'node:fs/promises';
import { join } from 'node:path';
import { signPackage } from '../../../src/features/maintenance/packages/package-signature.ts';
import { ifMissing } from '../../../src/lib/missing-files.ts';
import { downloadDebian } from '../package/debian-programs.ts';
import { type Component, SBOM_SUFFIX, type sbomOf } from '../package/sbom.ts';
import { withStage } from '../package/stage.ts';
import { manualArchiveOf } from './manual/build-manual.ts';
import type { OpenPgpKey } from './openpgp.ts';

export type Site = {
  readonly folder: string;
  readonly ed25519: KeyObject;
  readonly openPgp: OpenPgpKey;
};

const SUMS = 'SHA256SUMS';

/**
 * Signs copies of the packages in the folder `built`, and publishes them with their SBOMs and with
 * the manual of their version, if the folder has its archive.
 */
export async function addRelease({ folder, ed25519, openPgp }: Site, built: string): Promise<void> {
  const names = (await readdir(built)).filter((name) => /\.(deb|rpm|tgz)$/.test(name));
  const sboms = await Promise.all(
    names.map(
      async (name) =>
        JSON.parse(await readFile(join(built, name + SBOM_SUFFIX), 'utf8')) as ReturnType<
          typeof sbomOf
        >,
    ),
  );
  const [version, other] = new Set(sboms.map(({ metadata }) => metadata.component.version));
  if (version === undefined || other !== undefined)
    throw new Error(`${built} must have the packages of one version`);
  // dpkg reads a suffix after `-` as a package revision, so it would rank a prerelease above the
  // release itself.
  if (version.includes('-'))
    throw new Error(`${version} is a prerelease, which a site cannot hold`);
  const target = join(folder, 'releases', version);
  if (existsSync(target))
    throw new Error(`${version} is released already; raise the version, or give --index-only`);

  const partial = join(folder, '.partial');
  await rm(partial, { recursive: true, force: true });
  await mkdir(partial, { recursive: true });
  for (const name of names) {
    for (const file of [name, name + SBOM_SUFFIX])
      await copyFile(join(built, file), join(partial, file));
    if (name.endsWith('.rpm')) await openPgp.signRpm(join(partial, name));
    if (!name.endsWith('.tgz')) await signPackage(join(partial, name), ed25519);
  }
  const manual = manualArchiveOf(version);
  if (existsSync(join(built, manual))) await copyFile(join(built, manual), join(partial, manual));
  else console.warn(`${version} is released without a manual, because ${built} has no ${manual}`);
  await writeFile(join(partial, SUMS), await sumsOf(partial));
  await openPgp.signBeside(join(partial, SUMS));
  await addSources(
    folder,
    sboms.flatMap(({ components }) => components.flatMap(owedSources)),
  );
  await mkdir(join(folder, 'releases'), { recursive: true });
  await rename(partial, target);
}

/** Rejects if an earlier release has changed: the new indexes would vouch for whatever is there. */
export async function verifyReleases({ folder, openPgp }: Site): Promise<void> {
  for (const version of await readdir(join(folder, 'releases')).catch(ifMissing([]))) {
    const release = join(folder, 'releases', version);
    const sums = join(release, SUMS);
    if (!(await openPgp.hasSigned(sums)))
      throw new Error(`${sums} is not signed by --gpg-key; take that key, or another folder`);
    if ((await readFile(sums, 'utf8')) !== (await sumsOf(release)))
      throw new Error(`the files in ${release} differ from its ${SUMS}; restore them`);
  }
}

/**
 * The GPL and LGPL require publishing the source of busybox and of the C library linked into it.
 */
function owedSources(component: Component): Component[] {
  const isOwed =
    component.purl?.startsWith('pkg:deb/') && component.licenses?.[0]?.expression.includes('GPL');
  return isOwed ? [component, ...(component.components ?? [])] : [];
}

/**
 * Downloads the missing source packages. A .dsc file is copied after the archives that it names, so
 * its presence shows that the source is complete.
 */
async function addSources(folder: string, sources: readonly Component[]): Promise<void> {
  const target = join(folder, 'sources');
  const missing = sources
    .filter(
      ({ name, version }) =>
        !existsSync(join(target, `${name}_${version.replace(/^\d+:/, '')}.dsc`)),
    )
    .map(({ name, version }) => `${name}=${version}`);
  if (missing.length === 0) return;
  await withStage(async (stage) => {
    await downloadDebian(stage, 'source', [...new Set(missing)]);
    await cp(stage, target, { recursive: true, filter: (path) => !path.endsWith('.dsc') });
    for (const dsc of globSync('*.dsc', { cwd: stage }))
      await cp(join(stage, dsc), join(target, dsc));
    await chmod(target, 0o755);
  });
}

/** In the format of sha256sum. */
async function sumsOf(release: string): Promise<string> {
  let sums = '';
  for (const name of (await readdir(release)).sort()) {
    if (name === SUMS || name === `${SUMS}.asc`) continue;
    sums += `${hash('sha256', await readFile(join(release, name)))}  ${name}\n`;
  }
  return sums;
}
