/** Divides replicas among sites, and finds the sites that have lost their share. Pure. */

import { crc32 } from 'node:zlib';
import { endsStep, type Steps } from '../../../../lib/event-loop/time-budget.ts';
import { matchesLabelSelector } from '../../../../resources/common/labels.ts';
import type { Division } from '../../kinds/bundle.ts';
import type { ReplicaShare } from '../../kinds/bundle-sections.ts';
import type { SiteFacts } from './plan.ts';

type Candidate = Pick<SiteFacts, 'name' | 'labels' | 'link' | 'lastContactTime'>;

export type Losses = {
  readonly lostUntil: string | undefined;
  /** The time until the next offline site counts as lost; Infinity if there is none. */
  readonly nextInMs: number;
};

/** The shares of each site, in the order of the workloads. */
export function* divideReplicas(
  { workloads, weights = [] }: Division,
  sites: readonly Candidate[],
  lostUntil: string | undefined,
): Steps<Map<string, ReplicaShare[]>> {
  const weighed = new Map<string, number>();
  for (const site of sites) {
    const { weight = 1 } =
      weights.findLast(({ selector }) => matchesLabelSelector(selector, site.labels)) ?? {};
    weighed.set(site.name, isLost(site, lostUntil) ? 0 : weight);
    if (endsStep()) yield;
  }
  const shares = new Map(sites.map(({ name }): [string, ReplicaShare[]] => [name, []]));
  for (const workload of workloads) {
    const seats = apportion(workload, weighed);
    for (const [name, own] of shares) own.push({ ...workload, replicas: seats.get(name) ?? 0 });
    yield;
  }
  return shares;
}

/**
 * Decides which offline sites lose their replicas to the others. Sites are lost in the order of
 * their last contact, so one timestamp describes them all: an offline site is lost if its last
 * contact was at or before `lostUntil`.
 * `awayMs` is how long this leader has seen a site offline while other sites were connected.
 */
export function decideLosses(
  sites: readonly SiteFacts[],
  { moveAfterSeconds, lostUntil }: { moveAfterSeconds: number; lostUntil: string | undefined },
  awayMs: (site: string) => number,
): Losses {
  // If no site is connected to take the replicas over, leave them where they may still be running.
  if (!sites.some(({ link }) => link === 'up')) return { lostUntil, nextInMs: Infinity };
  let latest = '';
  let nextInMs = Infinity;
  for (const site of sites) {
    if (site.link === 'up' || site.lastContactTime === undefined) continue;
    const leftMs = moveAfterSeconds * 1000 - awayMs(site.name);
    if (leftMs > 0 && !isLost(site, lostUntil)) nextInMs = Math.min(nextInMs, leftMs);
    else if (site.lastContactTime > latest) latest = site.lastContactTime;
  }
  return { lostUntil: latest || undefined, nextInMs };
}

const isLost = ({ link, lastContactTime }: Candidate, lostUntil = ''): boolean =>
  link !== 'up' && lastContactTime !== undefined && lastContactTime <= lostUntil;

/**
 * Divides a workload's replicas by D'Hondt's method, under which no replica moves between two other
 * sites when a site comes or goes. Each site gets at least its exact quota rounded down. Only the
 * remaining replicas are decided by sorting claims, on average at most two per site.
 */
function apportion(
  { name, replicas }: ReplicaShare,
  weights: ReadonlyMap<string, number>,
): Map<string, number> {
  const sum = weights.values().reduce((all, weight) => all + weight, 0);
  const seats = new Map<string, number>();
  const claims: { site: string; quotient: number; lot: number }[] = [];
  let left = replicas;
  for (const [site, weight] of weights) {
    if (weight === 0) continue;
    const least = Math.floor((replicas * weight) / sum);
    const most = Math.floor(((replicas + weights.size) * weight) / sum);
    seats.set(site, least);
    left -= least;
    // A hash breaks ties, so that the odd replicas of all workloads do not gather at the same sites.
    const lot = crc32(`${site}/${name}`);
    for (let seat = least + 1; seat <= most; seat++)
      claims.push({ site, quotient: weight / seat, lot });
  }
  claims.sort((a, b) => b.quotient - a.quotient || a.lot - b.lot || (a.site < b.site ? -1 : 1));
  for (const { site } of claims.slice(0, left)) seats.set(site, (seats.get(site) ?? 0) + 1);
  return seats;
}
