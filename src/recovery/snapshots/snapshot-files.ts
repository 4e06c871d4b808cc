/** The names of snapshots, and when the next one is due. */

import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { isoSeconds } from '../../lib/iso-seconds.ts';
import { ifMissing } from '../../lib/missing-files.ts';

export type SnapshotFile = {
  readonly path: string;
  /** Several nodes may share a folder. */
  readonly node: string;
  /** Counts the snapshots of that node. */
  readonly number: number;
  /** When the snapshot was taken, by the wall clock at that time. */
  readonly takenMs: number;
};

export type SnapshotAge = {
  /** By the wall clock; Infinity without a snapshot. */
  readonly wallMs: number;
  /** Monotonic time since this process took the snapshot, or else since the process started. */
  readonly atLeastMs: number;
};

/** The file name of a snapshot. Its time has no colons, which FAT and scp do not accept. */
const NAME = /^(.+)-(\d{6,15})-(\d{4}-\d\d-\d\dT\d\d)(\d\d)(\d\d)Z\.backup$/;
const UNVERIFIED_NAME = /^\.(.+)_unverified/;
/** A smaller difference between the two clocks is no jump. */
const DRIFT_MS_MAX = 60_000;

/** Returns a name such as `node1-000042-2026-11-20T202051Z.backup`. */
export function snapshotName({ node, number, takenMs }: Omit<SnapshotFile, 'path'>): string {
  const time = isoSeconds(takenMs).replaceAll(':', '');
  return `${node}-${String(number).padStart(6, '0')}-${time}.backup`;
}

/** The snapshots of `onlyNode`, or of all nodes, the oldest first. A missing folder has none. */
export async function listSnapshots(directory: string, onlyNode?: string): Promise<SnapshotFile[]> {
  const names = await readdir(directory).catch(ifMissing([]));
  const files = names.flatMap((name) => {
    const [, node = '', number, hour, minute, second] = NAME.exec(name) ?? [];
    const takenMs = Date.parse(`${hour}:${minute}:${second}Z`);
    if (Number.isNaN(takenMs) || node !== (onlyNode ?? node)) return [];
    return { path: join(directory, name), node, number: Number(number), takenMs };
  });
  return files.sort((a, b) => a.number - b.number);
}

/** The name of a snapshot until it is verified. While it is written, a suffix follows. */
export const unverifiedName = (node: string): string => `.${node}_unverified`;

/** The paths of the unverified snapshots of `onlyNode`, or of all nodes. */
export async function listUnverified(directory: string, onlyNode?: string): Promise<string[]> {
  const names = await readdir(directory).catch(ifMissing([]));
  return names.flatMap((name) => {
    const node = UNVERIFIED_NAME.exec(name)?.[1];
    return node !== undefined && node === (onlyNode ?? node) ? join(directory, name) : [];
  });
}

/** The time until the next snapshot, given the age of the newest; 0 if it is due. Pure. */
export function dueInMs({ wallMs, atLeastMs }: SnapshotAge, intervalMs: number): number {
  // The clock has gone back, so the true age is unknown.
  if (wallMs < atLeastMs - DRIFT_MS_MAX) return 0;
  return Math.max(0, intervalMs - Math.max(wallMs, atLeastMs));
}
