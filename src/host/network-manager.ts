/**
 * Tells NetworkManager to leave the node's links alone. Otherwise it may ask for DHCP on a pod's
 * link, and takes the link down when nobody answers.
 */

import { mkdir, rm, rmdir, writeFile } from 'node:fs/promises';
import { dirname, matchesGlob } from 'node:path';
import { runCommand } from '../lib/linux/command.ts';
import { maybeFindProgram } from '../lib/linux/find-program.ts';

/** The drop-in is in /run, so it disappears at a reboot, as the links do. */
export const NETWORK_MANAGER_DROP_IN = '/run/NetworkManager/conf.d/90-skein.conf';

/**
 * The node's links: tunnels, the host ends of pods' veth pairs (Docker's names are one character
 * shorter and do not match), and the devices of chaos experiments.
 */
const LINKS = ['skein*', 'veth????????', 'chaos??????????'];

/**
 * Uses a device section rather than `unmanaged-devices`. Any file in /etc that sets
 * `unmanaged-devices` would override our value, and reloading it would take down the links of
 * running pods. A device section applies only to links that appear later.
 */
const TEXT = `# Skein configures these links itself.
[device-skein]
match-device=${LINKS.map((pattern) => `interface-name:${pattern}`).join(',')}
managed=0
`;

const DEADLINE_MS = 10_000;

/** True if NetworkManager is installed. It need not be running, as it may start after the node. */
export const hasNetworkManager = (): boolean => maybeFindProgram('NetworkManager') !== undefined;

/** Writes the drop-in, and makes a running NetworkManager read it. Rejects if it cannot be written. */
export async function excludeLinks(): Promise<void> {
  await mkdir(dirname(NETWORK_MANAGER_DROP_IN), { recursive: true });
  await writeFile(NETWORK_MANAGER_DROP_IN, TEXT);
  await reload();
}

/** Undoes `excludeLinks`. Idempotent. */
export async function removeExclusion(): Promise<void> {
  await rm(NETWORK_MANAGER_DROP_IN, { force: true });
  await rmdir(dirname(NETWORK_MANAGER_DROP_IN)).catch(() => {}); // Only if it is empty.
  await reload();
}

/** Returns the node's links that NetworkManager configures; none if it is not running. */
export async function managedLinks(): Promise<string[]> {
  if ((await nmcli('--fields', 'RUNNING', 'general').catch(() => '')).trim() !== 'running')
    return [];
  const rows = (await nmcli('--fields', 'DEVICE,STATE', 'device')).split('\n');
  return rows.flatMap((row) => {
    const [link = '', state = ''] = row.split(':');
    const isOurs = LINKS.some((pattern) => matchesGlob(link, pattern));
    return isOurs && !/unmanaged|externally/.test(state) ? link : [];
  });
}

/**
 * Makes NetworkManager reread its configuration. The command fails if NetworkManager is not
 * running. That is harmless, since it reads the file when it starts.
 */
async function reload(): Promise<void> {
  await nmcli('general', 'reload', 'conf').catch(() => {});
}

function nmcli(...args: readonly string[]): Promise<string> {
  const options = { deadlineMs: DEADLINE_MS, env: { LC_ALL: 'C' } };
  return runCommand('nmcli', ['--terse', ...args], options);
}
