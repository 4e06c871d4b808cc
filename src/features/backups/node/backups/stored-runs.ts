/** The tasks on whole runs in the repository: the index, and the removal of old ones. */

import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { hasCode, SkeinError } from '../../../../lib/errors.ts';
import type { RepositoryTask } from '../../protocol/backup-orders.ts';
import {
  partsIn,
  type RunIndex,
  readIndex,
  runsIn,
  tagValue,
  writeIndex,
} from '../../restic/layout.ts';
import type { Restic, Snapshot } from '../../restic/restic.ts';
import type { RunName } from '../../restic/schemas.ts';
import type { AbandonedLocks } from './abandoned-locks.ts';
import { decideRetention, wouldKeep } from './decide-retention.ts';

type IndexedRun = RunIndex & { readonly snapshot: string; readonly timeMs: number };
/** As in `BackupReport`. */
type Pruned = { readonly kept: string[]; readonly incomplete: string[] };

const LOST_PART = { part: 'a snapshot', message: 'the repository has lost it' };

/** The snapshots of a run's site and schedule, newest first. It is cheap, and may lack some. */
export async function snapshotsOf(
  restic: Restic,
  { site, schedule }: RunName,
): Promise<Snapshot[]> {
  const all = await restic.snapshots(['skein', `site=${site}`, `schedule=${schedule}`]);
  return all.sort((a, b) => Date.parse(b.time) - Date.parse(a.time));
}

/** Writes a run's index. Rejects with config-invalid unless all its parts are still there. */
export async function completeRun(
  restic: Restic,
  index: RunIndex,
  findStateKey: () => Promise<string>,
): Promise<void> {
  const { snapshots } = await restic.inventory();
  if (!hasAllParts(index, idsOf(snapshots))) {
    const remedy =
      'swap no disk during a run, and let no copy of this site and no "restic forget" use it';
    throw new SkeinError('config-invalid', `the repository has lost parts of this run; ${remedy}`);
  }
  await writeIndex(restic, { ...index, stateKey: await findStateKey() }, snapshots);
}

/** Applies the retention, and removes what interrupted runs have left. */
export async function pruneRuns(
  restic: Restic,
  task: RepositoryTask & { readonly action: 'Prune' },
  locks: AbandonedLocks,
): Promise<Pruned> {
  const snapshots = await allSnapshotsOf(restic, task.run);
  const runs = await readRuns(restic, snapshots);
  if (!runs.some(({ run }) => run === task.run.run)) throw missingRun(task.run);
  const terms = { ...task, current: task.run.run };
  const kept = decideRetention(runs, terms);
  const needed = new Set(
    kept.flatMap((run) => [run, ...partsIn(run)]).map(({ snapshot }) => shortId(snapshot)),
  );
  const unnamed = Map.groupBy(
    snapshots.filter(({ id }) => !needed.has(shortId(id))),
    (one) => tagValue(one, 'run'),
  );
  const incomplete = kept.filter(({ failed }) => failed.includes(LOST_PART)).map(({ run }) => run);
  const spent: Snapshot[] = [];
  for (const [run, parts] of unnamed) {
    await yieldToEventLoop();
    // These may be what a repair has saved of the lost parts.
    if (incomplete.includes(run)) continue;
    const timeMs = Math.max(...parts.map(({ time }) => Date.parse(time)));
    const hasIndex = runs.some((one) => one.run === run);
    // An interrupted run looks like a whole one whose index is missing from the listing.
    if (!hasIndex && wouldKeep({ run, timeMs }, kept, terms)) incomplete.push(run);
    else if (!task.inUse.includes(run)) spent.push(...parts);
  }
  // restic would prune the data of the snapshots that are missing, and they may only be late. The
  // leader drops its record of such a run, so the next run prunes if they are still missing.
  const isLossNew = incomplete.some((run) => task.indexed?.includes(run));
  if (!isLossNew && (spent.length > 0 || task.isRepeated)) {
    const isIndex = (snapshot: Snapshot) => tagValue(snapshot, 'part') === 'index';
    await locks.remove(restic, task);
    await restic.forget(spent.filter(isIndex).map(({ id }) => id));
    await restic.forget(spent.filter((one) => !isIndex(one)).map(({ id }) => id));
    await restic.prune();
  }
  return { kept: kept.map(({ run }) => run), incomplete };
}

/** The error for a run without an index. */
export const missingRun = ({ run }: RunName): SkeinError =>
  new SkeinError('data-damaged', `the repository does not list run ${run}`);

/** Rejects if any snapshot cannot be read, since nobody knows what that one needs. */
async function allSnapshotsOf(restic: Restic, { site, schedule }: RunName): Promise<Snapshot[]> {
  const { snapshots, unreadable } = await restic.inventory();
  if (unreadable.length > 0) {
    const text = `the repository's file snapshots/${unreadable[0]} cannot be read, so nothing is removed; put back a good copy of it, or delete it`;
    throw new SkeinError('data-damaged', text);
  }
  return snapshots.filter(
    (one) => tagValue(one, 'site') === site && tagValue(one, 'schedule') === schedule,
  );
}

/** A run that has lost a part counts as partial, so that it displaces no whole one. */
async function readRuns(restic: Restic, snapshots: readonly Snapshot[]): Promise<IndexedRun[]> {
  const stored = idsOf(snapshots);
  const runs: IndexedRun[] = [];
  for (const { run, index: snapshot, timeMs } of runsIn(snapshots)) {
    const index = await readIndex(restic, snapshot).catch((cause: unknown) => {
      if (!hasCode(cause, 'data-damaged')) throw cause;
      const text = `the index of run ${run} cannot be read, so nothing is removed; "restic forget ${shortId(snapshot)}" gives the run up: ${cause.message}`;
      throw new SkeinError('data-damaged', text, { cause });
    });
    const failed = hasAllParts(index, stored) ? index.failed : [...index.failed, LOST_PART];
    runs.push({ ...index, failed, snapshot, timeMs });
  }
  return runs;
}

/** As restic 0.14 reports it. */
const shortId = (id: string): string => id.slice(0, 8);

const idsOf = (snapshots: readonly Snapshot[]) => new Set(snapshots.map(({ id }) => shortId(id)));

const hasAllParts = (index: RunIndex, stored: ReadonlySet<string>): boolean =>
  partsIn(index).every(({ snapshot }) => stored.has(shortId(snapshot)));
