/**
 * Decides which members vote: a pure function of the leader's observations, one small step at a
 * time. Members join as learners; the leader promotes those that keep up, in pairs where one alone
 * would leave an even number of voters; it replaces voters that are gone or stay unfit, and spreads
 * the voters over zones; where zones leave a choice, it prefers voters that reach each other
 * directly. A witness votes only where it turns an even number of voting replicas into an odd
 * number of voters.
 *
 * Three rules hold in every round. A promotion is never combined with a demotion: only one machine
 * of uncertain state changes at a time. The reachable voters must be a majority after every step.
 * And no step lowers the number of further failures that the group tolerates: a gone voter is
 * demoted before its replacement is promoted (the majority of the rest is as large as before, and
 * the replacement may fail like any other), a live one only after its replacement votes.
 */

import { areWitnessesMajority, isWitness } from '../../raft/quorum.ts';
import type { ConfChangeStep, ConfState, NodeId } from '../../raft/types.ts';
import { type LinkReport, linkCost, REPORTED_MS } from './placement.ts';

export type MembershipOptions = {
  /** Most voters: 1, 3 or 5. Default 5. */
  readonly votersMax?: number;
  /** Entries a learner may lag behind the commit index and still count as caught up. Default 500. */
  readonly promotionLagMax?: number;
  /** How long a learner must have kept up. Default 1000 ms. */
  readonly promotionStableMs?: number;
  /** How long a voter must be silent or unfit to be replaced by a learner. Default 60 000 ms. */
  readonly voterGoneMs?: number;
  /**
   * Returns the cluster's records of its members; empty while there are none. A member without a
   * record is stale: left over from an interrupted join or removal. Default: no records.
   */
  readonly directory?: () => ReadonlyMap<NodeId, MemberFacts>;
  /**
   * Returns the members that should neither lead nor vote, which may include this one. They still
   * do both where no fit member can. Called at every tick. Default: none.
   */
  readonly unfit?: () => ReadonlySet<NodeId>;
};

export type MemberFacts = {
  /**
   * Members of one zone are likely to fail together. Undefined: unknown, counted as a zone of its
   * own.
   */
  readonly zone?: string | undefined;
  /**
   * True if the member pays for its traffic: it votes only where there are fewer than three
   * unmetered members.
   */
  readonly metered?: boolean;
  /** True for a witness: it is not trusted even before the configuration names it. */
  readonly witness?: boolean;
  /** Default: all its links are direct and free of NAT. */
  readonly links?: LinkReport | undefined;
};

/** The limits, with their defaults. */
export type MembershipLimits = Required<
  Pick<MembershipOptions, 'votersMax' | 'promotionStableMs' | 'voterGoneMs'>
>;

/** The leader's observations of one member. */
export type MemberView = {
  readonly node: NodeId;
  readonly zone: string | undefined;
  readonly metered?: boolean;
  readonly links?: LinkReport | undefined;
  /** How long it has been unfit; undefined if it is fit. */
  readonly unfitMs?: number | undefined;
  /** True if the cluster has no record of the member. */
  readonly stale: boolean;
  /** How long it has been caught up and answering; 0 if it is not. */
  readonly healthyMs: number;
  /**
   * Time since its last known answer. A member that has not answered this leader yet is not
   * present.
   */
  readonly silentMs: number;
};

export type MembershipView = {
  readonly self: NodeId;
  readonly confState: ConfState;
  /** Every member, including the leader itself, of which only the zone is used. */
  readonly members: readonly MemberView[];
};

/** A membership change and its reason; several steps are one joint change. */
export type MembershipDecision = {
  readonly why: string;
  readonly steps: readonly ConfChangeStep[];
};

/**
 * A member counts as present while it has been silent for less than this. The leader's observations
 * are too coarse to take a shorter silence for absence.
 */
export const PRESENT_MS = 2_000;
/** The fewest voters that survive the loss of one. */
const VOTERS_FOR_FAILOVER = 3;
const NOBODY: ReadonlySet<NodeId> = new Set();

/** Returns `options.unfit`, or its default. */
export function unfitOf(options: MembershipOptions | undefined): () => ReadonlySet<NodeId> {
  return options?.unfit ?? (() => NOBODY);
}

/**
 * Returns how many of `members` should vote: an odd number, as two of two is less available than
 * one of one.
 */
export function votersTarget(members: number, votersMax: number): number {
  const wanted = Math.min(members, votersMax);
  return wanted % 2 === 1 ? wanted : Math.max(1, wanted - 1);
}

