/**
 * Runs a test file in namespaces of its own. Call one of these functions before anything else: it
 * runs the file again in the new namespaces, and exits with the code of that run.
 */

import { spawnSync } from 'node:child_process';

const MARK = 'unshared';

/** `flags` are those of unshare(1), and may end in a command that runs its arguments. */
export function enterUnshared(file: string, flags: readonly string[]): void {
  if (process.argv[2] === MARK) return;
  const args = [...flags, process.execPath, file, MARK, ...process.argv.slice(2)];
  process.exit(spawnSync('unshare', args, { stdio: 'inherit' }).status ?? 1);
}

/** Daemons and servers can then share a loopback that is not the machine's. */
export function enterOwnNetwork(file: string): void {
  enterUnshared(file, ['--net']);
}

/** Gives the file its own process ids too, so that no daemon outlives it. The loopback is up. */
export function enterNamespaces(file: string): void {
  const namespaces = ['--net', '--pid', '--fork', '--mount-proc', '--kill-child'];
  // The shell stays as process 1, and reaps the daemons' processes.
  enterUnshared(file, [...namespaces, 'sh', '-c', 'ip link set lo up && "$@"; exit', 'sh']);
}
