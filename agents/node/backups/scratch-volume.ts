/** Temporary directories on the disk of the volumes, for copies of one instant and trial restores. */

import { randomUUID } from 'node:crypto';
import { mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { ifMissing } from '../../../src/lib/missing-files.ts';
import type { Contents } from '../../../src/lib/restic/restic.ts';
import type { BackupPorts } from './ports.ts';

export type Disk = Pick<BackupPorts, 'volumesDir' | 'freeBytes'>;

/** The rest is left to the pods, which go on writing. */
const FREE_SHARE = 0.8;
const ENTRY_BYTES = 4096;
const REMOVAL_DEADLINE_MS = 3_600_000;

const parentOn = ({ volumesDir }: Disk): string => join(volumesDir, '.backups');

/** True if so much more can be written without an eviction. */
export async function hasRoomFor(
  disk: Disk,
  { bytes = 0, entries = 0 }: Contents,
): Promise<boolean> {
  return bytes + entries * ENTRY_BYTES <= (await disk.freeBytes()) * FREE_SHARE;
}

/** Returns an empty directory that only root can reach, whatever mode it gets. */
export async function createScratchVolume(disk: Disk): Promise<string> {
  const path = join(parentOn(disk), randomUUID());
  await mkdir(path, { recursive: true, mode: 0o700 });
  return path;
}

/** Those that exist. At the agent's start they are what a crash has left. */
export async function listScratchVolumes(disk: Disk): Promise<string[]> {
  const names = await readdir(parentOn(disk)).catch(ifMissing([]));
  return names.map((name) => join(parentOn(disk), name));
}

/** Unlike `fs.rm`, the program copes with any depth and any number of files. */
export async function removeScratchVolume(path: string): Promise<void> {
  await runCommand('rm', ['-rf', '--one-file-system', path], { deadlineMs: REMOVAL_DEADLINE_MS });
}
