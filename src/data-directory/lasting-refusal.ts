/**
 * A node is refused when its data turns out to be an older copy, or to have diverged from the
 * cluster's. This file saves the refusal before the process ends, so that every later start fails
 * too.
 */

import type { Clock } from '../lib/clock.ts';
import { hasCode, messageOf, SkeinError } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { dataPaths, readNodeFile } from './data-dir.ts';
import { type MachineRecord, readMachineRecord } from './machine-record.ts';
import { type RefusalFile, readRefusal, writeRefusal } from './refusal-file.ts';

/** The remedy: how a machine whose directory is unusable becomes a member again. */
export const rejoinRemedy = (root: string): string =>
  `run systemctl stop skein, skein reset --yes --keep-pods --data-dir ${root} (its volumes stay), then skein join with a token (of skein token create on a member): under the same node name it takes the place of its former self`;

/** Returns the refusal of the node in data directory `root`; undefined if there is none. */
export async function findRefusal(root: string): Promise<RefusalFile | undefined> {
  // Ignore an unreadable cluster.json here: the node's start reports it.
  const file = await readNodeFile(dataPaths(root).cluster).catch(() => undefined);
  return file && readRefusal(root, file);
}

/** Rejects with data-damaged and the remedy if the node in `root` has been refused. */
export async function requireNoRefusal(root: string): Promise<void> {
  const refusal = await findRefusal(root);
  if (refusal !== undefined) throw lastingError(root, refusal.why);
}

/**
 * Returns an error if the data directory has counted fewer starts than the machine's record of the
 * same node, which shows that the directory is an older copy. This refusal need not be saved, since
 * every start detects it again.
 */
export function olderCopyError(
  root: string,
  { peer, starts = 0 }: { readonly peer: string; readonly starts?: number | undefined },
  machine: MachineRecord | undefined,
): SkeinError | undefined {
  if (machine?.peer !== peer || machine.start <= starts) return undefined;
  return new SkeinError(
    'data-damaged',
    `${root} is an older copy of this node's data (it knows ${starts} starts of this node, and there have been ${machine.start}): it lacks what the node has acknowledged since. Put the newest one back, or ${rejoinRemedy(root)}`,
  );
}

/** Returns why the stopped node in `root` is refused, by its peers or by its machine, if it is. */
export async function explainRefusal(root: string): Promise<SkeinError | undefined> {
  const paths = dataPaths(root);
  const machine = await readMachineRecord(paths.machine);
  const file = await readNodeFile(paths.cluster).catch(() => undefined);
  if (file === undefined) return undefined;
  const refusal = await readRefusal(root, file);
  if (refusal !== undefined) return lastingError(root, refusal.why);
  return file.role === 'worker' ? undefined : olderCopyError(root, file, machine);
}

/**
 * Saves an error with the code rolled-back as the refusal of the node in `root`, and returns it with
 * the remedy. Returns any other error as it is. Never rejects.
 */
export async function maybeSaveRefusal(
  { clock, log }: { readonly clock: Clock; readonly log: Logger },
  root: string,
  error: Error,
): Promise<Error> {
  if (!hasCode(error, 'rolled-back')) return error;
  const why = error.message;
  try {
    const file = await readNodeFile(dataPaths(root).cluster);
    if (file === undefined) throw new Error('cluster.json is gone');
    await writeRefusal(root, {
      clusterId: file.clusterId,
      peer: file.peer,
      why,
      atMs: clock.nowMs(),
    });
  } catch (cause) {
    log.error({ error: messageOf(cause) }, 'the refusal of this node could not be saved');
  }
  return lastingError(root, why);
}

function lastingError(root: string, why: string): SkeinError {
  return new SkeinError(
    'data-damaged',
    `this node is refused, and will be at every start: ${why}. Replace ${root} by a newer copy if there is one, or ${rejoinRemedy(root)}. After that skein lost-writes lists what only this node had. If the others have no quorum without it, first run skein recover on one of them; if they are lost, run that here instead`,
  );
}
