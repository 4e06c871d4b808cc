/**
 * The four roles and the state that each transition resets (figure 4 of the paper, with the
 * pre-candidate of dissertation 9.6).
 */

import { membersOf } from './config-change.ts';
import type { Core } from './core.ts';
import { newProgress } from './core.ts';
import { failInvariant } from './invariant.ts';
import { appendOwn } from './proposals.ts';
import { dropReads } from './read-index.ts';
import type { LogIndex, NodeId, Role, Term } from './types.ts';
import { aimAtSurvivor, resetWitness } from './witness.ts';

/** Becomes follower of `leader` (undefined: unknown yet) in `term`. */
export function becomeFollower(core: Core, term: Term, leader: NodeId | undefined): void {
  enterTerm(core, term);
  core.leader = leader;
  enterRole(core, 'follower');
}

/**
 * Becomes pre-candidate: probes for an election without leaving the term, so it disturbs nobody.
 */
export function becomePreCandidate(core: Core): void {
  if (core.role === 'leader') failInvariant('a leader does not campaign');
  core.votes.clear();
  core.leader = undefined;
  enterRole(core, 'pre-candidate');
}

/** Becomes candidate in the next term. Our own vote counts once it is durable. */
export function becomeCandidate(core: Core): void {
  if (core.role === 'leader') failInvariant('a leader does not campaign');
  enterTerm(core, (core.term + 1) as Term);
  core.vote = core.id;
  core.selfVoteDue = true;
  enterRole(core, 'candidate');
}

/**
 * Becomes leader of the current term and appends an empty entry, because entries of older terms are
 * committed only together with an entry of the leader's own term (5.4.2).
 */
export function becomeLeader(core: Core): void {
  if (core.role === 'follower') failInvariant('a follower becomes candidate before it leads');
  enterTerm(core, core.term);
  core.leader = core.id;
  // The log may hold membership changes of earlier terms: no new change is proposed before all of
  // them are applied.
  core.pendingConfIndex = core.log.lastIndex;
  for (const node of membersOf(core.confState)) {
    if (node === core.id) continue;
    const progress = newProgress(core, node);
    // Peers count as active until the first quorum check.
    progress.recentlyActive = true;
    core.peers.set(node, progress);
  }
  aimAtSurvivor(core);
  enterRole(core, 'leader');
  appendOwn(core, 'empty', [core.settings.termNonce()]);
}

/** Resets everything that belongs to a term or a role; a new term frees the vote. */
function enterTerm(core: Core, term: Term): void {
  if (term < core.term) failInvariant('terms never decrease', { term, current: core.term });
  if (term !== core.term) {
    core.term = term;
    core.vote = undefined;
  }
  core.leader = undefined;
  core.votes.clear();
  core.selfVoteDue = false;
  core.peers.clear();
  core.pendingConfIndex = 0 as LogIndex;
  core.uncommittedBytes = 0;
  core.transferTarget = undefined;
  core.timeoutNowPending = false;
  core.leavingIndex = undefined;
  core.replicationDue = false;
  core.lease.sent = [];
  core.lease.timeoutNowSent = false;
  resetWitness(core);
  dropReads(core);
}

function enterRole(core: Core, role: Role): void {
  core.role = role;
  core.electionElapsed = 0;
  core.heartbeatElapsed = 0;
  core.jitter = core.settings.random();
  core.settings.trace?.('become', { role, term: core.term, leader: core.leader });
}
