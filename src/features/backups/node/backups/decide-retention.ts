/** Decides which runs of a schedule stay in the repository. Pure. */

import type { Retention } from '../../kinds/backup-schedule.ts';
import type { RunIndex } from '../../restic/layout.ts';
import type { Part } from '../../restic/schemas.ts';

export type StoredRun = Pick<RunIndex, 'run' | 'volumes' | 'images' | 'failed'> & {
  readonly timeMs: number;
};

export type RetentionTerms = {
  readonly retention: Retention;
  readonly timeZone: string;
  /** The run that has just been written. It counts as the newest. */
  readonly current: string;
  /** Runs that are being restored, and are kept whatever the policy says. */
  readonly inUse: readonly string[];
};

const DAY_MS = 86_400_000;
/** The epoch was a Thursday, and weeks begin on Monday. */
const WEEKDAY_OF_EPOCH = 3;

/** For each retention rule, maps a local time such as `2026-03-01 14` to the key of its period. */
const PERIODS: Readonly<Record<keyof Retention, (local: string, run: string) => string | number>> =
  {
    last: (_, run) => run,
    hourly: (local) => local,
    daily: (local) => local.slice(0, 10),
    weekly: (local) => Math.floor((Date.parse(local.slice(0, 10)) / DAY_MS + WEEKDAY_OF_EPOCH) / 7),
    monthly: (local) => local.slice(0, 7),
    yearly: (local) => local.slice(0, 4),
  };

/**
 * Returns the runs to keep. `runs` must be newest first, as `runsIn` returns them.
 *
 * Only periods that have a run count toward a limit, so neither a gap in the backups nor a jump of
 * the clock empties the repository. The policy is applied to all runs and again to the complete
 * runs alone, so that a partial run never displaces a complete one.
 */
export function decideRetention<T extends StoredRun>(
  runs: readonly T[],
  terms: RetentionTerms,
): T[] {
  const isCurrent = ({ run }: T) => Number(run === terms.current);
  const ordered = runs.toSorted((a, b) => isCurrent(b) - isCurrent(a));
  const whole = ordered.filter(({ failed }) => failed.length === 0);
  const kept = new Set([
    ...byPolicy(ordered, terms),
    ...byPolicy(whole, terms),
    ...lastCopies(ordered, () => true),
    ...lastCopies(ordered, ({ isTorn }) => !isTorn),
  ]);
  return ordered.filter((run) => kept.has(run) || terms.inUse.includes(run.run));
}

/** True if the policy would keep `unknown`, a run without an index, if that run were complete. */
export function wouldKeep(
  unknown: Pick<StoredRun, 'run' | 'timeMs'>,
  runs: readonly StoredRun[],
  terms: RetentionTerms,
): boolean {
  const whole: StoredRun = { ...unknown, volumes: [], images: [], failed: [] };
  const older = runs.findIndex(({ timeMs }) => timeMs <= whole.timeMs);
  const all = runs.toSpliced(older < 0 ? runs.length : older, 0, whole);
  return decideRetention(all, terms).includes(whole);
}

function byPolicy<T extends StoredRun>(
  runs: readonly T[],
  { retention, timeZone }: RetentionTerms,
): T[] {
  // The Swedish locale formats dates as ISO 8601 does.
  const format = new Intl.DateTimeFormat('sv', {
    timeZone,
    dateStyle: 'short',
    timeStyle: 'short',
  });
  return Object.entries(PERIODS).flatMap(([period, nameOf]) => {
    const groups = Map.groupBy(runs, ({ run, timeMs }) =>
      nameOf(format.format(timeMs).slice(0, 13), run),
    );
    return [...groups.values()]
      .slice(0, retention[period as keyof Retention] ?? 0)
      .flatMap((group) => group.slice(0, 1));
  });
}

/**
 * For each volume or image that the current run failed to save, the newest run that has it. The
 * failure `image *` matches every image, and `volume *` every volume. Only volumes for which
 * `counts` is true are considered.
 */
function lastCopies<T extends StoredRun>(
  runs: readonly T[],
  counts: (volume: Part) => boolean,
): T[] {
  const failed = new Set(runs[0]?.failed.map(({ part }) => part));
  const newest = new Map<string, T>();
  for (const run of runs.toReversed()) {
    for (const { namespace, claim } of run.volumes.filter(counts))
      newest.set(`volume ${namespace}/${claim}`, run);
    for (const name of run.images.flatMap(({ names }) => names)) newest.set(`image ${name}`, run);
  }
  const isMissing = (part: string) => failed.has(part) || failed.has(part.replace(/ .*/, ' *'));
  return [...newest].flatMap(([part, run]) => (isMissing(part) ? [run] : []));
}
