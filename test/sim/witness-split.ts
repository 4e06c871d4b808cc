/** The case that a witness exists for: it is the only survivor that has the newest commits. */

import type { NodeId } from '../../raft/types.ts';
import type { Random } from '../../src/lib/random.ts';
import { isQuorum, votersOf } from './checkers/quorums.ts';
import type { Host } from './machine/host.ts';
import { shuffled } from './world/swarm.ts';

export type WitnessSplit = {
  /** The leader, and as few other replicas as are a quorum with the witnesses. */
  readonly ahead: readonly Host[];
  /** The other replicas that vote. */
  readonly behind: readonly Host[];
  readonly witnesses: readonly Host[];
};

/** Divides the voters of `leader`. Undefined unless it is a replica, and a witness votes. */
export function splitAtWitness(
  leader: Host | undefined,
  hosts: ReadonlyMap<NodeId, Host>,
  random: Random,
): WitnessSplit | undefined {
  const confState = leader?.process?.status.confState;
  if (leader === undefined || leader.isWitness || confState === undefined) return undefined;
  const voters = votersOf(new Set(), confState);
  const others = [...hosts.values()].filter(
    (host) => host !== leader && !host.lost && voters.has(host.id),
  );
  const witnesses = others.filter(({ isWitness }) => isWitness);
  const ahead = [leader];
  const behind: Host[] = [];
  for (const host of shuffled(random, others)) {
    if (!host.isWitness) (isQuorum(confState, idsOf(ahead, witnesses)) ? behind : ahead).push(host);
  }
  return witnesses.length === 0 ? undefined : { ahead, behind, witnesses };
}

export function idsOf(...groups: readonly (readonly Host[])[]): Set<NodeId> {
  return new Set(groups.flat().map(({ id }) => id));
}
