/** The nodes whose endpoints this node's proxies use only as a last resort. */

import { isDeepStrictEqual } from 'node:util';
import { lacksPodNetwork } from '../../agents/common/host-state.ts';
import { addressesInPodNetwork, isUndialable } from '../../agents/common/undialable.ts';
import type { Client } from '../client/types.ts';
import type { ClusterAddresses } from '../contracts/cluster-addresses.ts';
import type { Clock } from '../lib/clock.ts';
import type { PeerId } from '../mesh/types.ts';
import type { Node } from '../resources/generated/kinds.ts';
import type { StoreReader } from '../store/types.ts';
import { memberOfPeer, readMembers } from './members.ts';
import { followReach, type PodRelays, placesOf, type ReachComponents } from './reach.ts';

export type OutOfReachComponents = {
  readonly client: Pick<Client, 'informer'>;
  readonly store: StoreReader;
  readonly mesh: ReachComponents['mesh'];
  readonly clock: Clock;
  /** Default: nodes are given by name only. */
  readonly clusterAddresses?: () => ClusterAddresses;
};

/**
 * Calls `changed` with the names and addresses of the nodes that the mesh has lost, and the names of
 * those to which no tunnel works, whenever they change. Returns the function that stops it.
 */
export function followOutOfReach(
  components: OutOfReachComponents,
  nodeName: string,
  changed: (places: ReadonlySet<string>) => void,
): () => void {
  const { client, store, clusterAddresses = () => ({ nodes: [], ranges: [] }) } = components;
  const nodes = client.informer('Node');
  let lost: readonly PeerId[] = [];
  let known: ReadonlySet<string> = new Set();
  const look = (): void => {
    const silent = placesOf(lost, readMembers(store), clusterAddresses());
    // The Service `kubernetes` lists a node behind NAT by its address in the pod network, so add
    // that address too.
    const behindNat = [...silent]
      .flatMap((name) => nodes.get({ name }) ?? [])
      .filter(isUndialable)
      .flatMap(addressesInPodNetwork);
    const places = new Set([...silent, ...behindNat, ...withoutTunnel(nodes.list(), nodeName)]);
    if (isDeepStrictEqual(places, known)) return;
    known = places;
    changed(places);
  };
  const unsubscribe = nodes.subscribe((event) => {
    const before = event.type === 'modified' && lacksPodNetwork(event.previous);
    if (lacksPodNetwork(event.object) !== before) look();
  });
  const podRelays = podRelaysOf(components, nodeName);
  const unfollow = followReach({ ...components, podRelays }, (peers) => {
    lost = peers;
    look();
  });
  return () => {
    unsubscribe();
    unfollow();
  };
}

/**
 * Pod traffic can take a relay only if one of the two nodes cannot be dialled. Between two nodes
 * that can be dialled, including through 1:1 NAT, pods have only the direct tunnel.
 */
function podRelaysOf({ client, store }: OutOfReachComponents, self: string): PodRelays {
  const nodes = client.informer('Node');
  const isHidden = (name: string | undefined): boolean => {
    const node = name === undefined ? undefined : nodes.get({ name });
    return node !== undefined && isUndialable(node);
  };
  return {
    includes: (peer) => isHidden(self) || isHidden(memberOfPeer(store, peer)?.node),
    follow: (listener) =>
      nodes.subscribe((event) => {
        const before = event.type === 'modified' && isUndialable(event.previous);
        if (isUndialable(event.object) !== before) listener();
      }),
  };
}

/**
 * Returns the names of the other nodes that lack their pod network. If `self` lacks its own,
 * returns all other nodes.
 */
function withoutTunnel(nodes: readonly Node[], self: string): string[] {
  const isCutOff = nodes.some((node) => node.metadata.name === self && lacksPodNetwork(node));
  return nodes
    .filter((node) => node.metadata.name !== self && (isCutOff || lacksPodNetwork(node)))
    .map(({ metadata }) => metadata.name);
}
