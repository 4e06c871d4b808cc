/**
 * The leader's side of replication (5.3, 5.4.2): AppendEntries, heartbeats and snapshots to each
 * peer, and their responses. Appends are made when a batch is taken, so that everything proposed
 * since the last one leaves in one message.
 */

import type { Core } from './core.ts';
import { failInvariant, unreachable } from './invariant.ts';
import { noteHeartbeatRound } from './lease.ts';
import { entryBytes } from './log-tail.ts';
import type { Progress } from './progress.ts';
import { committedIndex } from './quorum.ts';
import { releaseHeldReads } from './read-index.ts';
import { isResting, maybeBeginRest } from './resting.ts';
import type { Entry, LogIndex, Message, NodeId } from './types.ts';
import { isExcused, maybeHandOver, replicasSuffice } from './witness.ts';

type AppendResponse = Extract<Message, { type: 'append-response' }>;

/** Sends every peer the appends or the snapshot that its state allows. */
export function flushReplication(core: Core): void {
  if (!core.replicationDue) return;
  core.replicationDue = false;
  for (const progress of core.peers.values()) {
    while (maybeSendAppend(core, progress)) {
      // Until the window is full or there is nothing more.
    }
  }
}

/** Schedules an append to `progress` with the next batch, even one without entries. */
export function requestAppend(core: Core, progress: Progress): void {
  progress.appendDue = true;
  core.replicationDue = true;
}

/** Sends one append, or a snapshot, if the peer's state allows. False if nothing was sent. */
function maybeSendAppend(core: Core, progress: Progress): boolean {
  if (progress.paused) return false;
  const { log } = core;
  const due = progress.appendDue || progress.wantsCommit(log.commit);
  const prevIndex = (progress.next - 1) as LogIndex;
  const prevTerm = log.tail.termAt(prevIndex);
  if (prevTerm === undefined) return maybeSendSnapshot(core, progress);
  // With a full window, send an append without entries. If the appends in flight were lost, the
  // peer refuses it, which reveals the loss.
  const windowFull = progress.state === 'replicate' && progress.inflights.full;
  const entries: Entry[] =
    windowFull || progress.next > log.lastIndex
      ? []
      : log.tail.slice(progress.next, log.lastIndex, core.settings.appendBytesMax);
  if (entries.length === 0 && !due) return false;
  progress.appendDue = false;
  core.messages.push({
    type: 'append',
    from: core.id,
    to: progress.node,
    term: core.term,
    prevIndex,
    prevTerm,
    entries,
    commit: log.commit,
  });
  let bytes = 0;
  for (const entry of entries) bytes += entryBytes(entry);
  // The commit index sent is capped at the peer's last entry.
  const told = Math.min(log.commit, prevIndex + entries.length) as LogIndex;
  progress.sentAppend(entries.length, bytes, told);
  return true;
}

/**
 * Sends a snapshot to a peer that is behind the retained log. A peer that was not heard recently
 * gets none, because the transfer would only waste bandwidth.
 */
function maybeSendSnapshot(core: Core, progress: Progress): boolean {
  const { snapshot } = core.log;
  if (!progress.recentlyActive) return false;
  if (snapshot.index < core.log.firstIndex - 1) {
    failInvariant('a snapshot reaches up to the retained log', { snapshot: snapshot.index });
  }
  progress.appendDue = false;
  progress.becomeSnapshot(snapshot.index);
  core.settings.trace?.('snapshot-needed', { node: progress.node, index: snapshot.index });
  core.messages.push({
    type: 'snapshot',
    from: core.id,
    to: progress.node,
    term: core.term,
    snapshot,
  });
  return true;
}

/**
 * Sends a heartbeat to `peers`, by default all; responses confirm `readContext`. The commit index
 * is capped at the peer's matchIndex.
 */
export function broadcastHeartbeat(
  core: Core,
  readContext: number,
  peers: Iterable<Progress> = core.peers.values(),
): void {
  noteHeartbeatRound(core, readContext);
  for (const progress of peers) {
    const commit = Math.min(progress.match, core.log.commit) as LogIndex;
    const { id: from, term } = core;
    core.messages.push({ type: 'heartbeat', from, to: progress.node, term, commit, readContext });
    if (commit !== progress.heartbeatCommit) progress.wake();
    progress.commitContext ||= readContext;
    progress.heartbeatContext = readContext;
    progress.heartbeatCommit = commit;
  }
}

/**
 * Commits the index that a quorum acknowledged, if its entry is of our own term: older entries are
 * committed with it (figure 8).
 */
export function maybeCommit(core: Core): boolean {
  const { log } = core;
  const index = committedIndex(core.confState, (node) => ackOf(core, node));
  if (index <= log.commit || log.tail.termAt(index) !== core.term) return false;
  for (let at = log.commit + 1; at <= index && core.uncommittedBytes > 0; at++) {
    const entry = log.tail.entryAt(at as LogIndex);
    // Entries of earlier leaders were never added to `uncommittedBytes`.
    if (entry?.term === core.term) core.uncommittedBytes -= entry.data.length;
  }
  log.commitTo(index);
  core.replicationDue = true;
  releaseHeldReads(core);
  return true;
}

