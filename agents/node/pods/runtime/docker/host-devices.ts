/** The node's devices, for a privileged container that cannot use Docker's privileged mode. */

import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { ifMissing } from '../../../../../src/lib/missing-files.ts';

/** A container has its own of these, or they belong to the program that runs the node. */
const NOT_SHARED = new Set([
  'console',
  'fd',
  'mqueue',
  'pts',
  'shm',
  '.lxc',
  '.lxd-mounts',
  '.udev',
]);

/** The paths of the block and character devices below `directory`. Follows no symlink. */
export async function hostDevices(directory = '/dev'): Promise<string[]> {
  const paths: string[] = [];
  for (const entry of await readdir(directory, { withFileTypes: true }).catch(ifMissing([]))) {
    if (NOT_SHARED.has(entry.name)) continue;
    const path = join(directory, entry.name);
    if (entry.isDirectory()) paths.push(...(await hostDevices(path)));
    else if (entry.isBlockDevice() || entry.isCharacterDevice()) paths.push(path);
  }
  return paths;
}
