/** The laws of README.md. Each function returns the one that is broken. */

import type { Hold } from '../../../src/extension/disruption/holds.ts';

/** From its order, or the failure, until the node is back. */
export type Outage = {
  readonly node: string;
  /** Undefined for a failure. */
  readonly holder: string | undefined;
  readonly stops: Hold['stops'];
  /** Only an experiment has it. */
  readonly mayCostQuorum?: boolean;
  /** In seconds of the run. */
  readonly from: number;
  until: number;
};

export type Copy = { readonly node: string; staleSince: number | undefined; upFor: number };

export type Truth = {
  readonly second: number;
  readonly voters: readonly string[];
  readonly outages: readonly Outage[];
  readonly volumes: readonly (readonly Copy[])[];
};

/** What is younger may have happened after a controller looked. */
const NOTICED_SECONDS = 3;

export function brokenByHolders({ outages, voters, volumes }: Truth): string | undefined {
  const ordered = outages.filter(({ holder }) => holder);
  const twice = ordered.find((a) =>
    ordered.some((b) => a.node === b.node && a.holder !== b.holder),
  );
  if (twice) return `one holder: ${twice.node}`;
  const each = [...Map.groupBy(ordered, ({ holder }) => holder).values()];
  const isShared = (costs: (some: readonly Outage[]) => boolean) =>
    costs(ordered) && !each.some(costs);
  const experiments = ordered.filter(({ mayCostQuorum }) => mayCostQuorum !== undefined);
  const hasConsent =
    experiments.some((one) => one.mayCostQuorum && one.stops.includes('vote')) &&
    costsQuorum(experiments, voters);
  if (!hasConsent && isShared((some) => costsQuorum(some, voters))) return 'quorum';
  const isLost = (copies: readonly Copy[]) =>
    isShared((some) => copies.every(({ node }) => stops(some, node, 'copies')));
  return volumes.some(isLost) ? 'last copy' : undefined;
}

/** `order` is not yet among the outages. */
export function brokenByOrder(
  order: Outage,
  { second, outages, voters, volumes }: Truth,
): string | undefined {
  const isNoticed = (since = second) => second - since >= NOTICED_SECONDS;
  const known = outages.filter(({ holder, from }) => holder || isNoticed(from));
  const isLastVote = !costsQuorum(known, voters) && costsQuorum([...known, order], voters);
  if (isLastVote && voters.length >= 3 && !order.mayCostQuorum) return 'care: quorum';
  const hasLastCopy = (copies: readonly Copy[]) =>
    copies.some(({ node }) => node === order.node) &&
    copies.some(({ staleSince }) => isNoticed(staleSince));
  return order.holder === 'reboot' && volumes.some(hasLastCopy) ? 'care: last copy' : undefined;
}

export function brokenByLease(holds: readonly Hold[], { outages }: Truth): string | undefined {
  const loose = outages.find(
    ({ holder, node }) => holder && !holds.some((hold) => hold.node === node),
  );
  return loose && `held: ${loose.node}`;
}

export const stops = (outages: readonly Outage[], node: string, what: Hold['stops'][number]) =>
  outages.some((one) => one.node === node && one.stops.includes(what));

export const costsQuorum = (outages: readonly Outage[], voters: readonly string[]): boolean =>
  voters.filter((node) => !stops(outages, node, 'vote')).length * 2 <= voters.length;
