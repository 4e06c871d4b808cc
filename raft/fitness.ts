/**
 * Members that should not lead. Such a member lets the others campaign first, but is never
 * forbidden to campaign: it refuses its vote to a shorter log, so it may be the only member of a
 * connected majority that can be elected. Once elected it passes its log on, and its driver hands
 * leadership over.
 */

import type { Core } from './core.ts';
import { isSoleVoter } from './quorum.ts';
import type { Fitness } from './types.ts';

/**
 * Election timeouts without a leader before a member campaigns. A fit member has failed twice by
 * the time an impaired one begins. A stalled member also lets a witness go first (see witness.ts).
 */
const DEFERENCE: Readonly<Record<Fitness, number>> = { fit: 0, impaired: 3, stalled: 8 };

/** True if a member of fitness `one` is a better leader than a member of fitness `other`. */
export function isFitter(one: Fitness, other: Fitness): boolean {
  return DEFERENCE[one] < DEFERENCE[other];
}

/** True while this member leaves the election to fitter members. */
export function defersToFitter(core: Core): boolean {
  if (isSoleVoter(core.confState, core.id)) return false;
  return core.leaderlessElapsed < DEFERENCE[core.fitness] * core.electionTicks;
}
