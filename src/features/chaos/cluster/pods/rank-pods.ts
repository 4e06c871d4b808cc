/** Puts the candidates of a selector into the order in which they are chosen. Pure. */

import { appendTo } from '../../../../lib/append-to.ts';
import { endsStep, type Steps } from '../../../../lib/event-loop/time-budget.ts';
import { unreachable } from '../../../../lib/invariant.ts';
import type { Mode } from '../../kinds/selector.ts';
import { rankOf } from '../common/targeting.ts';

/** Kept small, because one is held in memory for each of up to a hundred thousand pods. */
export type Candidate = {
  /** `namespace/name`. */
  readonly key: string;
  readonly nodeName: string;
  /** Candidates of a lower tier come first, whatever the seed. */
  readonly tier: number;
};

/**
 * The most pods that one selector may choose. Each is stored in the ExperimentRecord and, with its
 * address, in Injections.
 */
export const TARGETS_MAX = 1_000;
/**
 * On a node with more candidates than this, a pod's rank is derived from its name instead of its
 * position, which avoids sorting them.
 */
const SORTED_MAX = 1_000;

/** How many of `count` candidates the mode asks for; at least one, if there is any. */
export function countWanted({ mode, value }: Mode, count: number, seed: string): number {
  const share = (percent: number) => Math.ceil((count * percent) / 100);
  switch (mode) {
    case 'one':
      return Math.min(1, count);
    case 'all':
      return count;
    case 'fixed':
      return Math.min(Number(value), count);
    case 'fixed-percent':
      return share(Number(value));
    case 'random-max-percent':
      return share(1 + Math.floor(rankOf(seed, 'percent') * Number(value)));
    default:
      return unreachable(mode);
  }
}

/**
 * Returns the first TARGETS_MAX candidates in the seed's order. A pod's rank is derived from its
 * node and its position among the candidates there, not from its name. A Deployment's pods get new
 * names, and the same seed should still make the same choice.
 */
export function* rankCandidates(all: readonly Candidate[], seed: string): Steps<Candidate[]> {
  const byNode = new Map<string, Candidate[]>();
  for (const candidate of all) {
    appendTo(byNode, candidate.nodeName, candidate);
    if (endsStep()) yield;
  }
  let best: { readonly candidate: Candidate; readonly rank: number }[] = [];
  const trim = () => best.sort((a, b) => a.rank - b.rank).slice(0, TARGETS_MAX);
  for (const [nodeName, group] of byNode) {
    const isSorted = group.length <= SORTED_MAX;
    if (isSorted) group.sort((a, b) => (a.key < b.key ? -1 : 1));
    for (const [position, candidate] of group.entries()) {
      const name = isSorted ? `${nodeName} ${position}` : candidate.key;
      const rank = candidate.tier + rankOf(seed, name);
      if (best.push({ candidate, rank }) === 2 * TARGETS_MAX) best = trim();
      if (endsStep()) yield;
    }
  }
  return trim().map(({ candidate }) => candidate);
}
