/**
 * The parts of a member that concern who leads: leadership events and their causes, fast elections,
 * a leader's duties, and the commands that change the leader or the members.
 */

import { rememberingContext } from '../../raft/config-change.ts';
import type { RaftNode } from '../../raft/raw-node.ts';
import type { NodeId, RaftStatus } from '../../raft/types.ts';
import type { ConsensusComponents, ConsensusOptions } from './consensus-options.ts';
import { timingOf } from './consensus-options.ts';
import { Control } from './control.ts';
import { ElectionCauses } from './election-causes.ts';
import type { Engine } from './engine.ts';
import { FastCampaign } from './fast-campaign.ts';
import { LeaderDuties } from './leader-duties.ts';
import { Leadership } from './leadership.ts';
import { unfitOf } from './membership.ts';
import { QuorumProbe } from './quorum-probe.ts';
import { SilenceNotice } from './silence-notice.ts';
import type { LeadershipEvent } from './types.ts';
import type { VersionedMachine } from './versioned-machine.ts';
import { REMEMBERING_LEVEL } from './versions.ts';
import type { WitnessBoundary } from './witness-boundary/boundary.ts';

export type SuccessionComponents = ConsensusComponents & {
  readonly stateMachine: VersionedMachine;
  readonly engine: Engine;
  readonly boundary: Pick<WitnessBoundary, 'votersBeyond'>;
  readonly isWitness: boolean;
  readonly coreStatus: () => RaftStatus;
  /** Runs an action on the core, unless the member has ended. */
  readonly use: (action: (core: RaftNode) => void) => void;
};

export class Succession {
  readonly leadership: Leadership;
  readonly causes: ElectionCauses;
  readonly duties: LeaderDuties;
  readonly control: Control;
  readonly #components: SuccessionComponents;
  readonly #fastCampaign: FastCampaign;
  readonly #quorumProbe: QuorumProbe;
  readonly #silenceNotice: SilenceNotice;

  constructor(components: SuccessionComponents, options: ConsensusOptions) {
    const { mesh, clock, random, logger, engine, stateMachine, coreStatus, use } = components;
    const timing = timingOf(options);
    const quorumProbe = new QuorumProbe({ mesh, status: coreStatus });
    const changeContext = () =>
      stateMachine.level >= REMEMBERING_LEVEL ? rememberingContext : new Uint8Array(0);
    this.#components = components;
    this.#quorumProbe = quorumProbe;
    this.#silenceNotice = new SilenceNotice(mesh);
    this.#fastCampaign = new FastCampaign({
      clock,
      random,
      vacant: () => this.#mayFillVacancy(),
      campaign: () => use((core) => core.campaign()),
      promisedMs: timing.promisedMs,
    });
    this.leadership = new Leadership(logger);
    this.causes = new ElectionCauses(clock);
    this.duties = new LeaderDuties(
      { clock, logger, engine, machine: stateMachine, quorumProbe, changeContext, use },
      timing,
      options.membership,
    );
    this.control = new Control({
      mesh,
      clock,
      engine,
      leadership: this.leadership,
      status: coreStatus,
      fitness: () => this.duties.fitness,
      unfit: unfitOf(options.membership),
      quorumProbe,
      changeContext,
    });
  }

  /** See `Consensus.onLeadership`. */
  subscribe(listener: (event: LeadershipEvent) => void): () => void {
    return this.leadership.subscribe((event) => listener(this.causes.annotate(event)));
  }

  /** Must be called after each turn of the engine. Returns the changes of `Leadership.observe`. */
  observe(was: RaftStatus, status: RaftStatus): ReturnType<Leadership['observe']> {
    if (was.role !== 'leader' && status.role === 'leader') this.duties.becameLeader();
    this.causes.observe(was, status, this.duties.problem);
    const changed = this.leadership.observe(status);
    if (changed.lost) this.control.leadershipLost();
    return changed;
  }

  /** Must be called at every tick, before the core's. */
  tick(): void {
    this.duties.tick();
    this.#silenceNotice.observe(this.leadership.leader, this.#components.stateMachine.silentMs());
  }

  /** The mesh has lost its connection to `peer`. If `peer` is the leader, an election begins. */
  disconnected(peer: NodeId): void {
    const { logger, coreStatus, use } = this.#components;
    this.duties.electionTimeout.forget(peer);
    if (peer !== coreStatus().leader) return;
    logger.warn({ leader: peer }, 'the connection to the leader is lost');
    this.causes.leaderDisconnected();
    use((core) => core.forgetLeader());
    this.#fastCampaign.begin();
  }

  stop(): void {
    this.#fastCampaign.stop();
    this.#quorumProbe.stop();
    this.control.stop();
    this.leadership.stop();
  }

  #mayFillVacancy(): boolean {
    const { coreStatus, boundary, isWitness } = this.#components;
    const { id, role, leader, confState } = coreStatus();
    // A witness's vote takes longer to arrive than the pause between fast campaigns, and a new
    // campaign would discard that vote.
    if (role === 'candidate' && boundary.votersBeyond().length > 0) return false;
    return !isWitness && leader === undefined && confState.voters.includes(id);
  }
}
