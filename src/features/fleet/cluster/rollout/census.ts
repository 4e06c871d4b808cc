/** Sorts the sites of a roll-out by what a wave can expect of them. Pure. */

import type { TimedStanding } from './plan.ts';

export type Times = { readonly nowMs: number; readonly monotonicMs: number };

export type Census = Record<Role, TimedStanding[]>;

type Role =
  /**
   * These four roles are for sites that may apply the revision. A `silent` site has reported no
   * result, and is offline, overdue or not applying it.
   */
  | 'ready'
  | 'applying'
  | 'silent'
  | 'failed'
  /** Failed, in a way that says nothing about the revision. */
  | 'excused'
  /**
   * These four roles are for sites that no wave has admitted yet. An `absent` site is expected to
   * become available. A `gone` site is not: it has put the Bundle on hold
   * (`spec.hold` of its SiteBundle), or has been offline for over a day.
   */
  | 'staged'
  | 'preparing'
  | 'absent'
  | 'gone';

/** Even the smallest wave may replace this many silent sites, or pass without this many sites. */
export const SPARE_SITES = 2;
/** Added to the deadline, which a site enforces itself, so that its report has time to arrive. */
const REPORT_MS = 60_000;
const GONE_AFTER_MS = 86_400_000;

/**
 * The monotonic time at which a site is overdue, and the roll-out stops waiting for it. A site that
 * awaits the confirmation of a removal is never overdue, since a person may take any time.
 */
export const overdueAtMs = (
  { sinceMs, removalToken }: TimedStanding,
  deadlineSeconds: number,
): number => (removalToken ? Infinity : sinceMs + deadlineSeconds * 1000 + REPORT_MS);

export function takeCensus(
  standings: readonly TimedStanding[],
  deadlineSeconds: number,
  times: Times,
): Census {
  const census: Census = {
    ready: [],
    applying: [],
    silent: [],
    failed: [],
    excused: [],
    staged: [],
    preparing: [],
    absent: [],
    gone: [],
  };
  for (const one of standings) census[roleOf(one, deadlineSeconds, times)].push(one);
  return census;
}

/**
 * Chooses up to `count` staged sites to admit. Excused sites and sites without replicas come last,
 * because their result says little about the revision. Otherwise the site that has waited longest
 * comes first.
 */
export function choose({ staged, preparing }: Census, count: number): TimedStanding[] {
  if (count <= 0) return [];
  const doubt = (one: TimedStanding) => Number(Boolean(one.isExcused || one.isIdle));
  return staged
    .filter(
      (one) => doubt(one) === 0 || total(staged, preparing) <= count || preparing.length === 0,
    )
    .sort(
      (a, b) =>
        doubt(a) - doubt(b) || a.sinceMs - b.sinceMs || (a.site.name < b.site.name ? -1 : 1),
    )
    .slice(0, count);
}

export const total = (...lists: readonly (readonly unknown[])[]): number =>
  lists.reduce((sum, { length }) => sum + length, 0);

function roleOf(one: TimedStanding, deadlineSeconds: number, times: Times): Role {
  const { state, site, isAdmitted, isExcused } = one;
  const isAwaited = site.link !== 'down' && times.monotonicMs < overdueAtMs(one, deadlineSeconds);
  if (state === 'ready') return 'ready';
  if (state === 'failed') return isAdmitted && !isExcused ? 'failed' : 'excused';
  if (isAdmitted) return state === 'applying' && isAwaited ? 'applying' : 'silent';
  if (state === 'staged' && site.link === 'up') return 'staged';
  if ((state === 'staged' || state === 'preparing') && isAwaited) return 'preparing';
  const offlineMs = site.lastContactTime ? times.nowMs - Date.parse(site.lastContactTime) : 0;
  return state === 'held' || offlineMs > GONE_AFTER_MS ? 'gone' : 'absent';
}
