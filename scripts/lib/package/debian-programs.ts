/** The programs that a node needs and RHEL lacks. The rpm carries Debian's builds of them. */

import { cp, readdir, readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { runTool, withStage } from './stage.ts';
import { DOCS, PRODUCT } from './tree.ts';

/** A source package of Debian. */
export type Source = { readonly name: string; readonly version: string };
/** `parts` are the source packages that are linked into the program. */
export type DebianProgram = Source & { readonly license: string; readonly parts: Source[] };

const PACKAGES = [
  { name: 'busybox-static', license: 'GPL-2.0-only', files: ['usr/bin/busybox'] },
  {
    name: 'containernetworking-plugins',
    license: 'Apache-2.0',
    files: ['usr/lib/cni/ptp', 'usr/lib/cni/host-local'],
  },
];
/** RHEL 9 has glibc 2.34. */
const GLIBC_MINOR_MAX = 34;

/** Downloads packages for `kind`, which is an architecture of dpkg or `source`, into `folder`. */
export async function downloadDebian(
  folder: string,
  kind: string,
  packages: readonly string[],
): Promise<void> {
  await runTool(join(import.meta.dirname, '../download-debian.sh'), [folder, kind, ...packages]);
}

/** Adds the programs and their copyright files to a staged tree. `cpu` is amd64 or arm64. */
export function addDebianPrograms(stage: string, cpu: string): Promise<DebianProgram[]> {
  return withStage(async (folder) => {
    await downloadDebian(
      folder,
      cpu,
      PACKAGES.map(({ name }) => name),
    );
    const downloaded = await readdir(folder);
    const programs: DebianProgram[] = [];
    for (const { name, license, files } of PACKAGES) {
      const deb = join(folder, downloaded.find((file) => file.startsWith(`${name}_`)) ?? name);
      const tree = join(folder, name);
      await runTool('dpkg-deb', ['--extract', deb, tree]);
      for (const file of files) {
        await checkGlibc(join(tree, file));
        await cp(join(tree, file), join(stage, PRODUCT, 'bin', basename(file)));
      }
      await cp(
        join(tree, 'usr/share/doc', name, 'copyright'),
        join(stage, DOCS, `${name}.copyright`),
      );
      const [source = { name, version: '' }, ...parts] = await sourcesOf(deb);
      programs.push({ ...source, license, parts });
    }
    for (const name of ['GPL-2', 'LGPL-2.1']) {
      await cp(`/usr/share/common-licenses/${name}`, join(stage, DOCS, name));
    }
    return programs;
  });
}

/** Returns the source packages that `deb` was built from. Its own source comes first. */
async function sourcesOf(deb: string): Promise<Source[]> {
  const fields = ['source:Package', 'source:Version', 'Built-Using', 'Static-Built-Using'];
  const [name, version, ...used] = fields.map((field) => `\${${field}}`);
  const format = `--showformat=${name} (= ${version}), ${used.join(', ')}`;
  const shown = await runTool('dpkg-deb', ['--show', format, deb]);
  return [...new Set(shown.match(/[^\s,]+ \(= [^)]+/g))].map((entry) => {
    const [name = '', version = ''] = entry.split(' (= ');
    return { name, version };
  });
}

async function checkGlibc(file: string): Promise<void> {
  for (const [symbol, minor] of (await readFile(file, 'latin1')).matchAll(/\0GLIBC_2\.(\d+)/g)) {
    if (Number(minor) <= GLIBC_MINOR_MAX) continue;
    throw new Error(`${basename(file)} needs ${symbol.slice(1)}, which RHEL 9 lacks`);
  }
}
