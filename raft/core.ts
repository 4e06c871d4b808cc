/**
 * The state of one member, shared by the files with its rules, and the few ways to send. Plain
 * fields: each rule's file says which fields it changes. Randomness and time are inputs.
 */

import { RaftLog } from './log.ts';
import type { LogPosition } from './log-tail.ts';
import { Progress } from './progress.ts';
import { isVoter, isWitness } from './quorum.ts';
import type {
  ConfState,
  Fitness,
  HardState,
  InitialState,
  LeaseOptions,
  LogIndex,
  Message,
  NodeId,
  RaftOptions,
  ReadState,
  Ready,
  Role,
  Term,
} from './types.ts';

/** A read index request: our own, or forwarded by `from`. */
export type Read = { readonly from: NodeId; readonly requestId: number };

/** Reads confirmed by one round of heartbeats. */
export type ReadRound = {
  readonly context: number;
  readonly index: LogIndex;
  readonly reads: readonly Read[];
};

/** The leader's pending reads; see read-index.ts. */
export type PendingReads = {
  /** Held until the leader commits an entry of its own term. */
  held: Read[];
  /** Queued for the next round of heartbeats. */
  forming: Read[];
  rounds: ReadRound[];
  /** The newest round's context; never reused before a restart. */
  context: number;
  /** Counts heartbeat responses that confirmed a newer round, to order peers by speed. */
  answers: number;
  count: number;
};

/** Lease promises given to leaders and received from peers; see lease.ts. */
export type LeaseState = {
  /**
   * Ticks since our last promise; starts at 0, as the process before a restart may have promised.
   */
  promiseElapsed: number;
  /**
   * Context and send time of the last heartbeat rounds, oldest first; `atMs` is undefined until
   * sent.
   */
  sent: { readonly context: number; atMs: number | undefined }[];
  /** The leader sent TimeoutNow in this term: its target may campaign in spite of every promise. */
  timeoutNowSent: boolean;
};

/** What a witness remembers; see witness.ts. */
type WitnessState = {
  /**
   * Set once a replica asks this witness for a pre-vote while there is no live leader. `ticks`: the
   * time since the first request. `electable`: a replica that asked had a log as up to date as
   * ours, so it may win by itself.
   */
  vacancy: { ticks: number; electable: boolean } | undefined;
  /**
   * Set while a replica keeps asking this witness for votes although the witness has a live leader.
   * `ticks`: the time since the first request. `quietTicks`: the time since the latest request.
   * `proven`: the leader was still heard more than an election timeout after the first request.
   */
  contest: { ticks: number; quietTicks: number; proven: boolean } | undefined;
  /**
   * The replica whose log is too short to win an election, and the end of its log. The witness
   * campaigns in order to send this replica the missing entries.
   */
  survivor: (LogPosition & { readonly node: NodeId }) | undefined;
  /** Replicas that were sent TimeoutNow in this term. */
  readonly tried: Set<NodeId>;
};

/** A `Ready` batch the driver has not acknowledged yet. */
export type Batch = {
  readonly ready: Ready;
  /** The term of our vote for ourselves that this batch persists. */
  readonly selfVoteTerm: Term | undefined;
};

/** A committed membership change handed to the driver; `superseded` once a snapshot covers it. */
export type PendingConfig = { readonly index: LogIndex; superseded: boolean };

export type Core = {
  readonly id: NodeId;
  readonly settings: Settings;
  readonly log: RaftLog;
  term: Term;
  vote: NodeId | undefined;
  role: Role;
  leader: NodeId | undefined;
  confState: ConfState;
  /** Configurations by the index they took effect at, oldest first: snapshots carry them. */
  readonly confHistory: { readonly index: LogIndex; readonly confState: ConfState }[];
  readonly pendingConfigs: PendingConfig[];

  electionElapsed: number;
  heartbeatElapsed: number;
  /** How many heartbeats in a row may skip an idle learner or witness; see resting.ts. */
  restHeartbeats: number;
  /** Minimum election timeout in ticks; adapted by the driver. */
  electionTicks: number;
  /**
   * This role's position in the range of election timeouts, in [0, 1): redrawn at each role change.
   */
  jitter: number;
  readonly lease: LeaseState;
  readonly witness: WitnessState;
  /** Set by the driver; see fitness.ts. */
  fitness: Fitness;
  /**
   * Ticks since this member last led or heard a leader. No change of term or role resets them. They
   * start below 0 after `stepDown`.
   */
  leaderlessElapsed: number;
  /** Votes of the running election or pre-vote, by voter. */
  readonly votes: Map<NodeId, boolean>;
  /** True from becoming candidate until the batch with our own vote is handed to the driver. */
  selfVoteDue: boolean;

  /** Progress by peer; empty unless leader. */
  readonly peers: Map<NodeId, Progress>;
  /**
   * No membership change may be proposed before this index is applied (etcd's pendingConfIndex).
   */
  pendingConfIndex: LogIndex;
  uncommittedBytes: number;
  transferTarget: NodeId | undefined;
  /** TimeoutNow arrived; we campaign once the committed membership change is applied. */
  timeoutNowPending: boolean;
  /**
   * The index of our own removal, applied while leading: we keep leading, without counting
   * ourselves, until a quorum of the remaining voters knows that it is committed.
   */
  leavingIndex: LogIndex | undefined;
  /** Peers may need an append: checked when the next batch is made. */
  replicationDue: boolean;
  readonly reads: PendingReads;

  messages: Message[];
  messagesAfterPersist: Message[];
  readStates: ReadState[];
  handedHardState: HardState;
  readonly batches: Batch[];
};

