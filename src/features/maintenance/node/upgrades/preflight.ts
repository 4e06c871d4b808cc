/** The checks before a package is installed. Each rejects with a Refusal, and none needs a network. */

import { stat, statfs } from 'node:fs/promises';
import { resolve } from 'node:path';
import { messageOf } from '../../../../lib/errors.ts';
import { exists } from '../../../../lib/missing-files.ts';
import { type PackageFields, readPackageFields } from '../../../../lib/package-fields.ts';
import { verifyPackage } from '../../../../lib/package-signature.ts';
import type { PackageFacts, PackageTerms } from '../../protocol/installer.ts';
import { type Machine, Refusal } from './machine.ts';

const PRODUCT = '/usr/lib/skein';
const MIB = 1024 * 1024;
/** Left for the node's log and for pods. */
const FREE_BYTES_MIN = 256 * MIB;
const APT_CHARACTERS_MAX = 500;
/** Without sources, apt can satisfy a dependency only with what is installed. */
const APT_OFFLINE = [
  'Dir::Etc::SourceList=/dev/null',
  'Dir::Etc::SourceParts=/dev/null',
  'Dir::Cache::pkgcache=',
  'Dir::Cache::srcpkgcache=',
].map((option) => `--option=${option}`);

/** True if this process is the Debian package's program. */
export const isPackaged = ({ node }: Machine): boolean => resolve(node.directory) === PRODUCT;

/** Checks that the node is the Debian package's program, run by its service. */
export async function checkPackaged(machine: Machine): Promise<void> {
  const { node } = machine;
  if (!isPackaged(machine)) {
    const text = `the node runs from ${node.directory}, not from the Debian package; upgrade it the way it was installed`;
    throw new Refusal('NotPackaged', text);
  }
  await checkService(machine);
}

/** Checks the signature, only then the package's fields, and last the machine. */
export async function preflight(
  machine: Machine,
  path: string,
  terms: Pick<PackageTerms, 'keys' | 'level'>,
): Promise<PackageFacts> {
  await verifyPackage(path, terms.keys).catch(refuse('UntrustedSignature'));
  const fields = await readPackageFields(path).catch(refuse('WrongPackage'));
  const { version, architecture, levels } = fields;
  if (architecture !== machine.architecture) {
    const text = `the package is for ${architecture}; add one for ${machine.architecture}`;
    throw new Refusal('WrongArchitecture', text);
  }
  if (terms.level < levels.min || terms.level > levels.max) {
    const remedy =
      terms.level < levels.min ? 'upgrade to an earlier one first' : 'take a later one';
    const text = `the cluster is at feature level ${terms.level}, and version ${version} understands ${levels.min} to ${levels.max}; ${remedy}`;
    throw new Refusal('FeatureLevelUnsupported', text);
  }
  await checkDpkgFree(machine);
  const oldBytes = await checkInstalled(machine);
  await checkDependencies(machine, fields);
  await checkSpace([
    // The guard's copy of the new package; the old files, and twice their archive.
    { path: `${machine.root}/var/lib`, bytes: (await stat(path)).size + 2 * oldBytes },
    { path: machine.root + PRODUCT, bytes: fields.installedBytes },
  ]);
  return { version, architecture, levels };
}

/** Checks that each directory has room. Needs on the same file system add up. */
export async function checkSpace(needs: readonly { path: string; bytes: number }[]): Promise<void> {
  const byDevice = new Map<number, number>();
  for (const { path, bytes } of needs) {
    const [{ dev }, { bavail, bsize }] = await Promise.all([stat(path), statfs(path)]);
    const neededBytes = (byDevice.get(dev) ?? FREE_BYTES_MIN) + bytes;
    byDevice.set(dev, neededBytes);
    if (bavail * bsize >= neededBytes) continue;
    const text = `the disk of ${path} has ${Math.floor((bavail * bsize) / MIB)} MiB free, and the upgrade needs ${Math.ceil(neededBytes / MIB)} MiB; free some space`;
    throw new Refusal('DiskSpaceLow', text);
  }
}

const refuse =
  (reason: Refusal['reason'], before = '') =>
  (error: unknown): never => {
    throw new Refusal(reason, before + messageOf(error));
  };

async function checkService({ root, run, node }: Machine): Promise<void> {
  const mainPid =
    (await exists(`${root}/run/systemd/system`)) &&
    (await run('systemctl', 'show', '--value', '--property=MainPID', 'skein.service'));
  if (Number(mainPid) === node.pid) return;
  const text = `the node does not run as systemd's skein.service; stop it and run "skein up --service"`;
  throw new Refusal('NotAService', text);
}

async function checkDpkgFree({ run }: Machine): Promise<void> {
  // With no input this only takes dpkg's locks, and writes its database as it is.
  await run('dpkg', '--set-selections').catch(
    refuse('DpkgUnavailable', 'dpkg is in use or cannot write, and is tried again: '),
  );
}

/** Returns the size of the installed package in bytes. */
async function checkInstalled({ run, node, service = 'skein' }: Machine): Promise<number> {
  const format = ['Status', 'Version', 'Installed-Size'].map((name) => `\${${name}}`).join('\t');
  const shown = await run('dpkg-query', '--show', `--showformat=${format}`, 'skein');
  const [status = '', version, sizeKib] = shown.split('\t');
  const unclean = (text: string) => new Refusal('PackageStateUnclean', text);
  if (status.startsWith('hold ')) throw unclean('the package is held; run "apt-mark unhold skein"');
  if (!/ ok (installed|triggers-\w+)$/.test(status)) {
    throw unclean(`dpkg has the package as "${status}"; run "dpkg --configure -a" or reinstall it`);
  }
  if (version !== node.version) {
    throw unclean(
      `${version} is installed, but ${node.version} runs; run "systemctl restart ${service}"`,
    );
  }
  return Number(sizeKib) * 1024;
}

async function checkDependencies({ run }: Machine, fields: PackageFields): Promise<void> {
  const { depends, conflicts } = fields;
  const wanted = [depends, conflicts && `Conflicts: ${conflicts}`].filter(Boolean);
  if (wanted.length === 0) return;
  const apt = ['apt-get', '--simulate', '--no-remove', ...APT_OFFLINE, 'satisfy', '--', ...wanted];
  // apt gives its reasons on standard output, which a failure would discard.
  const said = await run('sh', '-c', 'said=$("$@" 2>&1) || echo "E: $said"', 'sh', ...apt);
  if (said === '') return;
  const why = /The following packages (have unmet|will be REMOVED).*/s.exec(said)?.[0] ?? said;
  const brief = why.replace('satisfy:command-line', 'skein').trim().slice(0, APT_CHARACTERS_MAX);
  const text = `version ${fields.version} does not fit the installed packages: ${brief}; mend that with apt on the node`;
  throw new Refusal('DependenciesMissing', text);
}
