/** Decides whether a holder may take nodes down now. Pure. */

import { type Hold, type Holder, isSameHolder } from './holds.ts';
import type { Voters } from './observe-voters.ts';

export type Claim = Pick<Hold, 'holder' | 'stops' | 'isIrrevocable'> & {
  readonly nodes: readonly string[];
  /**
   * How cautious the claim is.
   *
   * `routine` waits until no other disruption is under way, all voters are up, and the volumes on
   * its nodes have two copies in sync.
   *
   * `repair` waits for reboots and upgrades of nodes that are up, and also whenever waiting would
   * save the quorum.
   *
   * `experiment` never breaks the quorum.
   *
   * `reckless` may break the quorum, but not together with an upgrade or a reboot that is under
   * way.
   */
  readonly care: 'routine' | 'repair' | 'experiment' | 'reckless';
};

/**
 * A replicated volume. `copies` are the nodes with a copy, and `inSync` the nodes whose copy is in
 * sync and usable.
 */
export type Volume = {
  readonly name: string;
  readonly copies: readonly string[];
  readonly inSync: readonly string[];
};

export type Situation = {
  readonly voters: Voters;
  /** The nodes that are not Ready, and the voters that are down. */
  readonly down: ReadonlySet<string>;
  readonly holds: readonly Hold[];
  readonly volumes: readonly Volume[];
  /** The name of an Upgrade that is changing nodes, even while it is between two nodes. */
  readonly rollOut?: string | undefined;
};

export type Refusal = {
  readonly reason: 'NodeBusy' | 'VoterDown' | 'MembershipChanging' | 'Quorum' | 'LastCopy';
  /** A clause for use in a sentence. For `Quorum` it completes "the nodes would leave ...". */
  readonly message: string;
  /** The node to wait for, and its holder. */
  readonly node?: string | undefined;
  readonly holder?: Holder | undefined;
};

const DOINGS = { Upgrade: 'changed', RebootPolicy: 'rebooted', NodeChaos: 'hit' } as const;

/**
 * Returns why the claim is refused, or undefined if it is granted. Holds that the same holder
 * already has on the claimed nodes are ignored, so those nodes are decided again.
 */
export function decideClaim(claim: Claim, situation: Situation): Refusal | undefined {
  const nodes = new Set(claim.nodes);
  const holds = situation.holds.filter(
    ({ node, holder }) => !(nodes.has(node) && isSameHolder(holder, claim.holder)),
  );
  const rest = { ...situation, holds };
  return (
    whyBusy(claim, rest) ??
    (claim.care === 'routine' ? whyNotWhole(claim, rest) : undefined) ??
    (claim.stops.includes('vote') ? whyQuorumLost(claim, rest) : undefined) ??
    (claim.stops.includes('copies') ? whyLastCopyLost(claim, rest) : undefined)
  );
}

/** How many more voters may fail besides `nodes` and those that are down or held; negative without a quorum. */
export function spareVotes(
  { voters, holds }: Pick<Situation, 'voters' | 'holds'>,
  nodes: readonly string[] = [],
): number {
  const lost = [...voters.down, ...stopping(holds, 'vote').map(({ node }) => node), ...nodes];
  return Math.min(...voters.groups.map((group) => countLeft(group, lost) - majorityOf(group)));
}

function whyBusy({ nodes, care }: Claim, { holds, down }: Situation): Refusal | undefined {
  const claimed = new Set(nodes);
  const hold = holds.find(({ node, holder, isOver }) => {
    // A repair does not wait for a hold on a node that is down. The version that the repair
    // replaces may be the reason why that node does not return.
    if (isOver || (care === 'repair' && down.has(node))) return false;
    // This includes the holds of NodeChaos faults that stop neither a vote nor copies: `drain`
    // takes away room for pods, and `clock-shift` can make a maintenance window appear to be open.
    if (claimed.has(node) || care === 'routine') return true;
    return care === 'repair' && holder.kind !== 'NodeChaos';
  });
  return hold && { reason: 'NodeBusy', message: describe(hold), ...blame(hold) };
}

