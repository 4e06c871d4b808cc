/**
 * The machine's record of its node outside the data directory: the node's identity, and its number
 * of starts. The directory alone cannot show that it was wiped (or its disk is not mounted), that
 * it belongs to another machine, or that it is an older copy of itself; a comparison with this
 * record can. The record is next to the directory, so that it is on another disk if the directory
 * is a mount point: `/var/lib/skein-machine` for `/var/lib/skein`.
 */

import { mkdir, readFile, rmdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { removePrivateFile, writePrivateFile } from '../lib/private-file.ts';

export type MachineRecord = {
  readonly clusterId: string;
  readonly node: string;
  readonly peer: string;
  /** The number of the node's last start. */
  readonly start: number;
};

/**
 * Reads the record at `path`; undefined if it is missing or unreadable: it is only used for checks.
 */
export async function readMachineRecord(path: string): Promise<MachineRecord | undefined> {
  try {
    const record = JSON.parse(await readFile(path, 'utf8')) as Partial<
      Record<keyof MachineRecord, unknown>
    > | null;
    const { clusterId, node, peer, start } = record ?? {};
    const texts = [clusterId, node, peer].every((text) => typeof text === 'string');
    return texts && Number.isSafeInteger(start) ? (record as MachineRecord) : undefined;
  } catch {
    return undefined;
  }
}

/** Replaces the record durably. */
export async function writeMachineRecord(path: string, record: MachineRecord): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await writePrivateFile(path, `${JSON.stringify(record, null, 2)}\n`);
}

/** Deletes the record. */
export async function clearMachineRecord(path: string): Promise<void> {
  await removePrivateFile(path);
  // The directory may contain other files, or be a mount point.
  await rmdir(dirname(path)).catch(() => {});
}
