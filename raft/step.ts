/** Message handling: first the rules for every role (sender and term), then the role's own. */

import { isRemoved } from './config-change.ts';
import { type Core, electionTimeout } from './core.ts';
import {
  answerVoteRequest,
  handleVoteResponse,
  inLease,
  learnCommit,
  maybeCampaign,
  refuseOldPreVote,
  type VoteRequest,
  type VoteResponse,
} from './election.ts';
import {
  correctOldLeader,
  handleAppend,
  handleHeartbeat,
  handleSnapshot,
  noteLeaderContact,
} from './follower.ts';
import { failInvariant, unreachable } from './invariant.ts';
import { hasPromised, heartbeatContext, notePromise } from './lease.ts';
import { announceLeaving, finishLeaving, maybeLeave } from './leaving.ts';
import { maybeAdoptCommittedChanges } from './membership.ts';
import { isSoleVoter, isVoter } from './quorum.ts';
import { confirmReads, maybeAddRead } from './read-index.ts';
import {
  broadcastHeartbeat,
  handleAppendResponse,
  noteHeartbeatResponse,
  quorumIsActive,
} from './replication.ts';
import { mayBeginRest, takeHeartbeatPeers } from './resting.ts';
import { becomeFollower } from './roles.ts';
import { abortTransfer, beginTransfer, handleTimeoutNow } from './transfer.ts';
import type { Message } from './types.ts';
import { noteContest, tickWitness, witnesses, witnessTimeout } from './witness.ts';

type LeaderMessage = Extract<Message, { type: 'append' | 'heartbeat' | 'snapshot' }>;
type PeerMessage = Exclude<
  Message,
  LeaderMessage | { type: 'vote' | 'pre-vote' | 'vote-response' | 'pre-vote-response' }
>;

/** Handles one message. Misrouted and outdated ones have no effect except, at most, a response. */
export function step(core: Core, message: Message): void {
  // Ids are never reused: a message for another member must not be answered in its name.
  if (message.to !== core.id || message.from === core.id) {
    core.settings.trace?.('misrouted', { type: message.type, from: message.from, to: message.to });
    return;
  }
  // A demoted voter may campaign before it has applied its demotion, and it forgets the leader when
  // it does. Resume its heartbeats (see resting.ts), so that it learns the leader again.
  if (message.type === 'pre-vote') core.peers.get(message.from)?.wake();
  if (!adaptTerm(core, message)) return;
  switch (message.type) {
    case 'vote':
    case 'pre-vote':
      answerVoteRequest(core, message);
      return;
    case 'vote-response':
    case 'pre-vote-response':
      handleVoteResponse(core, message);
      return;
    case 'append':
    case 'heartbeat':
    case 'snapshot':
      fromLeader(core, message);
      return;
    default:
      fromPeer(core, message);
  }
}

/**
 * Compares terms (5.1): adopts a newer one, answers or drops an older message. False if it was
 * dropped.
 */
function adaptTerm(core: Core, message: Message): boolean {
  const { type, term, from } = message;
  if ((type === 'vote' || type === 'pre-vote') && isRemoved(core.confState, from)) {
    // Ignore a removed candidate. Ids are never reused, so no entry that we lack could have made it
    // a member again, and the remaining members can elect one of themselves (4.2.3).
    core.settings.trace?.('removed-candidate', { type, candidate: from, term });
    return false;
  }
  if (term < core.term) {
    answerOld(core, message);
    return false;
  }
  if ((type === 'vote' || type === 'pre-vote') && !message.transfer && hasPromised(core)) {
    core.settings.trace?.('promise-refusal', { type, candidate: from, term });
    return false;
  }
  if (term === core.term) return true;
  if ((type === 'vote' || type === 'pre-vote') && !message.transfer && inLease(core)) {
    core.settings.trace?.('lease-refusal', { type, candidate: from, term, leader: core.leader });
    noteContest(core);
    return false;
  }
  // A pre-vote asks about a term that no member is in yet, and its grant names the same one.
  if (type === 'pre-vote' || (type === 'pre-vote-response' && !message.reject)) return true;
  becomeFollower(core, term, isFromLeader(message) ? from : undefined);
  return true;
}

function answerOld(core: Core, message: Message): void {
  // A committed entry stays committed in every later term.
  if (isVoteTraffic(message)) learnCommit(core, message);
  if (isFromLeader(message)) {
    // Without a response, this member would stay out of the group for ever: it ignores the leader
    // because of its higher term, and the leader ignores its pre-votes during the lease. The term
    // in the response makes the leader step down once.
    correctOldLeader(core, message.from);
  } else if (message.type === 'pre-vote') {
    refuseOldPreVote(core, message);
  }
}

function isVoteTraffic(message: Message): message is VoteRequest | VoteResponse {
  switch (message.type) {
    case 'vote':
    case 'pre-vote':
    case 'vote-response':
    case 'pre-vote-response':
      return true;
    default:
      return false;
  }
}

