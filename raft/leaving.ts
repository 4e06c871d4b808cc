/**
 * A leader that removes itself (dissertation 4.2.2) must not stop at once. It may be the only
 * member that knows the removal to be committed. The other members would then still need its vote,
 * and it refuses that vote when its log is longer than theirs.
 *
 * So the leader keeps leading, without counting itself, until a quorum of the new configuration has
 * confirmed a heartbeat with that commit index, but for one election timeout at most.
 */

import type { Core } from './core.ts';
import { committedIndex, isWitness } from './quorum.ts';
import { broadcastHeartbeat } from './replication.ts';
import { becomeFollower } from './roles.ts';
import type { NodeId } from './types.ts';

/** Starts the departure: our own removal was applied. */
export function beginLeaving(core: Core): void {
  core.leavingIndex = core.log.commit;
  core.electionElapsed = 0;
  core.settings.trace?.('leaving', { index: core.leavingIndex });
  announceLeaving(core);
}

/** Sends the commit index of our removal to every peer again. */
export function announceLeaving(core: Core): void {
  // Uses a new context, so that a response to an earlier heartbeat does not count for this one.
  core.reads.context++;
  broadcastHeartbeat(core, core.reads.context);
}

/** Steps down if a quorum of the remaining voters knows of the removal. */
export function maybeLeave(core: Core): void {
  const { leavingIndex } = core;
  if (leavingIndex === undefined) return;
  const known = committedIndex(core.confState, (node) => core.peers.get(node)?.knownCommit ?? 0);
  if (known >= leavingIndex) finishLeaving(core);
}

/** Steps down. A peer with the whole log takes over without waiting for an election timeout. */
export function finishLeaving(core: Core): void {
  const { id: from, term, confState, log } = core;
  const upToDate = (node: NodeId): boolean => core.peers.get(node)?.match === log.lastIndex;
  const to = confState.voters.find((node) => upToDate(node) && !isWitness(confState, node));
  if (to !== undefined) core.messages.push({ type: 'timeout-now', from, to, term });
  becomeFollower(core, term, undefined);
}
