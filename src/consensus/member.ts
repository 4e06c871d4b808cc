/**
 * One member of the group: composes core, storage, transport and the services on top. All access to
 * the core goes through the engine; everything here runs in one thread and never blocks its event
 * loop.
 */

import { rememberingContext } from '../../raft/config-change.ts';
import { isWitness } from '../../raft/quorum.ts';
import type { RaftNode } from '../../raft/raw-node.ts';
import type { Entry, InitialState, LogIndex, NodeId, RaftStatus, Term } from '../../raft/types.ts';
import { abortableWait, abortError } from '../lib/async.ts';
import { SkeinError } from '../lib/errors.ts';
import type { PeerEvent } from '../mesh/types.ts';
import { AwaitedPeers } from './awaited-peers.ts';
import { LeaseClock } from './clocks.ts';
import { ConsensusMetrics } from './consensus-metrics.ts';
import type { ConsensusComponents } from './consensus-options.ts';
import { type ConsensusOptions, type Timing, timingOf } from './consensus-options.ts';
import { CONTROL_METHOD, Control } from './control.ts';
import { ElectionCauses } from './election-causes.ts';
import { Engine } from './engine.ts';
import { FastCampaign } from './fast-campaign.ts';
import { Forwarder, PROPOSE_METHOD, serveProposals } from './forwarding.ts';
import { encodeGroupCommand } from './group-command.ts';
import { LeaderDuties } from './leader-duties.ts';
import { Leadership } from './leadership.ts';
import { createLevelKeeper, type LevelKeeper, type LevelReport } from './level-keeper.ts';
import { ForkGuard } from './lineage/fork-guard.ts';
import { unfitOf } from './membership.ts';
import { MessageFlow } from './message-flow.ts';
import { Pace } from './pace.ts';
import { ProposalRouter } from './proposal-router.ts';
import { type LocalOutcome, Proposals } from './proposals.ts';
import { QuorumProbe } from './quorum-probe.ts';
import { diskSilence, ReadBarrier } from './read-barrier.ts';
import { SilenceNotice } from './silence-notice.ts';
import type { SnapshotTransfer } from './snapshot/transfer.ts';
import { type CreateKeeper, createSnapshotParts, type SnapshotKeeper } from './snapshot-parts.ts';
import type { OldestStored } from './storage.ts';
import { Transport } from './transport.ts';
import {
  type ConsensusMember,
  type ConsensusStatus,
  type LeadershipEvent,
  type MemberKind,
  type ProposeOptions,
  type ProposeResult,
  STATUS_METHOD,
} from './types.ts';
import type { VersionedMachine } from './versioned-machine.ts';
import {
  INTEGRITY_LEVEL,
  QUIET_LEVEL,
  REMEMBERING_LEVEL,
  requireLevel,
  WITNESS_LEVEL,
} from './versions.ts';
import { WitnessBoundary } from './witness-boundary/boundary.ts';

const READ_DEADLINE_MS = 5_000;

/** What a witness does differently; see witness/witness.ts. */
export type WitnessRole = {
  /** Returns the part of a committed entry that the witness applies. */
  readonly readable: (entry: Entry) => Entry;
  readonly createKeeper: CreateKeeper;
};

type MemberComponents = ConsensusComponents & {
  readonly stateMachine: VersionedMachine;
  /** Undefined on a replica. */
  readonly witness: WitnessRole | undefined;
};

export class Member implements ConsensusMember {
  readonly nodeId: NodeId;
  readonly #components: MemberComponents;
  readonly #options: ConsensusOptions;
  readonly #raft: RaftNode;
  readonly #engine: Engine;
  readonly #transport: Transport;
  readonly #flow: MessageFlow;
  readonly #awaited: AwaitedPeers;
  readonly #transfer: SnapshotTransfer;
  readonly #snapshotter: SnapshotKeeper;
  readonly #boundary: WitnessBoundary;
  readonly #forkGuard: ForkGuard;
  readonly #proposals: Proposals;
  readonly #forwarder: Forwarder;
  readonly #router: ProposalRouter;
  readonly #fastCampaign: FastCampaign;
  readonly #barrier: ReadBarrier;
  readonly #leadership: Leadership;
  readonly #causes: ElectionCauses;
  readonly #duties: LeaderDuties;
  readonly #levels: LevelKeeper;
  readonly #quorumProbe: QuorumProbe;
  readonly #control: Control;
  readonly #pace: Pace;
  readonly #metrics: ConsensusMetrics;
  readonly #silenceNotice: SilenceNotice;
  /** The status after the engine's last turn; see `#shownStatus`. */
  #status: RaftStatus;
  readonly #coreStatus = (): RaftStatus => this.#raft.status();
  #stopped = false;
  #forgetPeers: () => void = () => {};
  #notifyStatus: () => void = () => {};

