/**
 * Members that should not lead. Such a member lets the others campaign first, but is never
 * forbidden to campaign: it refuses its vote to a shorter log, so it may be the only member of a
 * connected majority that can be elected. Once elected it passes its log on, and its driver hands
 * leadership over.
 */

import type { Core } from './core.ts';
import { isSoleVoter } from './quorum.ts';
import { becomeFollower } from './roles.ts';
import type { Fitness } from './types.ts';

/**
 * Election timeouts without a leader before a member campaigns. A fit member has failed twice by
 * the time an impaired one begins. A stalled member also lets a witness go first (see witness.ts).
 */
const DEFERENCE: Readonly<Record<Fitness, number>> = { fit: 0, impaired: 3, stalled: 8 };

/**
 * Further election timeouts for a leader that has stepped down. It has the longest log, so it would
 * win again and again if it campaigned before a stalled member that the others need as leader.
 */
const STEPPED_DOWN = DEFERENCE.stalled + 2;

/** True if a member of fitness `one` is a better leader than a member of fitness `other`. */
export function isFitter(one: Fitness, other: Fitness): boolean {
  return DEFERENCE[one] < DEFERENCE[other];
}

/** True while this member leaves the election to fitter members. */
export function defersToFitter(core: Core): boolean {
  if (isSoleVoter(core.confState, core.id)) return false;
  return core.leaderlessElapsed < DEFERENCE[core.fitness] * core.electionTicks;
}

/** Ends this member's leadership without a successor. */
export function stepDown(core: Core): void {
  if (core.role !== 'leader') return;
  becomeFollower(core, core.term, undefined);
  core.leaderlessElapsed = -STEPPED_DOWN * core.electionTicks;
}
