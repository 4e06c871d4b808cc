/** Reads the eviction signals from a few small files and statfs; walks no directories. */

import { readFile, stat, statfs } from 'node:fs/promises';
import { threadsOf } from '../../../../src/lib/linux/threads.ts';
import type { ControlGroups } from '../ports.ts';
import type { Observation, Observations } from './pressure.ts';
import type { Signal } from './thresholds.ts';

export type ObservedSources = {
  /** The agent's directory, on nodefs. */
  readonly root: string;
  /** The runtime's root directory, on imagefs; '' while unknown. */
  readonly imageRoot: string;
  /** Most processes and threads at once. */
  readonly pidsMax: number;
  readonly groups: ControlGroups;
};

/** Reads all signals. An unreadable one is omitted, and meets no threshold. */
export async function observe(sources: ObservedSources): Promise<Observations> {
  const { root, imageRoot, pidsMax, groups } = sources;
  const [meminfo, loadavg, together, node, images] = await Promise.all([
    textOf('/proc/meminfo'),
    textOf('/proc/loadavg'),
    groups.memory().catch(() => undefined),
    diskOf(root),
    imageRoot === '' ? undefined : diskOf(imageRoot),
  ]);
  const found: [Signal, Observation | undefined][] = [
    ['memory.available', memoryOf(meminfo)],
    ['allocatableMemory.available', together],
    ['nodefs.available', node?.bytes],
    ['nodefs.inodesFree', node?.inodes],
    ['imagefs.available', images?.bytes],
    ['imagefs.inodesFree', images?.inodes],
    ['pid.available', processesOf(loadavg, pidsMax)],
  ];
  return new Map(
    found.flatMap(([signal, seen]) => (seen && seen.capacity > 0 ? [[signal, seen]] : [])),
  );
}

/** The signal `memory.available` alone, in bytes; undefined if it is unreadable. */
export async function availableMemory(): Promise<number | undefined> {
  const { available, capacity } = memoryOf(await textOf('/proc/meminfo'));
  return capacity > 0 ? available : undefined;
}

/** True if both directories are on one file system. */
export async function onSameFileSystem(one: string, other: string): Promise<boolean> {
  const devices = await Promise.all([one, other].map(async (path) => (await stat(path)).dev));
  return devices[0] === devices[1];
}

/** MemAvailable and MemTotal of /proc/meminfo. */
export function memoryOf(meminfo: string): Observation {
  const bytes = (name: string) =>
    Number(new RegExp(`^${name}: +(\\d+) kB$`, 'm').exec(meminfo)?.[1] ?? 0) * 1024;
  return { available: bytes('MemAvailable'), capacity: bytes('MemTotal') };
}

/** `loadavg` is the text of /proc/loadavg. */
export function processesOf(loadavg: string, capacity: number): Observation | undefined {
  const all = threadsOf(loadavg)?.all;
  return all === undefined ? undefined : { available: capacity - all, capacity };
}

type Disk = { readonly bytes: Observation; readonly inodes: Observation };

async function diskOf(path: string): Promise<Disk | undefined> {
  const disk = await statfs(path).catch(() => undefined);
  return (
    disk && {
      bytes: { available: disk.bavail * disk.bsize, capacity: disk.blocks * disk.bsize },
      // Some file systems report 0 inodes. `observe` omits a signal whose capacity is 0.
      inodes: { available: disk.ffree, capacity: disk.files },
    }
  );
}

function textOf(path: string): Promise<string> {
  return readFile(path, 'utf8').catch(() => '');
}