/** Returns the next membership change; undefined if none is needed, or one is in progress. */
export function decideMembership(
  view: MembershipView,
  limits: MembershipLimits,
): MembershipDecision | undefined {
  if (view.confState.votersOutgoing.length > 0) return undefined;
  const rules = new MembershipRules(view, limits);
  return (
    rules.removeStale() ??
    rules.demoteSurplus() ??
    rules.demoteGone() ??
    rules.promote() ??
    rules.rebalance()
  );
}

/**
 * Returns why `node` must not be removed now, or undefined if it may be. `answering`: the other
 * members that answer at this moment.
 */
export function removalFault(
  { id: self, confState }: { readonly id: NodeId; readonly confState: ConfState },
  node: NodeId,
  answering: ReadonlySet<NodeId>,
): string | undefined {
  if (!confState.voters.includes(node)) return undefined;
  const rest = confState.voters.filter((voter) => voter !== node);
  if (rest.length === 0) return 'it is the only voter';
  if (areWitnessesMajority(confState, rest)) return 'witnesses would be a majority of the voters';
  const reachable = rest.filter((voter) => voter === self || answering.has(voter));
  const majority = majorityOf(rest.length);
  if (reachable.length >= majority) return undefined;
  return `only ${reachable.length} of the remaining ${rest.length} voters can be reached, and ${majority} are needed`;
}

/**
 * The rules, in order of priority, on the same observations. Ties are decided by the order of ids.
 */
class MembershipRules {
  readonly #self: NodeId;
  readonly #limits: MembershipLimits;
  readonly #confState: ConfState;
  readonly #voters: readonly MemberView[];
  readonly #learners: readonly MemberView[];
  /** Replicas among the learners that may be promoted. */
  readonly #ready: readonly MemberView[];
  /**
   * A witness among the learners that may be promoted. Undefined while another witness votes and is
   * not gone.
   */
  readonly #readyWitness: MemberView | undefined;
  readonly #target: number;
  /** True if a witness should be one of the `#target` voters. */
  readonly #needsWitness: boolean;

