/** The family of small machines with rpm and dnf. */

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runTool, withStage, writeFiles } from '../../../scripts/lib/package/stage.ts';
import {
  type Contents,
  type Family,
  readSigned,
  smallFiles,
} from '../../features/maintenance/node/upgrades/small-machine.ts';

export const RPM_ARCHITECTURE = process.arch === 'x64' ? 'x86_64' : 'aarch64';

export const RPM_FAMILY: Family = {
  base: '/var/cache/skein-test/tools',
  architecture: RPM_ARCHITECTURE,
  extension: 'rpm',
  build: smallRpm,
  // As on RHEL, the shell is bash.
  install: 'ln -sf bash /usr/bin/sh; rpm --upgrade',
  query: `rpm --verify --noconfig --nodeps --nomtime skein || :
    state="install ok installed $(rpm --query --queryformat '%{VERSION} ' skein | xargs)"`,
};

/** Makes the root `tools`, unless it is there. */
export const makeToolsRoot = (): Promise<string> =>
  runTool(join(import.meta.dirname, '../../../scripts/lib/tools-root.sh'), []);

/** As `smallPackage`. Its fields are tags of a spec file, or `Target`; its scripts are named as in one. */
export function smallRpm(version: string, contents: Contents = {}): Promise<Buffer> {
  const { Target = RPM_ARCHITECTURE, ...given } = contents.fields ?? {};
  const fields = {
    Name: 'skein',
    Version: version,
    Release: '1',
    Summary: 'small',
    License: 'MIT',
    AutoReqProv: 'no',
    Provides: '/bin/sh, skein-feature-levels = 2-4',
    ...given,
  };
  const scripts = { post: `echo ${version} >/etc/configured`, ...contents.scripts };
  return withStage(async (top) => {
    await writeFiles(`${top}/stage`, {
      ...smallFiles(version, contents),
      'etc/small.yaml': `# of version ${version}\n`,
    });
    const spec = `${Object.entries(fields)
      .map((field) => field.join(': '))
      .join('\n')}
%global __os_install_post %{nil}
%description
%install
cp -a ${top}/stage/. %{buildroot}
cd %{buildroot}; mkdir usr/bin; chmod -R 755 .; ln -s ../lib/skein/main usr/bin/skein
${Object.entries(scripts)
  .map(([name, text]) => `%${name} -p /bin/sh\n${text}`)
  .join('\n')}
%files
%config(noreplace) /etc/small.yaml
/usr/bin/skein
/usr/lib/skein
`;
    return buildSpec(top, spec, Target);
  });
}

/** Returns an rpm without files, which only provides these names. */
export function emptyRpm(name: string, provides: string): Promise<Buffer> {
  const spec = `Name: ${name}\nVersion: 1\nRelease: 1\nSummary: empty\nLicense: MIT\nProvides: ${provides}`;
  return withStage((top) => buildSpec(top, `${spec}\n%description\n%files\n`, RPM_ARCHITECTURE));
}

async function buildSpec(top: string, spec: string, target: string): Promise<Buffer> {
  await writeFile(`${top}/spec`, spec);
  const macros = [
    `_topdir ${top}`,
    `_dbpath ${top}/db`,
    `_rpmdir ${top}`,
    '_rpmfilename small.rpm',
  ];
  const options = [`--target=${target}-linux`, ...macros.map((macro) => `--define=${macro}`)];
  await runTool('rpmbuild', ['-bb', ...options, `${top}/spec`]);
  return readSigned(`${top}/small.rpm`);
}
