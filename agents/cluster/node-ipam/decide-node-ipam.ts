/** Chooses the pod subnets of a node: one of each of the cluster's families. Pure. */

import { blocksToAvoid, type ClusterAddresses } from '../../../src/contracts/cluster-addresses.ts';
import { invariant } from '../../../src/lib/invariant.ts';
import {
  ADDRESS_BITS,
  familyOf,
  formatRange,
  type IpFamily,
  type IpRange,
  ofFamily,
  parseRange,
} from '../../../src/lib/ip.ts';
import { NODE_BITS } from '../../../src/resources/networking/pod-range.ts';

export type Allocation = {
  /** The node's `spec.podCIDRs`: its current subnets, then the new ones. */
  readonly podCidrs: readonly string[];
  /** The ranges of a family that has no free subnet. */
  readonly exhausted?: readonly string[];
};

/** The families of `ranges` of which the node has no subnet, in their order. */
export function missingFamilies(own: readonly string[], ranges: readonly string[]): IpFamily[] {
  return [...new Set(ranges.map(familyOf))].filter((family) => !ofFamily(own, family));
}

/**
 * Adds to the node's subnets `own`, for each missing family, the first subnet of `ranges` that
 * overlaps none of `taken`. Stops at an exhausted family, because the order of podCIDRs is
 * immutable and the primary family must come first. Subnets that overlap the site's networks in
 * `cluster` (default none) are used last.
 */
export function decideSubnets(
  own: readonly string[],
  taken: readonly IpRange[],
  ranges: readonly string[],
  cluster: ClusterAddresses = { nodes: [], ranges: [] },
): Allocation {
  const podCidrs = [...own];
  for (const family of missingFamilies(own, ranges)) {
    const candidates = ranges.filter((cidr) => familyOf(cidr) === family);
    const firstFree = (avoided: (cidr: string) => readonly IpRange[]) =>
      candidates
        .values()
        .map((cidr) => firstFreeSubnet(cidr, avoided(cidr)))
        .find(Boolean);
    const subnet =
      firstFree((cidr) => [...taken, ...blocksToAvoid(cluster, cidr)]) ?? firstFree(() => taken);
    if (subnet === undefined) return { podCidrs, exhausted: candidates };
    podCidrs.push(subnet);
  }
  return { podCidrs };
}

/** Walks the taken subnets, since an IPv6 range may have billions of candidates. */
function firstFreeSubnet(cidr: string, taken: readonly IpRange[]): string | undefined {
  const range = parseRange(cidr);
  invariant(range !== undefined, 'the cluster range is a CIDR block', { cidr });
  const { family } = range;
  const bits = NODE_BITS[family];
  const size = 1n << BigInt(ADDRESS_BITS[family] - bits);
  const ascending = taken
    .filter((subnet) => subnet.family === family)
    .sort((one, other) => (one.first < other.first ? -1 : 1));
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
