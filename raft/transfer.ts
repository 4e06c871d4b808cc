/**
 * Leadership transfer (dissertation 3.10): the leader stops taking proposals, replicates its whole
 * log to the target, and sends it TimeoutNow. It gives up after an election timeout.
 */

import type { Core } from './core.ts';
import { maybeCampaign } from './election.ts';
import { isVoter, isWitness } from './quorum.ts';
import { completeTransfer, requestAppend } from './replication.ts';
import type { NodeId } from './types.ts';

/** Begins a leadership transfer to `target`; a follower forwards the request to the leader. */
export function transferLeadership(core: Core, target: NodeId): void {
  if (core.role === 'leader') {
    beginTransfer(core, target);
    return;
  }
  const { id: from, leader: to, term } = core;
  if (to === undefined) {
    core.settings.trace?.('transfer-ignored', { target, reason: 'no leader is known' });
    return;
  }
  core.messages.push({ type: 'transfer-leader', from, to, term, target });
}

/**
 * Begins a transfer on the leader: the newest request replaces the last, the same target does not
 * restart it.
 */
export function beginTransfer(core: Core, target: NodeId): void {
  const progress = core.peers.get(target);
  const reason = transferRefusal(core, target);
  if (reason !== undefined || progress === undefined) {
    core.settings.trace?.('transfer-ignored', { target, reason: reason ?? 'is no member' });
    return;
  }
  core.transferTarget = target;
  // The transfer's timeout begins now.
  core.electionElapsed = 0;
  core.settings.trace?.('transfer', { target });
  if (progress.match === core.log.lastIndex) completeTransfer(core, progress);
  else requestAppend(core, progress);
}

/** Aborts the transfer: it timed out, or its target cannot lead any more. */
export function abortTransfer(core: Core, reason: string): void {
  if (core.transferTarget === undefined) return;
  core.settings.trace?.('transfer-aborted', { target: core.transferTarget, reason });
  core.transferTarget = undefined;
}

/** Handles TimeoutNow: campaigns at once, or when a committed membership change is applied. */
export function handleTimeoutNow(core: Core): void {
  core.timeoutNowPending = core.log.hasUnappliedConfig();
  if (!core.timeoutNowPending) maybeCampaign(core, 'transfer');
}

/** Campaigns if a pending TimeoutNow was waiting for a membership change to be applied. */
export function maybeCampaignAfterTimeoutNow(core: Core): void {
  if (core.timeoutNowPending && core.role === 'follower') handleTimeoutNow(core);
}

function transferRefusal(core: Core, target: NodeId): string | undefined {
  if (target === core.id) return 'leads already';
  if (core.transferTarget === target) return 'is under way';
  if (isWitness(core.confState, target)) return 'is a witness';
  // Leaving the joint configuration demotes or removes members that vote in its outgoing half only.
  if (!isVoter({ voters: core.confState.voters, votersOutgoing: [] }, target)) return 'is no voter';
  return undefined;
}
