/**
 * Programs of other projects that `install_stock_programs` (scripts/lib/test-programs.sh) provides.
 * Only files named `*.stock.test.ts` or `*.stock.slow.test.ts` may use them: `scripts/test` leaves those to `--all`.
 */

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { withProxies } from '../../scripts/lib/download-proxies.ts';

const INSTALLED = join(import.meta.dirname, '../../node_modules/.cache/stock-programs/bin');
const UNPACK = join(import.meta.dirname, '../../scripts/lib/unpack-debian.sh');
const INSTALL_CONDA = join(import.meta.dirname, '../../scripts/lib/install-conda.sh');

/** The path of the installed program, or else of one on the PATH. Throws with the remedy. */
export function stockProgram(name: string): string {
  const directories = [INSTALLED, ...(process.env['PATH'] ?? '').split(':')];
  const path = directories.map((directory) => join(directory, name)).find(existsSync);
  if (path !== undefined) return path;
  throw new Error(
    `${name} is missing: install micromamba and run scripts/test --all, which gets it from conda-forge, or put it on the PATH`,
  );
}

/** Unpacks packages of a Debian release at the first call. Resolves with the folder of `root` and `bin`. */
export async function debianPackages(
  what: 'etcd' | 'newest-kubectl' | 'oldest-kubectl' | 'patroni' | 'syslog-ng',
): Promise<string> {
  const folder = `/var/cache/skein-test/${what}`;
  await promisify(execFile)(UNPACK, [folder, what], { env: withProxies(process.env) });
  return folder;
}

/** Installs a program from conda-forge at the first call. Resolves with the folder of `bin`. */
export async function condaPackages(
  what: 'argo-cd' | 'coredns' | 'kube-proxy' | 'opentofu' | 'python' | 'traefik' | 'vault',
): Promise<string> {
  const folder = `/var/cache/skein-test/${what}`;
  await promisify(execFile)(INSTALL_CONDA, [folder, what], { env: withProxies(process.env) });
  return folder;
}