type Trace = NonNullable<RaftOptions['trace']>;

/** Options with every default in place. */
type Settings = Required<Omit<RaftOptions, 'trace' | 'lease'>> & {
  readonly trace: Trace | undefined;
  readonly lease: LeaseSettings | undefined;
};

/** A lease promise, and the ticks after which it has certainly expired. */
type LeaseSettings = { readonly promiseMs: number; readonly promiseTicks: number };

/** Creates a member after a restart: a follower in its last term, with no known leader. */
export function createCore(options: RaftOptions, initial: InitialState): Core {
  const settings = resolveOptions(options);
  const log = new RaftLog(initial);
  const { hardState } = initial;
  const { confState, index } = initial.snapshot;
  return {
    id: settings.id,
    settings,
    log,
    // A bootstrap snapshot may have a higher term than the hard state.
    term: Math.max(hardState.term, log.tail.lastTerm) as Term,
    vote: hardState.term < log.tail.lastTerm ? undefined : hardState.vote,
    role: 'follower',
    leader: undefined,
    confState,
    confHistory: [{ index, confState }],
    pendingConfigs: [],
    electionElapsed: 0,
    heartbeatElapsed: 0,
    restHeartbeats: 0,
    electionTicks: settings.electionTicks,
    jitter: settings.random(),
    lease: { promiseElapsed: 0, sent: [], timeoutNowSent: false },
    witness: { vacancy: undefined, contest: undefined, survivor: undefined, tried: new Set() },
    fitness: 'fit',
    leaderlessElapsed: 0,
    votes: new Map(),
    selfVoteDue: false,
    peers: new Map(),
    pendingConfIndex: 0 as LogIndex,
    uncommittedBytes: 0,
    transferTarget: undefined,
    timeoutNowPending: false,
    leavingIndex: undefined,
    replicationDue: false,
    reads: { held: [], forming: [], rounds: [], context: 0, answers: 0, count: 0 },
    messages: [],
    messagesAfterPersist: [],
    readStates: [],
    handedHardState: hardState,
    batches: [],
  };
}

/**
 * Ticks after which this role campaigns: in [n, 2n), redrawn at each role change, so that split
 * votes do not repeat (5.2). A pre-candidate retries sooner: pre-votes disturb nobody, and a voter
 * that refused only because it heard the leader a moment later than we did would grant the pre-vote
 * now.
 */
export function electionTimeout({ role, electionTicks, jitter, settings }: Core): number {
  if (role === 'pre-candidate') {
    return settings.heartbeatTicks + 1 + Math.floor((jitter * electionTicks) / 2);
  }
  return electionTicks + Math.floor(jitter * electionTicks);
}

/** Sends a message that depends on durable state: an acknowledgement, a vote, a vote request. */
export function sendAfterPersist(core: Core, message: Message): void {
  core.messagesAfterPersist.push(message);
}

/** Returns the configuration in force at `index`, which must be applied. */
export function confStateAt(core: Core, index: LogIndex): ConfState {
  let found = core.confHistory[0]?.confState ?? core.confState;
  for (const entry of core.confHistory) if (entry.index <= index) found = entry.confState;
  return found;
}

/** Creates the progress of a new peer: probe from the end of our log. */
export function newProgress(core: Core, node: NodeId): Progress {
  const learner = !isVoter(core.confState, node);
  const next = (core.log.lastIndex + 1) as LogIndex;
  const progress = new Progress(node, next, learner, core.settings);
  progress.witness = isWitness(core.confState, node);
  return progress;
}

/** Fills in the defaults stated at RaftOptions. Throws RangeError for values that cannot work. */
function resolveOptions(options: RaftOptions): Settings {
  const settings: Settings = {
    id: options.id,
    electionTicks: options.electionTicks ?? 10,
    heartbeatTicks: options.heartbeatTicks ?? 1,
    appendBytesMax: options.appendBytesMax ?? 256 * 1024,
    inflightMessagesMax: options.inflightMessagesMax ?? 256,
    inflightBytesMax: options.inflightBytesMax ?? 4 * 1024 * 1024,
    uncommittedBytesMax: options.uncommittedBytesMax ?? 64 * 1024 * 1024,
    committedBytesMax: options.committedBytesMax ?? 1024 * 1024,
    pendingReadsMax: options.pendingReadsMax ?? 4096,
    lease: options.lease === undefined ? undefined : resolveLease(options.lease),
    random: options.random,
    termNonce: options.termNonce ?? (() => new Uint8Array(0)),
    trace: options.trace,
  };
  if (settings.id === '') throw new RangeError('a member has an id');
  if (settings.heartbeatTicks < 1) throw new RangeError('heartbeatTicks is at least 1');
  if (settings.electionTicks <= settings.heartbeatTicks) {
    throw new RangeError('electionTicks is more than heartbeatTicks: leaders would be deposed');
  }
  if (settings.lease !== undefined && settings.lease.promiseTicks > settings.electionTicks) {
    throw new RangeError('a promise is no longer than the shortest election timeout');
  }
  if (settings.inflightMessagesMax < 1) throw new RangeError('inflightMessagesMax is at least 1');
  return settings;
}

/**
 * Converts the lease promise to ticks. One tick is added, because the tick in which a promise
 * begins may be almost over.
 */
function resolveLease({ promiseMs, tickMs }: LeaseOptions): LeaseSettings {
  if (!(promiseMs > 0 && tickMs > 0)) throw new RangeError('a promise and a tick take time');
  return { promiseMs, promiseTicks: Math.ceil(promiseMs / tickMs) + 1 };
}
