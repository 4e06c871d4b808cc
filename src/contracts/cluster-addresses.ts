/**
 * Addresses and ports reserved for the cluster itself: the nodes' listeners, and the ranges of pods
 * and Services. No Service, hostPort or load balancer may use them; for example, a hostPort on a
 * node's mesh port would cut that node off. Pure. The API validates with these functions, and the
 * nodes' nftables rules skip stored objects that violate them.
 */

import { isIP } from 'node:net';
import {
  cidrContains,
  cidrsOverlap,
  formatRange,
  hostCidr,
  type IpRange,
  parseIp,
  parseRange,
  unmappedIp,
} from '../lib/ip.ts';

export type OwnPort = {
  readonly protocol: 'TCP' | 'UDP';
  readonly port: number;
  /** What listens on the port, for messages: `the mesh between nodes`. */
  readonly use: string;
  /** The flag that changes the port, if there is one: `--mesh-port`. */
  readonly flag?: string;
};

/** The ports on which one node listens, and the addresses at which others reach it. */
export type NodeAddresses = {
  readonly name: string;
  /** Of either family, in canonical form. */
  readonly addresses: readonly string[];
  readonly ports: readonly OwnPort[];
  /** True for an untrusted worker, which may name any address as its own. Default false. */
  readonly isUntrusted?: boolean;
};

/** Both ends are included. */
export type PortRange = { readonly first: number; readonly last: number };

export type ClusterAddresses = {
  readonly nodes: readonly NodeAddresses[];
  /** Ranges that the cluster allocates, each with its use: `10.244.0.0/16`, `pods`. */
  readonly ranges: readonly { readonly cidr: string; readonly of: string }[];
  /**
   * The site's own networks and machines that lie within `ranges`, as far as this node knows.
   * Default none.
   */
  readonly site?: readonly string[];
  /** The range of `--service-node-port-range`, if a node has set one. */
  readonly nodePorts?: PortRange;
  /** Ports at which nodes listen once a feature is used, if `nodePorts` is set. Default none. */
  readonly featurePorts?: readonly PortRange[];
};

/** A port as in an object's spec; protocol TCP by default. */
type PortOf = { readonly protocol?: string | undefined; readonly port: number };

/**
 * The packet mark of the probes of `skein why`. The sending node does not translate the address of
 * a marked probe, and NetworkPolicies treat the probe as traffic of that node's ingress proxy. The
 * value shares no bit with the marks that are matched as bit masks.
 */
export const PROBE_MARK = 0x53;

/** Ranges with a special meaning: loopback, link-local, multicast and the like. */
const SPECIAL: readonly (readonly [cidr: string, what: string])[] = [
  ['0.0.0.0/8', 'is unspecified'],
  ['127.0.0.0/8', 'is a loopback address: every machine has it for itself'],
  ['169.254.0.0/16', 'is a link-local address'],
  ['224.0.0.0/4', 'is a multicast address'],
  ['255.255.255.255/32', 'is the broadcast address'],
  ['::/128', 'is unspecified'],
  ['::1/128', 'is a loopback address: every machine has it for itself'],
  ['fe80::/10', 'is a link-local address'],
  ['ff00::/8', 'is a multicast address'],
];

/**
 * The prefix length of the block around a known machine in which other machines on its link
 * probably have their addresses.
 */
const NEIGHBOURHOOD_BITS = { IPv4: 24, IPv6: 120 } as const;

/**
 * Caches the results of `siteWithin` by range, because every allocation calls it, and computing it
 * reads all nodes.
 */
const knownWithin = new WeakMap<ClusterAddresses, Map<string, readonly string[]>>();

/** The site's networks and the nodes' addresses that overlap `range`, as CIDR blocks. */
export function siteWithin(cluster: ClusterAddresses, range: string): readonly string[] {
  const byRange = knownWithin.get(cluster) ?? new Map<string, readonly string[]>();
  const known = byRange.get(range);
  if (known !== undefined) return known;
  const { nodes, site = [] } = cluster;
  const all = [...site, ...nodes.flatMap(({ addresses }) => addresses.map(hostCidr))];
  const within = [...new Set(all)].filter((cidr) => cidrsOverlap(cidr, range));
  knownWithin.set(cluster, byRange.set(range, within));
  return within;
}

/**
 * Returns the parts of `range` that are allocated last, since machines of the site have or may have
 * these addresses. If a site network covers the whole range, only the blocks around known machines
 * are avoided.
 */
