/** How many ticks an idle member may take at once, without any of their effects being late. Pure. */

import { isVoter, isWitness } from '../../raft/quorum.ts';
import type { RaftStatus } from '../../raft/types.ts';
import type { Timing } from './consensus-options.ts';

/** The observations after a turn of the engine. */
export type TickFacts = {
  readonly status: RaftStatus;
  /** True while a proposal, a read or a write is pending, or the last tick saw an older state. */
  readonly busy: boolean;
  /** True if a leader's message has reset the election timeout since the last tick. */
  readonly heardLeader: boolean;
};

/** The interval of the duties that every member has: see leader-duties.ts and level-keeper.ts. */
const DUTIES_MS = 500;

/** Returns the number of ticks until the next one that must be on time; at least 1. */
export function ticksToDefer(
  { status, busy, heardLeader }: TickFacts,
  { tickMs, heartbeatTicks, electionTicks }: Timing,
): number {
  const { id, role, confState, progress, applied, lastIndex, transferTarget } = status;
  if (busy || applied < lastIndex || transferTarget !== undefined) return 1;
  // One more, so that a timer that fires a fraction early does not miss a round.
  const duties = Math.ceil(DUTIES_MS / tickMs) + 1;
  if (role === 'leader') return progress.every(({ resting }) => resting) ? duties : heartbeatTicks;
  const isWaiting = role === 'follower' && isWitness(confState, id);
  if (isWaiting || !isVoter(confState, id)) return duties;
  // A follower takes its deferred ticks when the next heartbeat arrives. In case none arrives, it
  // defers only the ticks before the shortest election timeout, so that the timeout is on time.
  return role === 'follower' && heardLeader ? Math.max(1, electionTicks - 1) : 1;
}