  constructor({ self, confState, members }: MembershipView, limits: MembershipLimits) {
    this.#self = self;
    this.#limits = limits;
    this.#confState = confState;
    const known = new Map(members.map((member) => [member.node, member]));
    const look = (nodes: readonly NodeId[]) =>
      [...nodes].sort().map((node) => known.get(node) ?? unobserved(node));
    this.#voters = look(confState.voters);
    this.#learners = look(confState.learners);
    const ready = this.#learners.filter(
      (one) => !one.stale && this.#isPresent(one) && one.healthyMs >= limits.promotionStableMs,
    );
    this.#ready = this.#replicasOf(ready);
    const isSeatFree = this.#witnessesOf(this.#voters).every((one) => this.#isGone(one));
    const spare = isSeatFree ? this.#witnessesOf(ready) : [];
    this.#readyWitness = spare.find(({ metered }) => !metered) ?? spare[0];
    // Learners that are gone, or never arrived, must not delay the group.
    const lasting = [...this.#voters, ...this.#learners.filter((member) => !this.#isGone(member))];
    const withoutWitness = votersTarget(eligibleOf(this.#replicasOf(lasting)), limits.votersMax);
    const witnesses = this.#witnessesOf(lasting);
    const witness = witnesses.find(({ metered }) => !metered) ?? witnesses[0];
    const withWitness = [...this.#replicasOf(lasting), ...(witness ? [witness] : [])];
    this.#target = votersTarget(eligibleOf(withWitness), limits.votersMax);
    this.#needsWitness = this.#target > withoutWitness;
  }

  /** Removes members without a record after long silence; learners first. */
  removeStale(): MembershipDecision | undefined {
    const stale = (member: MemberView) => member.stale && this.#isGone(member);
    const learner = this.#learners.find(stale);
    if (learner !== undefined) return remove(learner);
    const voter = this.#voters.find(stale);
    return voter !== undefined && this.#canSpare(voter) ? remove(voter) : undefined;
  }

  /**
   * Demotes surplus voters: gone ones first, then silent ones, then a witness that is not needed,
   * then unfit ones, then metered ones, then those in the zone with most voters, then those with
   * the worst links; never the leader.
   */
  demoteSurplus(): MembershipDecision | undefined {
    if (this.#voters.length <= this.#target) return undefined;
    const others = this.#voters.filter((one) => one.node !== this.#self && this.#mayLeave(one));
    const replicas = this.#replicasOf(others);
    const node =
      others.find((voter) => this.#isGone(voter)) ??
      others.find((voter) => !this.#isPresent(voter)) ??
      this.#surplusWitness() ??
      replicas.find((voter) => this.#staysUnfit(voter)) ??
      replicas.find((voter) => !isFit(voter)) ??
      replicas.find(({ metered }) => metered) ??
      replicas.toSorted(byPlace(this.#replicasOf(this.#voters))).at(-1);
    if (node === undefined || !this.#canSpare(node)) return undefined;
    return demote(node, `${this.#voters.length} vote and ${this.#target} should`);
  }

  /** Demotes a gone voter, if a learner is ready to replace it. */
  demoteGone(): MembershipDecision | undefined {
    const [votingWitness] = this.#witnessesOf(this.#voters);
    // A witness replaces a replica only as the one witness among the voters.
    const isReplaceable = (voter: MemberView) =>
      this.#ready.length > 0 ||
      (this.#readyWitness !== undefined && (votingWitness ?? voter) === voter);
    const gone = this.#voters.find((voter) => this.#isGone(voter) && isReplaceable(voter));
    if (gone === undefined || !this.#canSpare(gone)) return undefined;
    return demote(gone, `it has been silent for ${Math.round(gone.silentMs / 1000)} s`);
  }

  promote(): MembershipDecision | undefined {
    const missing = this.#target - this.#voters.length;
    const wanted = this.#voters.length % 2 === 1 ? 2 : 1;
    if (missing < wanted) return undefined;
    const replicas = this.#replicasOf(this.#voters);
    const chosen: MemberView[] = [];
    const seats = Math.min(
      wanted,
      this.#ready.length,
      this.#target - Number(this.#needsWitness) - replicas.length,
    );
    while (chosen.length < seats) {
      const compare = byPlace([...replicas, ...chosen]);
      const left = this.#ready.filter((member) => !chosen.includes(member));
      const best = preferring(preferring(left, isFit), ({ metered }) => !metered).reduce((a, b) =>
        compare(b, a) < 0 ? b : a,
      );
      chosen.push(best);
    }
    // With an even number of voters, promote a witness rather than wait for a replica that is not
    // ready.
    const mayWitness =
      replicas.length === this.#voters.length && (this.#needsWitness || wanted === 1);
    if (chosen.length < wanted && mayWitness && this.#readyWitness) chosen.push(this.#readyWitness);
    if (chosen.length < wanted || !this.#canCarry(chosen)) return undefined;
    return promote(chosen, `${this.#voters.length} vote and ${this.#target} should`);
  }

  /**
   * Promotes a fit learner in place of a witness, an unfit voter or a metered one, in a zone with
   * too few voters, or with better links than a voter; the next round demotes the surplus voter.
   */
  rebalance(): MembershipDecision | undefined {
    const replicas = this.#replicasOf(this.#voters);
    if (this.#voters.length !== this.#target || !replicas.every((one) => this.#isPresent(one)))
      return undefined;
    const fit = this.#ready.filter(isFit);
    const unmetered = fit.filter(({ metered }) => !metered);
    const successor = this.#surplusWitness() && (unmetered[0] ?? fit[0]);
    if (successor !== undefined && this.#canCarry([successor])) {
      return promote([successor], 'a replica can vote in place of a witness');
    }
    if (!this.#voters.every((one) => this.#isPresent(one))) return undefined;
    const crowding = zonesOf(replicas);
    const others = replicas.filter(({ node }) => node !== this.#self);
    const [fitter] = others.some((one) => this.#staysUnfit(one))
      ? unmetered.toSorted(byPlace(replicas))
      : [];
    if (fitter !== undefined && this.#canCarry([fitter])) {
      return promote([fitter], 'a voter stays unfit');
    }
    const most = Math.max(0, ...others.map(crowding));
    const [relief] = others.some(({ metered }) => metered) ? unmetered : [];
    if (relief !== undefined && this.#canCarry([relief])) {
      return promote([relief], 'a voter is on a metered link');
    }
    const better = unmetered.find((learner) => most - crowding(learner) >= 2);
    if (better !== undefined && this.#canCarry([better])) {
      return promote([better], `${most} of ${this.#voters.length} voters are in one zone`);
    }
    const nearer = unmetered.find((learner) => this.#hasBetterLinks(learner, replicas));
    if (nearer === undefined || !this.#canCarry([nearer])) return undefined;
    return promote([nearer], 'a voter is behind NAT or a relay');
  }

  /**
   * True if the voter that `demoteSurplus` would choose after the promotion of `learner` has worse
   * links. So each exchange lowers the cost of all links between voters, and exchanges come to an end.
   */
  #hasBetterLinks(learner: MemberView, replicas: readonly MemberView[]): boolean {
    if (learner.healthyMs < REPORTED_MS) return false;
    const all = [...replicas, learner].sort((a, b) => (a.node < b.node ? -1 : 1));
    const others = all.filter(({ node }) => node !== this.#self);
    const worst = others.sort(byPlace(all)).at(-1) ?? learner;
    return linkCost(worst, all) > linkCost(learner, all);
  }

  #witnessesOf(members: readonly MemberView[]): MemberView[] {
    return members.filter(({ node }) => isWitness(this.#confState, node));
  }

  #replicasOf(members: readonly MemberView[]): MemberView[] {
    return members.filter(({ node }) => !isWitness(this.#confState, node));
  }

  #surplusWitness(): MemberView | undefined {
    return this.#witnessesOf(this.#voters)[Number(this.#needsWitness)];
  }

  /** True if witnesses are no majority of the voters without `voter`. */
  #mayLeave(voter: MemberView): boolean {
    const rest = this.#confState.voters.filter((node) => node !== voter.node);
    return !areWitnessesMajority(this.#confState, rest);
  }

  #isGone({ node, silentMs }: MemberView): boolean {
    return node !== this.#self && silentMs >= this.#limits.voterGoneMs;
  }

  #staysUnfit({ unfitMs }: MemberView): boolean {
    return unfitMs !== undefined && unfitMs >= this.#limits.voterGoneMs;
  }

  #isPresent({ node, silentMs }: MemberView): boolean {
    return node === this.#self || silentMs < PRESENT_MS;
  }

  /** True if the voters without `voter` have a reachable majority. */
  #canSpare(voter: MemberView): boolean {
    if (!this.#mayLeave(voter)) return false;
    const rest = this.#voters.filter(({ node }) => node !== voter.node);
    const present = rest.filter((one) => this.#isPresent(one)).length;
    return rest.length > 0 && present >= majorityOf(rest.length);
  }

  /** True if the voters have a reachable majority, now and with `more`, which are present. */
  #canCarry(more: readonly MemberView[]): boolean {
    const present = this.#voters.filter((one) => this.#isPresent(one)).length;
    const count = this.#voters.length;
    return present >= majorityOf(count) && present + more.length >= majorityOf(count + more.length);
  }
}

/**
 * Counts the `members` that may vote. Metered members count only as far as they are needed to reach
 * `VOTERS_FOR_FAILOVER`.
 */
function eligibleOf(members: readonly MemberView[]): number {
  const unmetered = members.filter(({ metered }) => !metered).length;
  return Math.max(unmetered, Math.min(members.length, VOTERS_FOR_FAILOVER));
}

function isFit({ unfitMs }: MemberView): boolean {
  return unfitMs === undefined;
}

/** Returns the `members` that are `wanted`, or all of them if none is. */
function preferring(
  members: readonly MemberView[],
  wanted: (member: MemberView) => boolean,
): readonly MemberView[] {
  return members.some(wanted) ? members.filter(wanted) : members;
}

/** Orders members by how well they fit to `voters`, the best first: by zone, then by links. */
function byPlace(voters: readonly MemberView[]): (a: MemberView, b: MemberView) => number {
  const crowding = zonesOf(voters);
  return (a, b) => crowding(a) - crowding(b) || linkCost(a, voters) - linkCost(b, voters);
}

/** Counts the `voters` in a member's zone; those without a zone count alone. */
function zonesOf(voters: readonly MemberView[]): (member: MemberView) => number {
  const counts = new Map<string, number>();
  for (const { zone } of voters) {
    if (zone !== undefined) counts.set(zone, (counts.get(zone) ?? 0) + 1);
  }
  return ({ zone }) => (zone === undefined ? 0 : (counts.get(zone) ?? 0));
}

/** The view of a member without observations: neither healthy nor gone. */
function unobserved(node: NodeId): MemberView {
  return { node, zone: undefined, stale: false, healthyMs: 0, silentMs: PRESENT_MS };
}

function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1;
}

function remove({ node }: MemberView): MembershipDecision {
  return { why: 'the cluster does not know it', steps: [{ kind: 'remove', node }] };
}

function demote({ node }: MemberView, why: string): MembershipDecision {
  return { why, steps: [{ kind: 'add-learner', node }] };
}

function promote(members: readonly MemberView[], why: string): MembershipDecision {
  return { why, steps: members.map(({ node }) => ({ kind: 'add-voter', node })) };
}
