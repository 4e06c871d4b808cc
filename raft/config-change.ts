/**
 * Set arithmetic of membership changes (dissertation 4.1 to 4.3), without state. One step changes
 * at most one voter, so that old and new majorities overlap; several steps go through a joint
 * configuration.
 *
 * Invariants of a configuration: voters and learners are disjoint; `learnersNext` are voters of the
 * outgoing half that become learners; outside a joint configuration `votersOutgoing`,
 * `learnersNext` and `autoLeave` are empty or false; there is at least one voter; a removed member
 * never becomes a member again; witnesses are never a majority of the voters.
 */

import { areWitnessesMajority, isWitness } from './quorum.ts';
import type { ConfChange, ConfChangeStep, ConfState, NodeId } from './types.ts';

export type ConfigOutcome =
  | { readonly kind: 'changed'; readonly confState: ConfState }
  /** The change is invalid in this configuration; `reason` says why. */
  | { readonly kind: 'refused'; readonly reason: string };

/** The empty configuration: a joining member starts with it. */
export const emptyConfState: ConfState = {
  voters: [],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

/** The bootstrap configuration of a group of `voters`. It records removed members. */
export function bootstrapConfState(voters: readonly NodeId[]): ConfState {
  return { ...emptyConfState, voters: [...voters].sort(), removed: [] };
}

/**
 * A membership change with this `context` makes the group record removed members from then on, and
 * refuse to add them again. Propose such a change only once every member runs a release that knows
 * this rule. Otherwise some members would refuse a change that others apply.
 */
export const rememberingContext = Uint8Array.of(1);

/**
 * Most members that may be removed in the life of a group. Every snapshot carries all of their ids:
 * a forgotten id could rejoin with a disk that lost its votes.
 */
export const removedMax = 10_000;

/** Returns the configuration after `change`, or why `current` does not allow it. */
export function changeConfig(current: ConfState, change: ConfChange): ConfigOutcome {
  const refusal = permanentRefusal(current, change.steps);
  if (refusal !== undefined) return refused(refusal);
  const outcome = withWitnesses(current, change, makeChange(current, change));
  const remembers = current.removed !== undefined || change.context[0] === rememberingContext[0];
  if (outcome.kind === 'refused' || !remembers) return outcome;
  const members = membersOf(outcome.confState);
  const gone = [...membersOf(current)].filter((node) => !members.has(node)).sort();
  return changed({ ...outcome.confState, removed: [...(current.removed ?? []), ...gone] });
}

/** True if `node` was removed from the group; it may never rejoin. */
export function isRemoved({ removed }: ConfState, node: NodeId): boolean {
  return removed?.includes(node) === true;
}

function permanentRefusal(
  current: ConfState,
  steps: readonly ConfChangeStep[],
): string | undefined {
  const returning = steps.find(({ kind, node }) => kind !== 'remove' && isRemoved(current, node));
  if (returning !== undefined) return `${returning.node} was removed, and ids are never reused`;
  const removals = steps.filter(({ kind }) => kind === 'remove').length;
  // Checked on entering a joint configuration only: leaving one must always succeed.
  if (removals > 0 && (current.removed?.length ?? 0) + removals > removedMax) {
    return `${removedMax} members were removed from this group, and it cannot remember more`;
  }
  return undefined;
}

/** Carries the witnesses of `current`, and those that `change` adds, into its outcome. */
function withWitnesses(
  current: ConfState,
  change: ConfChange,
  outcome: ConfigOutcome,
): ConfigOutcome {
  const added = change.steps.filter(({ kind }) => kind === 'add-witness').map(({ node }) => node);
  const witnesses = sorted(new Set([...(current.witnesses ?? []), ...added]));
  if (outcome.kind === 'refused' || witnesses.length === 0) return outcome;
  const replica = added.find((node) => membersOf(current).has(node) && !isWitness(current, node));
  if (replica !== undefined) return refused(`${replica} is a replica, and cannot become a witness`);
  const confState = { ...outcome.confState, witnesses };
  return areWitnessesMajority(confState, confState.voters)
    ? refused('witnesses are never a majority of the voters')
    : changed(confState);
}

function makeChange(current: ConfState, change: ConfChange): ConfigOutcome {
  const joint = current.votersOutgoing.length > 0;
  const [first, second] = change.steps;
  if (first === undefined) {
    return joint ? leaveJoint(current) : refused('there is no joint configuration to leave');
  }
  if (joint) return refused('a joint configuration must be left first');
  return second === undefined ? simple(current, first) : enterJoint(current, change.steps);
}

/** Voters, outgoing voters and learners together. */
export function membersOf(confState: ConfState): Set<NodeId> {
  const { voters, votersOutgoing, learners, learnersNext } = confState;
  return new Set([...voters, ...votersOutgoing, ...learners, ...learnersNext]);
}

/** Returns the invariant (see the top of this file) that `confState` violates, or undefined. */
export function brokenConfigLaw(confState: ConfState): string | undefined {
  const { voters, votersOutgoing, learners, learnersNext, autoLeave } = confState;
  if (learners.some((node) => voters.includes(node) || votersOutgoing.includes(node)))
    return 'a learner is no voter';
  if (learnersNext.some((node) => !votersOutgoing.includes(node)))
    return 'a learner to be is a voter of the outgoing half';
  if (learnersNext.some((node) => voters.includes(node)))
    return 'a learner to be is no voter of the incoming half';
  if (votersOutgoing.length === 0 && (learnersNext.length > 0 || autoLeave))
    return 'only a joint configuration has learners to be or leaves by itself';
  if (areWitnessesMajority(confState, voters)) return 'witnesses are no majority of the voters';
  const members = membersOf(confState);
  if (confState.removed?.some((node) => members.has(node))) return 'who was removed is no member';
  return undefined;
}

function simple(current: ConfState, step: ConfChangeStep): ConfigOutcome {
  const voters = new Set(current.voters);
  const learners = new Set(current.learners);
  voters.delete(step.node);
  learners.delete(step.node);
  if (step.kind === 'add-voter') voters.add(step.node);
  if (addsLearner(step.kind)) learners.add(step.node);
  if (voters.size === 0) return refused('a group keeps at least one voter');
  return changed({ ...emptyConfState, voters: sorted(voters), learners: sorted(learners) });
}

function enterJoint(current: ConfState, steps: readonly ConfChangeStep[]): ConfigOutcome {
  const outgoing = new Set(current.voters);
  const voters = new Set(current.voters);
  const learners = new Set(current.learners);
  const learnersNext = new Set<NodeId>();
  for (const { kind, node } of steps) {
    voters.delete(node);
    learners.delete(node);
    learnersNext.delete(node);
    if (kind === 'add-voter') voters.add(node);
    // A demoted voter votes in the outgoing half until the joint state is left.
    if (addsLearner(kind)) (outgoing.has(node) ? learnersNext : learners).add(node);
  }
  if (outgoing.size === 0) return refused('a joint configuration starts from one with voters');
  if (voters.size === 0) return refused('a group keeps at least one voter');
  return changed({
    voters: sorted(voters),
    votersOutgoing: sorted(outgoing),
    learners: sorted(learners),
    learnersNext: sorted(learnersNext),
    autoLeave: true,
  });
}

function leaveJoint(current: ConfState): ConfigOutcome {
  const learners = sorted(new Set([...current.learners, ...current.learnersNext]));
  return changed({ ...emptyConfState, voters: sorted(new Set(current.voters)), learners });
}

function addsLearner(kind: ConfChangeStep['kind']): boolean {
  return kind === 'add-learner' || kind === 'add-witness';
}

function sorted(nodes: ReadonlySet<NodeId>): NodeId[] {
  return [...nodes].sort();
}

function changed(confState: ConfState): ConfigOutcome {
  return { kind: 'changed', confState };
}

function refused(reason: string): ConfigOutcome {
  return { kind: 'refused', reason };
}
