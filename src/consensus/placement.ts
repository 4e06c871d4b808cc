/** Where voters and the leader are best placed in a cluster that spans NAT. Pure. */

import { majorityOf } from '../../raft/quorum.ts';
import type { NodeId } from '../../raft/types.ts';

/** The links of one member that are relayed or cross NAT; both lists are empty without NAT. */
export type LinkReport = {
  /** The members with which its link is relayed. */
  readonly relayed: readonly NodeId[];
  /** The members that it dials from behind NAT, and that cannot dial it. */
  readonly hiddenFrom: readonly NodeId[];
};

export type Placed = { readonly node: NodeId; readonly links?: LinkReport | undefined };

/**
 * A member that has been up this long has reported its links. Until then, a missing report does not
 * mean that the member is free of NAT.
 */
export const REPORTED_MS = 30_000;
/** A relayed link depends on a third machine, and on the routers of both ends. */
const RELAYED_COST = 3;

/** The cost of the links between `member` and `others`; 0 if all are direct and free of NAT. */
export function linkCost(member: Placed, others: readonly Placed[]): number {
  const costs = others.map((other) => {
    if (isRelayed(member, other)) return RELAYED_COST;
    return Number(isHidden(member, other) || isHidden(other, member));
  });
  return costs.reduce((sum, cost) => sum + cost, 0);
}

/**
 * Returns the first of `candidates` that is best placed to lead `voters`; undefined if none is
 * better than `leader`. A leader stays if its links to a majority are neither relayed nor cross its
 * own NAT, because another leader might be far from that majority.
 */
export function betterLeader<P extends Placed>(
  leader: Placed,
  candidates: readonly P[],
  voters: readonly Placed[],
): P | undefined {
  const costOf = (member: Placed): number => {
    const relayed = voters.filter((voter) => isRelayed(member, voter));
    const open = voters.filter((voter) => !relayed.includes(voter) && !isHidden(member, voter));
    return open.length >= majorityOf(voters.length) ? 0 : 1 + relayed.length;
  };
  const [best] = candidates.toSorted((left, right) => costOf(left) - costOf(right));
  return best !== undefined && costOf(best) < costOf(leader) ? best : undefined;
}

const isRelayed = (one: Placed, other: Placed): boolean =>
  Boolean(one.links?.relayed.includes(other.node) || other.links?.relayed.includes(one.node));

const isHidden = (one: Placed, from: Placed): boolean =>
  one.links?.hiddenFrom.includes(from.node) === true;
