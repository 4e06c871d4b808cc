/** The directory `replaced-<time>` of a node that changes its identity: its former keys and log. */

import { existsSync } from 'node:fs';
import { mkdir, readFile, rename } from 'node:fs/promises';
import { basename } from 'node:path';
import {
  type ClusterFile,
  type DataPaths,
  dataPaths,
  logDirectory,
  readNodeFile,
  writeClusterFile,
} from '../../data-directory/data-dir.ts';
import { syncDirectory, writePrivateFile } from '../../lib/private-file.ts';
import { findRefusal } from '../../membership/integrity/lasting-refusal.ts';
import type { Fork } from '../../membership/return-offer.ts';
import { replacedDirectory } from '../group-files.ts';
import { FORK_FILE } from './findings.ts';

/** Copies the node's key and `former` to `kept`. Can be repeated. */
export async function keepKeys(paths: DataPaths, kept: string, former: ClusterFile): Promise<void> {
  await mkdir(kept, { recursive: true, mode: 0o700 });
  await writePrivateFile(dataPaths(kept).identity, await readFile(paths.identity));
  await writeClusterFile(dataPaths(kept).cluster, former);
  await syncDirectory(paths.root);
}

/**
 * Moves the log beside its keys, to be searched for lost writes. `fork` is null if nobody has
 * recorded where the histories part. Can be repeated.
 */
export async function keepLog(paths: DataPaths, kept: string, fork: Fork | null): Promise<void> {
  const former = await readNodeFile(dataPaths(kept).cluster);
  // Undefined if an operator has deleted the directory meanwhile.
  if (former !== undefined && former.role !== 'worker') {
    const log = logDirectory(paths, former);
    if (existsSync(log)) await rename(log, `${kept}/${basename(log)}`);
    await writePrivateFile(`${kept}/${FORK_FILE}`, JSON.stringify(fork));
  }
  await syncDirectory(paths.root);
}

/** Before a reset: keeps both for a replica that was refused. The caller holds the directory's lock. */
export async function maybeKeepRefusedLog(paths: DataPaths): Promise<void> {
  const refusal = await findRefusal(paths.root);
  const file = refusal && (await readNodeFile(paths.cluster));
  if (refusal === undefined || file === undefined || file.role === 'worker') return;
  const kept = replacedDirectory(paths.root, refusal.atMs);
  if (existsSync(`${kept}/${FORK_FILE}`)) return;
  await keepKeys(paths, kept, file);
  await keepLog(paths, kept, null);
}
