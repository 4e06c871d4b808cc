/** Finds the programs that benchmarks compare with, and installs those that the machine lacks. */

import { messageOf } from '../../../src/lib/errors.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { condaPackages, debianPackages } from '../../../test/support/stock-program.ts';

/**
 * Returns the path of the program on the search path. Otherwise installs it into a cache, which
 * starts no service: etcd from Debian testing, and the others from conda-forge.
 */
export async function findPeer(
  name: 'coredns' | 'etcd' | 'kube-proxy' | 'traefik',
): Promise<string> {
  const installed = await runCommand('sh', ['-c', `command -v ${name}`]).catch(() => '');
  if (installed.trim() !== '') return installed.trim();
  try {
    return `${await (name === 'etcd' ? debianPackages(name) : condaPackages(name))}/bin/${name}`;
  } catch (error) {
    throw new Error(`${name} cannot be installed, so put it on the PATH: ${messageOf(error)}`);
  }
}
