/**
 * PodRange: addresses for pods, added to those of `--cluster-cidr` while the cluster runs. A custom
 * resource, defined when the first one is added. Pure.
 */

import { cidrsOverlap, familyOf, formatRange, parseRange } from '../../lib/ip.ts';
import type { Stored } from '../declared/kind.ts';
import type { Node } from '../generated/kinds.ts';
import type { KubeObject } from '../types.ts';
import type { POD_RANGE } from './pod-range-kind.ts';

/**
 * `spec` is optional here, because a user may have installed a definition that does not require it.
 */
export type PodRange = KubeObject & Partial<Stored<typeof POD_RANGE>>;

declare module '../declared/kind.ts' {
  interface DeclaredKinds {
    [POD_RANGE.name]: PodRange;
  }
}

export const POD_RANGES = { group: 'skein.io', plural: 'podranges' } as const;

/** Keeps a deleted PodRange until the allocator has seen that no node has a subnet in it. */
export const POD_RANGE_FINALIZER = 'skein.io/pod-range';

/** Prefix length of a node's subnet. */
export const NODE_BITS = { IPv4: 24, IPv6: 64 } as const;

/** The allowed prefix lengths of a range, which are the same as for `--cluster-cidr`. */
const FORMS = {
  IPv4: { example: '10.245.0.0/16', minBits: 8, maxBits: 22 },
  IPv6: { example: 'fd00:10:245::/56', minBits: 32, maxBits: 62 },
} as const;

/** Unspecified, loopback, IPv4-mapped, link-local, multicast and reserved addresses. */
const UNROUTABLE = [
  ...['0.0.0.0/8', '127.0.0.0/8', '169.254.0.0/16', '224.0.0.0/3'],
  ...['::/8', 'fe80::/10', 'ff00::/8'],
];

/** Returns why no cluster could use this `spec.cidr`, with the remedy; undefined if one could. */
export function whyNoPodRange(cidr: string): string | undefined {
  const family = familyOf(cidr);
  const { example, minBits, maxBits } = FORMS[family];
  const range = parseRange(cidr);
  if (range === undefined || range.bits < minBits || range.bits > maxBits) {
    return `must be a CIDR block of /${minBits} to /${maxBits}, such as ${example}`;
  }
  if (formatRange(range) !== cidr) return `must be written as ${formatRange(range)}`;
  const special = UNROUTABLE.find((one) => cidrsOverlap(one, cidr));
  return special && `overlaps ${special}, which is not routed; choose a range such as ${example}`;
}

/**
 * Returns `clusterCidrs`, followed by the added ranges of the same IP families, oldest first.
 * Malformed ranges are left out. They can exist because a node of release 0.3 stores them unchecked
 * if a user has defined the kind.
 */
export function podCidrsOf(clusterCidrs: readonly string[], added: readonly PodRange[]): string[] {
  const families = clusterCidrs.map(familyOf);
  const order = ({ metadata }: PodRange) => `${metadata.creationTimestamp} ${metadata.name}`;
  const usable = added
    .toSorted((one, other) => (order(one) < order(other) ? -1 : 1))
    .map(({ spec }) => String(spec?.cidr))
    .filter((cidr) => families.includes(familyOf(cidr)) && whyNoPodRange(cidr) === undefined);
  return [...new Set([...clusterCidrs, ...usable])];
}

/** A node's pod subnets. */
export const subnetsOf = ({ spec }: Node): readonly string[] =>
  spec?.podCIDRs ?? (spec?.podCIDR ? [spec.podCIDR] : []);

/** The nodes that have a pod subnet in the range. */
export function nodesIn(cidr: string, nodes: readonly Node[]): Node[] {
  return nodes.filter((node) => subnetsOf(node).some((subnet) => cidrsOverlap(subnet, cidr)));
}

/** The number of node subnets in a valid range. */
export function capacityOf(cidr: string): number {
  return 2 ** (NODE_BITS[familyOf(cidr)] - (parseRange(cidr)?.bits ?? 0));
}
