/**
 * Elections (5.2, 5.4.1; dissertation 9.6): when to campaign, which candidate gets our vote, how
 * votes are counted. Pre-vote always comes first, except on a leadership transfer.
 */

import type { Core } from './core.ts';
import { sendAfterPersist } from './core.ts';
import { defersToFitter } from './fitness.ts';
import { unreachable } from './invariant.ts';
import { hasPromised } from './lease.ts';
import { isSoleVoter, isVoter, isWitness, voteResult } from './quorum.ts';
import { becomeCandidate, becomeFollower, becomeLeader, becomePreCandidate } from './roles.ts';
import type { Message, NodeId, Term } from './types.ts';
import { isNeededAsLeader, leaseTicks, witnesses } from './witness.ts';

export type VoteRequest = Extract<Message, { type: 'vote' | 'pre-vote' }>;
export type VoteResponse = Extract<Message, { type: 'vote-response' | 'pre-vote-response' }>;

/** `transfer`: the leader sent TimeoutNow, so the election skips pre-vote and ignores leases. */
export type CampaignKind = 'pre-vote' | 'transfer';

/** Starts an election unless something forbids it; traces the reason when it does. */
export function maybeCampaign(core: Core, kind: CampaignKind): void {
  const obstacle = campaignObstacle(core, kind);
  if (obstacle !== undefined) {
    core.settings.trace?.('no-campaign', { reason: obstacle });
    return;
  }
  if (kind === 'transfer') requestVotes(core, true);
  else requestPreVotes(core);
}

function campaignObstacle(core: Core, kind: CampaignKind): string | undefined {
  if (core.role === 'leader') return 'leads already';
  if (!isVoter(core.confState, core.id)) return 'is no voter';
  if (kind === 'transfer' && witnesses(core)) return 'is a witness';
  if (core.log.restoring) return 'a snapshot is being taken over';
  if (kind === 'transfer' && core.fitness === 'stalled') return 'is stalled';
  if (kind === 'pre-vote' && defersToFitter(core)) return 'lets fitter members campaign first';
  // Votes would be counted in an outdated configuration.
  if (core.log.hasUnappliedConfig()) return 'a committed membership change is not applied yet';
  if (kind === 'pre-vote' && hasPromised(core) && !isSoleVoter(core.confState, core.id)) {
    return 'has promised a leader to wait';
  }
  return undefined;
}

function requestPreVotes(core: Core): void {
  becomePreCandidate(core);
  broadcastVoteRequest(core, 'pre-vote', false);
  // A pre-vote needs no durable state, so our own counts at once.
  recordVote(core, core.id, true);
}

function requestVotes(core: Core, transfer: boolean): void {
  becomeCandidate(core);
  broadcastVoteRequest(core, 'vote', transfer);
}

function broadcastVoteRequest(core: Core, type: VoteRequest['type'], transfer: boolean): void {
  const { voters, votersOutgoing } = core.confState;
  const term = (type === 'pre-vote' ? core.term + 1 : core.term) as Term;
  const { lastIndex, lastTerm } = core.log.tail;
  for (const to of new Set([...voters, ...votersOutgoing])) {
    if (to === core.id) continue;
    const message: VoteRequest = {
      type,
      from: core.id,
      to,
      term,
      lastIndex,
      lastTerm,
      transfer,
      ...knownCommit(core),
    };
    // Voters rely on the log and the term that we claim. If a crash lost either, a late vote could
    // elect us in the same term with a shorter log.
    if (type === 'vote') sendAfterPersist(core, message);
    else core.messages.push(message);
  }
}

/**
 * True if votes are refused because the leader is alive: it contacted us within the minimum
 * election timeout (9.6). A leader that is cut off loses its lease with the quorum.
 */
export function inLease(core: Core): boolean {
  return core.leader !== undefined && core.electionElapsed < leaseTicks(core);
}

/** Answers a vote or pre-vote request. The caller has checked that its term is not below ours. */
export function answerVoteRequest(core: Core, request: VoteRequest): void {
  learnCommit(core, request);
  const { type, from, term } = request;
  const free =
    !takesPrecedence(core, request) &&
    !outranksWitness(core, request) &&
    (core.vote === from ||
      (core.vote === undefined && core.leader === undefined) ||
      (type === 'pre-vote' && term > core.term));
  const upToDate = core.log.isUpToDate({ index: request.lastIndex, term: request.lastTerm });
  // A learner votes too: it may be a voter already without having applied that change.
  const granted = free && upToDate;
  core.settings.trace?.('vote', { type, candidate: from, term, granted });
  if (type === 'pre-vote') {
    // A grant carries the requested term, a refusal carries ours, so that the candidate catches up.
    const answerTerm = granted ? term : core.term;
    core.messages.push(response(core, 'pre-vote-response', from, answerTerm, !granted));
    if (witnesses(core) && term > core.term) assistReplica(core, request);
    return;
  }
  if (granted) {
    core.electionElapsed = 0;
    core.vote = from;
  }
  sendAfterPersist(core, response(core, 'vote-response', from, core.term, !granted));
}

