/**
 * The queries that the installer makes to dpkg and apt, or to rpm. None of them changes a package
 * or needs a network.
 */

import { formatOf } from '../../../../extension/package-architectures.ts';
import { type PackageFields, rpmVersionOf, versionOfRpm } from '../../packages/package-fields.ts';
import { type Machine, Refusal, refuse } from './machine.ts';

/** The checks reject with a Refusal. */
type PackageManager = {
  checkFree(machine: Machine): Promise<unknown>;
  /** Rejects unless the package is installed completely, and may be changed. */
  readInstalled(machine: Machine): Promise<{ version: string; bytes: number }>;
  checkDependencies(
    machine: Machine,
    file: PackageFields & { readonly path: string },
  ): Promise<void>;
  /** Rejects with command-failed unless `version` is later than the running version. */
  requireLater(machine: Machine, version: string): Promise<unknown>;
};

const REASON_CHARACTERS_MAX = 500;
/** Without sources, apt can satisfy a dependency only with what is installed. */
const APT_OFFLINE = [
  'Dir::Etc::SourceList=/dev/null',
  'Dir::Etc::SourceParts=/dev/null',
  'Dir::Cache::pkgcache=',
  'Dir::Cache::srcpkgcache=',
].map((option) => `--option=${option}`);

const DPKG: PackageManager = {
  // With empty input, this command only takes dpkg's locks and rewrites its database unchanged.
  checkFree: ({ run }) =>
    run('dpkg', '--set-selections').catch(
      refuse('DpkgUnavailable', 'dpkg is in use or cannot write, and is tried again: '),
    ),

  async readInstalled({ run }) {
    const format = ['Status', 'Version', 'Installed-Size'].map((name) => `\${${name}}`).join('\t');
    const shown = await run('dpkg-query', '--show', `--showformat=${format}`, 'skein');
    const [status = '', version = '', sizeKib] = shown.split('\t');
    if (status.startsWith('hold '))
      throw unclean('the package is held; run "apt-mark unhold skein"');
    if (!/ ok (installed|triggers-\w+)$/.test(status)) {
      throw unclean(
        `dpkg has the package as "${status}"; run "dpkg --configure -a" or reinstall it`,
      );
    }
    return { version, bytes: Number(sizeKib) * 1024 };
  },

  async checkDependencies(machine, { version, depends, conflicts }) {
    const wanted = [depends, conflicts && `Conflicts: ${conflicts}`].filter(Boolean);
    if (wanted.length === 0) return;
    const apt = [
      'apt-get',
      '--simulate',
      '--no-remove',
      ...APT_OFFLINE,
      'satisfy',
      '--',
      ...wanted,
    ];
    const said = await complaintOf(machine, apt);
    if (said === '') return;
    const why = /The following packages (have unmet|will be REMOVED).*/s.exec(said)?.[0] ?? said;
    throw unfit(version, why.replace('satisfy:command-line', 'skein'), 'apt');
  },

  requireLater: ({ run, node }, version) =>
    run('dpkg', '--compare-versions', version, 'gt', node.version),
};

const RPM: PackageManager = {
  // This command takes rpm's transaction lock, and leaves an existing database unchanged.
  checkFree: ({ run }) =>
    run('rpmdb', '--initdb').catch(
      refuse('RpmUnavailable', 'rpm is in use or cannot write, and is tried again: '),
    ),

  async readInstalled({ run }) {
    const shown = await run('rpm', '--query', '--queryformat=%{VERSION} %{LONGSIZE} ', 'skein');
    const [version = '', bytes, other] = shown.trim().split(' ');
    if (other === undefined) return { version: versionOfRpm(version), bytes: Number(bytes) };
    throw unclean(`rpm has both ${version} and ${other}; run "dnf remove --duplicates"`);
  },

  async checkDependencies(machine, { version, path }) {
    // --nosignature: the package was verified with the cluster's key, and the machine need not have
    // the OpenPGP key.
    const rpm = ['rpm', '--upgrade', '--test', '--oldpackage', '--replacepkgs', '--nosignature'];
    const said = await complaintOf(machine, [...rpm, path.slice(machine.root.length)]);
    if (said !== '') throw unfit(version, /Failed dependencies.*/s.exec(said)?.[0] ?? said, 'dnf');
  },

  requireLater({ run, node }, version) {
    const [later, own] = [version, node.version].map((one) => JSON.stringify(rpmVersionOf(one)));
    return run('rpm', '--eval', `%{lua:assert(rpm.vercmp(${later}, ${own}) > 0)}`);
  },
};

export const managerOf = ({ architecture }: Machine): PackageManager =>
  formatOf(architecture) === 'rpm' ? RPM : DPKG;

/**
 * Returns the combined output of a command if it fails, and '' if it succeeds. Standard output is
 * included because apt prints its reasons there.
 */
const complaintOf = ({ run }: Machine, command: readonly string[]): Promise<string> =>
  run('sh', '-c', 'said=$("$@" 2>&1) || echo "E: $said"', 'sh', ...command);

const unclean = (text: string): Refusal => new Refusal('PackageStateUnclean', text);

function unfit(version: string, why: string, tool: string): Refusal {
  const brief = why.trim().slice(0, REASON_CHARACTERS_MAX);
  const text = `version ${version} does not fit the installed packages: ${brief}; fix that with ${tool} on the node`;
  return new Refusal('DependenciesMissing', text);
}
