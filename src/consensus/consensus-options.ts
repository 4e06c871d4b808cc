/** Components and options of one member of the group, with their defaults. */

import type { createRaftNode } from '../../raft/raw-node.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import type { Registry } from '../lib/metrics.ts';
import type { Random } from '../lib/random.ts';
import type { Roles } from '../mesh/link-pace.ts';
import type { Mesh } from '../mesh/types.ts';
import type { LevelOptions } from './level-keeper.ts';
import type { MembershipOptions } from './membership.ts';
import type { ProposalsOptions } from './proposals/proposals.ts';
import type { SnapshotterOptions } from './snapshot/snapshotter.ts';
import type { SnapshotTransferOptions } from './snapshot/transfer.ts';
import type { Storage } from './storage.ts';
import type { TransportOptions } from './transport-types.ts';
import type { StateMachine } from './types.ts';
import type { WitnessKeys } from './witness-boundary/cipher.ts';

export type ConsensusComponents = {
  readonly mesh: Mesh;
  /** Must not be open yet; closed by `stop`. */
  readonly storage: Storage;
  readonly stateMachine: StateMachine;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics?: Registry;
  /** Called from QUIET_LEVEL on with the leader and the voters, and at each change of them. */
  readonly onRoles?: (roles: Roles) => void;
  /** Called at each change of the peers whose committed logs differ from this one; see lineage/. */
  readonly onDiverged?: (peers: readonly string[]) => void;
  /**
   * The keys that encrypt what is sent to witnesses. Default: none, so that a witness is sent no
   * entries or snapshots.
   */
  readonly witnessKeys?: WitnessKeys;
  /** Creates the core. Default: raft's own; the simulator wraps it with an observer. */
  readonly createCore?: typeof createRaftNode;
};

export type ConsensusOptions = {
  /**
   * On empty storage: bootstrap a group with this node as its only voter. Otherwise a node with
   * empty storage waits until a leader adds it as a member. Ignored when there is state. Default
   * false.
   */
  readonly bootstrap?: boolean;
  /** Time between ticks. Default 50 ms. */
  readonly tickMs?: number;
  /** Ticks between a leader's heartbeats. Default 2. */
  readonly heartbeatTicks?: number;
  /**
   * Minimum election timeout in ticks, drawn from [n, 2n). Longer where messages, timers or writes
   * are slow, see election-timeout.ts. Default 8.
   */
  readonly electionTicks?: number;
  /**
   * quorum: the leader confirms each read with a majority (ReadIndex). lease: it answers at once
   * while it holds a lease from a majority, which delays the replacement of a leader whose process
   * died by up to 300 ms; not for machines that may be frozen with all their clocks. Members may
   * differ. Default quorum.
   */
  readonly reads?: 'quorum' | 'lease';
  /**
   * A member counts as stalled when a write to its disk takes this long, or, while it leads, a
   * write to a quorum; see hand-over.ts. Default 5 s.
   */
  readonly diskStallMs?: number;
  /** Like `diskStallMs`, for a state machine that does not apply committed entries. Default 5 s. */
  readonly applyStallMs?: number;
  /**
   * Called when stored data or an invariant is broken: must end the process. Default: throw the
   * error uncaught.
   */
  readonly onFatal?: (error: unknown) => void;
  /** The feature levels that this member supports, see versions.ts. */
  readonly levels?: LevelOptions;
  readonly membership?: MembershipOptions;
  readonly proposals?: ProposalsOptions;
  readonly snapshots?: SnapshotterOptions;
  readonly snapshotTransfer?: SnapshotTransferOptions;
  readonly transport?: TransportOptions;
};

/** All timing options, with their defaults. */
export type Timing = {
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  readonly electionTicks: number;
  /** Length of this member's lease promises; undefined: it makes none. */
  readonly promiseMs: number | undefined;
  /**
   * Longest time until a promise has expired: the tick in which it was made does not count, and the
   * last one may be late.
   */
  readonly promisedMs: number;
  readonly diskStallMs: number;
  readonly applyStallMs: number;
};

/** Ticks per promise: long enough that one lost heartbeat does not end the lease. */
const PROMISE_TICKS = 4;

/** Returns the timing with the defaults stated at ConsensusOptions. */
export function timingOf(options: ConsensusOptions): Timing {
  const { tickMs = 50, heartbeatTicks = 2, electionTicks = 8, reads = 'quorum' } = options;
  const { diskStallMs = 5_000, applyStallMs = 5_000 } = options;
  const lease = reads === 'lease';
  return {
    tickMs,
    heartbeatTicks,
    electionTicks,
    diskStallMs,
    applyStallMs,
    promiseMs: lease ? PROMISE_TICKS * tickMs : undefined,
    promisedMs: lease ? (PROMISE_TICKS + 2) * tickMs : 0,
  };
}
