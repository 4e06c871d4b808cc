/**
 * One member of the group: its public interface, its start and end, and the order in which its parts
 * (member-parts.ts) see events. All access to the core goes through the engine. Everything here runs
 * in one thread and never blocks its event loop.
 */

import { isWitness } from '../../raft/quorum.ts';
import type { RaftNode } from '../../raft/raw-node.ts';
import type {
  Entry,
  LogIndex,
  NodeId,
  ProposeOutcome,
  RaftStatus,
  SnapshotMeta,
  Term,
} from '../../raft/types.ts';
import { abortableWait, abortError } from '../lib/async.ts';
import { SkeinError } from '../lib/errors.ts';
import type { PeerEvent } from '../mesh/types.ts';
import type { ConsensusOptions } from './consensus-options.ts';
import { encodeGroupCommand } from './group-command.ts';
import type { LevelReport } from './level-keeper.ts';
import { createParts, type MemberComponents, type MemberParts } from './member-parts.ts';
import { CONTROL, MEMBER_STATUS } from './messages.ts';
import { diskSilence } from './read-barrier.ts';
import type { OldestStored } from './storage.ts';
import {
  type ConsensusMember,
  type ConsensusStatus,
  type LeadershipEvent,
  type MemberKind,
  type ProposeOptions,
  type ProposeResult,
  READ_DEADLINE_MS,
  type Submission,
  type SubmitOptions,
} from './types.ts';
import { requireLevel, WITNESS_LEVEL } from './versions.ts';

export class Member implements ConsensusMember {
  readonly nodeId: NodeId;
  readonly #components: MemberComponents;
  readonly #options: ConsensusOptions;
  readonly #parts: MemberParts;
  /** The status after the engine's last turn; see `#shownStatus`. */
  #status: RaftStatus;
  #stopped = false;
  #forgetPeers: () => void = () => {};
  #notifyStatus: () => void = () => {};

