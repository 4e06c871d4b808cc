/** Chooses the node that relays between two others, and routes their packets to it. Pure. */

import { familyOf, formatIp, parseRange } from '../../../../../src/lib/ip.ts';
import { anyOf, type Fragment } from '../../../common/nftables/table.ts';
import type { NodeNetwork, RoutePlan } from '../../plan.ts';
import type { Peer } from '../decide.ts';
import type { Choice } from './candidates.ts';

/** One end of a pair. */
export type End = Pick<Peer, 'name' | 'isUndialable'> & {
  /** The relays that this end has published in its key record. */
  readonly relays: readonly string[] | undefined;
};

const RELAYS_MAX = 3;

/**
 * Where a node sends and receives relayed WireGuard packets: the last address of its first podCIDR,
 * which no pod gets.
 */
export function transitAddress({ podCidrs: [cidr = ''] }: Pick<NodeNetwork, 'podCidrs'>): string {
  const range = parseRange(cidr);
  return range ? formatIp(range.family, range.first + range.size - 1n) : '';
}

/** The nodes that can relay, in the same order on every node: replicas first, then by name. */
export function rankRelays(others: readonly Peer[]): readonly Peer[] {
  return others
    .filter(({ isUndialable }) => !isUndialable)
    .sort((a, b) => Number(a.isWorker) - Number(b.isWorker) || (a.name < b.name ? -1 : 1));
}

/**
 * Chooses the relays for this node's record: the best-ranked ones that it reaches directly. A
 * published relay stays until it is lost, and all stay while the node is cut off, so that neither a
 * restart nor a partition changes the record.
 */
export function decideRelays(
  ranked: readonly Peer[],
  published: readonly string[],
  choiceOf: (relay: Peer) => Choice | undefined,
): readonly string[] {
  const isReached = (relay: Peer): boolean => {
    const choice = choiceOf(relay);
    return choice !== undefined && choice.kind !== 'relayed' && choice.state !== 'lost';
  };
  const reached = ranked.filter(isReached);
  const isStarting = !reached.some((relay) => choiceOf(relay)?.isSettled);
  const stays = (relay: Peer): boolean =>
    published.includes(relay.name) &&
    (reached.length === 0 || (isStarting && choiceOf(relay) === undefined));
  const listed = ranked.filter((relay) => reached.includes(relay) || stays(relay));
  return listed.slice(0, RELAYS_MAX).map(({ name }) => name);
}

/**
 * Chooses the relay of a pair. Both ends have to choose the same one, since each accepts the
 * other's packets from that node only. If they reach no relay in common, the best-ranked one is
 * chosen: its process may merely be down.
 *
 * There is no relay if one end is itself a relay of the other. That end has to forward transit
 * packets to the other directly, and cannot also route them through a third node.
 */
export function relayBetween(ranked: readonly Peer[], ends: readonly End[]): Peer | undefined {
  if (ends.some(({ relays }) => ends.some(({ name }) => relays?.includes(name)))) return undefined;
  const third = ranked.filter(({ name }) => ends.every((end) => end.name !== name));
  const reaches = ({ isUndialable, relays }: End, name: string) =>
    !isUndialable || relays?.includes(name);
  return third.find(({ name }) => ends.every((end) => reaches(end, name))) ?? third[0];
}

/**
 * The route to a peer's transit address, which copies the route to the relay's pods. Undefined if
 * there is no such route.
 */
export function transitRoute(
  { from, to }: { readonly from: string; readonly to: string },
  relay: Peer | undefined,
  routes: ReadonlyMap<string, RoutePlan>,
): RoutePlan | undefined {
  const cidr = relay?.podCidrs.find((one) => familyOf(one) === familyOf(to));
  const route = cidr === undefined ? undefined : routes.get(cidr);
  return route && { ...route, dst: to, prefsrc: from };
}

/**
 * Drops the host's own datagrams to these transit addresses, which have no relay. A device that
 * still has one of them as an endpoint would send its packets into that same tunnel, in a loop.
 * ICMP passes, because a relay whose link has a smaller MTU has to tell the sender.
 */
export function loopRules(addresses: readonly string[]): Fragment {
  const rules = Object.entries({ ip: 'IPv4', ip6: 'IPv6' }).flatMap(([header, family]) => {
    const some = addresses.filter((address) => familyOf(address) === family);
    return some.length === 0 ? [] : `${header} daddr ${anyOf(some)} meta l4proto udp drop`;
  });
  const chain = { name: 'no-loops', hook: 'type filter hook output priority filter', rules };
  return { sets: [], elements: [], chains: [chain] };
}
