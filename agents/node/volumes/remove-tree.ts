/** Deletes the directory of a volume. */

import { dirname } from 'node:path';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { fileCall } from '../../../src/lib/linux/file-call.ts';
import { listedPath, pointsWithin, readMounts } from '../../../src/lib/linux/mounts.ts';
import { exists } from '../../../src/lib/missing-files.ts';

/** A removal that takes longer is stopped, and the next attempt continues it. */
const DEADLINE_MS = 90_000;

/** Resolves when the space is free. Rejects while anything is mounted below `path`. */
export async function removeTree(path: string, signal: AbortSignal): Promise<void> {
  if (!(await exists(path))) return;
  await requireUnmounted(path);
  const options = { deadlineMs: DEADLINE_MS, signal };
  // In a child process: a million small files must not keep this one busy.
  await runCommand('rm', ['-rf', '--one-file-system', '--', path], options);
  // XFS and btrfs free the blocks in the background. Wait for that, or the disk would still look
  // full, and more deleted volumes would be purged.
  await fileCall('syncfs', dirname(path), options);
}

/** Rejects while anything is mounted below `path`. */
export async function requireUnmounted(path: string): Promise<void> {
  const [mounted] = pointsWithin(await readMounts(), await listedPath(path));
  if (mounted !== undefined) throw new Error(`${mounted} is still mounted; unmount it first`);
}