  constructor(components: MemberComponents, options: ConsensusOptions) {
    this.nodeId = components.mesh.self;
    this.#components = components;
    this.#options = options;
    this.#status = components.raft.status();
    this.#parts = createParts(components, options, {
      lastStatus: () => this.#status,
      use: (action) => this.#whileRunning(action),
      append: (data) => this.#append(data),
      readBarrier: () => this.readBarrier(),
      tick: (count) => this.#tick(count),
      onApplied: (entry, result) => this.#onApplied(entry, result),
      onProgress: (index, term) => this.#onProgress(index, term),
      onInstalled: (meta) => this.#onInstalled(meta),
      onStatus: (status) => this.#onStatus(this.#shownStatus(status)),
      onFatal: (error) => this.fail(error),
    });
  }

  start(): void {
    const { mesh, inbox, initial } = this.#components;
    const { engine, links, succession, proposals, snapshotter, levels, pace } = this.#parts;
    snapshotter.begin(initial.retained?.entries ?? []);
    proposals.start();
    inbox.serve(CONTROL, (command, from) => {
      links.requireReplica(from);
      return succession.control.serve(command);
    });
    inbox.serve(MEMBER_STATUS, () => this.status());
    this.#forgetPeers = mesh.onPeer((event) => this.#onPeer(event));
    levels.start();
    pace.start();
    engine.wake();
    const { voters } = this.#status.confState;
    // A sole voter needs no answer from peers.
    if (voters.length === 1 && voters[0] === this.nodeId) engine.use((core) => core.campaign());
  }

  submit(data: Uint8Array, options: SubmitOptions): Submission {
    return this.#parts.proposals.submit(data, options);
  }

  async propose(data: Uint8Array, options: ProposeOptions = {}): Promise<ProposeResult> {
    const { signal, ...limits } = options;
    if (signal?.aborted) return { kind: 'dropped', reason: 'withdrawn before it was sent' };
    const { promise, resolve } = Promise.withResolvers<ProposeResult>();
    const submission = this.submit(data, { ...limits, onResult: resolve });
    const withdraw = () => submission.withdraw();
    signal?.addEventListener('abort', withdraw);
    return promise.finally(() => signal?.removeEventListener('abort', withdraw));
  }

  async readBarrier(options: { deadlineMs?: number; signal?: AbortSignal } = {}): Promise<void> {
    const { deadlineMs = READ_DEADLINE_MS, signal } = options;
    if (signal?.aborted) throw abortError(signal);
    if (this.#stopped) throw new SkeinError('aborted', 'the node is stopping');
    return abortableWait(this.#parts.barrier.wait(deadlineMs), signal);
  }

  async readPosition(deadlineMs: number): Promise<LogIndex> {
    if (this.#stopped) throw new SkeinError('aborted', 'the node is stopping');
    return this.#parts.barrier.position(deadlineMs);
  }

  writeAgeMs(): number {
    return this.#parts.engine.writeAgeMs;
  }

  onStatus(listener: () => void): void {
    this.#notifyStatus = listener;
  }

  diskSilence(): SkeinError | undefined {
    return diskSilence(this.writeAgeMs());
  }

  status(): ConsensusStatus {
    const { id, role, term, leader, commit, applied, confState, progress } = this.#shownStatus(
      this.#components.raft.status(),
    );
    return { nodeId: id, role, term, leader, commit, applied, confState, progress };
  }

  onLeadership(listener: (event: LeadershipEvent) => void): () => void {
    return this.#parts.succession.subscribe(listener);
  }

  transferLeadership(target?: NodeId): Promise<void> {
    return this.#parts.succession.control.give({ order: 'transfer', node: target });
  }

  async addMember(node: NodeId, kind: MemberKind = 'replica'): Promise<void> {
    const { control } = this.#parts.succession;
    const isRecorded = this.#options.membership?.directory?.().get(node)?.witness === true;
    if (kind === 'replica' && !isRecorded) return control.give({ order: 'add', node });
    requireLevel(this.#components.stateMachine.level, WITNESS_LEVEL);
    return control.give({ order: 'add-witness', node });
  }

  removeMember(node: NodeId): Promise<void> {
    return this.#parts.succession.control.give({ order: 'remove', node });
  }

  levels(): LevelReport {
    return this.#parts.levels.report();
  }

  oldestStored(): Promise<OldestStored> {
    return this.#components.storage.oldest();
  }

  async discardOld(upTo: LogIndex): Promise<void> {
    if (!this.#stopped && this.#parts.engine.running) await this.#parts.snapshotter.discard(upTo);
  }

  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopParts();
    await this.#parts.snapshotter.stop();
    try {
      await this.#parts.engine.end();
    } finally {
      await this.#components.storage.close();
    }
  }

  fail(error: unknown): void {
    if (this.#stopped) return;
    this.#components.logger.error({ error }, 'this member must stop');
    this.#stopParts();
    void this.#parts.engine.end().catch(() => {});
    (this.#options.onFatal ?? throwUncaught)(error);
  }

  /** Stops everything that can stop at once. */
  #stopParts(): void {
    const { pace, levels, links, transfer, proposals, barrier, succession } = this.#parts;
    this.#stopped = true;
    this.#forgetPeers();
    for (const part of [pace, levels, links.transport, transfer, proposals, barrier, succession]) {
      part.stop();
    }
  }

  /**
   * Returns the status as the rest of the node sees it. A leading witness takes no proposals and
   * runs nothing, so a replica reports that there is no leader.
   */
  #shownStatus(status: RaftStatus): RaftStatus {
    const { leader, confState } = status;
    const isHidden =
      leader !== undefined && !this.#components.witness && isWitness(confState, leader);
    return isHidden ? { ...status, leader: undefined } : status;
  }

  /** Events may arrive after the stop. An error of the core is a violated invariant. */
  #whileRunning(action: (core: RaftNode) => void): void {
    if (!this.#parts.engine.running || this.#stopped) return;
    try {
      this.#parts.engine.use(action);
    } catch (error) {
      this.fail(error);
    }
  }

  #append(data: Uint8Array): ProposeOutcome {
    let outcome: ProposeOutcome | undefined;
    this.#whileRunning((core) => {
      outcome = core.propose([data]);
    });
    if (outcome?.kind === 'accepted') this.#parts.metrics.proposed();
    return outcome ?? { kind: 'dropped', reason: 'the node is stopping' };
  }

  #onApplied(entry: Entry, result: unknown): void {
    const { proposals, succession, links, snapshotter } = this.#parts;
    proposals.applied(entry, result);
    succession.leadership.applied(entry);
    links.forkGuard.applied(entry);
    if (entry.kind === 'config') {
      links.membersChanged();
      this.#notifyStatus();
    }
    snapshotter.count(entry.index, entry.data.length);
  }

  #onProgress(index: LogIndex, term: Term): void {
    const { succession, barrier, engine, snapshotter } = this.#parts;
    succession.control.applied(index, term);
    barrier.applied();
    // While a leader's snapshot is installed, the core's log begins after it already.
    if (!engine.installing) snapshotter.consider(index);
  }

  #onInstalled(meta: SnapshotMeta): void {
    const { links, snapshotter, proposals } = this.#parts;
    links.forkGuard.installed(meta);
    snapshotter.installed(meta.index);
    proposals.installed(meta.index);
  }

  #onStatus(status: RaftStatus): void {
    const { links, succession, proposals, barrier, metrics, pace } = this.#parts;
    const was = this.#status;
    this.#status = status;
    links.observe(was, status);
    const changed = succession.observe(was, status);
    if (changed.lost) proposals.leaderGone('leadership was lost');
    else if (changed.leader) proposals.leaderGone('the leader has changed');
    if (changed.leader) barrier.leaderChanged();
    metrics.observe(status, proposals.pending);
    if (changed.leader || was.role !== status.role || was.term !== status.term) {
      this.#notifyStatus();
    }
    pace.observe(status);
  }

  #tick(count: number): void {
    const { succession, levels, proposals, barrier, links } = this.#parts;
    // Before the core's tick, whose quorum check marks all peers inactive for a round trip.
    this.#notifyStatus();
    succession.tick();
    this.#whileRunning((core) => {
      for (let left = count; left > 0; left--) core.tick();
    });
    levels.observe(this.#status);
    proposals.tick(this.#status);
    barrier.sweep();
    links.tick();
    // A witness learns of a new key only from an entry that uses it, and an idle cluster appends no
    // entries. So append one that changes nothing: the current feature level.
    if (links.boundary.takeKeyChange()) {
      const { level } = this.#components.stateMachine;
      this.#append(encodeGroupCommand({ kind: 'level', level }));
    }
  }

  #onPeer({ kind, peer }: PeerEvent): void {
    const { pace, levels, links, succession } = this.#parts;
    if (this.#status.role !== 'leader') pace.catchUp();
    if (kind === 'connected') {
      levels.connected(peer);
      links.transport.connected(peer);
    } else {
      levels.disconnected(peer);
      succession.disconnected(peer);
    }
  }
}

function throwUncaught(error: unknown): void {
  setImmediate(() => {
    throw error;
  });
}
