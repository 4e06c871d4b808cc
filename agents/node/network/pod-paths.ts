/** Describes the path of pod traffic to each other node. Pure. */

import type { PodPath } from '../../../src/contracts/pod-paths.ts';
import { ofFamily } from '../../../src/lib/ip.ts';
import type { NetworkView } from './encryption.ts';
import { type NetworkPlan, remoteNodes, underlayOf, VXLAN_DEVICE } from './plan.ts';

/** The paths of the plan `plaintext`, except where `overWireguard` has one. */
export function describePaths(
  { self, nodes, undialable }: NetworkView,
  plaintext: NetworkPlan,
  overWireguard: readonly PodPath[],
): PodPath[] {
  const tunnels = new Map(overWireguard.map((path) => [path.node, path]));
  const routes = new Map(plaintext.routes.map((route) => [route.dst, route]));
  const family = underlayOf(self);
  return remoteNodes(self, nodes).map(({ name: node, addresses, podCidrs: [cidr = ''] }) => {
    const [tunnel, route] = [tunnels.get(node), routes.get(cidr)];
    if (tunnel) return tunnel;
    const hidden = [self.name, node].find((name) => undialable.has(name));
    if (hidden !== undefined) {
      const reason = `${hidden} cannot be dialled, and no WireGuard keys were exchanged; see the events of both Nodes`;
      return { node, transport: 'none', reason };
    }
    const isRouted = route?.dev !== VXLAN_DEVICE;
    const endpoint = isRouted ? route?.gateway : ofFamily(addresses, family);
    if (endpoint) return { node, transport: isRouted ? 'routed' : 'vxlan', endpoint };
    return { node, transport: 'none', reason: `${node} has no ${family} address` };
  });
}
