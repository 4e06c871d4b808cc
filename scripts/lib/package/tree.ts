/** Stages the files that the Debian package and the rpm share, at their installed paths. */

import { globSync } from 'node:fs';
import { cp, mkdir, readFile, rename, rm, symlink } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { gzipSync } from 'node:zlib';
import { COMPLETION_SCRIPTS } from '../../../src/cli/completion/scripts.ts';
import { createProgram } from '../../../src/cli/program.ts';
import {
  PACKAGED_PROGRAM,
  serviceUnit,
  WITNESS_INSTALLER_FILES,
  witnessUnit,
} from '../../../src/cli/service-unit.ts';
import {
  ARCHITECTURES,
  type PackageArchitecture,
} from '../../../src/extension/package-architectures.ts';
import { FEATURES } from '../../../src/features/index.ts';
import { SCOPE_DROP_IN } from '../../../src/host/node-process.ts';
import { WITNESS_UNIT } from '../../../src/witness/service-paths.ts';
import { bundle } from './bundle.ts';
import { copyDocuments } from './documents.ts';
import { licensesOf } from './licenses.ts';
import { defaultConfiguration, manualPage } from './manual.ts';
import { runTool, withStage, writeFiles } from './stage.ts';

export const PRODUCT = 'usr/lib/skein';
export const DOCS = 'usr/share/doc/skein';
export const NEEDRESTART_FILE = 'etc/needrestart/conf.d/skein.conf';

const NPM_CPUS = { amd64: 'x64', arm64: 'arm64' } as const;
const ZSH_FOLDERS = { deb: 'vendor-completions', rpm: 'site-functions' } as const;
/** Parts of the dependencies that never run: headers, sources, documents, addons for other runtimes. */
const UNUSED = [
  '{.bin,.package-lock.json}',
  'node-linux-*/{include,share}',
  'koffi/{doc,lib,vendor,cnoke.cjs}',
  '**/{musl_*,*.musl.node,*.abi*.node}',
  '**/*.{md,map,ts,cts,mts,cc,cpp,hh,inc,S,asm,gyp}',
];

/** Fills the folder `stage` from the checkout `root`. Returns the licences of its libraries. */
export async function stageTree(
  root: string,
  stage: string,
  architecture: PackageArchitecture,
): Promise<string> {
  const product = join(stage, PRODUCT);
  await bundle(root, product);
  const bundled = join(product, 'THIRD-PARTY-LICENSES');
  const installed = await installDependencies(root, product, architecture);
  const licenses = `${installed}\n${await readFile(bundled, 'utf8')}`;
  await rm(bundled);
  const program = await createProgram(FEATURES);
  const zsh = ZSH_FOLDERS[ARCHITECTURES[architecture].format];
  await writeFiles(stage, {
    'usr/share/man/man8/skein.8.gz': gzip(manualPage(program, await dateOfBuild(root))),
    'usr/share/bash-completion/completions/skein': COMPLETION_SCRIPTS.bash,
    [`usr/share/zsh/${zsh}/_skein`]: COMPLETION_SCRIPTS.zsh,
    'usr/share/fish/vendor_completions.d/skein.fish': COMPLETION_SCRIPTS.fish,
    'usr/share/skein/config.yaml': defaultConfiguration(),
    [`${DOCS}/THIRD-PARTY-LICENSES.gz`]: gzip(licenses),
    [NEEDRESTART_FILE]: await template(root, 'needrestart.conf'),
    'usr/lib/systemd/system/skein.service': serviceUnit(PACKAGED_PROGRAM),
    [`usr/lib/systemd/system/${WITNESS_UNIT}`]: witnessUnit(PACKAGED_PROGRAM),
    ...Object.fromEntries(
      SCOPE_DROP_IN.paths.map((path) => [`usr/lib/systemd/system/${path}`, SCOPE_DROP_IN.text]),
    ),
  });
  await writeFiles(join(stage, 'usr/lib'), WITNESS_INSTALLER_FILES);
  await copyDocuments(root, join(stage, DOCS));
  await mkdir(join(stage, 'usr/bin'));
  await symlink(relative('/usr/bin', PACKAGED_PROGRAM), join(stage, 'usr/bin/skein'));
  // Where scripts/skein keeps compiled code.
  await symlink('/var/cache/skein', join(product, 'node_modules/.cache'));
  return licenses;
}

/** Returns the date in SOURCE_DATE_EPOCH, or else the date of the last commit. */
export async function dateOfBuild(root: string): Promise<Date> {
  const epoch =
    process.env['SOURCE_DATE_EPOCH'] ||
    (await runTool('git', ['-C', root, 'log', '-1', '--format=%ct']));
  return new Date(Number(epoch) * 1000);
}

/**
 * Sets the times of all files in `stage` to `date`. Returns the environment variable that passes
 * the same date to dpkg-deb or rpmbuild.
 */
export async function setDates(stage: string, date: Date): Promise<NodeJS.ProcessEnv> {
  const epoch = String(date.getTime() / 1000);
  const touch = ['touch', '--no-dereference', `--date=@${epoch}`];
  await runTool('find', [stage, '-exec', ...touch, '{}', '+']);
  return { SOURCE_DATE_EPOCH: epoch };
}

export const gzip = (text: string): Buffer => gzipSync(text, { level: 9 });

/** Reads a file of scripts/packaging/, and fills in each `@NAME@`. */
export async function template(
  root: string,
  name: string,
  values: Readonly<Record<string, string>> = {},
): Promise<string> {
  const text = await readFile(join(root, 'scripts/packaging', name), 'utf8');
  return text.replace(/@([A-Z]+)@/g, (placeholder, key: string) => values[key] ?? placeholder);
}

/** Installs Node and the other dependencies as the lock file has them. Returns their licences. */
async function installDependencies(
  root: string,
  product: string,
  architecture: PackageArchitecture,
): Promise<string> {
  const cpu = NPM_CPUS[ARCHITECTURES[architecture].cpu];
  const modules = join(product, 'node_modules');
  await withStage(async (prefix) => {
    for (const file of ['package.json', 'package-lock.json'])
      await cp(join(root, file), join(prefix, file));
    const platform = ['--os=linux', `--cpu=${cpu}`, '--libc=glibc'];
    const options = [
      '--omit=dev',
      '--include=optional',
      '--ignore-scripts',
      '--prefer-offline',
      '--no-audit',
    ];
    await runTool('npm', ['ci', `--prefix=${prefix}`, ...platform, ...options]);
    await rename(join(prefix, 'node_modules'), modules);
  });
  const packages = globSync('node_modules/{*,@*/*}/package.json', { cwd: product });
  // These packages are optional dependencies, so npm ignores a failure to download them.
  for (const name of ['node', 'koffi', 'msgpackr-extract']) {
    if (packages.some((path) => path.includes(`/${name}-linux-${cpu}/`))) continue;
    throw new Error(`npm could not download ${name}-linux-${cpu}`);
  }
  const licenses = await licensesOf(product, packages);
  for (const path of globSync(UNUSED, { cwd: modules })) {
    await rm(join(modules, path), { recursive: true, force: true });
  }
  return licenses;
}
