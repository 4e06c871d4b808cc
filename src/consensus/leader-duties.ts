/**
 * Periodic duties of a member beside replication, at every tick: it adapts its election timeout,
 * does not campaign while its disk or its state machine is stalled, and, as leader, transfers
 * leadership in that case and manages the set of voters.
 */

import { isWitness } from '../../raft/quorum.ts';
import type { RaftNode } from '../../raft/raw-node.ts';
import type { ConfChangeStep, LogIndex, Message, NodeId } from '../../raft/types.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { Autopilot } from './autopilot.ts';
import type { Timing } from './consensus-options.ts';
import { successors } from './control.ts';
import { ElectionTimeout } from './election-timeout.ts';
import type { Engine } from './engine.ts';
import type { MembershipOptions } from './membership.ts';
import type { QuorumProbe } from './quorum-probe.ts';
import type { StateMachine } from './types.ts';

export type LeaderDutiesComponents = {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly engine: Pick<Engine, 'writeAgeMs' | 'applied'>;
  readonly machine: Pick<StateMachine, 'silentMs'>;
  /** Runs an action on the core, unless the member has ended. */
  readonly use: (action: (core: RaftNode) => void) => void;
  readonly quorumProbe: Pick<QuorumProbe, 'canSpare'>;
  /** Returns the `context` of membership changes. */
  readonly changeContext: () => Uint8Array;
};

/** Interval of membership checks, and of attempts to transfer leadership. */
const ROUND_MS = 500;

type StallOptions = {
  /** Age of a pending write that counts as a stall. */
  readonly diskMs: number;
  /** Time without an applied entry, while there are committed ones, that counts as a stall. */
  readonly applyMs: number;
};

/** The observations at one tick. */
type StallObservation = {
  readonly nowMs: number;
  /** How long the oldest write has been pending. */
  readonly writeAgeMs: number;
  readonly commit: LogIndex;
  readonly applied: LogIndex;
  /** How long the state machine has not answered. */
  readonly machineSilentMs: number;
};

type Stall = { readonly of: 'disk' | 'apply'; readonly ageMs: number };

/** The duties of one member. */
export class LeaderDuties {
  readonly #components: LeaderDutiesComponents;
  readonly #electionTimeout: ElectionTimeout;
  readonly #stalls: StallWatch;
  readonly #autopilot: Autopilot;
  #electionTicks: number | undefined;
  #stalled: Stall['of'] | undefined;
  #handOvers = 0;
  #nextRoundMs = 0;
  #asking = false;

