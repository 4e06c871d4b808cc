/** Creates the parts of one member and connects them. member.ts passes events to the parts. */

import type { RaftNode } from '../../raft/raw-node.ts';
import type { Entry, InitialState, ProposeOutcome, RaftStatus } from '../../raft/types.ts';
import type { Inbox } from '../actors/messages/inbox.ts';
import { LeaseClock } from './clocks.ts';
import { ConsensusMetrics } from './consensus-metrics.ts';
import { type ConsensusComponents, type ConsensusOptions, timingOf } from './consensus-options.ts';
import { Engine, type EngineEvents } from './engine.ts';
import { createLevelKeeper, type LevelKeeper } from './level-keeper.ts';
import { MessageFlow } from './message-flow.ts';
import { Pace } from './pace.ts';
import { PeerLinks } from './peer-links.ts';
import { Proposals } from './proposals/proposals.ts';
import { diskSilence, ReadBarrier } from './read-barrier.ts';
import type { SnapshotTransfer } from './snapshot/transfer.ts';
import { type CreateKeeper, createSnapshotParts, type SnapshotKeeper } from './snapshot-parts.ts';
import { Succession } from './succession.ts';
import type { VersionedMachine } from './versioned-machine.ts';

/** What a witness does differently; see witness/witness.ts. */
export type WitnessRole = {
  /** Returns the part of a committed entry that the witness applies. */
  readonly readable: (entry: Entry) => Entry;
  readonly createKeeper: CreateKeeper;
};

export type MemberComponents = ConsensusComponents & {
  readonly inbox: Inbox;
  readonly raft: RaftNode;
  /** The stored state from which `raft` was created. */
  readonly initial: InitialState;
  readonly stateMachine: VersionedMachine;
  /** Undefined on a replica. */
  readonly witness: WitnessRole | undefined;
};

/** What the parts need of the member. No part calls these before `createParts` has returned. */
export type MemberHooks = Omit<EngineEvents, 'send' | 'onRead'> & {
  /** Returns the status after the engine's last turn. */
  readonly lastStatus: () => RaftStatus;
  /** Runs an action on the core, unless the member has ended. An error ends the member. */
  readonly use: (action: (core: RaftNode) => void) => void;
  readonly append: (data: Uint8Array) => ProposeOutcome;
  readonly readBarrier: () => Promise<void>;
  readonly tick: (count: number) => void;
};

export type MemberParts = {
  readonly engine: Engine;
  readonly links: PeerLinks;
  readonly succession: Succession;
  readonly proposals: Proposals;
  readonly barrier: ReadBarrier;
  readonly transfer: SnapshotTransfer;
  readonly snapshotter: SnapshotKeeper;
  readonly levels: LevelKeeper;
  readonly pace: Pace;
  readonly metrics: ConsensusMetrics;
};

export function createParts(
  components: MemberComponents,
  options: ConsensusOptions,
  hooks: MemberHooks,
): MemberParts {
  const { raft, initial, clock, random, witness } = components;
  const { lastStatus, use, append, onFatal } = hooks;
  const engine = createEngine(components, options, {
    ...hooks,
    send: (message) => flow.send(message),
    onRead: (state) => barrier.confirmed(state),
  });
  const coreStatus = () => raft.status();
  const isWitness = witness !== undefined;
  const shared = { ...components, engine, isWitness, coreStatus, lastStatus, use, onFatal };
  const links: PeerLinks = new PeerLinks(
    { ...shared, onMessage: (message) => flow.receive(message) },
    options,
    initial,
  );
  const { boundary, forkGuard, awaited, transport } = links;
  const succession = new Succession({ ...shared, boundary }, options);
  const { leadership, duties, causes } = succession;
  const { transfer, keeper: snapshotter } = createSnapshotParts(
    { ...shared, protection: boundary, forkGuard, step: (message) => flow.step(message) },
    initial.snapshot.index,
    { ...options, createKeeper: witness?.createKeeper },
  );
  const proposals = new Proposals(
    {
      ...components,
      leadership,
      append,
      admit: (peer) => links.requireReplica(peer),
      onServing: (peer) => awaited.serves(peer),
      hurry: (peer) => transport.hurry(peer),
    },
    initial.snapshot.index,
    options.proposals,
  );
  const barrier: ReadBarrier = new ReadBarrier({
    clock,
    random,
    request: (id) => engine.running && engine.use((core) => core.readIndex(id)),
    applied: () => engine.applied,
    diskSilence: () => diskSilence(engine.writeAgeMs),
  });
  const pace = new Pace(
    {
      ...components,
      status: lastStatus,
      pending: () => proposals.pending > 0 || barrier.busy || engine.writeAgeMs > 0,
      tick: hooks.tick,
      onLate: (lateMs) => duties.electionTimeout.late(lateMs),
    },
    timingOf(options),
  );
  const levels = createLevelKeeper(
    {
      ...shared,
      readBarrier: hooks.readBarrier,
      propose: (data) => void append(data),
      isWitness: (peer) => boundary.isWitness(peer),
    },
    options.levels,
  );
  const flow: MessageFlow = new MessageFlow({
    boundary,
    forkGuard,
    awaited,
    transport,
    duties,
    causes,
    pace,
    transfer,
    lastStatus,
    coreStatus,
    use,
  });
  const metrics = new ConsensusMetrics(components.metrics);
  return {
    engine,
    links,
    succession,
    proposals,
    barrier,
    transfer,
    snapshotter,
    levels,
    pace,
    metrics,
  };
}

function createEngine(
  { raft, initial, storage, stateMachine, clock, witness }: MemberComponents,
  options: ConsensusOptions,
  events: EngineEvents,
): Engine {
  const leaseClock = timingOf(options).promiseMs === undefined ? undefined : new LeaseClock(clock);
  const components = {
    raft,
    storage,
    machine: stateMachine,
    clock,
    readable: witness?.readable,
    ...(leaseClock && { leaseNowMs: () => leaseClock.nowMs() }),
  };
  return new Engine(components, initial.snapshot.index, events);
}