/** Our own matchIndex is the last durable index. */
function ackOf(core: Core, node: NodeId): number {
  return node === core.id ? core.log.stable : (core.peers.get(node)?.match ?? 0);
}

/** Handles the response to an append. */
export function handleAppendResponse(core: Core, answer: AppendResponse): void {
  const progress = core.peers.get(answer.from);
  if (progress === undefined) return;
  progress.recentlyActive = true;
  if (answer.reject) refused(core, progress, answer);
  else acknowledged(core, progress, answer.index);
}

function refused(core: Core, progress: Progress, answer: AppendResponse): void {
  // The follower skipped its terms above that of prevIndex; we skip ours above the hint's. Either
  // way one round trip skips whole terms.
  const { tail } = core.log;
  const probe =
    answer.hintTerm > 0
      ? tail.lastNotAbove(answer.hintIndex, answer.hintTerm).index
      : answer.hintIndex;
  if (!progress.maybeRetreat(answer.index, probe)) return;
  core.settings.trace?.('retreat', { node: progress.node, next: progress.next });
  if (progress.state === 'replicate') progress.becomeProbe();
  requestAppend(core, progress);
}

function acknowledged(core: Core, progress: Progress, index: LogIndex): void {
  if (index > core.log.lastIndex) {
    failInvariant('a peer acknowledges only entries that it was sent', {
      node: progress.node,
      index,
    });
  }
  const advanced = progress.maybeAdvance(index);
  // A probe that confirms a known matchIndex ends the probing as well.
  if (!advanced && !(progress.state === 'probe' && progress.match === index)) return;
  switch (progress.state) {
    case 'probe':
      progress.becomeReplicate();
      break;
    case 'snapshot':
      // Resume replication as soon as the retained log continues from the peer's position, however
      // the peer got there. The report of the transfer may be missing, or the peer may have
      // restored a different snapshot.
      if (progress.match + 1 >= core.log.firstIndex) {
        progress.becomeProbe();
        progress.becomeReplicate();
      }
      break;
    case 'replicate':
      progress.freeUpTo(index);
      break;
    default:
      unreachable(progress.state);
  }
  maybeCommit(core);
  core.replicationDue = true;
  completeTransfer(core, progress);
}

/** Handles a heartbeat response: the peer is alive, and an append may have been lost. */
export function noteHeartbeatResponse(core: Core, progress: Progress, readContext: number): void {
  progress.recentlyActive = true;
  progress.unanswered = 0;
  if (readContext > 0 && readContext === progress.heartbeatContext)
    progress.knownCommit = progress.heartbeatCommit;
  maybeBeginRest(core, progress, readContext);
  progress.release();
  if (progress.match < core.log.lastIndex || progress.state === 'probe')
    requestAppend(core, progress);
  else if (progress.wantsCommit(core.log.commit)) core.replicationDue = true;
  completeTransfer(core, progress);
}

/** Handles an unreachable peer: in-flight appends are probably lost, read rounds too. */
export function reportUnreachable(core: Core, node: NodeId): void {
  const progress = core.peers.get(node);
  if (progress?.state !== 'replicate') return;
  progress.becomeProbe();
  if (core.reads.rounds.length > 0) broadcastHeartbeat(core, core.reads.context);
  else if (!progress.witness && !progress.learner) alertWitnesses(core);
}

/**
 * Sends a heartbeat to the voting witnesses right after a replica became unreachable. That replica
 * may campaign before our next periodic heartbeat. A witness that recent heartbeats have skipped
 * (see resting.ts) would vote for it, although this leader is alive.
 */
function alertWitnesses(core: Core): void {
  const voting = [...core.peers.values()].filter(({ witness, learner }) => witness && !learner);
  if (voting.length > 0 && !replicasSuffice(core))
    broadcastHeartbeat(core, ++core.reads.context, voting);
}

/** Handles the end of a snapshot transfer. Nothing is sent before the peer's next message. */
export function reportSnapshot(core: Core, node: NodeId, ok: boolean): void {
  const progress = core.peers.get(node);
  if (progress?.state !== 'snapshot') return;
  if (!ok) progress.pendingSnapshot = 0 as LogIndex;
  progress.becomeProbe();
  progress.hold();
}

/** Sends TimeoutNow to the target of a leadership transfer as soon as it has the whole log. */
export function completeTransfer(core: Core, progress: Progress): void {
  maybeHandOver(core, progress);
  if (core.transferTarget !== progress.node || progress.match !== core.log.lastIndex) return;
  core.lease.timeoutNowSent = true;
  core.messages.push({
    type: 'timeout-now',
    from: core.id,
    to: progress.node,
    term: core.term,
  });
}

/** True if a quorum, ourselves included, was active since the last check (check-quorum). */
export function quorumIsActive(core: Core): boolean {
  const heard = (node: NodeId): boolean => {
    const peer = core.peers.get(node);
    return peer === undefined ? node === core.id : peer.recentlyActive || isExcused(core, peer);
  };
  const active = committedIndex(core.confState, (node) => (heard(node) ? 1 : 0)) === 1;
  for (const progress of core.peers.values()) {
    progress.silentChecks = progress.recentlyActive ? 0 : progress.silentChecks + 1;
    progress.recentlyActive = isResting(core, progress);
  }
  return active;
}
