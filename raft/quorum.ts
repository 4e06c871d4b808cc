/**
 * The arithmetic of majorities, single and joint (dissertation 4.3): a joint configuration decides
 * only what both of its halves decide. Pure functions that import nothing else of the core.
 */

import type { ConfState, LogIndex, NodeId } from './types.ts';

export type VoteResult = 'won' | 'lost' | 'pending';

/** The two halves of a configuration whose votes are counted. */
export type VoterSets = Pick<ConfState, 'voters' | 'votersOutgoing'>;

/** The size of a majority of `count` voters. */
export function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1;
}

/**
 * Returns the highest index acknowledged by a majority of `voters`; `ackOf` gives each voter's
 * matchIndex. Infinity for an empty half, which constrains nothing.
 */
export function majorityIndex(voters: readonly NodeId[], ackOf: (node: NodeId) => number): number {
  if (voters.length === 0) return Number.POSITIVE_INFINITY;
  const acks: number[] = [];
  for (const node of voters) {
    // Insertion sort in descending order saves a comparator call per pair.
    const ack = ackOf(node);
    let at = acks.length;
    while (at > 0 && (acks[at - 1] ?? 0) < ack) {
      acks[at] = acks[at - 1] ?? 0;
      at--;
    }
    acks[at] = ack;
  }
  return acks[majorityOf(voters.length) - 1] ?? 0;
}

/** The highest index acknowledged by majorities of both halves. 0 without any voter. */
export function committedIndex(sets: VoterSets, ackOf: (node: NodeId) => number): LogIndex {
  const incoming = majorityIndex(sets.voters, ackOf);
  const outgoing = majorityIndex(sets.votersOutgoing, ackOf);
  const both = Math.min(incoming, outgoing);
  return (both === Number.POSITIVE_INFINITY ? 0 : both) as LogIndex;
}

/** Counts the votes in one half: `voteOf` gives true, false, or undefined if there is none yet. */
export function majorityVote(
  voters: readonly NodeId[],
  voteOf: (node: NodeId) => boolean | undefined,
): VoteResult {
  if (voters.length === 0) return 'won';
  let granted = 0;
  let missing = 0;
  for (const node of voters) {
    const vote = voteOf(node);
    if (vote === undefined) missing++;
    else if (vote) granted++;
  }
  const needed = majorityOf(voters.length);
  if (granted >= needed) return 'won';
  return granted + missing >= needed ? 'pending' : 'lost';
}

/**
 * Counts the votes in both halves: winning needs both, losing one loses. Never won without voters.
 */
export function voteResult(
  sets: VoterSets,
  voteOf: (node: NodeId) => boolean | undefined,
): VoteResult {
  if (sets.voters.length === 0 && sets.votersOutgoing.length === 0) return 'lost';
  const incoming = majorityVote(sets.voters, voteOf);
  const outgoing = majorityVote(sets.votersOutgoing, voteOf);
  if (incoming === 'lost' || outgoing === 'lost') return 'lost';
  return incoming === 'won' && outgoing === 'won' ? 'won' : 'pending';
}

/** True if `node` has a vote in either half. */
export function isVoter(sets: VoterSets, node: NodeId): boolean {
  return sets.voters.includes(node) || sets.votersOutgoing.includes(node);
}

/** True if `node` is a witness, or was one until it was removed. */
export function isWitness({ witnesses }: Pick<ConfState, 'witnesses'>, node: NodeId): boolean {
  return witnesses?.includes(node) === true;
}

/**
 * True if witnesses are a majority of `voters`. A write could then commit without reaching any
 * replica.
 */
export function areWitnessesMajority(
  confState: Pick<ConfState, 'witnesses'>,
  voters: readonly NodeId[],
): boolean {
  return voters.filter((node) => isWitness(confState, node)).length >= majorityOf(voters.length);
}

/** True if `node` is the only voter, and so a quorum by itself. */
export function isSoleVoter(sets: VoterSets, node: NodeId): boolean {
  return sets.votersOutgoing.length === 0 && sets.voters.length === 1 && sets.voters[0] === node;
}
