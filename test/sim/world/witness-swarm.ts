/**
 * The options of runs with witnesses. They are drawn after all others and laid over them, so that
 * without its witnesses a seed gives the run that it would give if there were none.
 */

import type { Random } from '../../../src/lib/random.ts';
import type { Spell, SwarmOptions } from './swarm.ts';

export type WitnessOptions = {
  /** False: the run has no witnesses, and the other fields have no effect. */
  readonly enabled: boolean;
  /** The initial numbers of replicas and of witnesses. */
  readonly replicas: number;
  readonly count: number;
  /** The round trip that a witness' links add, in election timeouts; also in the liveness phase. */
  readonly distance: number;
  /** True: faults begin when the witnesses have joined. False: they join amid them. */
  readonly settled: boolean;
  /** True: the operator leaves the membership to the autopilot. */
  readonly keepsShape: boolean;
  /** The leader commits with a witness while replicas are cut off, then loses its power. */
  readonly leaveBehind: Spell;
};

/** Every seed that is a multiple of this has witnesses. */
const WITNESS_SEED_STEP = 5;

export const NO_WITNESSES: WitnessOptions = {
  enabled: false,
  replicas: 0,
  count: 0,
  distance: 0,
  settled: true,
  keepsShape: true,
  leaveBehind: { everyMs: Number.POSITIVE_INFINITY, leastMs: 0, meanMs: 0 },
};

const OTHER_SHAPES = [
  { replicas: 1, count: 1 },
  { replicas: 3, count: 1 },
  { replicas: 4, count: 1 },
  { replicas: 4, count: 1 },
  { replicas: 2, count: 2 },
  { replicas: 3, count: 2 },
] as const;
/** The longest round trip that the product supports. */
const ROUND_TRIP_MAX_MS = 300;

export function drawWitnesses(random: Random, seed: number): WitnessOptions {
  return {
    enabled: seed % WITNESS_SEED_STEP === 0,
    ...(random.chance(0.6) ? { replicas: 2, count: 1 } : random.pick(OTHER_SHAPES)),
    distance: random.pick([0, 0, 0.1, 0.4, 0.6]),
    settled: random.chance(0.8),
    keepsShape: random.chance(0.5),
    leaveBehind: {
      everyMs: random.pick([1_000, 3_000, Number.POSITIVE_INFINITY]),
      leastMs: random.pick([500, 2_000]),
      meanMs: 1_000,
    },
  };
}

/** Fits the other options to the witnesses, which need the newest release on all members. */
export function withWitnesses(drawn: SwarmOptions): SwarmOptions {
  const { enabled, replicas, count, keepsShape } = drawn.witnesses;
  if (!enabled) return drawn;
  const size = replicas + count;
  return {
    ...drawn,
    ...(drawn.witnesses.distance > 0 && forDistance(drawn)),
    founders: replicas,
    foundedAlone: false,
    membersMax: size + drawn.membersMax - drawn.founders,
    changeEveryMs: keepsShape ? Number.POSITIVE_INFINITY : drawn.changeEveryMs,
    autopilot: { ...drawn.autopilot, votersMax: size < 5 ? 3 : 5 },
    releases: { ...drawn.releases, olds: 0 },
  };
}

/**
 * Leaves out what no distant member could do: keep up by one entry per round trip, answer within
 * 100 ms, or get from a snapshot to a log that a busy singleton has compacted meanwhile.
 */
function forDistance({ raft, clients }: SwarmOptions): Pick<SwarmOptions, 'raft' | 'clients'> {
  const { inflightMessagesMax: _messages, inflightBytesMax: _bytes, ...rest } = raft;
  const deadlineMs = Math.max(1_000, clients.deadlineMs);
  const singletonMs = Math.max(200, clients.singletonMs);
  return { raft: rest, clients: { ...clients, deadlineMs, singletonMs } };
}

/** The delay that a witness' links add in each direction. */
export function witnessDelayMs({ witnesses, electionTicks, tickMs }: SwarmOptions): number {
  return Math.min(ROUND_TRIP_MAX_MS, witnesses.distance * electionTicks * tickMs) / 2;
}

/** True for a run with witnesses that no further machine joins. */
export function isClosedSite(options: SwarmOptions): boolean {
  const { witnesses, changeEveryMs, loseDisk, damageDisk } = options;
  const soonestMs = Math.min(changeEveryMs, loseDisk.everyMs, damageDisk.everyMs);
  return witnesses.enabled && soonestMs === Number.POSITIVE_INFINITY;
}
