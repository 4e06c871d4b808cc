/** Checks the package files of an upgrade, and hands them to this machine's node. */

import { createReadStream } from 'node:fs';
import { localNode } from '../../../cli/node-access.ts';
import { controlSocketPath, uploadControl } from '../../../control/client.ts';
import { messageOf, SkeinError } from '../../../lib/errors.ts';
import type { UpgradePackage } from '../kinds/upgrade.ts';
import { type PackageFields, readPackageFields } from '../packages/package-fields.ts';
import { verifyPackage } from '../packages/package-signature.ts';
import { keysAt } from './objects.ts';

type PackageFile = PackageFields & { readonly path: string };

/** The name prefix of an Upgrade to this version. */
export const namePrefixOf = (version: string): string =>
  `to-${version.replace(/[^a-z0-9]+/g, '-')}-`;

/**
 * Rejects with config-invalid unless all files are signed by a key that the cluster trusts, have
 * the same version, and are for different architectures.
 */
export async function checkPackages(
  paths: readonly string[],
  dataDir: string,
): Promise<{ readonly version: string; readonly files: readonly PackageFile[] }> {
  const keys = (await keysAt(localNode(dataDir)).list()).map(({ spec }) => spec.publicKey);
  if (keys.length === 0)
    throw invalid('the cluster trusts no signing key; add one with "skein upgrade keys add"');
  const files = await Promise.all(paths.map((path) => inspect(path, keys)));
  const [version = '', other] = new Set(files.map((file) => file.version));
  if (other !== undefined)
    throw invalid(`the packages are of ${version} and ${other}; give one version`);
  if (new Set(files.map((file) => file.architecture)).size < files.length) {
    throw invalid('two packages are for the same architecture; give one for each');
  }
  return { version, files };
}

/** Resolves when the node has stored the files. */
export async function uploadPackages(
  files: readonly PackageFile[],
  dataDir: string,
): Promise<UpgradePackage[]> {
  const packages: UpgradePackage[] = [];
  for (const { path, architecture } of files) {
    const socket = controlSocketPath(dataDir);
    const { digest } = await uploadControl<{ digest: string }>(
      socket,
      '/packages',
      createReadStream(path),
    );
    // The API refuses any other architecture.
    packages.push({ architecture: architecture as UpgradePackage['architecture'], digest });
  }
  return packages;
}

/** Each node verifies the package again. This only refuses a wrong file early. */
async function inspect(path: string, keys: readonly string[]): Promise<PackageFile> {
  try {
    await verifyPackage(path, keys);
    return { path, ...(await readPackageFields(path)) };
  } catch (cause) {
    throw new SkeinError('config-invalid', `${path}: ${messageOf(cause)}`, { cause });
  }
}

const invalid = (text: string): SkeinError => new SkeinError('config-invalid', text);