export function blocksToAvoid(cluster: ClusterAddresses, range: string): IpRange[] {
  const bits = parseRange(range)?.bits ?? 0;
  const blocks = siteWithin(cluster, range).flatMap((cidr) => parseRange(cidr) ?? []);
  const surroundings = blocks.flatMap((block) => {
    const around = formatRange({ ...block, bits: NEIGHBOURHOOD_BITS[block.family] });
    return block.size === 1n ? (parseRange(around) ?? []) : [];
  });
  return [...blocks, ...surroundings].filter((block) => block.bits > bits);
}

/** The ranges of cluster IPs: those of `--service-cidr`, then those of further ServiceCIDRs. */
export function serviceRangesOf({ ranges }: ClusterAddresses): string[] {
  return ranges.flatMap(({ cidr, of }) => (of === 'Services' ? cidr : []));
}

/**
 * Returns a description of what `range` overlaps, if that keeps it from supplying cluster IPs.
 * Undefined if it overlaps nothing.
 */
export function rivalOfServiceRange(cluster: ClusterAddresses, range: string): string | undefined {
  const other = cluster.ranges.find(
    ({ cidr, of }) => of !== 'Services' && cidrsOverlap(cidr, range),
  );
  if (other !== undefined) return `the range of the cluster's ${other.of} (${other.cidr})`;
  const special = SPECIAL.find(([cidr]) => cidrsOverlap(cidr, range));
  if (special !== undefined) return `the reserved range ${special[0]}`;
  const holds = (address: string) => cidrContains(range, address);
  const node = cluster.nodes.find(({ addresses }) => addresses.some(holds));
  return node && `an address of node ${node.name}`;
}

/** True if a node other than an untrusted worker has this address, given in canonical form. */
export function isOfTrustedNode({ nodes }: ClusterAddresses, address: string): boolean {
  return nodes.some(({ addresses, isUntrusted }) => !isUntrusted && addresses.includes(address));
}

/** Returns why no pod may use this hostPort, and the remedy; undefined if it is free. */
export function whyNoHostPort({ nodes }: ClusterAddresses, asked: PortOf): string | undefined {
  const own = nodes.flatMap(({ ports }) => ports).find((port) => isSamePort(port, asked));
  if (own === undefined) return undefined;
  const move = own.flag === undefined ? '' : `, or give the nodes another one for it (${own.flag})`;
  return `${own.protocol} port ${own.port} of the nodes is taken by ${own.use}; choose another port${move}`;
}

/**
 * Returns why no Service may use this address, on any port; undefined if it may, or if the text is
 * no IP address. Other ports of a node's address are free to use.
 */
export function whyNoServiceAddress(
  cluster: ClusterAddresses,
  address: string,
): string | undefined {
  if (isIP(address) === 0) return undefined;
  const canonical = unmappedIp(address);
  const special = SPECIAL.find(([cidr]) => cidrContains(cidr, canonical));
  if (special !== undefined) {
    return `${special[1]}; choose an address that leads to the nodes and is nobody else's`;
  }
  const range = cluster.ranges.find(({ cidr }) => cidrContains(cidr, canonical));
  if (range === undefined) return undefined;
  // The site's network may lie within a cluster range, and its nodes' addresses must still be
  // usable for load balancers. The exception is the range's first usable address, where port 443
  // would displace the Service `kubernetes`.
  const isNode = isOfTrustedNode(cluster, canonical);
  if (isNode && parseIp(canonical) !== (parseRange(range.cidr)?.first ?? 0n) + 1n) return undefined;
  return `belongs to the cluster's ${range.of} (${range.cidr}); choose an address outside of it`;
}

/**
 * Returns why no Service may use this port of an address that is otherwise free; undefined if it
 * may.
 */
export function whyNoServicePort(
  { nodes }: ClusterAddresses,
  address: string,
  asked: PortOf,
): string | undefined {
  const canonical = unmappedIp(address);
  for (const { name, addresses, ports } of nodes) {
    if (!addresses.includes(canonical)) continue;
    const own = ports.find((port) => isSamePort(port, asked));
    if (own === undefined) continue;
    return `is node ${name}, where ${own.protocol} port ${own.port} is taken by ${own.use}; choose another port or address`;
  }
  return undefined;
}

const isSamePort = (own: OwnPort, { protocol = 'TCP', port }: PortOf): boolean =>
  own.port === port && own.protocol === protocol;
