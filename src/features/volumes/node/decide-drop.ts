/**
 * Decides when the primary stops waiting for another copy. Whatever it decides, no write is lost;
 * the limits only keep write stalls short. Pure.
 */

import { backoffMs } from '../../../lib/backoff.ts';

export type LinkFacts = {
  readonly isBroken: boolean;
  /** For how long the session has waited for its first connection. */
  readonly unconnectedMs: number;
  /** For how long its receiver has been probed without an answer. */
  readonly silentMs: number;
  /** For how long no request has ended although this node's disk works. */
  readonly hungMs: number;
  /** Whether the cluster considers the copy's machine (peer) and this machine (self) to be up. */
  readonly isPeerUp: boolean;
  readonly isSelfUp: boolean;
};

const SILENT_MS_MAX = 2000;
/**
 * The limit while the cluster still considers the peer up. It is longer than the leader needs to
 * detect that this node, and not the peer, is cut off.
 */
const SILENT_WHILE_UP_MS_MAX = 3250;
const UNCONNECTED_MS_MAX = 10_000;
/** The limit for a copy that completes no write. A flush on a memory card can take many seconds. */
export const HUNG_MS_MAX = 30_000;
export const HUNG = `it took no write for ${HUNG_MS_MAX / 1000} s`;

/**
 * How long a copy is excluded after it has hung `count` times. The time grows because each new
 * attempt may stall writes again.
 */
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
  // The cluster considers this node down and is about to move the pod to the peer, so the peer's
  // copy must stay in sync.
  if (isPeerUp && !isSelfUp) return undefined;
  const limitMs = isPeerUp ? SILENT_WHILE_UP_MS_MAX : SILENT_MS_MAX;
  return facts.silentMs >= limitMs ? 'its node does not answer' : undefined;
}
