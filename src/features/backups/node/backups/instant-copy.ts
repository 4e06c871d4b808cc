/**
 * Makes a point-in-time copy of a volume that pods are writing to. The README explains why the copy
 * is consistent, under "A copy of one instant".
 */

import { dirname } from 'node:path';
import type { ContainerProcess } from '../../../../extension/containers/container-cgroups.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { requireContents } from '../../restic/read-part.ts';
import { type Entry, type Survey, surveyFiles } from '../common/survey-files.ts';
import {
  type Copying,
  cloneFiles,
  copyEntries,
  flushFiles,
  mayBeDirty,
  removeEntries,
} from './file-commands.ts';
import { whileFrozen } from './freeze.ts';
import { type Disk, hasRoomFor } from './scratch-volume.ts';

export type CopyOptions = Copying & {
  readonly disk: Disk;
  /** Finds the containers that may write to the volume. */
  readonly writers: () => Promise<readonly ContainerProcess[]>;
};

/** The state of the source before a pass copied it. `stamps` maps each path to `Entry.stamp`. */
type Pass = { readonly survey: Survey; readonly stamps: ReadonlyMap<string, string> };

const FREEZE_MS_MAX = 10_000;
/**
 * The most passes, after the first, that copy changes while the pods still run. Each pass copies
 * only what has changed since the previous one.
 */
const CATCH_UPS_MAX = 3;
/** A volume with more entries is not copied, because the stamp of each is held in memory. */
const ENTRIES_MAX = 200_000;
const CLONED_BYTES_MIN = 256 * 1024;

/**
 * Copies `from` into the empty directory `to`, and resolves with the survey of the copy. If no
 * consistent copy can be made, rejects with an error that says why.
 */
export async function copyAtOneInstant(options: CopyOptions): Promise<Survey> {
  let pass = await copyChanges(options);
  for (let round = 0; round < CATCH_UPS_MAX; round++) {
    const [before, beganMs] = [pass, performance.now()];
    pass = await copyChanges(options, before);
    if (pass.survey.digest === before.survey.digest) return surveyCopy(options, pass);
    // Freeze the pods only if this pass was fast enough for the next to fit into the freeze.
    if (performance.now() - beganMs < FREEZE_MS_MAX) {
      return surveyCopy(options, await copyLastChanges(options, pass));
    }
  }
  throw obstacle(`the files that change take over ${FREEZE_MS_MAX / 1000} s to copy`);
}

async function copyLastChanges(options: CopyOptions, before: Pass): Promise<Pass> {
  const limits = { limitMs: FREEZE_MS_MAX, signal: options.signal };
  return whileFrozen(await options.writers(), limits, async (signal) => {
    const pass = await copyChanges({ ...options, signal }, before);
    if ((await surveyFiles(options.from, signal)).digest === pass.survey.digest) return pass;
    throw obstacle("something other than the claim's pods writes to it");
  });
}

/** Copies each entry whose stamp differs from that of the pass before. */
async function copyChanges(options: CopyOptions, before?: Pass): Promise<Pass> {
  const { from, disk, signal } = options;
  const stamps = new Map<string, string>();
  const stale = new Set(before?.stamps.keys());
  const [dirty, cloned, copied] = [[] as string[], [] as string[], new Set<string>()];
  const survey = await surveyFiles(from, signal, (entry) => {
    const { path, type, stamp } = entry;
    if (stamps.set(path, stamp).size > ENTRIES_MAX)
      throw obstacle(`it has over ${ENTRIES_MAX} files`);
    const former = before?.stamps.get(path);
    if (former === stamp || (type === 'd' && former?.startsWith('d'))) stale.delete(path);
    if (former === stamp) return;
    if (mayBeDirty(entry)) dirty.push(path);
    // Replacing an entry changes the times of its folder.
    copied.add(dirname(path));
    if (isWorthCloning(entry)) cloned.push(path);
    else copied.add(path);
  });
  if (survey.digest === before?.survey.digest) return before;
  const { diskBytes = 0, entries = 0 } = before?.survey ?? {};
  const growth = { bytes: survey.diskBytes - diskBytes, entries: survey.entries - entries };
  if (!(await hasRoomFor(disk, growth))) throw obstacle('its node has no room for a copy');
  await flushFiles(from, dirty, signal);
  await removeEntries(options, [...stale]);
  await cloneFiles(options, cloned);
  await copyEntries(options, [...copied]);
  return { survey, stamps };
}

async function surveyCopy({ to, signal }: CopyOptions, last: Pass): Promise<Survey> {
  const survey = await surveyFiles(to, signal);
  requireContents(survey, last.survey);
  return survey;
}

const isWorthCloning = ({ type, links, bytes }: Entry): boolean =>
  type === 'f' && links === 1 && bytes >= CLONED_BYTES_MIN;

const obstacle = (text: string): SkeinError => new SkeinError('runtime-failed', text);
