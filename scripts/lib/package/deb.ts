/** Builds a Debian package: the same bytes from the same commit and the same dpkg-deb. */

import { hash } from 'node:crypto';
import { globSync } from 'node:fs';
import { cp, mkdir, readFile, rename, rm, symlink } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { gzipSync } from 'node:zlib';
import { createProgram } from '../../../src/cli/program.ts';
import {
  PACKAGED_PROGRAM,
  serviceUnit,
  WITNESS_INSTALLER_FILES,
  witnessUnit,
} from '../../../src/cli/service-unit.ts';
import { OUR_LEVELS } from '../../../src/consensus/versions.ts';
import { FEATURES } from '../../../src/features/index.ts';
import { SCOPE_DROP_IN } from '../../../src/host/node-process.ts';
import { LEVELS_FIELD } from '../../../src/lib/package-fields.ts';
import { VERSION } from '../../../src/lib/version.ts';
import { WITNESS_UNIT } from '../../../src/witness/service-paths.ts';
import { bundle } from './bundle.ts';
import { bashCompletion, fishCompletion, zshCompletion } from './completions.ts';
import { copyDocuments } from './documents.ts';
import { licensesOf } from './licenses.ts';
import { defaultConfiguration, manualPage } from './manual.ts';
import { normalizeModes, runTool, withStage, writeFiles } from './stage.ts';

export type Architecture = keyof typeof NPM_CPUS;

const NPM_CPUS = { amd64: 'x64', arm64: 'arm64' } as const;
const PRODUCT = 'usr/lib/skein';
const DOCS = 'usr/share/doc/skein';
/** Parts of the dependencies that never run: headers, sources, documents, addons for other runtimes. */
const UNUSED = [
  '{.bin,.package-lock.json}',
  'node-linux-*/{include,share}',
  'koffi/{doc,lib,vendor,cnoke.cjs}',
  '**/{musl_*,*.musl.node,*.abi*.node}',
  '**/*.{md,map,ts,cts,mts,cc,cpp,hh,inc,S,asm,gyp}',
];

/** Writes skein_<version>_<architecture>.deb into the folder `out`; returns its path. */
export function buildDeb(root: string, out: string, architecture: Architecture): Promise<string> {
  return withStage(async (stage) => {
    const epoch =
      process.env['SOURCE_DATE_EPOCH'] ||
      (await runTool('git', ['-C', root, 'log', '-1', '--format=%ct'])).trim();
    const product = join(stage, PRODUCT);
    await bundle(root, product);
    const licenses = await installDependencies(root, product, architecture);
    await addDocuments(root, stage, { licenses, date: new Date(Number(epoch) * 1000) });
    await writeFiles(stage, {
      'usr/lib/systemd/system/skein.service': serviceUnit(PACKAGED_PROGRAM),
      [`usr/lib/systemd/system/${WITNESS_UNIT}`]: witnessUnit(PACKAGED_PROGRAM),
      [`usr/lib/systemd/system/${SCOPE_DROP_IN.path}`]: SCOPE_DROP_IN.text,
    });
    await writeFiles(join(stage, 'usr/lib'), WITNESS_INSTALLER_FILES);
    await mkdir(join(stage, 'usr/bin'));
    await addControl(root, stage, architecture);
    await symlink(relative('/usr/bin', PACKAGED_PROGRAM), join(stage, 'usr/bin/skein'));
    // Where scripts/skein keeps compiled code.
    await symlink('/var/cache/skein', join(product, 'node_modules/.cache'));
    await runTool('find', [
      stage,
      '-exec',
      'touch',
      '--no-dereference',
      `--date=@${epoch}`,
      '{}',
      '+',
    ]);
    const file = join(out, `skein_${VERSION}_${architecture}.deb`);
    const options = ['--root-owner-group', '-Zzstd', '-z3', '--threads-max=1'];
    await runTool('dpkg-deb', [...options, '--build', stage, file], { SOURCE_DATE_EPOCH: epoch });
    return file;
  });
}

/** Installs Node and the other dependencies as the lock file has them. Returns their licences. */
async function installDependencies(
  root: string,
  product: string,
  architecture: Architecture,
): Promise<string> {
  const cpu = NPM_CPUS[architecture];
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
  // They are optional for npm, which passes over a failed download.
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

async function addDocuments(
  root: string,
  stage: string,
  { licenses, date }: { readonly licenses: string; readonly date: Date },
): Promise<void> {
  const program = createProgram(FEATURES);
  const bundled = join(stage, PRODUCT, 'THIRD-PARTY-LICENSES');
  const gzip = (text: string): Buffer => gzipSync(text, { level: 9 });
  const DATE = date.toUTCString().replace('GMT', '+0000');
  await writeFiles(stage, {
    'usr/share/man/man8/skein.8.gz': gzip(manualPage(program, date)),
    'usr/share/bash-completion/completions/skein': bashCompletion(program),
    'usr/share/zsh/vendor-completions/_skein': zshCompletion(program),
    'usr/share/fish/vendor_completions.d/skein.fish': fishCompletion(program),
    'usr/share/skein/config.yaml': defaultConfiguration(),
    'usr/share/lintian/overrides/skein': await template(root, 'lintian-overrides'),
    [`${DOCS}/copyright`]: await template(root, 'copyright'),
    [`${DOCS}/changelog.gz`]: gzip(await template(root, 'changelog', { VERSION, DATE })),
    [`${DOCS}/THIRD-PARTY-LICENSES.gz`]: gzip(`${licenses}\n${await readFile(bundled, 'utf8')}`),
  });
  await rm(bundled);
  await copyDocuments(root, join(stage, DOCS));
}

async function addControl(root: string, stage: string, architecture: Architecture): Promise<void> {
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
  await writeFiles(folder, { control, md5sums: sums });
  for (const script of ['preinst', 'postinst', 'prerm', 'postrm']) {
    await cp(join(root, 'scripts/packaging', script), join(folder, script));
  }
  await normalizeModes(folder);
}

/** Reads a file of scripts/packaging/, and fills in each `@NAME@`. */
async function template(
  root: string,
  name: string,
  values: Readonly<Record<string, string>> = {},
): Promise<string> {
  const text = await readFile(join(root, 'scripts/packaging', name), 'utf8');
  return text.replace(/@([A-Z]+)@/g, (placeholder, key: string) => values[key] ?? placeholder);
}