function whyNotWhole(
  { nodes, stops }: Claim,
  { voters, volumes, down }: Situation,
): Refusal | undefined {
  const [node] = voters.down;
  if (node !== undefined) {
    return {
      reason: 'VoterDown',
      message: `${node}, which counts for the quorum, is down or lags`,
      node,
    };
  }
  if (voters.groups.length > 1)
    return { reason: 'MembershipChanging', message: 'the voters are changing' };
  const frail = volumes.find(
    ({ copies, inSync }) =>
      copies.some((one) => nodes.includes(one)) &&
      inSync.filter((one) => !down.has(one)).length < 2,
  );
  if (frail === undefined || !stops.includes('copies')) return undefined;
  return {
    reason: 'LastCopy',
    message: `the copies of the replicated volume ${frail.name} are not in sync`,
  };
}

function whyQuorumLost(
  { holder, nodes, care }: Claim,
  { voters, holds }: Situation,
): Refusal | undefined {
  for (const group of voters.groups) {
    const held = stopping(holds, 'vote').filter(({ node }) => group.includes(node));
    const failed = voters.down.filter(
      (node) => group.includes(node) && !held.some((one) => one.node === node),
    );
    const absent = [...failed, ...held.map(({ node }) => node)].filter(
      (node) => !nodes.includes(node),
    );
    const left = countLeft(group, [...absent, ...nodes]);
    if (left >= majorityOf(group) || countLeft(group, nodes) === group.length) continue;
    // No other voter is down or held, so waiting would not save the quorum. That is the case in a
    // cluster with one or two voters.
    if (absent.length === 0 && care !== 'experiment') continue;
    const [own, others] = split(held, (one) =>
      care === 'reckless'
        ? one.isOver || one.holder.kind === 'NodeChaos'
        : isSameHolder(one.holder, holder),
    );
    if (care === 'reckless' && countLeft(group, [...failed, ...own, ...nodes]) < majorityOf(group))
      continue;
    const causes = [...failed.map((node) => `${node} is down`), ...held.map(describe)];
    const besides = causes.length > 0 ? ` (${causes.join(', ')})` : '';
    const message = `${left} of ${group.length} voters${besides}, and the quorum needs ${majorityOf(group)}`;
    return { reason: 'Quorum', message, ...(others[0] ? blame(others[0]) : { node: absent[0] }) };
  }
  return undefined;
}

/**
 * Refuses a claim that, together with another holder's hold, would leave a volume without a copy in
 * sync. A single holder may take all copies on purpose. The other hold counts even if its copy is
 * out of date, because that hold may be the cause.
 */
function whyLastCopyLost(
  { holder, nodes }: Claim,
  { volumes, holds, down }: Situation,
): Refusal | undefined {
  const [own, others] = split(stopping(holds, 'copies'), (one) => isSameHolder(one.holder, holder));
  const heldBy = new Map(others.map((hold) => [hold.node, hold]));
  const taken = new Set([...own, ...nodes]);
  for (const { name, copies, inSync } of heldBy.size > 0 ? volumes : []) {
    const other = copies.map((node) => heldBy.get(node)).find((hold) => hold);
    const isSpared = inSync.some(
      (node) => !taken.has(node) && !heldBy.has(node) && !down.has(node),
    );
    if (other === undefined || isSpared || !copies.some((node) => nodes.includes(node))) continue;
    const message = `the replicated volume ${name} would have no copy in sync, since ${describe(other)}`;
    return { reason: 'LastCopy', message, ...blame(other) };
  }
  return undefined;
}

/**
 * Splits `holds` into the nodes of the holds for which `isOwn` is true, and the remaining holds.
 */
function split(holds: readonly Hold[], isOwn: (hold: Hold) => boolean): [string[], Hold[]] {
  const { own = [], others = [] } = Object.groupBy(holds, (one) => (isOwn(one) ? 'own' : 'others'));
  return [own.map(({ node }) => node), others];
}

const stopping = (holds: readonly Hold[], what: Hold['stops'][number]): Hold[] =>
  holds.filter(({ stops }) => stops.includes(what));

const countLeft = (group: readonly string[], lost: readonly string[]): number =>
  group.filter((node) => !lost.includes(node)).length;

const majorityOf = (group: readonly string[]): number => Math.floor(group.length / 2) + 1;

const blame = ({ node, holder }: Hold) => ({ node, holder });

const describe = ({ node, holder: { kind, name } }: Hold): string =>
  `${node} is ${DOINGS[kind]} by ${kind} ${name}`;
