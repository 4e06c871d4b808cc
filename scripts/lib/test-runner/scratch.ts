/**
 * The temporary directory of a test run. Removing it also removes whatever a failed or killed test
 * has left there.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmod, mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * The script of the process that removes the directory when its standard input closes. It does not
 * delete through a mount that a test has left.
 */
const JANITOR = `
  const { unmountAndRemoveTree } = await import(process.argv[1]);
  await process.stdin.toArray();
  await unmountAndRemoveTree(process.argv[2]);`;
const REMOVE_TREE = import.meta.resolve('../../../src/lib/linux/remove-tree.ts');

/**
 * Calls `work` with a new directory, and removes the directory afterwards. A process in a session of
 * its own does the removal, so it also happens if the run is interrupted or killed.
 */
export async function withScratch<T>(work: (directory: string) => Promise<T>): Promise<T> {
  // The name is short because tests put sockets below it, whose paths have at most 107 bytes.
  const directory = await mkdtemp(join(tmpdir(), 'skein-'));
  // The mode of /tmp, since some tests run programs as other users.
  await chmod(directory, 0o1777);
  const janitor = spawn(process.execPath, ['-e', JANITOR, REMOVE_TREE, directory], {
    detached: true,
    stdio: ['pipe', 'ignore', 'inherit'],
  });
  const removed = once(janitor, 'exit');
  try {
    return await work(directory);
  } finally {
    janitor.stdin.end();
    await removed;
  }
}
