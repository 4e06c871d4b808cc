/** What a change of a Bundle's spec does to its roll-out. Pure. */

import type { RolloutState } from '../../kinds/bundle.ts';
import type { Standing } from './plan.ts';

export type Change = {
  readonly request: RolloutState['request'];
  /** The new round for this change, from `nextRound`. */
  readonly round: number;
  /** The standings of the sites before the change. */
  readonly standings: readonly Standing[];
};

/** Going back to one of this many newest good revisions counts as an undo, and skips the waves. */
const UNDO_DEPTH = 2;
const RECENT_REVISIONS_MAX = 16;

/**
 * Returns the roll-out's state after a change of the spec. `request` must differ from
 * `state.request`. `state` is undefined for a new Bundle.
 */
export function decideRequest(
  state: RolloutState | undefined,
  { request, round, standings }: Change,
): RolloutState {
  const { revision, attempt } = request;
  const ahead = standings.filter((one) => one.state === 'ahead');
  const others = standings.filter((one) => one.state !== 'ahead' && one.site.link === 'up');
  // A restored hub's good revisions are older than what its sites run, so no undo may use them.
  const isRestored = ahead.length >= Math.max(1, others.length);
  const good = isRestored ? [] : (state?.goodRevisions ?? []);
  const depth = good.slice(0, UNDO_DEPTH).indexOf(revision);
  const former = state?.formerSelector ?? state?.request.selector;
  const formerSelector = former === request.selector ? undefined : former;
  const isSameRevision = state?.request.revision === revision;
  if (isSameRevision && state.request.attempt === attempt && !isRestored && depth < 0) {
    const wave = state.wave && { ...state.wave, index: 0, readyBefore: 0 };
    return { ...state, request, round, formerSelector, wave };
  }

  const recent = new Set([revision, ...(state?.recentRevisions ?? [])]);
  const common = {
    request,
    round,
    revision,
    formerSelector,
    goodRevisions: good.slice(Math.max(0, depth)),
    recentRevisions: [...recent].slice(0, RECENT_REVISIONS_MAX),
    lostUntil: state?.lostUntil,
  };
  if (depth >= 0 && formerSelector === undefined)
    return { ...common, phase: 'Complete', isUndo: true };
  return {
    ...common,
    phase: 'Progressing',
    wave: { index: 0, readyBefore: 0, admitted: [] },
    ...(depth >= 0 && !isSameRevision && { isUndo: true }),
  };
}
