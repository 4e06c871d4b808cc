/** Saves one volume, of this node or of another, and records what it has saved. */

import { hasCode, type SkeinError } from '../../../../lib/errors.ts';
import type { BackupReport, RepositoryTask, VolumeSource } from '../../protocol/backup-orders.ts';
import { PART_FILES, tagsOf, tagValue } from '../../restic/layout.ts';
import { requireContents } from '../../restic/read-part.ts';
import type { Restic } from '../../restic/restic.ts';
import type { SavedPart } from '../../restic/schemas.ts';
import { TarCounter, wholeArchive } from '../../restic/tar-counter.ts';
import { archiveFiles } from './file-commands.ts';
import { openVolume } from './open-volume.ts';
import type { BackupPorts, Bytes } from './ports.ts';
import { snapshotsOf } from './stored-runs.ts';

type Saving = BackupPorts & {
  readonly nodeName: string;
  readonly signal: AbortSignal;
  readonly restic: Restic;
  readonly task: RepositoryTask & { readonly action: 'Volume' };
};

type Outcome = { readonly saved: SavedPart; readonly change: SkeinError | undefined };

/**
 * Saves a volume. If its live files changed while they were read and a point-in-time copy is
 * allowed, the volume is saved again from such a copy.
 */
export async function saveVolume(saving: Saving): Promise<BackupReport> {
  const { volume, from, pods, isPrepared } = saving.task;
  const save = (isBusy: boolean) =>
    (from === saving.nodeName ? saveOwn : saveRemote)(saving, {
      volume,
      instant: { ...(pods && { pods }), isBusy },
    });
  const first = await save(false);
  const { saved, change } = first.change?.retryable ? await save(true) : first;
  if (change === undefined) return { kind: 'done', saved };
  if (isPrepared) return { kind: 'done', saved, message: `after the pre hook, ${change.message}` };
  const remedy = 'move it to a class with snapshots, or give its pod a backup hook';
  const message = `${change.message}. It is saved, but may be inconsistent; ${remedy}`;
  return { kind: 'done', saved: { ...saved, isTorn: true }, message };
}

async function saveOwn(saving: Saving, source: VolumeSource): Promise<Outcome> {
  const { signal } = saving;
  const { directory, survey, findChange, close } = await openVolume(saving, source, signal);
  try {
    // A volume with sparse files, hard links, pipes or devices is saved as a tar archive. restic
    // would restore sparse files at their full size, and `restic dump` turns hard links into
    // copies. The claim may have no room for either.
    const asFiles = survey.isPlain && survey.entries > 0;
    const saved = asFiles
      ? await saveFiles(saving, directory)
      : await saveArchive(saving, archiveFiles(directory, signal));
    const change = await findChange();
    if (change) return { saved, change };
    const { bytes, entries } = survey;
    requireContents(saved, asFiles ? { bytes } : { entries });
    return { saved: { ...saved, entries }, change };
  } finally {
    await close();
  }
}

async function saveRemote(saving: Saving, source: VolumeSource): Promise<Outcome> {
  let change: SkeinError | undefined;
  async function* archive(): Bytes {
    try {
      yield* saving.archiveFrom(saving.task.from, source, saving.signal);
    } catch (error) {
      if (!hasCode(error, 'files-changed')) throw error;
      change = error;
    }
  }
  const saved = await saveArchive(saving, archive());
  return { saved, change };
}

async function saveFiles({ restic, task }: Saving, directory: string): Promise<SavedPart> {
  const earlier = await snapshotsOf(restic, task.run);
  return restic.backupDirectory(directory, {
    tags: tagsOf(task.run, 'volume', task.claim),
    parent: earlier.find((one) => tagValue(one, 'name') === task.claim)?.id,
  });
}

async function saveArchive({ restic, task }: Saving, archive: Bytes): Promise<SavedPart> {
  const counter = new TarCounter();
  const { snapshot, bytes } = await restic.backupStream(wholeArchive(archive, counter), {
    tags: tagsOf(task.run, 'volume', task.claim),
    file: PART_FILES.volume,
  });
  return { snapshot, bytes, entries: counter.entries };
}
