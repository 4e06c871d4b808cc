/**
 * The leader's view of one peer, and whether it may send to it. Three states:
 *
 * - probe: the matching position is unknown; one append at a time, the next after a response to it
 *   or to a heartbeat;
 * - replicate: appends stream optimistically, bounded by the in-flight window;
 * - snapshot: the peer is behind the retained log and is being sent a snapshot; no appends.
 *
 * Invariant: `match < next`, and in state replicate everything in [match + 1, next - 1] is in
 * flight.
 */

import { Inflights } from './inflights.ts';
import type { LogIndex, NodeId, ProgressStatus } from './types.ts';

export type ProgressLimits = {
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;
};

/** One peer's replication progress: `matchIndex`, `nextIndex` and the state that limits sending. */
export class Progress {
  readonly node: NodeId;
  readonly inflights: Inflights;
  state: 'probe' | 'replicate' | 'snapshot' = 'probe';
  /** matchIndex: the highest index known to be durable on the peer and equal to ours. */
  match = 0 as LogIndex;
  /** nextIndex: the next index to send. */
  next: LogIndex;
  /** The highest commit index sent and not known to be lost; it need not be sent again. */
  sentCommit = 0 as LogIndex;
  /** In state snapshot: the peer's index once it has restored the snapshot; 0 if that failed. */
  pendingSnapshot = 0 as LogIndex;
  /** A message arrived from the peer since the last quorum check. */
  recentlyActive = false;
  /** Consecutive quorum checks at which no message had arrived from the peer. */
  silentChecks = 0;
  /** Periodic heartbeats sent since the peer's last answer to one. */
  unanswered = 0;
  learner: boolean;
  witness = false;
  /**
   * `readAck`: the newest read round that the peer confirmed. `readAckOrder`: the arrival order of
   * that response among the responses of all peers, used to find the fastest peers.
   */
  readAck = 0;
  readAckOrder = 0;
  /** Context and commit index of the last heartbeat sent. */
  heartbeatContext = 0;
  heartbeatCommit = 0 as LogIndex;
  /**
   * Context of the first heartbeat that carried `heartbeatCommit`; 0 if none was sent. See
   * resting.ts.
   */
  commitContext = 0;
  /** How many more periodic heartbeats may skip this peer while it is idle; see resting.ts. */
  restHeartbeats = 0;
  /** How many more periodic heartbeats may skip a witness while its answer is awaited. */
  pauseHeartbeats = 0;
  /** End of the peer's lease promise, on the driver's clock; see lease.ts. */
  promisedUntilMs = 0;
  /** The highest commit index the peer is known to have received. */
  knownCommit = 0 as LogIndex;
  /** An append is due even without entries: to probe, or to detect lost ones. */
  appendDue = false;
  /** Probing: one append is in flight. Replicating: the window is full. */
  #waiting = false;

  constructor(node: NodeId, next: LogIndex, learner: boolean, limits: ProgressLimits) {
    this.node = node;
    this.next = next;
    this.learner = learner;
    this.inflights = new Inflights(limits.inflightMessagesMax, limits.inflightBytesMax);
  }

  /** True while no append may be sent. */
  get paused(): boolean {
    return this.state === 'snapshot' || this.#waiting;
  }

  /** True if the peer has not been sent `commit` yet, and `commit` covers entries sent to it. */
  wantsCommit(commit: LogIndex): boolean {
    return commit > this.sentCommit && this.sentCommit < this.next - 1;
  }

  becomeProbe(): void {
    // A restored snapshot counts as an acknowledgement that is still on its way.
    const after =
      this.state === 'snapshot' ? Math.max(this.match, this.pendingSnapshot) : this.match;
    this.#enter('probe');
    this.next = (after + 1) as LogIndex;
    this.sentCommit = Math.min(this.sentCommit, this.next - 1) as LogIndex;
  }

  becomeReplicate(): void {
    this.#enter('replicate');
    this.next = (this.match + 1) as LogIndex;
  }

  becomeSnapshot(index: LogIndex): void {
    this.#enter('snapshot');
    this.pendingSnapshot = index;
    this.next = (index + 1) as LogIndex;
    this.sentCommit = index;
  }

  /** Records an append with `count` entries of `bytes` bytes and the given commit index. */
  sentAppend(count: number, bytes: number, commit: LogIndex): void {
    this.sentCommit = Math.max(this.sentCommit, commit) as LogIndex;
    if (this.state === 'probe') {
      this.#waiting = true;
      return;
    }
    if (count > 0) {
      this.next = (this.next + count) as LogIndex;
      this.inflights.add((this.next - 1) as LogIndex, bytes);
    }
    this.#waiting = this.inflights.full;
  }

  /** Advances `match` to the acknowledged `index`. False if it was known before. */
  maybeAdvance(index: LogIndex): boolean {
    if (index <= this.match) return false;
    this.match = index;
    this.next = Math.max(this.next, index + 1) as LogIndex;
    this.#waiting = false;
    return true;
  }

  /** Frees the window up to `index`, which the peer acknowledged. */
  freeUpTo(index: LogIndex): void {
    this.inflights.freeUpTo(index);
    this.#waiting = this.inflights.full;
  }

  /**
   * Handles a refused append whose prevIndex was `refused`; `probe` is the index to try next. False
   * if the refusal is outdated.
   */
  maybeRetreat(refused: LogIndex, probe: LogIndex): boolean {
    if (this.state === 'replicate') {
      if (refused <= this.match) return false;
      this.next = (this.match + 1) as LogIndex;
    } else {
      if (this.next - 1 !== refused) return false;
      this.next = Math.max(Math.min(refused, probe + 1), this.match + 1) as LogIndex;
    }
    this.sentCommit = Math.min(this.sentCommit, this.next - 1) as LogIndex;
    this.#waiting = false;
    return true;
  }

  /** Allows one more append although the last one is unanswered: it may be lost. */
  release(): void {
    this.#waiting = false;
  }

  /** Pauses appends until the next message from the peer. */
  hold(): void {
    this.#waiting = true;
  }

  /** Ends a rest: the peer gets every heartbeat until it has answered a new one. */
  wake(): void {
    this.restHeartbeats = 0;
    this.commitContext = 0;
  }

  status(): ProgressStatus {
    const { node, state, match, next, recentlyActive, learner, inflights } = this;
    return { node, state, match, next, recentlyActive, learner, inflight: inflights.count };
  }

  #enter(state: Progress['state']): void {
    this.state = state;
    this.#waiting = false;
    this.pendingSnapshot = 0 as LogIndex;
    this.inflights.reset();
    this.wake();
  }
}
