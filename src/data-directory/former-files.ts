/** The directory `replaced-<time>` of a node that changes its identity: its former keys and log. */

import { existsSync } from 'node:fs';
import { mkdir, readFile, rename } from 'node:fs/promises';
import { basename } from 'node:path';
import { syncDirectory, writePrivateFile } from '../lib/private-file.ts';
import {
  type ClusterFile,
  type DataPaths,
  dataPaths,
  logDirectory,
  readNodeFile,
  writeClusterFile,
} from './data-dir.ts';
import { findRefusal } from './lasting-refusal.ts';

/**
 * This file stays in `replaced-<time>` until the former log there has been compared with the
 * cluster's state, to find writes that only this node had (src/recovery/returning).
 */
export const FORK_FILE = 'fork.json';

/** True for an entry of the data directory `root` with a former log that has yet to be compared. */
export const awaitsSearch = (root: string, name: string): boolean =>
  name.startsWith('replaced-') && existsSync(`${root}/${name}/${FORK_FILE}`);

/**
 * True for an entry of the data directory that may hold the only copy of some writes. Like volumes,
 * it is kept when the node leaves its cluster.
 */
export const holdsLostWrites = (root: string, name: string): boolean =>
  name.startsWith('lost-writes-') || awaitsSearch(root, name);

/** Returns the directory for the files that were replaced at `atMs`. */
export const replacedDirectory = (root: string, atMs: number): string =>
  `${root}/replaced-${new Date(atMs).toISOString().replaceAll(/[:.]/g, '-')}`;

/**
 * Copies the node's identity key and its `former` cluster.json into the directory `kept`.
 * Idempotent.
 */
export async function keepKeys(paths: DataPaths, kept: string, former: ClusterFile): Promise<void> {
  await mkdir(kept, { recursive: true, mode: 0o700 });
  await writePrivateFile(dataPaths(kept).identity, await readFile(paths.identity));
  await writeClusterFile(dataPaths(kept).cluster, former);
  await syncDirectory(paths.root);
}

/**
 * Moves the former log into `kept`, next to its keys, to be searched for lost writes. `fork` says
 * where the two histories diverged, and is null if that was not recorded. Idempotent.
 */
export async function keepLog(paths: DataPaths, kept: string, fork: object | null): Promise<void> {
  const former = await readNodeFile(dataPaths(kept).cluster);
  // Undefined if an operator has deleted the directory meanwhile.
  if (former !== undefined && former.role !== 'worker') {
    const log = logDirectory(paths, former);
    if (existsSync(log)) await rename(log, `${kept}/${basename(log)}`);
    await writePrivateFile(`${kept}/${FORK_FILE}`, JSON.stringify(fork));
  }
  await syncDirectory(paths.root);
}

/**
 * Called before a reset. If this replica was refused (see refusal-file.ts), sets its keys and its
 * log aside, to be searched for lost writes. The caller holds the directory's lock.
 */
export async function maybeKeepRefusedLog(paths: DataPaths): Promise<void> {
  const refusal = await findRefusal(paths.root);
  const file = refusal && (await readNodeFile(paths.cluster));
  if (refusal === undefined || file === undefined || file.role === 'worker') return;
  const kept = replacedDirectory(paths.root, refusal.atMs);
  if (existsSync(`${kept}/${FORK_FILE}`)) return;
  await keepKeys(paths, kept, file);
  await keepLog(paths, kept, null);
}
