/** Chooses the nodes of a NodeChaos, among those that the disruption lease would grant. Pure. */

import {
  type Claim,
  decideClaim,
  type Situation,
  spareVotes,
} from '../../../../extension/disruption/decide-claim.ts';
import { impactOf } from '../../../../extension/disruption/traces.ts';
import { matchesLabelSelector } from '../../../../resources/common/labels.ts';
import type { Obstacle } from '../../kinds/experiment-record.ts';
import type { NodeChaosSpec } from '../../kinds/schemas/node-chaos.ts';
import type { Experiment } from '../../kinds/status.ts';
import { rankOf } from '../common/targeting.ts';
import { countWanted, TARGETS_MAX } from '../pods/rank-pods.ts';

export type NodeFacts = {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** True if the node's Skein process has stopped reporting. */
  readonly isLost: boolean;
};

export type NodeWorld = Situation & { readonly nodes: readonly NodeFacts[] };

type NodeChaos = Pick<Experiment<NodeChaosSpec>, 'metadata' | 'spec'>;

export type NodeChoice =
  | { readonly nodes: readonly string[]; readonly blocked?: undefined }
  | { readonly nodes?: undefined; readonly blocked: Obstacle };

const ZONE = 'topology.kubernetes.io/zone';

/** The claim on the disruption lease that an experiment on these nodes needs. */
export function claimOf(
  { metadata: { name, uid }, spec }: NodeChaos,
  nodes: readonly string[],
): Claim {
  const care = spec.allowQuorumLoss ? 'reckless' : 'experiment';
  return { holder: { kind: 'NodeChaos', name, uid }, nodes, ...impactOf(spec), care };
}

/** Returns as many nodes as the mode asks for, or the reason why that many are not available. */
export function chooseNodes(experiment: NodeChaos, seed: string, world: NodeWorld): NodeChoice {
  const { spec } = experiment;
  const matches = matchesOf(experiment, seed, world);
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
    const obstacle = whyRefused(claimOf(experiment, [...nodes, name]), world);
    first ??= obstacle;
    if (obstacle === undefined && nodes.push(name) === wanted) return { nodes };
  }
  return {
    blocked: first ?? noTargets(`only ${nodes.length} of the voters are nodes that are up`),
  };
}

/** The candidates in the order in which they are chosen. */
function matchesOf(experiment: NodeChaos, seed: string, world: NodeWorld): string[] | Obstacle {
  const { target } = experiment.spec;
  const { nodes, voters } = world;
  // A matching node may be down only because another disruption holds it. The target is then
  // correct, so report NodeBusy instead of NoTargets.
  const whyHeld = (names: readonly string[]): Obstacle | undefined => {
    const busy = whyRefused(claimOf(experiment, names), world);
    return busy?.reason === 'NodeBusy' ? busy : undefined;
  };
  const up = nodes.filter(({ name, isLost }) => !isLost && !voters.down.includes(name));
  const absent = target.nodes?.filter((wanted) => !up.some(({ name }) => name === wanted)) ?? [];
  if (absent.length > 0) {
    const missing = absent.find((name) => !world.holds.some(({ node }) => node === name));
    const held = missing === undefined ? whyHeld(absent) : undefined;
    return held ?? noTargets(`node ${missing ?? absent[0]} does not exist or is down`);
  }
  if (target.role === 'minority' && voters.groups.some(({ length }) => length < 3)) {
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
  if (ranked.length > 0) return ranked.map(({ name }) => name);
  const down = nodes.filter(isMatch).map(({ name }) => name);
  return whyHeld(down) ?? noTargets('no node that is up matches');
}

/**
 * How many voters `role: minority` takes. It is at least one, so that if the quorum can spare none,
 * the disruption lease refuses the claim and gives the reason.
 */
function minorityOf(spec: NodeChaosSpec, world: NodeWorld): number {
  const isGuarded = impactOf(spec).stops.includes('vote') && !spec.allowQuorumLoss;
  return Math.max(
    1,
    spareVotes(isGuarded ? world : { voters: { ...world.voters, down: [] }, holds: [] }),
  );
}

function whyRefused(claim: Claim, world: NodeWorld): Obstacle | undefined {
  const refusal = decideClaim(claim, world);
  if (refusal === undefined) return undefined;
  const { reason, message, holder } = refusal;
  const wait =
    holder?.kind === 'NodeChaos'
      ? 'wait until the other experiment has ended, or delete it'
      : 'wait until the other disruption has ended';
  if (reason === 'NodeBusy')
    return {
      reason,
      message: `Node ${message}, and a node has one disruption at a time: ${wait}.`,
    };
  if (reason !== 'Quorum') return { reason, message: `It waits: ${message}.` };
  const hit = claim.nodes.filter((name) => world.voters.groups.flat().includes(name)).sort();
  const remedy = holder ? wait : 'spec.allowQuorumLoss: true overrides this';
  return { reason, message: `Hitting ${hit.join(', ')} would leave ${message}; ${remedy}.` };
}

function noTargets(why: string): Obstacle {
  return { reason: 'NoTargets', message: `spec.target finds too few nodes: ${why}.` };
}
