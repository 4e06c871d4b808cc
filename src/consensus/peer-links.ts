/**
 * The parts of a member that face its peers: the transport, the choice of the peers that need
 * entries at once, and the two guards on what is exchanged, for witnesses and for forked logs.
 */

import type { RaftNode } from '../../raft/raw-node.ts';
import type { InitialState, Message, NodeId, RaftStatus } from '../../raft/types.ts';
import { SkeinError } from '../lib/errors.ts';
import { AwaitedPeers } from './awaited-peers.ts';
import type { ConsensusComponents, ConsensusOptions } from './consensus-options.ts';
import type { Engine } from './engine.ts';
import { ForkGuard } from './lineage/fork-guard.ts';
import { Transport } from './transport.ts';
import type { VersionedMachine } from './versioned-machine.ts';
import { INTEGRITY_LEVEL, QUIET_LEVEL } from './versions.ts';
import { WitnessBoundary } from './witness-boundary/boundary.ts';

export type PeerLinksComponents = ConsensusComponents & {
  readonly stateMachine: VersionedMachine;
  readonly engine: Pick<Engine, 'writeAgeMs'>;
  readonly isWitness: boolean;
  readonly coreStatus: () => RaftStatus;
  /** Returns the status after the engine's last turn. */
  readonly lastStatus: () => RaftStatus;
  /** Runs an action on the core, unless the member has ended. */
  readonly use: (action: (core: RaftNode) => void) => void;
  readonly onMessage: (message: Message) => void;
  readonly onFatal: (error: unknown) => void;
};

export class PeerLinks {
  readonly boundary: WitnessBoundary;
  readonly forkGuard: ForkGuard;
  readonly awaited: AwaitedPeers;
  readonly transport: Transport;
  readonly #components: PeerLinksComponents;

  constructor(components: PeerLinksComponents, options: ConsensusOptions, initial: InitialState) {
    const { mesh, clock, logger, stateMachine, coreStatus, lastStatus, use } = components;
    const { isWitness: witnessing, witnessKeys: keys } = components;
    this.#components = components;
    this.boundary = new WitnessBoundary(
      { ...options.membership, self: mesh.self, witnessing, keys, logger },
      coreStatus().confState,
    );
    this.awaited = new AwaitedPeers(clock);
    this.forkGuard = new ForkGuard(
      {
        ...components,
        status: coreStatus,
        isWitness: (peer) => this.boundary.isWitness(peer),
        onFork: (peer) => {
          this.transport.tellLineage(peer);
          if (lastStatus().leader === peer) use((core) => core.forgetLeader());
        },
      },
      initial,
    );
    this.transport = new Transport(
      {
        ...components,
        anonymous: () => stateMachine.level >= QUIET_LEVEL,
        isAwaited: (peer) => this.awaited.has(peer),
        lineage: () => (stateMachine.level >= INTEGRITY_LEVEL ? this.forkGuard : undefined),
      },
      {
        onLineage: (peer, report) => this.forkGuard.reported(peer, report),
        onMessage: components.onMessage,
        onUnreachable: (peer) => use((core) => core.reportUnreachable(peer)),
      },
      options.transport,
    );
  }

  /** Must be called after each turn of the engine. */
  observe(was: RaftStatus, status: RaftStatus): void {
    this.boundary.follow(status.confState);
    this.awaited.observe(was, status, this.#components.engine.writeAgeMs);
  }

  /** Must be called when a configuration change is applied. */
  membersChanged(): void {
    const { confState } = this.#components.coreStatus();
    const { voters, votersOutgoing, learners, learnersNext } = confState;
    this.boundary.follow(confState);
    this.#components.logger.info({ voters, votersOutgoing, learners }, 'the membership changed');
    this.transport.keepOnly(new Set([...voters, ...votersOutgoing, ...learners, ...learnersNext]));
  }

  /** Must be called at every tick. */
  tick(): void {
    for (const peer of this.boundary.votersBeyond()) this.transport.prepare(peer);
  }

  /** Throws if `peer` is a witness. */
  requireReplica(peer: NodeId): void {
    if (this.boundary.isWitness(peer)) {
      throw new SkeinError('config-invalid', 'a witness may not change the cluster');
    }
  }
}