  constructor(
    components: MemberComponents,
    options: ConsensusOptions,
    raft: RaftNode,
    initial: InitialState,
  ) {
    const snapshotIndex = initial.snapshot.index;
    const { mesh, clock, stateMachine, logger, witness, witnessKeys: keys } = components;
    this.nodeId = mesh.self;
    this.#components = components;
    this.#options = options;
    this.#raft = raft;
    this.#status = raft.status();
    this.#boundary = new WitnessBoundary(
      { ...options.membership, self: mesh.self, witnessing: witness !== undefined, keys, logger },
      this.#status.confState,
    );
    this.#metrics = new ConsensusMetrics(components.metrics);
    this.#leadership = new Leadership(logger);
    this.#causes = new ElectionCauses(clock);
    this.#awaited = new AwaitedPeers(clock);
    const timing = timingOf(options);
    this.#silenceNotice = new SilenceNotice(mesh);
    this.#engine = this.#createEngine(snapshotIndex, timing);
    this.#forkGuard = this.#createForkGuard(initial);
    this.#transport = new Transport(
      {
        ...components,
        anonymous: () => stateMachine.level >= QUIET_LEVEL,
        isAwaited: (peer) => this.#awaited.has(peer),
        lineage: () => (stateMachine.level >= INTEGRITY_LEVEL ? this.#forkGuard : undefined),
      },
      {
        onLineage: (peer, report) => this.#forkGuard.reported(peer, report),
        onMessage: (message) => this.#flow.receive(message),
        onUnreachable: (peer) => this.#whileRunning((core) => core.reportUnreachable(peer)),
      },
      options.transport,
    );
    const use = (action: (core: RaftNode) => void) => this.#whileRunning(action);
    const { transfer, keeper } = createSnapshotParts(
      {
        ...components,
        raft,
        engine: this.#engine,
        protection: this.#boundary,
        forkGuard: this.#forkGuard,
        use,
        step: (message) => this.#flow.step(message),
        onFatal: (error) => this.#onFatal(error),
      },
      snapshotIndex,
      { ...options, createKeeper: witness?.createKeeper },
    );
    this.#transfer = transfer;
    this.#snapshotter = keeper;
    this.#snapshotter.begin(initial.retained?.entries ?? []);
    const append = (data: readonly Uint8Array[]) => this.#append(data);
    this.#proposals = new Proposals(append, clock, options.proposals);
    this.#forwarder = new Forwarder(mesh, clock);
    this.#router = new ProposalRouter({
      self: mesh.self,
      clock,
      leadership: this.#leadership,
      proposals: this.#proposals,
      forwarder: this.#forwarder,
    });
    this.#fastCampaign = new FastCampaign({
      clock,
      random: components.random,
      vacant: () => {
        const { role, leader, confState } = raft.status();
        // A witness's vote takes longer to arrive than the pause between fast campaigns, and a new
        // campaign would discard that vote.
        if (role === 'candidate' && this.#boundary.votersBeyond().length > 0) return false;
        return !witness && leader === undefined && confState.voters.includes(this.nodeId);
      },
      campaign: () => this.#whileRunning((core) => core.campaign()),
      promisedMs: timing.promisedMs,
    });
    this.#barrier = new ReadBarrier({
      clock,
      random: components.random,
      request: (id) => this.#engine.running && this.#engine.use((core) => core.readIndex(id)),
      applied: () => this.#engine.applied,
      diskSilence: () => this.diskSilence(),
    });
    const changeContext = () =>
      stateMachine.level >= REMEMBERING_LEVEL ? rememberingContext : new Uint8Array(0);
    this.#quorumProbe = new QuorumProbe({ mesh, status: this.#coreStatus });
    this.#control = new Control({
      mesh,
      clock,
      engine: this.#engine,
      leadership: this.#leadership,
      status: this.#coreStatus,
      fitness: () => this.#duties.fitness,
      unfit: unfitOf(options.membership),
      quorumProbe: this.#quorumProbe,
      changeContext,
    });
    this.#pace = new Pace(
      {
        ...components,
        raft,
        status: () => this.#status,
        pending: () =>
          this.#proposals.pending > 0 || this.#barrier.busy || this.#engine.writeAgeMs > 0,
        tick: (count) => this.#tick(count),
        onLate: (lateMs) => this.#duties.electionTimeout.late(lateMs),
      },
      timing,
    );
    this.#duties = new LeaderDuties(
      {
        clock,
        logger,
        engine: this.#engine,
        machine: stateMachine,
        quorumProbe: this.#quorumProbe,
        changeContext,
        use,
      },
      timing,
      options.membership,
    );
    this.#levels = createLevelKeeper(
      {
        ...components,
        readBarrier: () => this.readBarrier(),
        propose: (data) => void this.#append([data]),
        isWitness: (peer) => this.#boundary.isWitness(peer),
        onFatal: (error) => this.#onFatal(error),
      },
      options.levels,
    );
    this.#flow = new MessageFlow({
      boundary: this.#boundary,
      forkGuard: this.#forkGuard,
      pace: this.#pace,
      duties: this.#duties,
      causes: this.#causes,
      awaited: this.#awaited,
      transport: this.#transport,
      transfer,
      lastStatus: () => this.#status,
      coreStatus: this.#coreStatus,
      use,
    });
  }

  #createEngine(snapshotIndex: LogIndex, timing: Timing): Engine {
    const { storage, stateMachine, clock, witness } = this.#components;
    const leaseClock = timing.promiseMs === undefined ? undefined : new LeaseClock(clock);
    const parts = {
      raft: this.#raft,
      storage,
      machine: stateMachine,
      clock,
      readable: witness?.readable,
      ...(leaseClock === undefined ? {} : { leaseNowMs: () => leaseClock.nowMs() }),
    };
    return new Engine(parts, snapshotIndex, {
      send: (message) => this.#flow.send(message),
      onApplied: (entry, result) => this.#onApplied(entry, result),
      onProgress: (index, term) => this.#onProgress(index, term),
      onInstalled: (meta) => {
        this.#forkGuard.installed(meta);
        this.#snapshotter.installed(meta.index);
      },
      onRead: (state) => this.#barrier.confirmed(state),
      onStatus: (status) => this.#onStatus(this.#shownStatus(status)),
      onFatal: (error) => this.#onFatal(error),
    });
  }

  #createForkGuard(initial: InitialState): ForkGuard {
    return new ForkGuard(
      {
        ...this.#components,
        status: this.#coreStatus,
        isWitness: (peer) => this.#boundary.isWitness(peer),
        onFork: (peer) => {
          this.#transport.tellLineage(peer);
          if (this.#status.leader === peer) this.#whileRunning((core) => core.forgetLeader());
        },
        onFatal: (error) => this.#onFatal(error),
      },
      initial,
    );
  }

  start(): void {
    const { mesh } = this.#components;
    mesh.serve(PROPOSE_METHOD, (body, from) => this.#serveProposals(body, from));
    mesh.serve(CONTROL_METHOD, (body, from) => {
      this.#refuseWitness(from);
      return this.#control.serve(body);
    });
    mesh.serve(STATUS_METHOD, () => Promise.resolve(this.status()));
    this.#forgetPeers = mesh.onPeer((event) => this.#onPeer(event));
    this.#levels.start();
    this.#pace.start();
    this.#engine.wake();
    const { voters } = this.#status.confState;
    // A sole voter needs no answer from peers.
    if (voters.length === 1 && voters[0] === this.nodeId) {
      this.#engine.use((core) => core.campaign());
    }
  }

  propose(data: Uint8Array, options: ProposeOptions = {}): Promise<ProposeResult> {
    return this.#router.propose(data, options);
  }

  async readBarrier(options: { deadlineMs?: number; signal?: AbortSignal } = {}): Promise<void> {
    const { deadlineMs = READ_DEADLINE_MS, signal } = options;
    if (signal?.aborted) throw abortError(signal);
    if (this.#stopped) throw new SkeinError('aborted', 'the node is stopping');
    return abortableWait(this.#barrier.wait(deadlineMs), signal);
  }

  async readPosition(deadlineMs: number): Promise<LogIndex> {
    if (this.#stopped) throw new SkeinError('aborted', 'the node is stopping');
    return this.#barrier.position(deadlineMs);
  }

  writeAgeMs(): number {
    return this.#engine.writeAgeMs;
  }

  onStatus(listener: () => void): void {
    this.#notifyStatus = listener;
  }

  diskSilence(): SkeinError | undefined {
    return diskSilence(this.#engine.writeAgeMs);
  }

  status(): ConsensusStatus {
    const { id, role, term, leader, commit, applied, confState, progress } = this.#shownStatus(
      this.#raft.status(),
    );
    return { nodeId: id, role, term, leader, commit, applied, confState, progress };
  }

  onLeadership(listener: (event: LeadershipEvent) => void): () => void {
    return this.#leadership.subscribe((event) => listener(this.#causes.annotate(event)));
  }

  transferLeadership(target?: NodeId): Promise<void> {
    return this.#control.give({ order: 'transfer', node: target });
  }

  async addMember(node: NodeId, kind: MemberKind = 'replica'): Promise<void> {
    const isRecorded = this.#options.membership?.directory?.().get(node)?.witness === true;
    if (kind === 'replica' && !isRecorded) return this.#control.give({ order: 'add', node });
    requireLevel(this.#components.stateMachine.level, WITNESS_LEVEL);
    return this.#control.give({ order: 'add-witness', node });
  }

  removeMember(node: NodeId): Promise<void> {
    return this.#control.give({ order: 'remove', node });
  }

  levels(): LevelReport {
    return this.#levels.report();
  }

  oldestStored(): Promise<OldestStored> {
    return this.#components.storage.oldest();
  }

  async discardOld(upTo: LogIndex): Promise<void> {
    if (!this.#stopped && this.#engine.running) await this.#snapshotter.discard(upTo);
  }

  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopParts();
    await this.#snapshotter.stop();
    try {
      await this.#engine.end();
    } finally {
      await this.#components.storage.close();
    }
  }

  /** Stops everything that can stop at once. */
  #stopParts(): void {
    this.#stopped = true;
    this.#pace.stop();
    this.#fastCampaign.stop();
    this.#router.stop();
    this.#forgetPeers();
    this.#levels.stop();
    this.#transport.stop();
    this.#transfer.stop();
    this.#proposals.stop();
    this.#forwarder.stop();
    this.#barrier.stop();
    this.#quorumProbe.stop();
    this.#control.stop();
    this.#leadership.stop();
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

  #refuseWitness(peer: NodeId): void {
    if (this.#boundary.isWitness(peer)) {
      throw new SkeinError('config-invalid', 'a witness may not change the cluster');
    }
  }

  /** Events may arrive after the stop. An error of the core is a violated invariant. */
  #whileRunning(action: (core: RaftNode) => void): void {
    if (!this.#engine.running || this.#stopped) return;
    try {
      this.#engine.use(action);
    } catch (error) {
      this.#onFatal(error);
    }
  }

  #append(data: readonly Uint8Array[]): ReturnType<RaftNode['propose']> {
    if (!this.#engine.running) return { kind: 'dropped', reason: 'the node is stopping' };
    this.#metrics.proposed(data.length);
    return this.#engine.use((core) => core.propose(data));
  }

  #onApplied(entry: Entry, result: unknown): void {
    this.#proposals.applied(entry, entry.kind === 'data' ? result : undefined);
    this.#leadership.applied(entry);
    this.#forkGuard.applied(entry);
    if (entry.kind === 'config') this.#onMembers();
    this.#snapshotter.count(entry.index, entry.data.length);
  }

  #onProgress(index: LogIndex, term: Term): void {
    this.#control.applied(index, term);
    this.#barrier.applied();
    // While a leader's snapshot is installed, the core's log begins after it already.
    if (!this.#engine.installing) this.#snapshotter.consider(index);
  }

  #onMembers(): void {
    const { confState } = this.#raft.status();
    const { voters, votersOutgoing, learners, learnersNext } = confState;
    this.#boundary.follow(confState);
    this.#components.logger.info({ voters, votersOutgoing, learners }, 'the membership changed');
    this.#transport.keepOnly(new Set([...voters, ...votersOutgoing, ...learners, ...learnersNext]));
    this.#notifyStatus();
  }

  #onStatus(status: RaftStatus): void {
    const was = this.#status;
    this.#status = status;
    this.#boundary.follow(status.confState);
    if (was.role !== 'leader' && status.role === 'leader') this.#duties.becameLeader();
    this.#awaited.observe(was, status);
    this.#causes.observe(was, status, this.#duties.problem);
    const changed = this.#leadership.observe(status);
    if (changed.lost) {
      this.#proposals.leadershipLost();
      this.#control.leadershipLost();
    }
    if (changed.leader) {
      this.#forwarder.follow(status.leader === this.nodeId ? undefined : status.leader);
      this.#barrier.leaderChanged();
    }
    this.#metrics.observe(status, this.#proposals.pending);
    if (changed.leader || was.role !== status.role || was.term !== status.term)
      this.#notifyStatus();
    this.#pace.observe(status);
  }

  #tick(count: number): void {
    // Before the core's tick, whose quorum check marks all peers inactive for a round trip.
    this.#notifyStatus();
    this.#duties.tick();
    this.#whileRunning((core) => {
      for (let left = count; left > 0; left--) core.tick();
    });
    this.#silenceNotice.observe(this.#status.leader, this.#components.stateMachine.silentMs());
    this.#levels.observe(this.#status);
    this.#proposals.sweep();
    this.#barrier.sweep();
    for (const peer of this.#boundary.votersBeyond()) this.#transport.prepare(peer);
    // A witness learns of a new key only from an entry that uses it, and an idle cluster appends no
    // entries. So append one that changes nothing: the current feature level.
    if (this.#boundary.takeKeyChange()) {
      this.#append([
        encodeGroupCommand({ kind: 'level', level: this.#components.stateMachine.level }),
      ]);
    }
  }

  #onPeer(event: PeerEvent): void {
    if (this.#status.role !== 'leader') this.#pace.catchUp();
    if (event.kind === 'connected') {
      this.#levels.connected(event.peer);
      this.#transport.connected(event.peer);
      return;
    }
    this.#levels.disconnected(event.peer);
    this.#duties.electionTimeout.forget(event.peer);
    if (event.peer === this.#raft.status().leader) {
      this.#components.logger.warn({ leader: event.peer }, 'the connection to the leader is lost');
      this.#causes.leaderDisconnected();
      this.#whileRunning((core) => core.forgetLeader());
      this.#fastCampaign.begin();
    }
  }

  async #serveProposals(body: unknown, from: NodeId): Promise<readonly LocalOutcome[]> {
    this.#refuseWitness(from);
    if (this.#status.role !== 'leader') {
      throw new SkeinError('not-leader', 'this node does not lead', { retryable: true });
    }
    this.#awaited.serves(from);
    const outcomes = await serveProposals(body, this.#proposals);
    // A client that writes through a follower also reads there: send it the commit index with the
    // answer.
    this.#transport.hurry(from);
    if (outcomes === undefined) throw new SkeinError('config-invalid', 'malformed proposals');
    return outcomes;
  }

  #onFatal(error: unknown): void {
    if (this.#stopped) return;
    this.#components.logger.error({ error }, 'this member must stop');
    this.#stopParts();
    void this.#engine.end().catch(() => {});
    const onFatal =
      this.#options.onFatal ??
      ((cause) => {
        setImmediate(() => {
          throw cause;
        });
      });
    onFatal(error);
  }
}
