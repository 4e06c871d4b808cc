/**
 * Plans the routes to other nodes' pods, like flannel's vxlan backend: each remote podCIDR is
 * routed over one VXLAN device to an on-link gateway whose MAC address is derived from the node's
 * first podCIDR. Only each node's addresses and podCIDRs are needed. Pure.
 */

import { createHash } from 'node:crypto';
import {
  canonicalIp,
  cidrAddress,
  cidrContains,
  familyOf,
  formatIp,
  formatRange,
  hostCidr,
  type IpFamily,
  ofFamily,
  parseIp,
  parseRange,
} from '../../../src/lib/ip.ts';
import type { Node } from '../../../src/resources/generated/kinds.ts';
import { addressesOfNode } from '../../common/node-addresses.ts';

export type PodNetworkMode = 'vxlan' | 'auto';

export type NodeNetwork = {
  readonly name: string;
  /** The node's own addresses. Tunnels start at the first. */
  readonly addresses: readonly string[];
  /** Its pods' subnets, primary family first: `10.244.3.0/24`. */
  readonly podCidrs: readonly string[];
};

export type VxlanPlan = {
  /** The source address of the tunnel. */
  readonly local: string;
  readonly mac: string;
  readonly mtu: number;
  /** With prefix length. */
  readonly addresses: readonly string[];
  /** FDB and neighbour entries. */
  readonly peers: readonly {
    readonly mac: string;
    readonly address: string;
    readonly gateways: readonly string[];
  }[];
};

/** Without `dev` the kernel picks the link of the gateway. */
export type RoutePlan = {
  readonly dst: string;
  readonly gateway?: string;
  readonly dev?: string;
  readonly type?: 'unreachable';
  /** The source of the host's own packets. Default: the kernel's choice. */
  readonly prefsrc?: string;
  /** Default: that of the device. */
  readonly mtu?: number;
  /** Default: the kernel's. */
  readonly metric?: number;
};

export type NetworkPlan = { readonly vxlan?: VxlanPlan; readonly routes: readonly RoutePlan[] };

export type PlanOptions = {
  readonly mode: PodNetworkMode;
  /** The subnets of the node's interfaces. */
  readonly linkCidrs: readonly string[];
  readonly uplinkMtu: number;
  /** The source address of the tunnel. Default: the node's first address. */
  readonly local?: string | undefined;
};

export const VXLAN_DEVICE = 'skein.vxlan';
/** IPv6 is off on a link with a smaller MTU, and hosts ignore a smaller path MTU (RFC 8200). */
export const IPV6_MTU_MIN = 1280;
/** Outer IP and UDP headers, the VXLAN header and the inner Ethernet header. */
const VXLAN_OVERHEAD_BYTES = { IPv4: 50, IPv6: 70 } as const;

/**
 * A Node's addresses, and its podCIDRs of `families`, in canonical form. Invalid values are left
 * out: they end up in commands, and a Node may hold any text.
 */
export function nodeNetwork(node: Node, families: readonly IpFamily[]): NodeNetwork {
  const addresses = addressesOfNode(node)
    .filter((address) => parseIp(address) !== undefined)
    .map(canonicalIp);
  const { podCIDR = '', podCIDRs = [] } = node.spec ?? {};
  const valid = [podCIDR, ...podCIDRs].flatMap((cidr) => parseRange(cidr) ?? []).map(formatRange);
  const podCidrs = families.flatMap((family) => ofFamily(valid, family) ?? []);
  return { name: node.metadata.name, addresses, podCidrs };
}

/**
 * The nodes that `self` needs routes to: all whose podCIDRs differ from its own. A node whose
 * podCIDR contains an address of `self` is left out, since its route would replace the route to the
 * local network.
 */
export function remoteNodes(self: NodeNetwork, all: readonly NodeNetwork[]): NodeNetwork[] {
  const holdsSelf = (cidr: string) => self.addresses.some((own) => cidrContains(cidr, own));
  return all
    .filter(({ name, podCidrs }) => name !== self.name && podCidrs.length > 0)
    .filter(({ podCidrs }) => !podCidrs.some((cidr) => self.podCidrs.includes(cidr)))
    .filter(({ podCidrs }) => !podCidrs.some(holdsSelf))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** The family of the packets that carry the tunnels of a node. */
export const underlayOf = ({ addresses: [first = ''] }: NodeNetwork): IpFamily => familyOf(first);

/** The addresses of a node's tunnel devices: the first of each podCIDR, which no pod gets. */
export const tunnelAddresses = ({ podCidrs }: NodeNetwork): readonly string[] =>
  podCidrs.map((cidr) => hostCidr(cidrAddress(cidr)));

/** The largest packet that fits through VXLAN. */
export const vxlanMtu = (self: NodeNetwork, uplinkMtu: number): number =>
  uplinkMtu - VXLAN_OVERHEAD_BYTES[underlayOf(self)];

/**
 * The plan for node `self`. In mode `auto`, nodes within `linkCidrs` are reached without the
 * tunnel. The default mode `vxlan` always tunnels, which works on networks that drop unknown
 * sources (most clouds). A node without an address of the tunnel's family gets no tunnel.
 */
export function planNetwork(
  self: NodeNetwork,
  all: readonly NodeNetwork[],
  { mode, linkCidrs, uplinkMtu, local = self.addresses[0] ?? '' }: PlanOptions,
): NetworkPlan {
  const routes: RoutePlan[] = [];
  const peers = remoteNodes(self, all).flatMap((node) => {
    const mac = macOf(node);
    const address = ofFamily(node.addresses, underlayOf(self));
    const gateways: string[] = [];
    for (const dst of node.podCidrs) {
      const direct = mode === 'auto' ? ofFamily(node.addresses, familyOf(dst)) : undefined;
      if (direct !== undefined && linkCidrs.some((cidr) => cidrContains(cidr, direct))) {
        routes.push({ dst, gateway: direct });
      } else if (address !== undefined) {
        const gateway = familyOf(dst) === 'IPv4' ? cidrAddress(dst) : linkLocalOf(mac);
        gateways.push(gateway);
        routes.push({ dst, gateway, dev: VXLAN_DEVICE });
      }
    }
    return address !== undefined && gateways.length > 0 ? [{ mac, address, gateways }] : [];
  });
  const mtu = vxlanMtu(self, uplinkMtu);
  return {
    vxlan: { local, mac: macOf(self), mtu, addresses: tunnelAddresses(self), peers },
    routes,
  };
}

/** A locally administered MAC address. It stays when the node gains a second podCIDR. */
function macOf({ podCidrs: [cidr = ''] }: NodeNetwork): string {
  const bytes =
    familyOf(cidr) === 'IPv4'
      ? [0x0a, 0x58, ...cidrAddress(cidr).split('.').map(Number)]
      : [0x0e, ...createHash('sha256').update(cidr).digest().subarray(0, 5)];
  return bytes.map((byte) => byte.toString(16).padStart(2, '0')).join(':');
}

/**
 * A link-local IPv6 address made from a MAC address, for use as a gateway. The gateway only serves
 * to name a neighbour entry, and a link-local one needs no route of its own.
 */
function linkLocalOf(mac: string): string {
  return formatIp('IPv6', (0xfe80n << 112n) | BigInt(`0x${mac.replaceAll(':', '')}`));
}
