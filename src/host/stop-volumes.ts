/** Unmounts replicated volumes, and local volumes with an enforced size. Their data is kept. */

import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { Daemon } from '../../agents/node/common/daemon.ts';
import { disconnectNbd } from '../../agents/node/common/nbd-disconnect.ts';
import { RUN_DIRECTORY } from '../../agents/node/common/replicated-prerequisites.ts';
import { mountedImages } from '../../agents/node/common/volume-directory.ts';
import { abortableWait } from '../lib/async.ts';
import { runCommand } from '../lib/linux/command.ts';
import { fileCall } from '../lib/linux/file-call.ts';
import { pointsWithin, readMounts } from '../lib/linux/mounts.ts';
import { unmountAndRemoveTree } from '../lib/linux/remove-tree.ts';
import { ifMissing } from '../lib/missing-files.ts';

const FLUSH_MS = 10_000;
const UNMOUNT_DEADLINE_MS = 600_000;

/**
 * Unmounts the volumes in `directory`, even if their writes are stalled. Data that is not flushed
 * within `flushMs` (default 10 s) is lost, as in a power cut. Idempotent. Rejects if a volume's
 * session daemon or a mount cannot be removed.
 * The relays and receivers that connect a session to the other copies are left to `stopDaemons`,
 * which must be called afterwards. A session that outlived those connections could acknowledge a
 * write that reached only one copy.
 */
export async function stopVolumes(directory: string, flushMs: number = FLUSH_MS): Promise<void> {
  const points = async () => (await mountedImages(directory)).map(({ path }) => path);
  // No signal can interrupt a stalled sync. It fails, like all other I/O on the volume, when the
  // session daemon is killed below.
  const flushed = Promise.allSettled(
    (await points()).map((point) => fileCall('syncfs', point).then(() => unmount(point))),
  );
  await abortableWait(flushed, AbortSignal.timeout(flushMs)).catch(() => {});
  const names = await readdir(RUN_DIRECTORY).catch(ifMissing([]));
  await Promise.all(names.map(endSession));
  await flushed;
  const left = [...(await points()), ...pointsWithin(await readMounts(), RUN_DIRECTORY)];
  for (const point of left) await unmount(point);
  await unmountAndRemoveTree(RUN_DIRECTORY);
}

async function endSession(name: string): Promise<void> {
  await new Daemon(`volume-${name}-session`).kill();
  // The program that normally does this may have been killed.
  await disconnectNbd(join(RUN_DIRECTORY, name, 'session'));
}

async function unmount(point: string): Promise<void> {
  const args = ['--no-canonicalize', '--internal-only', '--lazy', point];
  await runCommand('umount', args, { deadlineMs: UNMOUNT_DEADLINE_MS });
}
