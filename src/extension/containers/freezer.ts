/**
 * Freezes a container as a change of a lease, so that the container thaws even if Skein or the
 * runtime has died. PodChaos and backups use it.
 */

import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Change, Command } from '../../faults/types.ts';
import { type ContainerProcess, cgroupsOf, cgroupWith } from './container-cgroups.ts';

/** Freezes all processes of a container. */
export async function freezing(name: string, container: ContainerProcess): Promise<Change> {
  const { file, frozen, thawed } = await freezerOf(container);
  return { name, apply: write(frozen, file), undo: write(thawed, file), process: container.pid };
}

/** False if something else has thawed the container, such as the end of another experiment. */
export async function isFrozen(container: ContainerProcess): Promise<boolean> {
  const { file, thawed } = await freezerOf(container);
  return (await readFile(file, 'utf8')).trim() !== thawed;
}

/**
 * True once a freeze has reached every process. A process in the middle of a write finishes it
 * first.
 */
export async function hasStopped(container: ContainerProcess): Promise<boolean> {
  const { file, frozen } = await freezerOf(container);
  const state = frozen === 'FROZEN' ? file : join(dirname(file), 'cgroup.events');
  return /^(FROZEN|frozen 1)$/m.test(await readFile(state, 'utf8'));
}

async function freezerOf(container: ContainerProcess) {
  const { controllers, top } = cgroupWith(await cgroupsOf(container), 'freezer');
  return controllers.length > 0
    ? { file: join(top, 'freezer.state'), frozen: 'FROZEN', thawed: 'THAWED' }
    : { file: join(top, 'cgroup.freeze'), frozen: '1', thawed: '0' };
}

function write(value: string, file: string): Command {
  return ['busybox', 'sh', '-c', 'echo "$1" > "$2"', 'write', value, file];
}