function isFromLeader(message: Message): message is LeaderMessage {
  return message.type === 'append' || message.type === 'heartbeat' || message.type === 'snapshot';
}

function fromLeader(core: Core, message: LeaderMessage): void {
  if (core.role === 'leader') {
    failInvariant('a term has one leader', { term: core.term, other: message.from });
  }
  if (core.role !== 'follower') becomeFollower(core, core.term, message.from);
  noteLeaderContact(core, message.from);
  switch (message.type) {
    case 'append':
      handleAppend(core, message);
      return;
    case 'heartbeat':
      handleHeartbeat(core, message);
      return;
    case 'snapshot':
      handleSnapshot(core, message);
      return;
    default:
      unreachable(message);
  }
}

/**
 * Handles the remaining messages, most of which are meant for the leader. Only a leader has entries
 * in `core.peers`, so a check of that map ignores a request both on a non-leader and from a
 * non-member.
 */
function fromPeer(core: Core, message: PeerMessage): void {
  switch (message.type) {
    case 'append-response':
      if (core.role === 'leader') handleAppendResponse(core, message);
      return;
    case 'heartbeat-response':
      handleHeartbeatResponse(core, message);
      return;
    case 'timeout-now':
      if (core.role !== 'leader') handleTimeoutNow(core);
      return;
    case 'transfer-leader':
      if (core.peers.has(message.from)) beginTransfer(core, message.target);
      return;
    case 'read-index': {
      const { from, requestId } = message;
      if (core.peers.has(from)) maybeAddRead(core, { from, requestId });
      return;
    }
    case 'read-index-response': {
      const { requestId, index } = message;
      core.readStates.push({ requestId, index });
      return;
    }
    default:
      unreachable(message);
  }
}

function handleHeartbeatResponse(
  core: Core,
  message: Extract<Message, { type: 'heartbeat-response' }>,
): void {
  const progress = core.peers.get(message.from);
  if (core.role !== 'leader' || progress === undefined) return;
  const { readContext } = message;
  noteHeartbeatResponse(core, progress, readContext);
  notePromise(core, progress, message);
  if (readContext <= progress.readAck) return;
  progress.readAck = readContext;
  progress.readAckOrder = ++core.reads.answers;
  confirmReads(core);
  maybeLeave(core);
}

/**
 * Advances the clock by one tick: election timeouts of followers and candidates, heartbeats and
 * check-quorum of the leader.
 */
export function tick(core: Core): void {
  core.electionElapsed++;
  core.leaderlessElapsed = core.role === 'leader' ? 0 : core.leaderlessElapsed + 1;
  core.lease.promiseElapsed++;
  tickWitness(core);
  if (core.role === 'leader') tickLeader(core);
  else tickElection(core);
}

function tickElection(core: Core): void {
  maybeAdoptCommittedChanges(core);
  if (!isVoter(core.confState, core.id)) return;
  // A sole voter campaigns without waiting for an election timeout.
  const alone = isSoleVoter(core.confState, core.id);
  const timeout = witnessTimeout(core) ?? electionTimeout(core);
  if (core.electionElapsed < timeout && !(alone && core.role === 'follower')) return;
  core.electionElapsed = 0;
  // Forget the leader even if we may not campaign. Otherwise the timer reset above would renew the
  // silent leader's lease, and we would go on refusing votes.
  core.leader = undefined;
  // Our vote and our requests wait for the disk: a new campaign would restart that wait.
  if (core.role === 'candidate' && !core.votes.has(core.id)) return;
  // A witness does not retry a failed campaign. A replica that needs the witness to lead sends
  // another pre-vote request, which starts a new campaign.
  if (witnesses(core) && core.role !== 'follower') becomeFollower(core, core.term, undefined);
  else maybeCampaign(core, 'pre-vote');
}

function tickLeader(core: Core): void {
  core.heartbeatElapsed++;
  if (core.electionElapsed >= core.electionTicks) {
    core.electionElapsed = 0;
    if (!quorumIsActive(core)) {
      // A leader without a quorum may have been replaced, and its clients would wait in vain (6.2).
      core.settings.trace?.('quorum-lost', { term: core.term });
      becomeFollower(core, core.term, undefined);
      return;
    }
    abortTransfer(core, 'it took an election timeout');
    if (core.leavingIndex !== undefined) {
      finishLeaving(core);
      return;
    }
  }
  if (core.heartbeatElapsed < core.settings.heartbeatTicks) return;
  core.heartbeatElapsed = 0;
  if (core.leavingIndex !== undefined) announceLeaving(core);
  else sendPeriodicHeartbeat(core);
}

function sendPeriodicHeartbeat(core: Core): void {
  const peers = takeHeartbeatPeers(core);
  const context = mayBeginRest(core, peers) ? ++core.reads.context : heartbeatContext(core);
  broadcastHeartbeat(core, context, peers);
}
