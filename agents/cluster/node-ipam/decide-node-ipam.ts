/** Chooses the pod subnets of a node: one of each of the cluster's families. Pure. */

import { blocksToAvoid, type ClusterAddresses } from '../../../src/contracts/cluster-addresses.ts';
import { invariant } from '../../../src/lib/invariant.ts';
import { ADDRESS_BITS, familyOf, formatRange, ofFamily, parseRange } from '../../../src/lib/ip.ts';

export type Allocation = {
  /** The node's `spec.podCIDRs`: its current subnets, then the new ones. */
  readonly podCidrs: readonly string[];
  /** A cluster range without a free subnet. */
  readonly exhausted?: string;
};

/** Prefix length of a node's subnet. */
const NODE_BITS = { IPv4: 24, IPv6: 64 } as const;

/** The cluster ranges of whose family the node has no subnet. */
export function missingRanges(own: readonly string[], clusterCidrs: readonly string[]): string[] {
  return clusterCidrs.filter((cidr) => ofFamily(own, familyOf(cidr)) === undefined);
}

/**
 * Completes the subnets `own` with the first ones that overlap none of `taken`. Stops at an
 * exhausted range: the order is immutable, and the primary family comes first. The site's networks
 * in `cluster` (default none) are used last.
 */
export function decideSubnets(
  own: readonly string[],
  taken: readonly string[],
  clusterCidrs: readonly string[],
  cluster: ClusterAddresses = { nodes: [], ranges: [] },
): Allocation {
  const podCidrs = [...own];
  for (const cidr of missingRanges(own, clusterCidrs)) {
    const site = blocksToAvoid(cluster, cidr).map(formatRange);
    const subnet = firstFreeSubnet(cidr, [...taken, ...site]) ?? firstFreeSubnet(cidr, taken);
    if (subnet === undefined) return { podCidrs, exhausted: cidr };
    podCidrs.push(subnet);
  }
  return { podCidrs };
}

/** Walks the taken subnets, since an IPv6 range may have billions of candidates. */
function firstFreeSubnet(cidr: string, taken: readonly string[]): string | undefined {
  const range = parseRange(cidr);
  invariant(range !== undefined, 'the cluster range is a CIDR block', { cidr });
  const { family } = range;
  const bits = NODE_BITS[family];
  const size = 1n << BigInt(ADDRESS_BITS[family] - bits);
  const ascending = taken
    .flatMap((subnet) => (familyOf(subnet) === family ? (parseRange(subnet) ?? []) : []))
    .sort((one, other) => Number(one.first - other.first));
  let { first } = range;
  for (const subnet of ascending) {
    if (subnet.first >= first + size) break;
    const end = subnet.first + subnet.size;
    if (end > first) first = ((end + size - 1n) / size) * size;
  }
  return first + size <= range.first + range.size
    ? formatRange({ family, first, bits })
    : undefined;
}
