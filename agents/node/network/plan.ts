/**
 * Plans the routes to other nodes' pods, like flannel's vxlan backend: each remote podCIDR is
 * routed over one VXLAN device to an on-link gateway whose MAC address is derived from the CIDR.
 * Only each node's address and podCIDR are needed. Pure.
 */

import { cidrAddress, containsIpv4 } from '../../../src/lib/ip.ts';

export type PodNetworkMode = 'vxlan' | 'auto';

export type NodeNetwork = {
  readonly name: string;
  /** The node's own address. */
  readonly address: string;
  /** Its pods' subnet: `10.244.3.0/24`. */
  readonly podCidr: string;
};

export type LinkPlan = {
  /** The VXLAN device's address: the subnet's own, /32. */
  readonly address: string;
  readonly mac: string;
};

/** One remote node. */
export type RemotePlan = {
  readonly podCidr: string;
  readonly nodeAddress: string;
  /** Through the tunnel, or directly on a shared link. */
  readonly via: 'vxlan' | 'direct';
  readonly gateway: string;
  readonly mac: string;
};

export type NetworkPlan = { readonly link: LinkPlan; readonly remotes: readonly RemotePlan[] };

/** A locally administered MAC address derived from an IPv4 address. */
export function macOf(address: string): string {
  const bytes = address.split('.').map((byte) => Number(byte).toString(16).padStart(2, '0'));
  return `0a:58:${bytes.join(':')}`;
}

/**
 * The plan for node `self`. In mode `auto`, nodes within `linkCidrs` (the subnets of its
 * interfaces) are reached without the tunnel. The default mode `vxlan` always tunnels, which works
 * on networks that drop unknown sources (most clouds).
 */
export function planNetwork(
  self: NodeNetwork,
  others: readonly NodeNetwork[],
  options: { readonly mode: PodNetworkMode; readonly linkCidrs: readonly string[] },
): NetworkPlan {
  const own = cidrAddress(self.podCidr);
  const remotes = others
    .filter((node) => node.name !== self.name && node.podCidr !== self.podCidr)
    .map((node): RemotePlan => {
      const shared = options.linkCidrs.some((cidr) => containsIpv4(cidr, node.address));
      const direct = options.mode === 'auto' && shared;
      const gateway = cidrAddress(node.podCidr);
      return {
        podCidr: node.podCidr,
        nodeAddress: node.address,
        via: direct ? 'direct' : 'vxlan',
        gateway: direct ? node.address : gateway,
        mac: macOf(gateway),
      };
    })
    .sort((a, b) => (a.podCidr < b.podCidr ? -1 : 1));
  return { link: { address: own, mac: macOf(own) }, remotes };
}
