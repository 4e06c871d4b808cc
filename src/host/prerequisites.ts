/**
 * Checks the machine's prerequisites before a node starts; reports all problems at once, each with
 * its remedy.
 */

import { SkeinError } from '../lib/errors.ts';
import { installCommand } from '../lib/linux/packages.ts';
import { exists } from '../lib/missing-files.ts';
import { runtimeOf } from '../settings/runtime-settings.ts';
import type { NodeConfig } from '../settings/settings.ts';

export type Prerequisite = {
  readonly what: string;
  readonly remedy: string;
  /** The package, if installing one is the remedy. */
  readonly debian?: string;
};

const PROGRAM_DIRS = ['/usr/sbin', '/usr/bin', '/sbin', '/bin', '/usr/local/bin'];
/** A node does not start without these programs and the CNI_PLUGINS. */
export const PROGRAMS = [
  { name: 'ip', package: 'iproute2' },
  { name: 'bridge', package: 'iproute2' },
  { name: 'nft', package: 'nftables' },
  { name: 'busybox', package: 'busybox-static' },
];
/** The plugins that the built-in pod network uses. */
export const CNI_PLUGINS = ['ptp', 'host-local'];

async function findIn(directories: readonly string[], name: string): Promise<boolean> {
  for (const directory of directories) if (await exists(`${directory}/${name}`)) return true;
  return false;
}

/** Returns the missing prerequisites; empty when the node can start. */
export async function missingPrerequisites(config: NodeConfig): Promise<Prerequisite[]> {
  const missing: Prerequisite[] = [];
  const lack = (what: string, debian: string) =>
    missing.push({ what, remedy: installCommand([debian]), debian });
  if (process.getuid?.() !== 0) {
    const what = 'root: pods need namespaces, mounts and firewall rules';
    missing.push({ what, remedy: 'run skein with sudo' });
  }
  const searched = [...new Set([...(process.env['PATH'] ?? '').split(':'), ...PROGRAM_DIRS])];
  for (const { name, package: debian } of PROGRAMS) {
    if (!(await findIn(searched, name))) lack(`the program "${name}"`, debian);
  }
  for (const plugin of CNI_PLUGINS) {
    if (await findIn(config.cniBinDirs, plugin)) continue;
    const what = `the CNI plugin "${plugin}" (in ${config.cniBinDirs.join(' or ')})`;
    lack(what, 'containernetworking-plugins');
  }
  const { name, socketPath } = runtimeOf(config);
  if (await exists(socketPath)) return missing;
  if (name === 'containerd') {
    if (await findIn(searched, 'containerd')) {
      missing.push({
        what: `containerd: nothing listens at ${socketPath}`,
        remedy: 'start it with: systemctl start containerd',
      });
    } else lack(`containerd (no socket at ${socketPath})`, 'containerd');
    return missing;
  }
  if (process.env['DOCKER_HOST']) {
    missing.push({
      what: 'a local Docker that runs as root (DOCKER_HOST is ignored)',
      remedy: 'remote and rootless daemons cannot run pods; --docker-socket names a local socket',
    });
  }
  if (await findIn(searched, 'dockerd')) {
    missing.push({
      what: `Docker: nothing listens at ${config.dockerSocket}`,
      remedy: 'start it with: systemctl start docker (or service docker start)',
    });
  } else lack(`Docker (no socket at ${config.dockerSocket})`, 'docker.io');
  return missing;
}

/** Throws prerequisite-missing with the whole list, if any is missing. */
export async function checkPrerequisites(config: NodeConfig): Promise<void> {
  const missing = await missingPrerequisites(config);
  if (missing.length === 0) return;
  const lines = missing.map(({ what, remedy, debian }) => (debian ? what : `${what}; ${remedy}`));
  const packages = new Set(missing.flatMap(({ debian }) => debian ?? []));
  if (packages.size > 0) lines.push(`install with: ${installCommand([...packages])}`);
  throw new SkeinError(
    'prerequisite-missing',
    `this machine lacks what a node needs:\n  - ${lines.join('\n  - ')}`,
  );
}
