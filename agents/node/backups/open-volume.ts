/** Chooses from where a volume of this node is read, and finds out if that stood still meanwhile. */

import { setTimeout as pause } from 'node:timers/promises';
import type { VolumeSource } from '../../../src/contracts/backups.ts';
import { messageOf, SkeinError } from '../../../src/lib/errors.ts';
import { type Survey, surveyFiles } from '../common/survey-files.ts';
import { volumeDirectory } from '../common/volume-directory.ts';
import { archiveFiles, flushFiles, mayBeDirty } from './file-commands.ts';
import { copyAtOneInstant } from './instant-copy.ts';
import type { BackupPorts } from './ports.ts';
import { createScratchVolume, type Disk, removeScratchVolume } from './scratch-volume.ts';

export type OpenVolume = {
  /** The volume's own, or that of a copy. */
  readonly directory: string;
  readonly survey: Survey;
  /** files-changed if they have since the survey. It is retryable if a copy would help. */
  findChange(): Promise<SkeinError | undefined>;
  close(): Promise<void>;
};

type Ports = Disk & Pick<BackupPorts, 'containersOf'>;

/** A volume that changes within this time is copied at once, which saves a useless upload. */
const WATCH_MS = 1000;
/** Below the time for which a writer on another node waits for the first byte. */
const COPY_MINUTES_MAX = 8;

/** If no copy can be made, the live files serve. Rejects if the volume is missing or unreadable. */
export async function openVolume(
  ports: Ports,
  { volume, instant: { pods, isBusy = false } = {} }: VolumeSource,
  signal: AbortSignal,
): Promise<OpenVolume> {
  const from = await volumeDirectory(ports.volumesDir, volume);
  if (pods === undefined) return openLive(from, signal, changed());
  if (!isBusy) {
    const live = await openLive(from, signal, changed({ retryable: true }));
    if (pods.length > 0) await pause(WATCH_MS, undefined, { signal });
    if (!(await live.findChange())) return live;
  }
  const late = AbortSignal.timeout(COPY_MINUTES_MAX * 60_000);
  const limited = AbortSignal.any([signal, late]);
  let to: string | undefined;
  const close = async () => (to === undefined ? undefined : removeScratchVolume(to));
  try {
    to = await createScratchVolume(ports);
    const writers = () => ports.containersOf(pods, limited);
    const survey = await copyAtOneInstant({ from, to, disk: ports, writers, signal: limited });
    return { directory: to, survey, findChange: async () => undefined, close };
  } catch (error) {
    await close();
    const why = late.aborted ? `it takes over ${COPY_MINUTES_MAX} minutes` : messageOf(error);
    return openLive(from, signal, changed({ why }));
  }
}

/** Yields a volume as a tar archive. With `source.instant`, files-changed may follow its last byte. */
export async function* archiveVolume(
  ports: Ports,
  source: VolumeSource,
  signal: AbortSignal,
): AsyncGenerator<Buffer> {
  const { directory, findChange, close } = await openVolume(ports, source, signal);
  try {
    yield* archiveFiles(directory, signal);
    const change = source.instant && (await findChange());
    if (change) throw change;
  } finally {
    await close();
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
