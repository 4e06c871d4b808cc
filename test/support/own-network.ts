/** Runs a test file in a network namespace of its own. */

import { spawnSync } from 'node:child_process';

/**
 * Call it before anything else: it runs the file again in a new namespace, and exits with that
 * run's code. Daemons and servers can then share a loopback that is not the machine's.
 */
export function enterOwnNetwork(file: string): void {
  if (process.argv[2] === 'unshared') return;
  const args = ['--net', process.execPath, file, 'unshared'];
  process.exit(spawnSync('unshare', args, { stdio: 'inherit' }).status ?? 1);
}
