/** Whether replicated volumes can use the kernel's NBD client on this machine. */

import { existsSync } from 'node:fs';
import { readlink } from 'node:fs/promises';
import { release } from 'node:os';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { searchPath } from '../../../src/lib/linux/find-program.ts';

/** The kernel gives the machine's own PID namespace this fixed number. */
const MACHINE_PIDS = 'pid:[4026531836]';
const MODULE = '/sys/module/nbd';

/**
 * Resolves with the reason why they cannot, or with undefined. `load` loads the module, and `look`
 * changes nothing. Both obey a blacklist of modprobe. Needs root.
 */
export async function whyNoNbd(action: 'load' | 'look'): Promise<string | undefined> {
  // An NBD device belongs to the machine. If a container or a lab's host is killed as a whole, no
  // process is left to disconnect the device, and its requests wait forever.
  if (!(await hasMachineNamespaces())) return 'the node runs in a container or a network namespace';
  if (!namesOwners(release())) return 'the kernel is older than Linux 5.14';
  if (existsSync(MODULE)) return undefined;
  const args = ['--use-blacklist', ...(action === 'look' ? ['--dry-run', '--verbose'] : []), 'nbd'];
  const output = await runCommand('modprobe', args, { env: { PATH: searchPath() } }).catch(
    () => '',
  );
  const isAvailable = action === 'look' ? /^insmod .*nbd/m.test(output) : existsSync(MODULE);
  return isAvailable ? undefined : 'the kernel module nbd is missing or blacklisted';
}

/** True if a kernel of this release, such as `5.15.0-91-generic`, names the owners of NBD devices. */
export function namesOwners(kernelRelease: string): boolean {
  const [major = 0, minor = 0] = kernelRelease.split('.').map((part) => Number.parseInt(part, 10));
  return major > 5 || (major === 5 && minor >= 14);
}

async function hasMachineNamespaces(): Promise<boolean> {
  const links = ['self/ns/pid', 'self/ns/net', '1/ns/net'].map((path) => readlink(`/proc/${path}`));
  const [pids, ownNetwork, initNetwork] = await Promise.all(links).catch(() => []);
  return pids === MACHINE_PIDS && ownNetwork === initNetwork;
}
