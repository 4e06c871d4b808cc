/** The partition of a NodeChaos: what this node cuts, and whether that has isolated it. */

import type { MeshLink } from '../../../../extension/host.ts';
import type { HostPartition } from '../../faults/network/host-partition.ts';
import { savedCounters } from '../../faults/saved-counters.ts';
import type { Counters } from '../../kinds/injection.ts';
import type { InjectorContext } from '../injector.ts';

/**
 * Returns the addresses and ports that this node blocks. The leader lists the addresses that the
 * other nodes advertise, but packets from a node behind NAT arrive from its router's address. So
 * the ports of the mesh and of WireGuard are also closed, to everyone except the other targets.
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
  // A target and a non-target may share a router's address. Isolation matters more than reaching
  // the other target, so such an address gets no exception.
  const except = [...ofTargets.difference(new Set(addressesOf(across)))];
  const dialled = addressesOf(across.filter(({ dialledBy }) => dialledBy === 'self'));
  return {
    peers: [...(spec.nodeOrder?.peers ?? []), ...dialled],
    closed: { ports: members.peerPorts, except },
  };
}

/**
 * Dropped packets do not prove that no packet gets through. So this also pings over every link of
 * the mesh, and counts the non-targets that still answer.
 */
export async function measurePartition(context: InjectorContext): Promise<Counters> {
  const { lease, members } = context;
  if (!savedCounters(lease)['packetsDropped']) return {};
  const answering = await members.answeringLinks();
  // If the fault has ended meanwhile, an answer may have come after its end and proves nothing.
  if (lease.remainingMs() === 0) return {};
  const isTarget = targetTest(context);
  const reached = answering.filter(({ node }) => !isTarget(node));
  return {
    ...savedCounters(lease),
    nodesIsolated: Number(reached.length === 0),
    // Relayed links do not count: the relay may be a target whose own partition begins a moment
    // later.
    peersReached: reached.filter(({ isRelayed }) => !isRelayed).length,
  };
}

/**
 * Returns a test for whether a node is a target. `nodeOrder.peers` has the pod ranges of all nodes
 * except the targets. A link to a witness has no node name, so it counts as a non-target.
 */
function targetTest({ client, spec }: InjectorContext): (name: string | undefined) => boolean {
  const peers = new Set(spec.nodeOrder?.peers);
  return (name = '') => {
    const [range] = client.informer('Node').get({ name })?.spec?.podCIDRs ?? [];
    return range !== undefined && !peers.has(range);
  };
}

const addressesOf = (links: readonly MeshLink[]): string[] =>
  links.flatMap(({ address }) => address ?? []);
