/**
 * The public interface of consensus: propose bytes, read linearizably, follow leadership. Any node
 * accepts requests; a follower forwards them to the leader over the mesh.
 */
import type { ConfState, LogIndex, NodeId, ProgressStatus, Role, Term } from '../../raft/types.ts';
import type { SkeinError } from '../lib/errors.ts';
import type { LevelReport } from './level-keeper.ts';
import type { Unfitness } from './own-fitness.ts';
import type { OldestStored } from './storage.ts';

/** A committed entry for the state machine. */
export type CommittedEntry = {
  readonly index: LogIndex;
  readonly term: Term;
  readonly data: Uint8Array;
};

/** A reference to an entry's data that takes less memory than its bytes. */
export interface LeanData {
  /** Number of the bytes. */
  readonly length: number;
  /** Rebuilds the bytes, exactly. */
  bytes(): Uint8Array;
}

/**
 * Called by a state machine with a replacement for the `data` of an entry that it has just applied.
 */
export type OnLean = (entry: Pick<CommittedEntry, 'index' | 'term'>, data: LeanData) => void;

/**
 * The replicated state machine. `apply` is deterministic: no clock, no randomness, no I/O. Results
 * must survive msgpack (plain objects, numbers, strings, Uint8Array), since they are sent to the
 * proposing node. No command begins with the byte 0xc1: such entries are GroupCommands.
 */
export interface StateMachine {
  /**
   * Applies entries in order and returns one result per entry. Never throws for bad input: that is
   * a result. If it returns a promise, `apply` is not called again before that promise settles.
   *
   * A state in another thread returns undefined for each result, as soon as the entries are on their
   * way there. That is enough for consensus, because all that it sends later arrives after them.
   */
  apply(
    entries: readonly CommittedEntry[],
    onLean?: OnLean,
  ): readonly unknown[] | Promise<readonly unknown[]>;
  /**
   * Fetches a result for which `apply` has returned undefined. Rejects if the result is not kept any
   * more. Default: `apply` returns all results.
   */
  resultAt?(index: LogIndex): Promise<unknown>;
  /**
   * Returns an immutable view of the state after the last apply, which can be streamed while later
   * entries are applied, in the format of `level`.
   */
  snapshot(level?: number): SnapshotSource;
  /**
   * Replaces the whole state by a snapshot. `level`: the feature level of its format; see
   * versions.ts.
   */
  restore(chunks: AsyncIterable<Uint8Array>, level?: number): Promise<void>;
  /**
   * How long the state machine has not answered, if it is in another thread. Default: it always
   * answers.
   */
  silentMs?(): number;
}

export type ChunkOptions = {
  /**
   * True if a chunk's memory may be reused once the reader asks for the next one: otherwise a large
   * state would leave as much garbage as its own size. Default false.
   */
  readonly overwrite?: boolean;
};

export interface SnapshotSource {
  chunks(options?: ChunkOptions): AsyncIterable<Uint8Array>;
  release(): void;
}

export type ProposeResult =
  | { readonly kind: 'applied'; readonly index: LogIndex; readonly result: unknown }
  /** Certainly without effect; may be retried. `code` no-leader: there was no leader in time. */
  | { readonly kind: 'dropped'; readonly reason: string; readonly code?: 'no-leader' }
  /** May or may not have taken effect. */
  | { readonly kind: 'unknown'; readonly reason: string };

export type ConsensusStatus = {
  readonly nodeId: NodeId;
  readonly role: Role;
  readonly term: Term;
  /** On a replica, undefined while a witness leads: it takes no proposals and runs nothing. */
  readonly leader: NodeId | undefined;
  readonly commit: LogIndex;
  readonly applied: LogIndex;
  readonly confState: ConfState;
  readonly progress: readonly ProgressStatus[];
};

/** Why there was an election, as its winner saw it. `return`: it was the last leader itself. */
export type Election =
  | { readonly cause: 'start' }
  | {
      readonly cause: 'transfer' | 'connection' | 'silence' | 'return';
      readonly previous: NodeId;
      /** How long the winner knew no leader. */
      readonly vacantMs: number;
    };

/** Why a leader gave up by itself: it was unfit to lead, or it was cut off. */
export type StepDown = Unfitness | 'no-quorum';

