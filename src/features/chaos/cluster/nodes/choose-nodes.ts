/** Chooses the nodes of a NodeChaos, unless that would cost the quorum. Pure. */

import { matchesLabelSelector } from '../../../../resources/common/labels.ts';
import type { Obstacle } from '../../kinds/experiment-record.ts';
import type { NodeChaosSpec } from '../../kinds/schemas/node-chaos.ts';
import { rankOf } from '../common/targeting.ts';
import { countWanted, TARGETS_MAX } from '../pods/rank-pods.ts';

export type NodeFacts = {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Its Skein process does not report. */
  readonly isLost: boolean;
};

/** By the names of nodes and witnesses. */
export type Voters = {
  readonly leader: string;
  /** Each needs a majority. There are two while the voters change. */
  readonly groups: readonly (readonly string[])[];
  /** Those that do not answer the leader. */
  readonly down: readonly string[];
};

/** Another experiment's hold on a node. */
export type Occupant = { readonly experiment: string; readonly takesVote: boolean };

export type NodeWorld = {
  readonly nodes: readonly NodeFacts[];
  readonly voters: Voters;
  readonly occupants: ReadonlyMap<string, Occupant>;
};

export type NodeChoice =
  | { readonly nodes: readonly string[]; readonly blocked?: undefined }
  | { readonly nodes?: undefined; readonly blocked: Obstacle };

const ZONE = 'topology.kubernetes.io/zone';

/** True if the fault may keep its node from voting. Raft does not use the wall clock. */
export function takesVote({ action, process }: NodeChaosSpec): boolean {
  return process !== 'docker' && action !== 'drain' && action !== 'clock-shift';
}

/** Returns as many nodes as the mode asks for, or why there are fewer. */
export function chooseNodes(spec: NodeChaosSpec, seed: string, world: NodeWorld): NodeChoice {
  const matches = matchesOf(spec, seed, world);
  if (!Array.isArray(matches)) return { blocked: matches };
  const count = spec.target.role === 'minority' ? minorityOf(spec, world) : matches.length;
  const wanted = countWanted({ mode: 'all', ...spec }, count, seed);
  if (wanted > TARGETS_MAX) {
    const message = `It would hit ${wanted} nodes, and at most ${TARGETS_MAX} are allowed: set spec.mode.`;
    return { blocked: { reason: 'TooManyTargets', message } };
  }
  const nodes: string[] = [];
  let first: Obstacle | undefined;
  for (const name of matches) {
    const obstacle = whyOccupied(name, world) ?? whyQuorumLost(spec, [...nodes, name], world);
    first ??= obstacle;
    if (obstacle === undefined && nodes.push(name) === wanted) return { nodes };
  }
  return {
    blocked: first ?? noTargets(`only ${nodes.length} of the voters are nodes that are up`),
  };
}

/** True if no majority is left without the targets and the voters that are absent already. */
export function costsQuorum(targets: readonly string[], world: NodeWorld): boolean {
  return spareOf(world.voters.groups, new Set([...absentVoters(world).keys(), ...targets])) < 0;
}

/** The candidates in the order in which they are chosen. */
function matchesOf(
  { target }: NodeChaosSpec,
  seed: string,
  { nodes, voters }: NodeWorld,
): string[] | Obstacle {
  const up = nodes.filter(({ name, isLost }) => !isLost && !voters.down.includes(name));
  const missing = target.nodes?.find((wanted) => !up.some(({ name }) => name === wanted));
  if (missing !== undefined) return noTargets(`node ${missing} does not exist or is down`);
  if (target.role === 'minority' && spareOf(voters.groups, new Set()) === 0) {
    return noTargets('a cluster with fewer than three voters has no minority');
  }
  const isMatch = ({ name, labels }: NodeFacts): boolean => {
    if (target.role === 'leader') return name === voters.leader;
    if (target.role === 'minority') return voters.groups.some((group) => group.includes(name));
    if (target.zone !== undefined) return labels[ZONE] === target.zone;
    return target.nodes?.includes(name) ?? matchesLabelSelector(target.selector, labels);
  };
  const isLast = (name: string) => target.role === 'minority' && name === voters.leader;
  const ranked = up
    .filter(isMatch)
    .map(({ name }) => ({ name, rank: rankOf(seed, name) + Number(isLast(name)) }))
    .sort((a, b) => a.rank - b.rank);
  return ranked.length > 0
    ? ranked.map(({ name }) => name)
    : noTargets('no node that is up matches');
}

/** At least one, so that the guard says why there is none to spare. */
function minorityOf(spec: NodeChaosSpec, world: NodeWorld): number {
  const absent = isGuarded(spec) ? absentVoters(world).keys() : [];
  return Math.max(1, spareOf(world.voters.groups, new Set(absent)));
}

const isGuarded = (spec: NodeChaosSpec): boolean => takesVote(spec) && !spec.allowQuorumLoss;

/** How many more voters may fail; negative if the quorum is lost. */
function spareOf(groups: Voters['groups'], absent: ReadonlySet<string>): number {
  const spare = (group: readonly string[]) =>
    group.filter((name) => !absent.has(name)).length - majorityOf(group);
  return Math.min(...groups.map(spare));
}

const majorityOf = (group: readonly string[]): number => Math.floor(group.length / 2) + 1;

/** The voters that cannot be counted on, each with the reason. */
function absentVoters({ voters, occupants }: NodeWorld): Map<string, string> {
  const absent = new Map(voters.down.map((name) => [name, `${name} is down`]));
  for (const name of voters.groups.flat()) {
    const occupant = occupants.get(name);
    if (occupant?.takesVote) absent.set(name, `${name} is hit by NodeChaos ${occupant.experiment}`);
  }
  return absent;
}

function whyOccupied(name: string, { occupants }: NodeWorld): Obstacle | undefined {
  const other = occupants.get(name)?.experiment;
  if (other === undefined) return undefined;
  const message = `Node ${name} is hit by NodeChaos ${other}, and has one at a time: wait for that one, or delete it.`;
  return { reason: 'NodeBusy', message };
}

function whyQuorumLost(
  spec: NodeChaosSpec,
  targets: readonly string[],
  world: NodeWorld,
): Obstacle | undefined {
  if (!isGuarded(spec)) return undefined;
  const absent = absentVoters(world);
  const lost = new Set([...absent.keys(), ...targets]);
  const group = world.voters.groups.find((one) => spareOf([one], lost) < 0);
  if (group === undefined) return undefined;
  const hit = targets.filter((name) => group.includes(name)).sort();
  const besides = absent.size === 0 ? '' : ` (${[...absent.values()].join(', ')})`;
  const left = `${group.filter((name) => !lost.has(name)).length} of ${group.length} voters`;
  const message = `Hitting ${hit.join(', ')} would leave ${left}${besides}, and the quorum needs ${majorityOf(group)}; spec.allowQuorumLoss: true overrides this.`;
  return { reason: 'Quorum', message };
}

function noTargets(why: string): Obstacle {
  return { reason: 'NoTargets', message: `spec.target finds too few nodes: ${why}.` };
}
