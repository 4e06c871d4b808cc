/**
 * The API of the core: everything a driver may do with one member of a Raft group. No I/O, no
 * clock, no randomness of its own; same inputs, same outputs. README.md has the driver's loop and
 * its obligations.
 */

import { brokenConfigLaw } from './config-change.ts';
import type { Core } from './core.ts';
import { confStateAt, createCore } from './core.ts';
import { maybeCampaign } from './election.ts';
import { stepDown } from './fitness.ts';
import { failInvariant } from './invariant.ts';
import { applyConfChange, maybeLeaveJoint, proposeConfChange } from './membership.ts';
import { propose } from './proposals.ts';
import { readIndex } from './read-index.ts';
import { hasReady, persisted, takeReady } from './ready.ts';
import { reportSnapshot, reportUnreachable } from './replication.ts';
import { isResting } from './resting.ts';
import { step, tick } from './step.ts';
import { maybeCampaignAfterTimeoutNow, transferLeadership } from './transfer.ts';
import type {
  ConfChange,
  ConfState,
  Entry,
  Fitness,
  InitialState,
  LogIndex,
  Message,
  NodeId,
  ProposeOutcome,
  RaftOptions,
  RaftStatus,
  Ready,
  SnapshotMeta,
} from './types.ts';
import { witnesses } from './witness.ts';

export { decodeConfChange, encodeConfChange } from './config-codec.ts';

export interface RaftNode {
  /**
   * Handles a message from a peer. Messages of unknown members and older terms are answered or
   * ignored.
   */
  step(message: Message): void;
  /** Advances the clock by one tick. */
  tick(): void;
  /** Appends data entries (one per item) to the leader's log; the index is the last one's. */
  propose(data: readonly Uint8Array[]): ProposeOutcome;
  proposeConfChange(change: ConfChange): ProposeOutcome;
  /**
   * Requests a linearizable read index; the answer is a ReadState with the same id, or none (lost,
   * or the leader changed): retry then. False: no leader can answer now.
   */
  readIndex(requestId: number): boolean;
  transferLeadership(target: NodeId): void;
  /** Starts an election now (pre-vote first). */
  campaign(): void;
  /**
   * A member that is not fit campaigns only as a last resort, and a stalled one ignores TimeoutNow.
   * Both still vote. Initially `fit`.
   */
  setFitness(fitness: Fitness): void;
  /**
   * Makes a leader a follower of no leader, so that its heartbeats no longer prevent elections. It
   * lets all other members campaign first.
   */
  stepDown(): void;
  /**
   * Forgets the leader at once: an external failure detector says that it is dead (behaviour 10 in
   * README.md).
   */
  forgetLeader(): void;
  /** Reports that the transport cannot reach `node`: optimistic replication to it stops. */
  reportUnreachable(node: NodeId): void;
  /** Reports the end of a snapshot transfer to `node`. Must follow every 'snapshot' message. */
  reportSnapshot(node: NodeId, ok: boolean): void;
  /**
   * Sets the minimum election timeout in ticks from now on, never below the option. For a driver
   * that measures the latency of messages and syncs.
   */
  adaptElectionTicks(ticks: number): void;
  /**
   * Lets up to `heartbeats` consecutive periodic heartbeats skip a learner or witness that has the
   * whole log and the commit index. Only for a driver that reports every broken connection; see
   * resting.ts. Initially 0.
   */
  restLearners(heartbeats: number): void;
  hasReady(): boolean;
  /**
   * Hands out a batch. `nowMs` is the current time on a clock that neither goes back nor stands
   * still; only leases need it (lease.ts): without it every read takes a round of heartbeats.
   */
  ready(nowMs?: number): Ready;
  /** Acknowledges the oldest outstanding batch: its entries and hard state are durable. */
  persisted(ready: Ready): void;
  /** Reports that the state machine applied everything up to `index`. */
  applied(index: LogIndex): void;
  /**
   * Replaces these applied entries in memory by equal ones: for a driver that can rebuild an
   * entry's `data` on each read, and saves the memory meanwhile. Compacted entries are skipped.
   */
  hold(entries: readonly Entry[]): void;
  /** Applies a committed 'config' entry; `change` is undefined if the state machine refused it. */
  applyConfChange(change: ConfChange | undefined): ConfState;
  /**
   * Returns the metadata of a snapshot of the state machine at `index`, which is applied and
   * retained.
   */
  snapshotMeta(index: LogIndex): SnapshotMeta;
  /**
   * Reports a durable snapshot of the state machine at `index`: entries before `keepFrom` may go.
   */
  compact(snapshot: { readonly index: LogIndex }, keepFrom: LogIndex): void;
  status(): RaftStatus;
}

/**
 * Creates a member on start or restart. Bootstrap members start with a snapshot at index 1 or later
 * that carries the voters; a joining member starts from index 0 with no voters. Throws RangeError
 * for invalid options, RaftInvariantError for an impossible state.
 */