export type LeadershipEvent =
  /** This node leads `term`, and has applied all entries of earlier terms. */
  | { readonly kind: 'gained'; readonly term: Term; readonly election?: Election }
  | { readonly kind: 'lost'; readonly term: Term; readonly stepDown?: StepDown };

/** A witness votes and keeps the log, but has no state machine; see raft/witness.ts. */
export type MemberKind = 'replica' | 'witness';

export interface Consensus {
  readonly nodeId: NodeId;
  /**
   * Proposes through the leader; waits for one until the deadline has passed. `applied` means
   * committed. The local state has the entry then, unless this member lags or its disk hangs.
   * Rejects with frame-too-large.
   */
  propose(data: Uint8Array, options?: ProposeOptions): Promise<ProposeResult>;
  /**
   * Resolves when the local state contains every write acknowledged before the call. Rejects with
   * no-leader, or with disk-silent when this member cannot follow.
   */
  readBarrier(options?: {
    readonly deadlineMs?: number;
    readonly signal?: AbortSignal;
  }): Promise<void>;
  /**
   * Returns why the local state does not advance although the group may: the local disk does not
   * answer. Undefined if the disk answers.
   */
  diskSilence(): SkeinError | undefined;
  status(): ConsensusStatus;
  /**
   * Calls `listener` on every change of this node's leadership, and at once if it leads. Returns an
   * unsubscribe function.
   */
  onLeadership(listener: (event: LeadershipEvent) => void): () => void;
  /**
   * Transfers leadership to `target`, by default the most up-to-date voting replica; resolves when done or
   * rejects at the deadline.
   */
  transferLeadership(target?: NodeId): Promise<void>;
  /**
   * Adds a member as learner (the leader promotes it to voter when it has caught up), or removes
   * one. `kind`: default replica; a witness needs WITNESS_LEVEL.
   */
  addMember(node: NodeId, kind?: MemberKind): Promise<void>;
  removeMember(node: NodeId): Promise<void>;
  /** Returns the indexes of the oldest entry and snapshot on this member's disk. */
  oldestStored(): Promise<OldestStored>;
  /**
   * Takes a snapshot and deletes from this member's disk the log up to `upTo` and all earlier
   * snapshots. Entries that other members lack or are being sent, and those not applied yet, stay
   * for now: check `oldestStored`, and call again.
   */
  discardOld(upTo: LogIndex): Promise<void>;
  /**
   * Returns the cluster's feature level, and the levels that each member supports; see versions.ts.
   */
  levels(): LevelReport;
  /** Stops without transferring leadership. Containers and other nodes continue. */
  stop(): Promise<void>;
}

/** Consensus for a state machine in another thread; see relay/. */
export interface ConsensusMember extends Consensus {
  /**
   * Like `propose`, without a promise and an AbortSignal for each write. `onResult` is called once,
   * perhaps before this returns. Throws frame-too-large.
   */
  submit(data: Uint8Array, options: SubmitOptions): Submission;
  /** Ends this member as after an error of its own; see `ConsensusOptions.onFatal`. */
  fail(error: unknown): void;
  /**
   * Resolves with the index that a state must have applied to contain every write acknowledged
   * before the call. Rejects with no-leader.
   */
  readPosition(deadlineMs: number): Promise<LogIndex>;
  /** How long the oldest disk write has been pending; 0 if there is none. */
  writeAgeMs(): number;
  /** Calls `listener` when the leader or the voters change, and at every tick. */
  onStatus(listener: () => void): void;
}

/** The default deadlines of `propose` and `readBarrier`. */
export const PROPOSE_DEADLINE_MS = 5_000;
export const READ_DEADLINE_MS = 5_000;

export type SubmitOptions = Omit<ProposeOptions, 'signal'> & {
  readonly onResult: (result: ProposeResult) => void;
};

export type Submission = {
  /** Ends the proposal now, unless it has ended. One that is in flight may still take effect. */
  withdraw(): void;
};

export type ProposeOptions = {
  /** Default PROPOSE_DEADLINE_MS. */
  readonly deadlineMs?: number;
  /** Longest wait for a leader, within the deadline. Default: until the deadline. */
  readonly leaderWaitMs?: number;
  readonly signal?: AbortSignal;
};