  constructor(components: LeaderDutiesComponents, timing: Timing, membership?: MembershipOptions) {
    const { clock, logger } = components;
    this.#components = components;
    const { tickMs, heartbeatTicks, electionTicks, diskStallMs, applyStallMs } = timing;
    const heartbeatMs = heartbeatTicks * tickMs;
    this.#electionTimeout = new ElectionTimeout(
      { tickMs, heartbeatMs, electionTicks },
      clock.monotonicMs(),
    );
    this.#stalls = new StallWatch({ diskMs: diskStallMs, applyMs: applyStallMs });
    this.#autopilot = new Autopilot(clock, logger, membership);
  }

  /** The election timeout, adapted to late messages, timers and writes. */
  get electionTimeout(): ElectionTimeout {
    return this.#electionTimeout;
  }

  /** The part of this member that makes no progress, if any. */
  get stalled(): Stall['of'] | undefined {
    return this.#stalled;
  }

  /** Must be called for every received message. */
  received(message: Message): void {
    this.#electionTimeout.received(message, this.#components.clock.monotonicMs());
  }

  /** Must be called for every sent message. */
  sent(message: Message): void {
    this.#electionTimeout.sent(message, this.#components.clock.monotonicMs());
  }

  /** This node has become leader. */
  becameLeader(): void {
    this.#autopilot.reset();
    this.#handOvers = 0;
  }

  /** Must be called once per tick, before the core's `tick`. */
  tick(): void {
    this.#components.use((core) => {
      const nowMs = this.#components.clock.monotonicMs();
      this.#adaptElectionTimeout(core, nowMs);
      const stall = this.#watchStalls(core, nowMs);
      if (nowMs < this.#nextRoundMs || core.status().role !== 'leader') return;
      this.#nextRoundMs = nowMs + ROUND_MS;
      if (stall === undefined) this.#lookAfterVoters(core);
      else this.#transferLeadership(core, stall);
    });
  }

  #adaptElectionTimeout(core: RaftNode, nowMs: number): void {
    this.#electionTimeout.wrote(this.#components.engine.writeAgeMs);
    const ticks = this.#electionTimeout.ticks(nowMs);
    if (ticks === this.#electionTicks) return;
    this.#components.logger.debug({ ticks }, 'the election timeout has changed');
    this.#electionTicks = ticks;
    core.adaptElectionTicks(ticks);
  }

  /**
   * Detects stalls: a stalled member must not be elected, as it would send heartbeats and commit
   * nothing.
   */
  #watchStalls(core: RaftNode, nowMs: number): Stall | undefined {
    const { engine, machine, logger } = this.#components;
    const { writeAgeMs, applied } = engine;
    const stall = this.#stalls.observe({
      nowMs,
      writeAgeMs,
      applied,
      machineSilentMs: machine.silentMs?.() ?? 0,
      commit: core.status().commit,
    });
    if ((stall === undefined) === (this.#stalled === undefined)) return stall;
    this.#stalled = stall?.of;
    core.forbidCampaign(stall && OBSTACLES[stall.of]);
    if (stall === undefined)
      logger.info({ applied }, 'the disk and the state machine answer again');
    else logger.error(stall, OBSTACLES[stall.of]);
    return stall;
  }

  /** Transfers leadership to each voter in turn: the last target may have the same problem. */
  #transferLeadership(core: RaftNode, stall: Stall): void {
    const status = core.status();
    if (status.transferTarget !== undefined) return;
    const able = successors(status);
    const target: NodeId | undefined = able[this.#handOvers++ % Math.max(1, able.length)];
    this.#components.logger.error({ ...stall, target }, 'transferring leadership');
    if (target !== undefined) core.transferLeadership(target);
  }

  #lookAfterVoters(core: RaftNode): void {
    const { id, confState } = core.status();
    if (this.#asking || isWitness(confState, id)) return;
    const steps = this.#autopilot.observe(core.status());
    const successor = steps.length === 0 && this.#autopilot.maybeSuccessor(core.status());
    if (successor) core.transferLeadership(successor);
    const { voters } = confState;
    // A decision removes one vote at most.
    const loser = steps.find(({ kind, node }) => kind !== 'add-voter' && voters.includes(node));
    if (loser === undefined) this.#change(steps);
    else void this.#changeIfQuorumRemains(steps, loser.node);
  }

  /** Removes a vote only if the other voters answer; otherwise the next round decides again. */
  async #changeIfQuorumRemains(steps: readonly ConfChangeStep[], loser: NodeId): Promise<void> {
    this.#asking = true;
    const answer = await this.#components.quorumProbe.canSpare(loser);
    this.#asking = false;
    if (answer.kind === 'spared') this.#change(steps);
    else this.#components.logger.info({ loser, ...answer }, 'a voter is not demoted now');
  }

  #change(steps: readonly ConfChangeStep[]): void {
    if (steps.length === 0) return;
    const context = this.#components.changeContext();
    this.#components.use((core) => core.proposeConfChange({ steps, context }));
  }
}

const OBSTACLES: Readonly<Record<Stall['of'], string>> = {
  disk: 'the disk does not answer',
  apply: 'the state machine does not take what is committed',
};

/**
 * Detects a member that sends heartbeats but makes no progress: its disk does not answer, or its
 * state machine does not apply committed entries. As a leader it has to transfer leadership, and it
 * must not be elected meanwhile.
 */
export class StallWatch {
  readonly #options: StallOptions;
  /** The applied index, and since when it has not advanced despite committed entries. */
  #standing: { readonly applied: LogIndex; readonly sinceMs: number } | undefined;

  constructor(options: StallOptions) {
    this.#options = options;
  }

  /** Must be called at every tick; returns the stall, if any. */
  observe({
    nowMs,
    writeAgeMs,
    commit,
    applied,
    machineSilentMs,
  }: StallObservation): Stall | undefined {
    if (applied >= commit) this.#standing = undefined;
    else if (this.#standing?.applied !== applied) this.#standing = { applied, sinceMs: nowMs };
    const { diskMs, applyMs } = this.#options;
    // Entries that are not durable are not applied either: report the cause, not its consequence.
    if (writeAgeMs >= diskMs) return { of: 'disk', ageMs: writeAgeMs };
    const standingMs = this.#standing === undefined ? 0 : nowMs - this.#standing.sinceMs;
    const ageMs = Math.max(standingMs, machineSilentMs);
    return ageMs >= applyMs ? { of: 'apply', ageMs } : undefined;
  }
}
