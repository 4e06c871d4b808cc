/** The partition of a NodeChaos: what this node cuts, and whether that has isolated it. */

import type { MeshLink } from '../../../../../agents/node/common/members.ts';
import type { HostPartition } from '../../../../faults/network/host-partition.ts';
import { savedCounters } from '../../../../faults/saved-counters.ts';
import type { Counters } from '../../kinds/injection.ts';
import type { InjectorContext } from '../injector.ts';

/**
 * The leader names the addresses that the other nodes advertise. A node behind NAT comes from its
 * router's, so the ports of the mesh and of WireGuard stay open only to the other targets.
 */
export function cutOf(context: InjectorContext): Pick<HostPartition, 'peers' | 'closed'> {
  const { members, nodeName, spec } = context;
  const isTarget = targetTest(context);
  const { nodes } = members.addresses();
  const links = members.links();
  const across = links.filter(({ node }) => !isTarget(node));
  const ofTargets = new Set([
    ...nodes.flatMap(({ name, addresses }) =>
      name !== nodeName && isTarget(name) ? addresses : [],
    ),
    ...addressesOf(links.filter(({ node }) => isTarget(node))),
  ]);
  // A router may have a target and another node behind it. Then isolation comes first.
  const except = [...ofTargets.difference(new Set(addressesOf(across)))];
  const dialled = addressesOf(across.filter(({ dialledBy }) => dialledBy === 'self'));
  return {
    peers: [...(spec.nodeOrder?.peers ?? []), ...dialled],
    closed: { ports: members.peerPorts, except },
  };
}

/** Dropped packets do not show that none pass, so it pings over every link of the mesh. */
export async function measurePartition(context: InjectorContext): Promise<Counters> {
  const { lease, members } = context;
  if (!savedCounters(lease)['packetsDropped']) return {};
  const answering = await members.answeringLinks();
  // An answer may have come after the end.
  if (lease.remainingMs() === 0) return {};
  const isTarget = targetTest(context);
  const reached = answering.filter(({ node }) => !isTarget(node));
  return {
    ...savedCounters(lease),
    nodesIsolated: Number(reached.length === 0),
    // A relay may be a target whose own partition begins a moment later.
    peersReached: reached.filter(({ isRelayed }) => !isRelayed).length,
  };
}

/** The order has the pod ranges of all nodes but the targets. A witness has no name here. */
function targetTest({ client, spec }: InjectorContext): (name: string | undefined) => boolean {
  const peers = new Set(spec.nodeOrder?.peers);
  return (name = '') => {
    const [range] = client.informer('Node').get({ name })?.spec?.podCIDRs ?? [];
    return range !== undefined && !peers.has(range);
  };
}

const addressesOf = (links: readonly MeshLink[]): string[] =>
  links.flatMap(({ address }) => address ?? []);
