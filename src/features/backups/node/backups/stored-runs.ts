/** The tasks that concern a run as a whole: writing its index, and removing old runs. */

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
/** See the fields of the same names in `BackupReport`. */
type Pruned = { readonly kept: string[]; readonly incomplete: string[] };

const LOST_PART = { part: 'a snapshot', message: 'the repository has lost it' };

/**
 * The snapshots of a run's site and schedule, newest first. This is cheaper than
 * `Restic.inventory`, but silently omits snapshots that restic cannot read.
 */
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
      'during a run, do not swap the repository\'s disk, run "restic forget", or let a copy of this cluster use the repository';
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
    // Keep the unlisted snapshots of a run that has lost parts. They may be what `restic repair`
    // salvaged from those parts.
    if (incomplete.includes(run)) continue;
    const timeMs = Math.max(...parts.map(({ time }) => Date.parse(time)));
    const hasIndex = runs.some((one) => one.run === run);
    // Parts without an index may belong to an interrupted run, or to a complete run whose index is
    // missing from the listing. So they are kept as long as a complete run would be.
    if (!hasIndex && wouldKeep({ run, timeMs }, kept, terms)) incomplete.push(run);
    else if (!task.inUse.includes(run)) spent.push(...parts);
  }
  // Do not prune when snapshots are first found missing: they may only be late to appear in the
  // listing, and restic would delete their data. The leader then deletes the affected BackupRun,
  // which removes it from `task.indexed`, so the next run prunes even if they are still missing.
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

/**
 * The snapshots of a site and schedule. Rejects if any snapshot in the repository is unreadable,
 * because it is then unknown which data that snapshot needs.
 */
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

/**
 * Reads the index of each run. A run that has lost a snapshot counts as partial, so that it does
 * not displace a complete run in the retention policy.
 */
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

/** Ids are compared by their first eight digits, which is all that restic 0.14 reports. */
const shortId = (id: string): string => id.slice(0, 8);

const idsOf = (snapshots: readonly Snapshot[]) => new Set(snapshots.map(({ id }) => shortId(id)));

const hasAllParts = (index: RunIndex, stored: ReadonlySet<string>): boolean =>
  partsIn(index).every(({ snapshot }) => stored.has(shortId(snapshot)));
