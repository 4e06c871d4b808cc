/** One attempt to get a proposal into the log of one leader, and the ways in which it can end. */

import type { LogIndex, Term } from '../../../raft/types.ts';
import type { ProposeResult } from '../types.ts';

/** `refused`: the attempt certainly has no effect, so the proposal may go to a leader again. */
export type Outcome = ProposeResult | { readonly kind: 'refused'; readonly reason: string };

export type Attempt = {
  readonly data: Uint8Array;
  /** The deadline, in monotonic time. */
  readonly endMs: number;
  /** Called exactly once. */
  settle(outcome: Outcome): void;
};

/** Where a leader has put a proposal. Only one entry ever has both this index and this term. */
export type Placement = { readonly index: LogIndex; readonly term: Term };

/** Most proposals in one request or frame to the leader. */
export const GROUP_ITEMS_MAX = 256;
/** Most bytes of a group; a larger proposal goes alone. */
const GROUP_BYTES_MAX = 1024 * 1024;

export const refused = (reason: string): Outcome => ({ kind: 'refused', reason });
export const unknown = (reason: string): Outcome => ({ kind: 'unknown', reason });

/** Removes from the start of `queue` as many attempts as fit into one request or frame. */
export function takeGroup(queue: Attempt[]): Attempt[] {
  let bytes = 0;
  let count = 0;
  for (const { data } of queue) {
    bytes += data.length;
    if (count === GROUP_ITEMS_MAX || (count > 0 && bytes > GROUP_BYTES_MAX)) break;
    count++;
  }
  return queue.splice(0, count);
}

/** Returns the time until the last deadline of `group`; at least 1 ms. */
export function remainingMs(group: readonly Attempt[], nowMs: number): number {
  let longestMs = 1;
  for (const { endMs } of group) longestMs = Math.max(longestMs, endMs - nowMs);
  return Math.ceil(longestMs);
}

/** Reads an outcome that a leader has sent. Anything that is not understood is `unknown`. */
export function decodeOutcome(raw: unknown): Outcome {
  const { kind, reason, index, result } = (raw ?? {}) as Partial<Record<string, unknown>>;
  if (kind === 'applied' && Number.isSafeInteger(index)) {
    return { kind, index: index as LogIndex, result };
  }
  const text = typeof reason === 'string' ? reason : 'the leader gave no answer';
  return kind === 'refused' || kind === 'dropped' ? { kind, reason: text } : unknown(text);
}
