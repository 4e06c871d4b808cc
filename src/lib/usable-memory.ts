/** The memory that this process may use, and limits of memory that follow from it. */

import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { dirname, join } from 'node:path';

export type MemorySources = {
  /** Default: the machine's memory. */
  readonly machineBytes?: number;
  /** Default /proc/self. */
  readonly process?: string;
  /** Default /sys/fs/cgroup. */
  readonly groups?: string;
};

/** From this much memory on, caches and buffers have their full size. */
const AMPLE_MIB = 4096;

let usableMib: number | undefined;

/** Returns the result of `readUsableMemory` in MiB. It is read once in the life of the process. */
export function usableMemoryMib(): number {
  usableMib ??= Math.floor(readUsableMemory() / 1024 ** 2);
  return usableMib;
}

/** Returns the size `full` with 4 GiB of memory or more, and a part of it with less memory. */
export function scaledToMemory(full: number, memoryMib = usableMemoryMib()): number {
  return Math.ceil(full * Math.min(1, memoryMib / AMPLE_MIB));
}

/**
 * Returns the machine's memory, or the lowest limit of the process's cgroup and of the cgroups
 * above it. Node's `process.constrainedMemory` would miss the limit of a parent, such as a slice.
 * `memory.high` counts as a limit, because the kernel all but stops a process that stays above it.
 */
export function readUsableMemory(sources: MemorySources = {}): number {
  const { machineBytes = totalmem(), process = '/proc/self', groups = '/sys/fs/cgroup' } = sources;
  const membership = read(join(process, 'cgroup'));
  const ownV1 = /^\d+:memory:(.*)$/m.exec(membership)?.[1];
  const [root, files] =
    ownV1 === undefined
      ? [groups, ['memory.max', 'memory.high']]
      : [join(groups, 'memory'), ['memory.limit_in_bytes']];
  let least = machineBytes;
  for (let group = ownV1 ?? /^0::(.*)$/m.exec(membership)?.[1] ?? '/'; ; group = dirname(group)) {
    for (const file of files) {
      least = Math.min(least, Number.parseInt(read(join(root, group, file)), 10) || least);
    }
    if (group === dirname(group)) return least;
  }
}

/**
 * A file that cannot be read sets no limit: macOS has no cgroups, and a container sees only some.
 */
function read(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