export function createRaftNode(options: RaftOptions, initial: InitialState): RaftNode {
  const { confState, index } = initial.snapshot;
  const law = brokenConfigLaw(confState);
  if (law !== undefined) failInvariant(law, { confState: JSON.stringify(confState) });
  if (index === 0 && confState.voters.length > 0) {
    // A member that joins at index 0 would replay the log without ever learning of these voters.
    failInvariant('a bootstrap configuration has index 1 or later', { index });
  }
  return new CoreNode(createCore(options, initial));
}

class CoreNode implements RaftNode {
  readonly #core: Core;

  constructor(core: Core) {
    this.#core = core;
  }

  step(message: Message): void {
    step(this.#core, message);
  }

  tick(): void {
    tick(this.#core);
  }

  propose(data: readonly Uint8Array[]): ProposeOutcome {
    return propose(this.#core, data);
  }

  proposeConfChange(change: ConfChange): ProposeOutcome {
    return proposeConfChange(this.#core, change);
  }

  readIndex(requestId: number): boolean {
    return readIndex(this.#core, requestId);
  }

  transferLeadership(target: NodeId): void {
    transferLeadership(this.#core, target);
  }

  campaign(): void {
    maybeCampaign(this.#core, 'pre-vote');
  }

  setFitness(fitness: Fitness): void {
    this.#core.fitness = fitness;
  }

  stepDown(): void {
    stepDown(this.#core);
  }

  forgetLeader(): void {
    const core = this.#core;
    if (core.role !== 'follower' || core.leader === undefined) return;
    core.settings.trace?.('forget-leader', { leader: core.leader, term: core.term });
    core.leader = undefined;
    // A witness's election timer keeps running while heartbeats skip it (see resting.ts). Restart
    // the timer, so that the replicas get to campaign first.
    if (witnesses(core)) core.electionElapsed = 0;
  }

  reportUnreachable(node: NodeId): void {
    reportUnreachable(this.#core, node);
  }

  reportSnapshot(node: NodeId, ok: boolean): void {
    reportSnapshot(this.#core, node, ok);
  }

  hasReady(): boolean {
    return hasReady(this.#core);
  }

  adaptElectionTicks(ticks: number): void {
    const core = this.#core;
    core.electionTicks = Math.max(core.settings.electionTicks, Math.ceil(ticks));
  }

  restLearners(heartbeats: number): void {
    this.#core.restHeartbeats = heartbeats;
  }

  ready(nowMs?: number): Ready {
    return takeReady(this.#core, nowMs);
  }

  persisted(ready: Ready): void {
    persisted(this.#core, ready);
  }

  applied(index: LogIndex): void {
    const core = this.#core;
    const unapplied = core.pendingConfigs[0];
    if (unapplied !== undefined && unapplied.index <= index) {
      failInvariant(
        'a membership change goes through applyConfChange before it counts as applied',
        {
          index,
          change: unapplied.index,
        },
      );
    }
    core.log.appliedTo(index);
    maybeLeaveJoint(core);
    maybeCampaignAfterTimeoutNow(core);
  }

  hold(entries: readonly Entry[]): void {
    for (const entry of entries) this.#core.log.tail.replace(entry);
  }

  applyConfChange(change: ConfChange | undefined): ConfState {
    return applyConfChange(this.#core, change);
  }

  snapshotMeta(index: LogIndex): SnapshotMeta {
    const core = this.#core;
    if (index === core.log.snapshot.index) return core.log.snapshot;
    const term = core.log.tail.termAt(index);
    if (index > core.log.applied || term === undefined) {
      failInvariant('a snapshot is of an index that is applied and retained', { index });
    }
    return { index, term, confState: confStateAt(core, index) };
  }

  compact(snapshot: { readonly index: LogIndex }, keepFrom: LogIndex): void {
    const core = this.#core;
    // A snapshot from the leader may be newer than the one the driver reports.
    if (snapshot.index < core.log.snapshot.index) return;
    const meta = this.snapshotMeta(snapshot.index);
    core.log.compact(meta, keepFrom);
    while (core.confHistory[1] !== undefined && core.confHistory[1].index <= snapshot.index) {
      core.confHistory.shift();
    }
  }

  status(): RaftStatus {
    const core = this.#core;
    return {
      id: core.id,
      role: core.role,
      term: core.term,
      leader: core.leader,
      commit: core.log.commit,
      applied: core.log.applied,
      lastIndex: core.log.lastIndex,
      firstIndex: core.log.firstIndex,
      confState: core.confState,
      transferTarget: core.transferTarget,
      progress: [...core.peers.values()].map((progress) =>
        isResting(core, progress) ? { ...progress.status(), resting: true } : progress.status(),
      ),
    };
  }
}
