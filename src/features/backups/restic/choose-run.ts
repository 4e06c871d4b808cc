/** Chooses the run to restore. Pure. */

import { SkeinError } from '../../../lib/errors.ts';
import type { ListedRun } from './layout.ts';

export type WantedRun = {
  /** A name, or the first eight or more digits of an id. Default: the newest complete run. */
  readonly run?: string | undefined;
  /** Default: any schedule. */
  readonly schedule?: string | undefined;
  /** The site whose runs are preferred to those of other sites. Default: no preference. */
  readonly site?: string | undefined;
};

/** The digits of a run's id that are shown. */
export const ID_DIGITS = 8;

/**
 * How far the newest complete run may lag behind the newest run, and still be chosen by default. A
 * dead node can make all runs partial for months; an operator must then choose between old data and
 * incomplete data.
 */
const BEHIND_MS_MAX = 48 * 3_600_000;
const REMEDY = 'name one of the runs that skein restore --list shows';

/**
 * `runs` must be newest first. Throws config-invalid if no run matches, or if the choice would be a
 * guess, as between several sites.
 */
export function chooseRun(runs: readonly ListedRun[], wanted: WantedRun): ListedRun {
  const { run, schedule, site } = wanted;
  const damaged = runs.find(({ isUnreadable }) => isUnreadable)?.index.slice(0, ID_DIGITS);
  if (damaged !== undefined && run === undefined) {
    const text = `snapshot ${damaged} cannot be read, and may be the newest run; ${REMEDY}`;
    throw new SkeinError('config-invalid', text);
  }
  const isNamed = (one: ListedRun): boolean =>
    run === undefined || one.run === run || (run.length >= ID_DIGITS && one.index.startsWith(run));
  const named = runs.filter((one) => isNamed(one) && one.schedule === (schedule ?? one.schedule));
  const own = named.filter((one) => one.site === site);
  const candidates = own.length > 0 ? own : named;
  if (new Set(candidates.map((one) => one.site)).size > 1) {
    throw new SkeinError(
      'config-invalid',
      `several sites use the repository; ${REMEDY}, by its id`,
    );
  }
  const chosen = candidates.find(({ isComplete }) => isComplete || run !== undefined);
  const [newest] = candidates;
  if (chosen && newest && newest.timeMs - chosen.timeMs > BEHIND_MS_MAX) {
    const text = `the last complete run, ${chosen.run}, is days older than the partial run ${newest.run}`;
    throw new SkeinError('config-invalid', `${text}; ${REMEDY}`);
  }
  if (chosen !== undefined) return chosen;
  const what = run === undefined ? 'complete run' : `run ${run}`;
  const whose = schedule === undefined ? '' : ` of schedule ${schedule}`;
  throw new SkeinError('config-invalid', `the repository has no ${what}${whose}; ${REMEDY}`);
}
