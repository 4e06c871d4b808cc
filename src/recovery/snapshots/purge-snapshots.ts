/** The snapshots that a disk must not keep: those under a former key, and all of them on a worker. */

import { createReadStream } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import type { DataPaths } from '../../data-directory/data-dir.ts';
import { awaitsSearch } from '../../data-directory/former-files.ts';
import { hasCode, messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { exists, ifMissing } from '../../lib/missing-files.ts';
import { syncDirectory } from '../../lib/private-file.ts';
import { ENCRYPTION_RECORD_KEY } from '../../store/encryption.ts';
import type { BackupComponents } from '../backup.ts';
import { listSnapshots, listUnverified } from './snapshot-files.ts';

/** The paths of this node's snapshots, finished or not, from before the last change of encryption. */
export async function outdatedSnapshots(
  source: Pick<BackupComponents, 'state' | 'cluster'>,
  directory: string,
): Promise<string[]> {
  const outdated: string[] = [];
  for (const path of await filesOf(directory, source.cluster.node)) {
    const revision = await revisionOf(path).catch(ifMissing(Infinity));
    if (revision < (source.state.get(ENCRYPTION_RECORD_KEY)?.revision ?? 0)) outdated.push(path);
  }
  return outdated;
}

/** For a worker: deletes what `skein reset --keep-pods` has kept of a replica, with the keys in it. */
export async function purgeFormerReplica(
  paths: DataPaths,
  { snapshotDir, nodeName }: { readonly snapshotDir: string; readonly nodeName: string },
  log: Logger,
): Promise<void> {
  const kept = (await readdir(paths.root)).filter((name) => awaitsSearch(paths.root, name));
  if (kept.length > 0) {
    const text =
      "the log of the former replica holds the cluster's keys, and perhaps lost writes; join as a replica to list those, or delete it";
    log.warn({ directory: paths.root, kept }, text);
  }
  if (!(await exists(paths.snapshotPassphrase))) return;
  try {
    // The replica may have had another node name, so delete all snapshots in the default folder. A
    // configured folder may be shared with other nodes, so delete only this node's there.
    const files = await filesOf(paths.snapshots);
    if (snapshotDir) files.push(...(await filesOf(snapshotDir, nodeName)));
    for (const path of files) await rm(path, { force: true });
    log.warn({ files }, 'deleted the snapshots of the former replica: a worker holds no keys');
  } catch (error) {
    log.warn({ error: messageOf(error) }, 'snapshots of the former replica are left; delete them');
  }
  // Delete the passphrase last: while it exists, a start after a crash repeats this cleanup.
  // Without the passphrase, the keys in any remaining snapshot cannot be decrypted.
  await rm(paths.snapshotPassphrase);
  await syncDirectory(paths.root);
}

async function filesOf(directory: string, node?: string): Promise<string[]> {
  const unverified = await listUnverified(directory, node);
  return [...unverified, ...(await listSnapshots(directory, node)).map(({ path }) => path)];
}

/** Infinity for a file without a header that this release can read. */
async function revisionOf(path: string): Promise<number> {
  const { readBackup } = await import('../backup-file.ts');
  const content = createReadStream(path);
  try {
    return (await readBackup(content, path)).header.revision;
  } catch (error) {
    if (hasCode(error, 'data-damaged', 'version-unsupported')) return Infinity;
    throw error;
  } finally {
    content.destroy();
  }
}
