/** Decides when the primary gives up waiting for another copy. Any answer is safe; these keep pauses short. Pure. */

import { backoffMs } from '../../../lib/backoff.ts';

export type LinkFacts = {
  readonly isBroken: boolean;
  /** For how long the session has waited for its first connection. */
  readonly unconnectedMs: number;
  /** For how long its receiver has been probed without an answer. */
  readonly silentMs: number;
  /** For how long no request has ended although this node's disk works. */
  readonly hungMs: number;
  /** What the cluster thinks of the copy's machine, and of this one. */
  readonly isPeerUp: boolean;
  readonly isSelfUp: boolean;
};

const SILENT_MS_MAX = 2000;
/** Longer than the leader needs to find that it is this node that is cut off. */
const SILENT_WHILE_UP_MS_MAX = 3250;
const UNCONNECTED_MS_MAX = 10_000;
/** A flush on a memory card can take many seconds. */
export const HUNG_MS_MAX = 30_000;
export const HUNG = `it took no write for ${HUNG_MS_MAX / 1000} s`;

/** For how long a copy is left out after it has hung `count` times. Each new attempt may stall writes again. */
export function exclusionMs(count: number): number {
  return count < 2 ? 0 : backoffMs(count - 2, { initialMs: 5 * 60_000, maxMs: 3_600_000 });
}

/** Why the copy is to be marked out of date; undefined to go on waiting. */
export function decideDrop(facts: LinkFacts): string | undefined {
  const { isPeerUp, isSelfUp } = facts;
  if (facts.isBroken) return 'the connection to it broke';
  if (facts.hungMs >= HUNG_MS_MAX) return HUNG;
  if (facts.unconnectedMs > (isPeerUp ? UNCONNECTED_MS_MAX : 0)) {
    return 'no connection to it could be made';
  }
  // The cluster is about to move the pod to that copy.
  if (isPeerUp && !isSelfUp) return undefined;
  const limitMs = isPeerUp ? SILENT_WHILE_UP_MS_MAX : SILENT_MS_MAX;
  return facts.silentMs >= limitMs ? 'its node does not answer' : undefined;
}
