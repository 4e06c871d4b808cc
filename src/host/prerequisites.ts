/**
 * Checks the machine's prerequisites before a node starts; reports all problems at once, each with
 * its remedy.
 */

import { pingRuntime } from '../../agents/node/pods/runtime/trial.ts';
import { hasCode, SkeinError } from '../lib/errors.ts';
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

const PING_DEADLINE_MS = 5000;
const PROGRAM_DIRS = ['/usr/sbin', '/usr/bin', '/sbin', '/bin', '/usr/local/bin', '/snap/bin'];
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

/** True if the program is on the PATH, or where packages put it. */
export function hasProgram(name: string): Promise<boolean> {
  return findIn([...(process.env['PATH'] ?? '').split(':'), ...PROGRAM_DIRS], name);
}

/** Returns the missing prerequisites; empty when the node can start. */
export async function missingPrerequisites(config: NodeConfig): Promise<Prerequisite[]> {
  const missing: Prerequisite[] = [];
  const lack = (what: string, debian: string) => missing.push(packaged(what, debian));
  if (process.getuid?.() !== 0) {
    const what = 'root: pods need namespaces, mounts and firewall rules';
    missing.push({ what, remedy: 'run skein with sudo' });
  }
  for (const { name, package: debian } of PROGRAMS) {
    if (!(await hasProgram(name))) lack(`the program "${name}"`, debian);
  }
  for (const plugin of CNI_PLUGINS) {
    if (await findIn(config.cniBinDirs, plugin)) continue;
    const what = `the CNI plugin "${plugin}" (in ${config.cniBinDirs.join(' or ')})`;
    lack(what, 'containernetworking-plugins');
  }
  const runtime = runtimeOf(config);
  const ofRuntime = runtime.name === 'docker' ? missingForDocker : missingForContainerd;
  return [...missing, ...(await ofRuntime(runtime.socketPath))];
}

async function missingForDocker(socketPath: string): Promise<Prerequisite[]> {
  if (await exists(socketPath)) return [];
  const remote = {
    what: 'a local Docker that runs as root (DOCKER_HOST is ignored)',
    remedy: 'remote and rootless daemons cannot run pods; --docker-socket names a local socket',
  };
  const stopped = {
    what: `Docker: nothing listens at ${socketPath}`,
    remedy: 'start it with: systemctl start docker (or service docker start)',
  };
  return [
    ...(process.env['DOCKER_HOST'] ? [remote] : []),
    (await hasProgram('dockerd'))
      ? stopped
      : packaged(`Docker (no socket at ${socketPath})`, 'docker.io'),
  ];
}

async function missingForContainerd(socketPath: string): Promise<Prerequisite[]> {
  if (await exists(socketPath)) return [];
  if (!(await hasProgram('containerd'))) {
    return [packaged(`containerd (no socket at ${socketPath})`, 'containerd')];
  }
  const what = `containerd: nothing listens at ${socketPath}`;
  return [{ what, remedy: 'start it with: systemctl start containerd' }];
}

const packaged = (what: string, debian: string): Prerequisite => ({
  what,
  remedy: installCommand([debian]),
  debian,
});

/** Throws prerequisite-missing with the whole list if any is missing, and for an unsupported runtime. */
export async function checkPrerequisites(config: NodeConfig): Promise<void> {
  const missing = await missingPrerequisites(config);
  if (missing.length === 0) return requireSupportedRuntime(config);
  const lines = missing.map(({ what, remedy, debian }) => (debian ? what : `${what}; ${remedy}`));
  const packages = new Set(missing.flatMap(({ debian }) => debian ?? []));
  if (packages.size > 0) lines.push(`install with: ${installCommand([...packages])}`);
  throw new SkeinError(
    'prerequisite-missing',
    `this machine lacks what a node needs:\n  - ${lines.join('\n  - ')}`,
  );
}

/** A containerd that does not answer is no obstacle: the node waits for it, as it does for Docker. */
async function requireSupportedRuntime(config: NodeConfig): Promise<void> {
  const runtime = runtimeOf(config);
  if (runtime.name === 'docker') return;
  await pingRuntime(runtime, AbortSignal.timeout(PING_DEADLINE_MS)).catch((error: unknown) => {
    if (hasCode(error, 'prerequisite-missing')) throw error;
  });
}
