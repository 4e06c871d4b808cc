/** The checks before a package is installed. Each rejects with a Refusal, and none needs a network. */

import { stat, statfs } from 'node:fs/promises';
import { resolve } from 'node:path';
import { exists } from '../../../../lib/missing-files.ts';
import { readPackageFields } from '../../packages/package-fields.ts';
import { verifyPackage } from '../../packages/package-signature.ts';
import type { PackageFacts, PackageTerms } from '../../protocol/installer.ts';
import { type Machine, Refusal, refuse } from './machine.ts';
import { managerOf } from './package-managers.ts';

const PRODUCT = '/usr/lib/skein';
const MIB = 1024 * 1024;
/** The disk space that must remain free for the node's log and for pods. */
const FREE_BYTES_MIN = 256 * MIB;

/** True if this process runs from the installed Debian package or rpm. */
export const isPackaged = ({ node }: Machine): boolean => resolve(node.directory) === PRODUCT;

/** Checks that the node runs from the installed package, as the systemd service. */
export async function checkPackaged(machine: Machine): Promise<void> {
  const { node } = machine;
  if (!isPackaged(machine)) {
    const text = `the node runs from ${node.directory}, not from the Debian package or the rpm; upgrade it the way it was installed`;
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
      terms.level < levels.min ? 'upgrade to an earlier version first' : 'choose a later version';
    const text = `the cluster is at feature level ${terms.level}, and version ${version} understands ${levels.min} to ${levels.max}; ${remedy}`;
    throw new Refusal('FeatureLevelUnsupported', text);
  }
  const manager = managerOf(machine);
  await manager.checkFree(machine);
  const installed = await manager.readInstalled(machine);
  if (installed.version !== machine.node.version) {
    const text = `${installed.version} is installed, but ${machine.node.version} runs; run "systemctl restart ${machine.service ?? 'skein'}"`;
    throw new Refusal('PackageStateUnclean', text);
  }
  await manager.checkDependencies(machine, { ...fields, path });
  await checkSpace([
    // Room for the guard's copy of the new package, the old files, and twice their archive.
    { path: `${machine.root}/var/lib`, bytes: (await stat(path)).size + 2 * installed.bytes },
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

async function checkService({ root, run, node }: Machine): Promise<void> {
  const mainPid =
    (await exists(`${root}/run/systemd/system`)) &&
    (await run('systemctl', 'show', '--value', '--property=MainPID', 'skein.service'));
  if (Number(mainPid) === node.pid) return;
  const text = `the node does not run as systemd's skein.service; stop it and run "skein up --service"`;
  throw new Refusal('NotAService', text);
}
