/**
 * Reduces the work of an idle member: defers its ticks, and slows down its heartbeats to idle
 * learners (see raft/resting.ts).
 */

import type { RaftNode } from '../../raft/raw-node.ts';
import type { RaftStatus } from '../../raft/types.ts';
import { Ticker } from './clocks.ts';
import type { ConsensusComponents, Timing } from './consensus-options.ts';
import { ticksToDefer } from './tick-plan.ts';
import type { VersionedMachine } from './versioned-machine.ts';
import { QUIET_LEVEL } from './versions.ts';

type Components = Pick<ConsensusComponents, 'clock' | 'logger' | 'onRoles'> & {
  readonly raft: Pick<RaftNode, 'restLearners'>;
  readonly stateMachine: Pick<VersionedMachine, 'level'>;
  /** Returns the status after the engine's last turn. */
  readonly status: () => RaftStatus;
  /** True while a proposal, a read or a write is pending. */
  readonly pending: () => boolean;
  /** Takes `count` ticks. */
  readonly tick: (count: number) => void;
  /** Called at every tick with its delay. */
  readonly onLate: (lateMs: number) => void;
};

/** Interval of heartbeats to an idle learner. */
const LEARNER_HEARTBEAT_MS = 30_000;

export class Pace {
  readonly #components: Components;
  readonly #timing: Timing;
  readonly #ticker: Ticker;
  /** The applied index at the last tick, and whether a leader was heard since. */
  #lastTick = { applied: 0, heardLeader: false };
  /**
   * The status whose leader and voters were last given to `onRoles`; undefined below QUIET_LEVEL.
   */
  #rolesOf: RaftStatus | undefined;

  constructor(components: Components, timing: Timing) {
    const { clock, logger, status, onLate } = components;
    this.#components = components;
    this.#timing = timing;
    const tick = (count: number) => {
      this.#lastTick = { applied: status().applied, heardLeader: false };
      components.tick(count);
    };
    this.#ticker = new Ticker(clock, tick, () => status().role !== 'leader', {
      tickMs: timing.tickMs,
      onLate,
      // Only debug level: loop-watch.ts warns of stalls, with their cause and at a limited rate.
      onStall: (lateMs) => logger.debug({ lateMs: Math.round(lateMs) }, 'a tick came late'),
    });
  }

  start(): void {
    this.#ticker.start();
  }

  stop(): void {
    this.#ticker.stop();
  }

  /** See `Ticker.catchUp`. */
  catchUp(): void {
    this.#ticker.catchUp();
  }

  /** A leader's message resets the election timeout. */
  heardLeader(): void {
    this.#lastTick.heardLeader = true;
  }

  /** Must be called after each turn of the engine. */
  observe(status: RaftStatus): void {
    this.#followRoles(status);
    const { applied, heardLeader } = this.#lastTick;
    const busy = this.#components.pending() || applied !== status.applied;
    this.#ticker.defer(ticksToDefer({ status, busy, heardLeader }, this.#timing));
  }

  #followRoles(status: RaftStatus): void {
    const { raft, stateMachine, onRoles } = this.#components;
    const { leader, confState } = status;
    const was = this.#rolesOf;
    if (stateMachine.level < QUIET_LEVEL) return;
    if (was?.confState === confState && was.leader === leader) return;
    this.#rolesOf = status;
    const { tickMs, heartbeatTicks } = this.#timing;
    raft.restLearners(Math.floor(LEARNER_HEARTBEAT_MS / (tickMs * heartbeatTicks)));
    const { witnesses } = confState;
    const voters = [...new Set([...confState.voters, ...confState.votersOutgoing])];
    onRoles?.({ leader, voters, ...(witnesses && { witnesses }) });
  }
}
