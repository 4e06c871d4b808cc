/** Deletes the directory of a volume. */

import { dirname } from 'node:path';
import { fileCall } from '../../../src/lib/linux/file-call.ts';
import { removeTree } from '../../../src/lib/linux/remove-tree.ts';
import { exists } from '../../../src/lib/missing-files.ts';

/** A removal that takes longer is stopped, and the next attempt continues it. */
const DEADLINE_MS = 90_000;

/** Resolves when the space is free. Rejects while anything is mounted below `path`. */
export async function removeVolumeData(path: string, signal: AbortSignal): Promise<void> {
  if (!(await exists(path))) return;
  const options = { deadlineMs: DEADLINE_MS, signal };
  await removeTree(path, options);
  // XFS and btrfs free the blocks in the background. Wait for that, or the disk would still look
  // full, and more deleted volumes would be purged.
  await fileCall('syncfs', dirname(path), options);
}
