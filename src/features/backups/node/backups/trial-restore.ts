/** Tests that a run can be restored, with the same functions that a Restore uses. */

import { hasCode, messageOf, SkeinError } from '../../../../lib/errors.ts';
import type { BackupReport, RepositoryTask } from '../../protocol/backup-orders.ts';
import { listRuns, type RunIndex, readIndex, writeIndex } from '../../restic/layout.ts';
import {
  passphrasesOf,
  readStream,
  readVolume,
  type StoredVolume,
} from '../../restic/read-part.ts';
import type { Restic } from '../../restic/restic.ts';
import { restoreVolume } from '../common/fill-volume.ts';
import type { Bytes, ClusterState } from './ports.ts';
import { createScratchVolume, type Disk, hasRoomFor } from './scratch-volume.ts';
import { missingRun } from './stored-runs.ts';

type Trial = Disk & {
  readonly state: ClusterState;
  readonly signal: AbortSignal;
  readonly restic: Restic;
  readonly task: RepositoryTask & { readonly action: 'Verify' };
};

/** The `part` under which a failed trial is listed in `failed` of the run's index. */
const TRIAL = 'the trial restore';

/**
 * Restores all parts of the run, and rejects with the name of the first that fails. A failure is
 * also written to the run's index, so that neither a restore nor the retention policy treats the
 * run as complete.
 */
export async function trialRestore(trial: Trial): Promise<BackupReport> {
  const { restic, task } = trial;
  const runs = await listRuns(restic);
  const listed = runs.find(({ site, run }) => site === task.run.site && run === task.run.run);
  if (listed === undefined) throw missingRun(task.run);
  const index = await readIndex(restic, listed.index);
  const failed = index.failed.filter(({ part }) => part !== TRIAL);
  const hasFailedBefore = failed.length < index.failed.length;
  const unwritten = await restoreParts(trial, index).catch(async (error: unknown) => {
    const marked = { ...index, failed: [...failed, { part: TRIAL, message: messageOf(error) }] };
    // If this write fails too, the error of the trial is the one to report.
    if (!hasFailedBefore) await writeIndex(restic, marked).catch(() => {});
    throw error;
  });
  if (hasFailedBefore) await writeIndex(restic, { ...index, failed });
  const message = `read and counted but not written, for lack of room: ${unwritten.join(', ')}`;
  return { kind: 'done', ...(unwritten.length > 0 && { message }) };
}

/**
 * Restores each part. Resolves with the claims that were only read and not written, because this
 * node's disk has no room for them.
 */
async function restoreParts(trial: Trial, index: RunIndex): Promise<string[]> {
  const { restic, state, task } = trial;
  await state
    .verify(readStream(restic, index.state, 'state'), passphrasesOf(index, task.access))
    .catch(unreadable(task, 'the state'));
  const unwritten: string[] = [];
  for (const part of index.volumes) {
    const claim = `${part.namespace}/${part.claim}`;
    const failed = unreadable(task, `claim ${claim}`);
    if (await tryVolume(trial, part, task.claimBytes?.[claim]).catch(failed)) continue;
    unwritten.push(claim);
    await discard(readVolume(restic, part)).catch(failed);
  }
  for (const part of index.images) {
    await discard(readStream(restic, part, 'image')).catch(
      unreadable(task, `image ${part.names[0]}`),
    );
  }
  return unwritten;
}

/** Restores a volume into a scratch volume. False if the disk lacks the room, or runs short. */
async function tryVolume(
  trial: Trial,
  part: StoredVolume,
  claimBytes = Infinity,
): Promise<boolean> {
  if (!(await hasRoomFor(trial, part))) return false;
  const { directory, shortage, remove } = await createScratchVolume(trial);
  const signal = AbortSignal.any([trial.signal, shortage]);
  try {
    const restic = trial.restic.until(signal);
    const { diskBytes } = await restoreVolume(directory, part, { restic, signal });
    if (diskBytes <= claimBytes) return true;
    const text = `its files take ${diskBytes} bytes, and the claim has ${claimBytes}; expand the claim`;
    throw new SkeinError('store-full', text);
  } catch (error) {
    if (shortage.aborted) return false;
    throw error;
  } finally {
    await remove();
  }
}

async function discard(bytes: Bytes): Promise<void> {
  for await (const _ of bytes);
}

const unreadable =
  ({ run }: RepositoryTask, what: string) =>
  (cause: unknown): never => {
    const remedy = hasCode(cause, 'data-damaged') ? ` (${afterDamage(run.schedule)})` : '';
    const text = `${what} cannot be read back${remedy}: ${messageOf(cause)}`;
    throw new SkeinError('data-damaged', text, { cause });
  };

const afterDamage = (schedule: string): string =>
  `later runs share the damage, so repair it or begin a new repository: kubectl patch backupschedule/${schedule} --type=merge -p '{"spec":{"repository":{"url":"<the new address>"}}}'`;
