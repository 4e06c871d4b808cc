/**
 * Opens a volume of this node for a backup, either its live files or a point-in-time copy, and
 * detects whether the files changed while they were read.
 */

import { setTimeout as pause } from 'node:timers/promises';
import { messageOf, SkeinError } from '../../../../lib/errors.ts';
import type { ClaimUser, VolumeSource } from '../../protocol/backup-orders.ts';
import { type Survey, surveyFiles } from '../common/survey-files.ts';
import { volumeDirectory } from '../common/volume-directory.ts';
import { archiveFiles, flushFiles, mayBeDirty } from './file-commands.ts';
import { copyAtOneInstant } from './instant-copy.ts';
import type { BackupPorts } from './ports.ts';
import { createScratchVolume, type Disk, removeLeftovers } from './scratch-volume.ts';

export type OpenVolume = {
  /** The directory to read: the volume itself, or a copy of it. */
  readonly directory: string;
  readonly survey: Survey;
  /**
   * Resolves with a files-changed error if the files no longer match `survey`. The error is
   * retryable if reading from a copy would help. Rejects if the copy was removed meanwhile because
   * the disk ran short.
   */
  findChange(): Promise<SkeinError | undefined>;
  close(): Promise<void>;
};

type Ports = Disk & Pick<BackupPorts, 'containersOf'>;

/**
 * How long a volume is watched before its live files are read. If it changes in that time it is
 * copied first, which avoids uploading files that turn out to be inconsistent.
 */
const WATCH_MS = 1000;
/**
 * Less than the time that a replica, reading the volume from another node, waits for the first
 * byte.
 */
const COPY_MINUTES_MAX = 8;

/**
 * Opens the live files, or a copy if they are changing and `instant.pods` is given. Falls back to
 * the live files if no copy can be made. Rejects if the volume is missing or unreadable.
 */
export async function openVolume(
  ports: Ports,
  { volume, instant: { pods, isBusy = false } = {} }: VolumeSource,
  signal: AbortSignal,
): Promise<OpenVolume> {
  const from = await volumeDirectory(ports.volumesDir, volume);
  // The agent does this at its start too, but the disk may have been mounted since then.
  await removeLeftovers(ports);
  if (pods === undefined) return openLive(from, signal, changed());
  if (!isBusy) {
    const live = await openLive(from, signal, changed({ retryable: true }));
    if (pods.length > 0) await pause(WATCH_MS, undefined, { signal });
    if (!(await live.findChange())) return live;
  }
  const late = AbortSignal.timeout(COPY_MINUTES_MAX * 60_000);
  try {
    return await openCopy(ports, { from, pods }, AbortSignal.any([signal, late]));
  } catch (error) {
    const why = late.aborted ? `it takes over ${COPY_MINUTES_MAX} minutes` : messageOf(error);
    return openLive(from, signal, changed({ why }));
  }
}

/**
 * Yields a volume as a tar archive. If `source.instant` is set and the files changed during the
 * read, throws files-changed after the archive's last byte.
 */
export async function* archiveVolume(
  ports: Ports,
  source: VolumeSource,
  signal: AbortSignal,
): AsyncGenerator<Buffer> {
  const { directory, findChange, close } = await openVolume(ports, source, signal);
  try {
    yield* archiveFiles(directory, signal);
    const change = await findChange();
    if (change && source.instant) throw change;
  } finally {
    await close();
  }
}

async function openCopy(
  ports: Ports,
  { from, pods }: { readonly from: string; readonly pods: readonly ClaimUser[] },
  limit: AbortSignal,
): Promise<OpenVolume> {
  const { directory, shortage, remove } = await createScratchVolume(ports);
  const signal = AbortSignal.any([limit, shortage]);
  const writers = () => ports.containersOf(pods, signal);
  try {
    const survey = await copyAtOneInstant({ from, to: directory, disk: ports, writers, signal });
    shortage.throwIfAborted();
    // If the disk runs short, remove the copy at once: the pods need the space, and the upload may
    // take hours. An error is ignored here, because `close` repeats the removal and reports it.
    shortage.addEventListener('abort', () => remove().catch(() => {}));
    const findChange = async () => void shortage.throwIfAborted();
    return { directory, survey, findChange, close: remove };
  } catch (error) {
    await remove();
    throw error;
  }
}

async function openLive(
  directory: string,
  signal: AbortSignal,
  change: SkeinError,
): Promise<OpenVolume> {
  const dirty: string[] = [];
  const survey = await surveyFiles(directory, signal, (entry) => {
    if (mayBeDirty(entry)) dirty.push(entry.path);
  });
  await flushFiles(directory, dirty, signal);
  const findChange = async () =>
    (await surveyFiles(directory, signal)).digest === survey.digest ? undefined : change;
  return { directory, survey, findChange, close: async () => {} };
}

function changed({ why = '', retryable = false } = {}): SkeinError {
  const text = `files changed while they were read${why && `, and no copy of one instant could be made: ${why}`}`;
  return new SkeinError('files-changed', text, { retryable });
}
