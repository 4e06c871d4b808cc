/**
 * ReadIndex: linearizable reads without a log entry (dissertation 6.4). A read may be served at the
 * leader's commit index of when it arrived, once 1. the leader committed an entry of its own term,
 * so that its commit index is not behind an earlier leader's, and 2. a quorum answered a heartbeat
 * sent afterwards, so that no other member led meanwhile. All reads between two batches share one
 * round, and a response to a round confirms every earlier one. No round is needed while a quorum's
 * lease promises hold (lease.ts), nor where leader and requesting member are a quorum.
 */

import type { Core, Read } from './core.ts';
import { leaseHolds } from './lease.ts';
import type { Progress } from './progress.ts';
import { committedIndex, isVoter } from './quorum.ts';
import type { LogIndex, NodeId } from './types.ts';
import { replicasSuffice } from './witness.ts';

/** Requests a read index for this member; a ReadState answers it later. False without a leader. */
export function readIndex(core: Core, requestId: number): boolean {
  if (core.role === 'leader') return maybeAddRead(core, { from: core.id, requestId });
  if (core.leader === undefined) return false;
  const { id: from, leader: to, term } = core;
  core.messages.push({ type: 'read-index', from, to, term, requestId });
  return true;
}

/** Adds a read of ours or of a peer on the leader. False when too many are pending. */
export function maybeAddRead(core: Core, read: Read): boolean {
  const { reads, settings } = core;
  if (reads.count >= settings.pendingReadsMax) {
    settings.trace?.('read-refused', { from: read.from, requestId: read.requestId });
    return false;
  }
  if (!committedInTerm(core)) reads.held.push(read);
  else if (isConfirmedByRequest(core, read.from)) {
    answer(core, read, core.log.commit);
    return true;
  } else reads.forming.push(read);
  reads.count++;
  return true;
}

/**
 * A member's read-index request proves that it follows the leader in this term after the read
 * began: as good as a heartbeat response. In a group of three a follower's read then costs one
 * round trip, not two.
 */
function isConfirmedByRequest({ confState, id }: Core, from: NodeId): boolean {
  return committedIndex(confState, (node) => (node === id || node === from ? 1 : 0)) === 1;
}

/** Queues held reads for the next round after the leader's first commit of its term. */
export function releaseHeldReads(core: Core): void {
  const { reads } = core;
  if (reads.held.length === 0 || !committedInTerm(core)) return;
  reads.forming = reads.held.concat(reads.forming);
  reads.held = [];
}

/**
 * Begins a round for the reads that arrived since the last one. Returns the context that heartbeats
 * must carry now; undefined if there is nothing to confirm or no peer is needed for it. `nowMs`:
 * see `RaftNode.ready`.
 */
export function beginReadRound(core: Core, nowMs: number | undefined): number | undefined {
  const { reads } = core;
  if (reads.forming.length === 0) return undefined;
  if (leaseHolds(core, nowMs)) {
    core.settings.trace?.('lease-read', { index: core.log.commit, count: reads.forming.length });
    for (const read of reads.forming) answer(core, read, core.log.commit);
    reads.count -= reads.forming.length;
    reads.forming = [];
    return undefined;
  }
  reads.context++;
  reads.rounds.push({ context: reads.context, index: core.log.commit, reads: reads.forming });
  reads.forming = [];
  confirmReads(core);
  return reads.rounds.length === 0 ? undefined : reads.context;
}

/**
 * Chooses the peers to ask in a read round. Only a bare quorum is asked, because sending and
 * receiving heartbeats is the main cost of a round. Peers that answered the newest round come
 * first, the fastest at the front, so the same peers tend to be asked again. If a chosen peer does
 * not answer, the next periodic heartbeat goes to all peers, and the first to answer takes its
 * place. A witness is asked only while the responsive replicas are not a quorum.
 */
export function confirmersOf(core: Core): Progress[] {
  const { confState } = core;
  const chosen: Progress[] = [];
  const agree = (node: NodeId): number =>
    node === core.id || chosen.some((progress) => progress.node === node) ? 1 : 0;
  const byPromise = [...core.peers.values()]
    .filter(({ node, witness }) => isVoter(confState, node) && !(witness && replicasSuffice(core)))
    .sort(moreLikelyToAnswer);
  for (const progress of byPromise) {
    if (committedIndex(confState, agree) === 1) break;
    chosen.push(progress);
  }
  return chosen;
}

function moreLikelyToAnswer(left: Progress, right: Progress): number {
  const lost = Number(left.state === 'probe') - Number(right.state === 'probe');
  return lost || right.readAck - left.readAck || left.readAckOrder - right.readAckOrder;
}

/** Answers the reads of every round that a quorum confirmed. */
export function confirmReads(core: Core): void {
  const { reads } = core;
  if (reads.rounds.length === 0) return;
  const ackOf = (node: NodeId): number =>
    node === core.id ? reads.context : (core.peers.get(node)?.readAck ?? 0);
  const confirmed = committedIndex(core.confState, ackOf);
  let done = 0;
  for (const round of reads.rounds) {
    if (round.context > confirmed) break;
    done++;
    for (const read of round.reads) answer(core, read, round.index);
    reads.count -= round.reads.length;
  }
  if (done > 0) reads.rounds = reads.rounds.slice(done);
}

/**
 * Drops every read on a new term or role. Members that asked retry, or give up at their deadline.
 */
export function dropReads(core: Core): void {
  const { reads } = core;
  if (reads.count > 0) core.settings.trace?.('reads-dropped', { count: reads.count });
  reads.held = [];
  reads.forming = [];
  reads.rounds = [];
  reads.count = 0;
}

function answer(core: Core, read: Read, index: LogIndex): void {
  const { from: to, requestId } = read;
  if (to === core.id) {
    core.readStates.push({ requestId, index });
    return;
  }
  const { id: from, term } = core;
  core.messages.push({ type: 'read-index-response', from, to, term, requestId, index });
}

function committedInTerm(core: Core): boolean {
  return core.log.tail.termAt(core.log.commit) === core.term;
}
