/**
 * Draws the options of a cluster's simulation: the faults of the Raft group's simulation, at a rate
 * that allows the agents to make progress.
 */

import type { Random } from '../../../src/lib/random.ts';
import { drawSwarm, type SwarmOptions } from '../world/swarm.ts';

const OUTAGES = [
  'partition',
  'kill',
  'pause',
  'restart',
  'reboot',
  'short return',
  'no heartbeats',
  'most silent',
] as const;

/** See outage.ts. */
export type Outage = {
  readonly kind: (typeof OUTAGES)[number];
  /** The leader is restarted meanwhile. */
  readonly election: boolean;
  /** The nemesis goes on meanwhile. */
  readonly amidFaults: boolean;
  /** Share of machines whose release has no fencing. */
  readonly olds: number;
};

export type ClusterOptions = SwarmOptions & {
  readonly users: {
    /** Mean time between two actions of users. */
    readonly everyMs: number;
    /** Number of apps of each kind. */
    readonly apps: number;
    readonly replicasMax: number;
  };
  /** Mean time between containers that exit by themselves; Infinity: never. */
  readonly containerEndsMs: number;
  /** Undefined: no pod has a fencing lease. */
  readonly outage: Outage | undefined;
  /** With the longer one, nodes return while their pods and the stand-ins of those still exist. */
  readonly tolerationSeconds: number;
};

/** Evictions depend on wall time: the largest error of synchronized clocks. */
export const CLOCK_ERROR_MS = 1_000;

/** Draws the options of one run; `seconds` limits its faulty phase. */
export function drawCluster(random: Random, seconds: number): ClusterOptions {
  const drawn = drawSwarm(random, seconds);
  const founders = random.pick([3, 3, 3, 4, 5]);
  const never = Number.POSITIVE_INFINITY;
  const often = <T extends { readonly everyMs: number }>(spell: T, leastMs: number): T => ({
    ...spell,
    everyMs: Math.max(spell.everyMs, leastMs),
  });
  return {
    ...drawn,
    founders,
    foundedAlone: false,
    membersMax: founders,
    raft: {},
    drift: Math.min(drawn.drift, 0.01),
    network: {
      ...drawn.network,
      bytesPerMs: Math.max(1_000, drawn.network.bytesPerMs),
      loss: Math.min(0.1, drawn.network.loss),
      linkCapacity: Math.max(32, drawn.network.linkCapacity),
    },
    disk: { ...drawn.disk, meanMs: Math.min(10, drawn.disk.meanMs) },
    partition: often(drawn.partition, 4_000),
    crash: { ...often(drawn.crash, 3_000), orderly: 0, all: Math.min(0.05, drawn.crash.all) },
    pause: { ...often(drawn.pause, 4_000), asleep: 0 },
    reads: 'quorum',
    slowLoop: { ...drawn.slowLoop, turnMs: Math.min(5, drawn.slowLoop.turnMs) },
    clockJump: { ...drawn.clockJump, mostMs: CLOCK_ERROR_MS },
    strikes: { ...drawn.strikes, odds: Math.min(0.01, drawn.strikes.odds) },
    loseDisk: { ...drawn.loseDisk, everyMs: never },
    damageDisk: { ...drawn.damageDisk, everyMs: never },
    snapshotEntries: Math.max(100, drawn.snapshotEntries),
    // Membership changes are not tested here.
    autopilot: { votersMax: 5, promotionStableMs: 1_000, voterGoneMs: 3_600_000 },
    clients: { ...drawn.clients, singletonMs: never, floodEveryMs: never, watchers: 0 },
    changeEveryMs: never,
    transferEveryMs: never,
    hintEveryMs: never,
    keyChangeEveryMs: never,
    users: {
      everyMs: random.pick([200, 500, 1_500]),
      apps: random.int(1, 3),
      replicasMax: random.pick([2, 4, 8]),
    },
    containerEndsMs: random.pick([1_000, 5_000, never]),
    outage: random.chance(0.5) ? drawOutage(random) : undefined,
    tolerationSeconds: random.pick([5, 40]),
  };
}

function drawOutage(random: Random): Outage {
  return {
    kind: random.pick(OUTAGES),
    election: random.chance(0.3),
    amidFaults: random.chance(0.5),
    olds: random.pick([0, 0, 0, 0.4]),
  };
}

/** Changes drawn options to a short faulty phase and this outage. Default: a partition alone. */
export function withOutage(
  changes: Partial<Outage>,
  tolerationSeconds = 5,
): (drawn: ClusterOptions) => ClusterOptions {
  const outage: Outage = {
    kind: 'partition',
    election: false,
    amidFaults: false,
    olds: 0,
    ...changes,
  };
  return (drawn) => ({ ...drawn, faultyMs: 3_000, outage, tolerationSeconds });
}
