/**
 * Success with one overlay says little about another. So after the first wave, each overlay is
 * first tried at one of its sites. Its other sites follow once that site has stayed ready for the
 * soak time. The sites without an overlay form one more such group. Pure.
 */

import type { RolloutPolicy } from '../../kinds/bundle.ts';
import { type Census, choose, SPARE_SITES, type Times, takeCensus, total } from './census.ts';
import type { TimedStanding } from './plan.ts';

export type Trials = {
  /** The staged sites that must wait until another site with the same overlay has tried it. */
  readonly followers: ReadonlySet<TimedStanding>;
  /** True if sites wait for a trial that is under way, or about to begin. */
  readonly isRunning: boolean;
  /** Why an overlay of many sites cannot be tried now. */
  readonly obstacle: 'SitesAway' | 'SitesSilent' | undefined;
  /** The monotonic time at which the soak of the next trial ends. */
  readonly againAtMs: number | undefined;
};

type Terms = Times & { readonly policy: RolloutPolicy };

/**
 * Returns a census of the sites of each overlay. Returns none if all sites have the same overlay,
 * because the ordinary waves then test it.
 */
export function censusByOverlay(affected: readonly TimedStanding[], input: Terms): Census[] {
  const groups = [...Map.groupBy(affected, (one) => one.overlay).values()];
  if (groups.length < 2) return [];
  return groups.map((sites) => takeCensus(sites, input.policy.deadlineSeconds, input));
}

/** `source` has the sites that the present wave may take. */
export function decideTrials(
  overlays: readonly Census[],
  source: Census,
  { policy, monotonicMs }: Terms,
): Trials {
  const candidates = new Set([...source.staged, ...source.preparing]);
  const isCandidate = (one: TimedStanding) => candidates.has(one);
  const followers = new Set<TimedStanding>();
  const ends: number[] = [];
  let isRunning = false;
  let obstacle: Trials['obstacle'];
  for (const sites of overlays) {
    const witnesses = sites.ready.filter(({ site }) => site.link !== 'down');
    const soakedAtMs = witnesses.reduce(
      (least, { readySinceMs = monotonicMs }) =>
        Math.min(least, readySinceMs + policy.soakSeconds * 1000),
      Infinity,
    );
    if (soakedAtMs <= monotonicMs) continue;
    const staged = sites.staged.filter(isCandidate);
    const preparing = sites.preparing.filter(isCandidate);
    const isTrying = total(witnesses, sites.applying) > 0;
    const isSpent = !isTrying && total(sites.silent, sites.ready) > SPARE_SITES;
    const [first] = isTrying || isSpent ? [] : choose({ ...sites, staged, preparing }, 1);
    for (const one of staged) if (one !== first) followers.add(one);
    const waiting = total(staged, preparing) - Number(first !== undefined);
    if (waiting > 0 && isSpent) obstacle = 'SitesSilent';
    else if (waiting > 0) isRunning = true;
    else if (sites.absent.length > SPARE_SITES) obstacle ??= 'SitesAway';
    if (witnesses.length > 0 && waiting + sites.absent.length > 0) ends.push(soakedAtMs);
  }
  return {
    followers,
    isRunning,
    obstacle,
    againAtMs: ends.length > 0 ? Math.min(...ends) : undefined,
  };
}
