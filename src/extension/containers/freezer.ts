/**
 * The changes that make a pod fail and let it come back without Skein or the runtime: its containers
 * are frozen, and its network namespace refuses connections as if nothing listened.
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

/**
 * Returns a change that rejects incoming traffic in the network namespace of `pid`. Without it, the
 * kernel would still accept connections for the frozen processes.
 */
export function refusing(name: string, leaseId: string, pid: number): Change {
  const table = `inet skein_failure_${leaseId}`;
  const nft = (script: string): Command => ['nsenter', `--net=/proc/${pid}/ns/net`, 'nft', script];
  const drop = `add table ${table}; delete table ${table}`;
  const rules = 'meta l4proto tcp reject with tcp reset; meta l4proto { udp, sctp } reject';
  const chain = `chain input { type filter hook input priority -10; iif lo accept; ${rules}; }`;
  const apply = nft(`${drop}; table ${table} { ${chain}; }`);
  return { name, apply, undo: nft(drop), process: pid };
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
