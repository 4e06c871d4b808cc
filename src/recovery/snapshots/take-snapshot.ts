/** Takes one snapshot, verifies it, and only then deletes the oldest and the outdated. */

import { randomBytes } from 'node:crypto';
import { mkdir, readFile, rename, rm, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import type { ControlStream } from '../../control/server.ts';
import { SkeinError } from '../../lib/errors.ts';
import { exists } from '../../lib/missing-files.ts';
import { syncDirectory, writePrivateFile } from '../../lib/private-file.ts';
import { type BackupComponents, Backups } from '../backup.ts';
import { verifyBackup, verifyPassphrase, writeBackupFile } from '../backup-file.ts';
import { readPassphrase } from '../passphrase-file.ts';
import { outdatedSnapshots } from './purge-snapshots.ts';
import {
  listSnapshots,
  listUnverified,
  type SnapshotFile,
  snapshotName,
  unverifiedName,
} from './snapshot-files.ts';

export type SnapshotOptions = {
  readonly directory: string;
  /** It is created at the first use. */
  readonly passphrasePath: string;
  /** How many are kept, at least 1. */
  readonly retention: number;
  /** The part of the disk's free space that snapshots leave alone. */
  readonly reserveBytes: number;
};

/**
 * The share of the free space above the reserve that one snapshot may take. So no number of
 * snapshots fills the disk.
 */
const ROOM_SHARE = 0.1;
const GENERATED = /^[0-9a-f]{64}$/;
/**
 * A low scrypt cost for generated passphrases. Their 256 random bits need no key stretching, which
 * would take 128 MiB of memory on a small machine.
 */
const UNSTRETCHED = { costLog2: 10 };

/**
 * Returns the path of the new snapshot. One call at a time. Rejects with store-full if it needs too
 * much room, and with the errors of the disk.
 */
export async function takeSnapshot(
  components: BackupComponents,
  options: SnapshotOptions,
  signal: AbortSignal,
): Promise<string> {
  const { directory, retention, reserveBytes } = options;
  const { node } = components.cluster;
  await mkdir(directory, { recursive: true, mode: 0o700 });
  for (const path of await listUnverified(directory, node)) await rm(path, { force: true });
  const older = await listSnapshots(directory, node);
  const { bavail, bsize } = await statfs(directory);
  const roomBytes = (bavail * bsize - reserveBytes) * ROOM_SHARE;
  const passphrase = await passphraseAt(options.passphrasePath);
  const backup = await beginBackup(components, passphrase);
  const temporary = join(directory, unverifiedName(node));
  try {
    await writeBackupFile(limited(backup.chunks, roomBytes, signal), temporary).finally(backup.end);
    await verifyBackup(temporary);
    await verifyPassphrase(temporary, passphrase);
    const number = (older.at(-1)?.number ?? 0) + 1;
    const path = join(directory, snapshotName({ node, number, takenMs: components.clock.nowMs() }));
    await rename(temporary, path);
    await syncDirectory(directory);
    for (const old of await beyond(retention - 1, older)) await rm(old.path, { force: true });
    for (const old of await outdatedSnapshots(components, directory)) {
      if (old !== path) await rm(old, { force: true });
    }
    return path;
  } finally {
    await rm(temporary, { force: true });
  }
}

/**
 * Returns the passphrase in `path`, read as `skein restore --passphrase-file` reads it. Generates
 * the file if it is missing.
 */
async function passphraseAt(path: string): Promise<string> {
  if (!(await exists(path))) await writePrivateFile(path, `${randomBytes(32).toString('hex')}\n`);
  return readPassphrase(await readFile(path)).text;
}

async function beginBackup(
  components: BackupComponents,
  passphrase: string,
): Promise<ControlStream> {
  const backups = new Backups(components, GENERATED.test(passphrase) ? UNSTRETCHED : {});
  // Without a quorum, fall back to this replica's local state. Any other error occurs again in the
  // second attempt, and is reported then.
  return backups.begin({ passphrase }).catch(() => backups.begin({ passphrase, local: true }));
}

async function* limited(
  chunks: AsyncIterable<Uint8Array>,
  roomBytes: number,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  let bytes = 0;
  for await (const chunk of chunks) {
    signal.throwIfAborted();
    bytes += chunk.length;
    if (bytes > roomBytes) {
      const text = `it would take more than ${ROOM_SHARE * 100} % of the disk's spare room`;
      throw new SkeinError('store-full', text);
    }
    yield chunk;
  }
}

/**
 * Returns the files that are older than the newest `count` intact ones. A damaged file does not
 * count, so it never causes an intact one to be deleted.
 */
async function beyond(count: number, files: readonly SnapshotFile[]): Promise<SnapshotFile[]> {
  const rest = [...files];
  for (let wanted = count; wanted > 0 && rest.length > 0; ) {
    const [verdict] = await Promise.allSettled([verifyBackup(rest.pop()?.path ?? '')]);
    if (verdict.status === 'fulfilled') wanted--;
  }
  return rest;
}
