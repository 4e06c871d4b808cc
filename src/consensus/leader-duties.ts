/**
 * Periodic duties of a member beside replication, at every tick: it adapts its election timeout,
 * and tells the core how fit it is to lead. A leader also manages the set of voters, and hands over
 * if it should not lead.
 */

import { isWitness } from '../../raft/quorum.ts';
import type { RaftNode } from '../../raft/raw-node.ts';
import type { ConfChangeStep, Fitness, Message, NodeId, RaftStatus } from '../../raft/types.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { Autopilot } from './autopilot.ts';
import type { Timing } from './consensus-options.ts';
import { ElectionTimeout } from './election-timeout.ts';
import type { Engine } from './engine.ts';
import { HandOver } from './hand-over.ts';
import { type MembershipOptions, unfitOf } from './membership.ts';
import { OwnFitness, type Unfitness } from './own-fitness.ts';
import type { QuorumProbe } from './quorum-probe.ts';
import { type Stall, StallWatch } from './stall-watch.ts';
import type { StateMachine } from './types.ts';

export type LeaderDutiesComponents = {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly engine: Pick<Engine, 'writeAgeMs' | 'applied'>;
  readonly machine: Pick<StateMachine, 'silentMs'>;
  /** Runs an action on the core, unless the member has ended. */
  readonly use: (action: (core: RaftNode) => void) => void;
  readonly quorumProbe: Pick<QuorumProbe, 'ask' | 'canSpare'>;
  /** Returns the `context` of membership changes. */
  readonly changeContext: () => Uint8Array;
};

/** Interval of membership checks, and of attempts to transfer leadership. */
const ROUND_MS = 500;

const STALLS: Readonly<Record<Stall['of'], string>> = {
  disk: 'the disk does not answer',
  apply: 'the state machine does not take what is committed',
  commit: 'the entries of this leader do not reach the disks of a quorum',
};

/** The duties of one member. */
export class LeaderDuties {
  readonly #components: LeaderDutiesComponents;
  readonly #electionTimeout: ElectionTimeout;
  readonly #stalls: StallWatch;
  readonly #autopilot: Autopilot;
  readonly #unfit: () => ReadonlySet<NodeId>;
  readonly #own = new OwnFitness();
  readonly #handOver: HandOver;
  #electionTicks: number | undefined;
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
    this.#unfit = unfitOf(membership);
    this.#handOver = new HandOver({
      ...components,
      problem: () => this.problem,
      unfit: this.#unfit,
    });
  }

  /** The election timeout, adapted to late messages, timers and writes. */
  get electionTimeout(): ElectionTimeout {
    return this.#electionTimeout;
  }

  /** Why this member should not lead, if there is a reason. */
  get problem(): Unfitness | undefined {
    return this.#own.problem;
  }

  get fitness(): Fitness {
    return this.#own.fitness;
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
  }

  /** Must be called once per tick, before the core's `tick`. */
  tick(): void {
    this.#components.use((core) => {
      const nowMs = this.#components.clock.monotonicMs();
      this.#adaptElectionTimeout(core, nowMs);
      const status = core.status();
      this.#watchFitness(core, status, nowMs);
      this.#handOver.observe(status);
      if (nowMs < this.#nextRoundMs || status.role !== 'leader') return;
      this.#nextRoundMs = nowMs + ROUND_MS;
      const { problem } = this;
      if (problem !== undefined) void this.#handOver.attempt(status, problem);
      if (this.fitness !== 'stalled') this.#lookAfterVoters(core);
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

  #watchFitness(core: RaftNode, status: RaftStatus, nowMs: number): void {
    const { engine, machine, logger } = this.#components;
    const { writeAgeMs, applied } = engine;
    const machineSilentMs = machine.silentMs?.() ?? 0;
    const stall = this.#stalls.observe({ nowMs, writeAgeMs, applied, machineSilentMs, status });
    const { problem: before } = this.#own;
    const problem = stall?.of ?? (this.#unfit().has(status.id) ? 'impaired' : undefined);
    this.#own.observe(problem, status.role, nowMs);
    core.setFitness(this.#own.fitness);
    if (problem === before) return;
    if (stall !== undefined) logger.error(stall, STALLS[stall.of]);
    else if (before === 'disk' || before === 'apply') {
      logger.info({ applied }, 'the disk and the state machine answer again');
    }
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