/** A witness campaigns for a replica whose log is too short to win. */
function assistReplica(core: Core, { from, lastIndex, lastTerm }: VoteRequest): void {
  if (isWitness(core.confState, from)) return;
  const last = { index: lastIndex, term: lastTerm };
  if (isNeededAsLeader(core, from, last)) maybeCampaign(core, 'pre-vote');
}

/**
 * True if we refuse a witness's pre-vote request because we have the same log and are the better
 * candidate: either a replica that could campaign, or a campaigning witness with a lower id. The id
 * breaks ties because one request from a lagging replica makes all witnesses campaign at once, and
 * they would split their votes each time.
 */
function outranksWitness(core: Core, { type, from, lastIndex, lastTerm }: VoteRequest): boolean {
  const { confState, log } = core;
  if (type !== 'pre-vote' || !isWitness(confState, from)) return false;
  if (lastIndex !== log.tail.lastIndex || lastTerm !== log.tail.lastTerm) return false;
  return witnesses(core)
    ? core.role === 'pre-candidate' && core.id < from
    : campaignObstacle(core, 'pre-vote') === undefined;
}

/**
 * True if we sent pre-vote requests at the same time and take precedence. Two members that grant
 * each other's pre-votes both campaign, vote for themselves, and lose an election timeout to a
 * split vote (9.6 leaves that to chance). Only a pre-vote that began a moment ago counts, so that a
 * member whose requests get lost blocks nobody.
 */
function takesPrecedence(
  core: Core,
  { type, from, term, lastIndex, lastTerm }: VoteRequest,
): boolean {
  const { tail } = core.log;
  return (
    type === 'pre-vote' &&
    core.role === 'pre-candidate' &&
    core.electionElapsed < core.settings.heartbeatTicks &&
    core.id < from &&
    !witnesses(core) &&
    term === core.term + 1 &&
    lastIndex === tail.lastIndex &&
    lastTerm === tail.lastTerm
  );
}

/**
 * Refuses a pre-vote of a term below ours, so that the sender adopts our term and stops retrying.
 */
export function refuseOldPreVote(core: Core, request: VoteRequest): void {
  core.messages.push(response(core, 'pre-vote-response', request.from, core.term, true));
}

function response(
  core: Core,
  type: VoteResponse['type'],
  to: NodeId,
  term: Term,
  reject: boolean,
): VoteResponse {
  const answer: VoteResponse = { type, from: core.id, to, term, reject };
  return reject ? { ...answer, ...knownCommit(core) } : answer;
}

/** The commit index and its term for vote messages; empty if that entry is not in memory. */
function knownCommit({ log }: Core): Pick<VoteRequest, 'commit' | 'commitTerm'> {
  const { commit, tail } = log;
  const commitTerm = tail.termAt(commit);
  return commitTerm === undefined ? {} : { commit, commitTerm };
}

/**
 * Learns the commit index from vote requests and refusals. A membership change takes effect only on
 * members that know it to be committed, so without this rule no election could succeed in two
 * cases.
 *
 * First: a leader commits the removal of member M and crashes, and only M knows of the commit. The
 * other members still need M's vote. M refuses because its log is longer, and M does not campaign
 * because it is no longer a voter.
 *
 * Second: a leader commits the promotion of member M to voter, then crashes and loses its newest
 * entries. M has those entries on disk, but has not received the commit index. The former leader
 * needs M's vote. M refuses because its log is longer, and M does not campaign because it does not
 * know that it is a voter.
 */
export function learnCommit(
  core: Core,
  { commit, commitTerm }: Pick<VoteRequest, 'commit' | 'commitTerm'>,
): void {
  if (commit === undefined || commitTerm === undefined || commit <= core.log.commit) return;
  if (!core.log.tail.matches(commit, commitTerm)) return;
  core.log.commitTo(commit);
  core.settings.trace?.('commit-by-vote', { commit });
}

/** Counts a vote or pre-vote response; ignores responses to an earlier election. */
export function handleVoteResponse(core: Core, answer: VoteResponse): void {
  learnCommit(core, answer);
  const preVote = core.role === 'pre-candidate';
  if (answer.type !== (preVote ? 'pre-vote-response' : 'vote-response')) return;
  // A granted pre-vote names the next term; one that names ours belongs to an earlier pre-vote.
  const term = preVote && !answer.reject ? core.term + 1 : core.term;
  if (answer.term === term) recordVote(core, answer.from, !answer.reject);
}

/** Counts our own vote, which is durable now. */
export function recordSelfVote(core: Core, term: Term): void {
  if (core.role === 'candidate' && core.term === term) recordVote(core, core.id, true);
}

function recordVote(core: Core, voter: NodeId, granted: boolean): void {
  if (core.role !== 'pre-candidate' && core.role !== 'candidate') return;
  if (!core.votes.has(voter)) core.votes.set(voter, granted);
  const result = voteResult(core.confState, (node) => core.votes.get(node));
  switch (result) {
    case 'won':
      if (core.role === 'pre-candidate') requestVotes(core, false);
      else becomeLeader(core);
      return;
    case 'lost':
      becomeFollower(core, core.term, undefined);
      return;
    case 'pending':
      return;
    default:
      unreachable(result);
  }
}
