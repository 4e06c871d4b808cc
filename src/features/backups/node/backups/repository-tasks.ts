/**
 * The backup tasks that use the restic repository. Each is safe to repeat: a snapshot left by an
 * earlier attempt is not listed in the run's index, and is pruned.
 */

import { join } from 'node:path';
import { hasCode, messageOf, SkeinError } from '../../../../lib/errors.ts';
import { unreachable } from '../../../../lib/invariant.ts';
import { removeTree } from '../../../../lib/linux/remove-tree.ts';
import { exists } from '../../../../lib/missing-files.ts';
import type { BackupReport, RepositoryTask } from '../../protocol/backup-orders.ts';
import { ResticError } from '../../restic/failure.ts';
import { listRuns, PART_FILES, readIndex, runsIn, tagsOf, tagValue } from '../../restic/layout.ts';
import { readStream } from '../../restic/read-part.ts';
import { Restic } from '../../restic/restic.ts';
import type { AbandonedLocks } from './abandoned-locks.ts';
import type { BackupPorts, Bytes, ClusterState } from './ports.ts';
import { saveVolume } from './save-volume.ts';
import { removeLeftovers } from './scratch-volume.ts';
import { completeRun, pruneRuns, snapshotsOf } from './stored-runs.ts';
import { trialRestore } from './trial-restore.ts';

type Writer = BackupPorts & {
  readonly nodeName: string;
  readonly locks: AbandonedLocks;
  readonly signal: AbortSignal;
};
type Task<A> = RepositoryTask & { readonly action: A };

/** Rejects with config-invalid if another attempt would not help. */
export async function performInRepository(
  writer: Writer,
  task: RepositoryTask,
): Promise<BackupReport> {
  const scratchDir = join(writer.directory, 'scratch');
  // A trial restore uses an empty cache. The node's cache could supply data that the repository has
  // lost.
  const cacheDir = join(task.action === 'Verify' ? scratchDir : writer.directory, 'cache');
  const ended = new AbortController();
  await removeTree(scratchDir);
  const hadCache = await exists(cacheDir);
  const restic = new Restic(task.access, {
    scratchDir,
    cacheDir,
    uploadKiBps: task.limitKiBps,
    downloadKiBps: task.limitKiBps,
    signal: AbortSignal.any([writer.signal, ended.signal]),
  });
  try {
    return await perform(writer, restic, task);
  } catch (error) {
    const isDamage = hasCode(error, 'data-damaged');
    const isUnexplained = error instanceof ResticError && error.reason === 'ResticFailed';
    // Only the cache may be damaged, and restic 0.14 does not repair it. So drop the cache, and
    // report damage only if it also shows without the old cache.
    if (isDamage || isUnexplained) await removeTree(cacheDir);
    if (!isDamage || !hadCache) throw error;
    const again = task.action === 'Prune' ? { ...task, isRepeated: true } : task;
    return await perform(writer, restic, again);
  } finally {
    ended.abort();
    await removeTree(scratchDir);
  }
}

async function perform(
  writer: Writer,
  restic: Restic,
  task: RepositoryTask,
): Promise<BackupReport> {
  const { state } = writer;
  const { run, access } = task;
  if (state === undefined) throw new SkeinError('not-admitted', 'a worker uses no repository');
  switch (task.action) {
    case 'Open':
      await open(writer, restic, task);
      return { kind: 'done' };
    case 'State':
      return saveStream(restic, state.read(access.password), {
        tags: tagsOf(run, 'state'),
        file: PART_FILES.state,
      });
    case 'Volume':
      return saveVolume({ ...writer, restic, task });
    case 'Image':
      return saveImage(writer, restic, task);
    case 'Index':
      await completeRun(restic, { ...run, ...task.parts }, () => stateKeyOf(state, restic, task));
      return check(writer, restic);
    case 'Verify':
      await removeLeftovers(writer);
      return trialRestore({ ...writer, state, restic, task });
    case 'Prune':
      return { kind: 'done', ...(await pruneRuns(restic, task, writer.locks)) };
    default:
      return unreachable(task);
  }
}

/**
 * Opens the repository, and creates it only if `mayCreate` is set. A missing directory, or a known
 * repository that is gone, is an error: that is how a disk that is not mounted looks.
 */
async function open({ locks }: Writer, restic: Restic, task: Task<'Open'>): Promise<void> {
  const { access, run, mayCreate } = task;
  const { url, backend } = access;
  if (backend.kind === 'directory' && !(await exists(url))) {
    throw new SkeinError('config-invalid', `${url} is missing; mount its disk, or create it there`);
  }
  if (mayCreate && (await restic.initIfAbsent())) return;
  await locks.remove(restic, task).catch((error: unknown) => {
    if (!(error instanceof ResticError && error.reason === 'NoRepository')) throw error;
    const remedy = 'mount its disk, or create the BackupSchedule again to begin a new one';
    throw new SkeinError('config-invalid', `the repository at ${url} is gone; ${remedy}`);
  });
  if ((await listRuns(restic)).some((one) => one.site === run.site && one.run === run.run)) {
    throw new SkeinError('config-invalid', `${url} has a run ${run.run}; take another name`);
  }
}

/**
 * Runs `restic check`. restic skips uploading data that its index lists, even if the pack file with
 * that data is gone, so a successful backup can be unreadable. The step succeeds whatever the check
 * finds; damage is reported in `isDamaged`.
 */
async function check({ directory, signal }: Writer, restic: Restic): Promise<BackupReport> {
  try {
    await restic.check();
    return { kind: 'done' };
  } catch (error) {
    signal.throwIfAborted();
    const isDamaged = hasCode(error, 'data-damaged');
    // Drop the cache. If only the cache is damaged, every later check would otherwise fail too, and
    // add a trial restore to its run.
    if (isDamaged) await removeTree(join(directory, 'cache'));
    return { kind: 'done', isDamaged, message: messageOf(error) };
  }
}

/**
 * Derives the run's `stateKey` by reading the saved state back from the repository. The State step
 * cannot hand the key over, because its report is stored in the run's status.
 */
async function stateKeyOf(
  state: ClusterState,
  restic: Restic,
  { parts, access }: Task<'Index'>,
): Promise<string> {
  const file = readStream(restic, parts.state, 'state');
  try {
    return await state.keyOf(file, access.password);
  } catch (cause) {
    if (!hasCode(cause, 'config-invalid')) throw cause;
    throw new SkeinError('config-invalid', 'the password was changed during the run', { cause });
  } finally {
    await file.return(undefined);
  }
}

/**
 * Saves an image. An image id always has the same contents, so if the last run has a snapshot of
 * the image, that snapshot is reused.
 */
async function saveImage(
  writer: Writer,
  restic: Restic,
  { run, image, from }: Task<'Image'>,
): Promise<BackupReport> {
  const snapshots = await snapshotsOf(restic, run);
  const [last] = runsIn(snapshots);
  const known = snapshots.find((one) => tagValue(one, 'name') === image);
  const index = last && known && (await readIndex(restic, last.index).catch(() => undefined));
  const part = index?.images.find(({ snapshot }) => known?.id.startsWith(snapshot));
  if (part) return { kind: 'done', saved: { snapshot: part.snapshot, bytes: part.bytes } };
  return saveStream(restic, writer.archiveFrom(from, { image }, writer.signal), {
    tags: tagsOf(run, 'image', image),
    file: PART_FILES.image,
  });
}

async function saveStream(
  restic: Restic,
  input: Bytes,
  options: { readonly tags: readonly string[]; readonly file: string },
): Promise<BackupReport> {
  return { kind: 'done', saved: await restic.backupStream(input, options) };
}
