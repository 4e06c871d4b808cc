/** Decides which nodes the routes of a user's own pod network lead to. Pure. */

import { cidrContains, formatRange, parseRange } from '../../../src/lib/ip.ts';
import type { NodeNetwork } from './plan.ts';

/**
 * The metric of our routes beside another network. It is higher than the defaults of the kernel and
 * of routing daemons. So that network can add its route to the same podCIDR, which wins at once.
 */
export const FALLBACK_METRIC = 4096;

/** True if `dst` is a CIDR block that is one of `podRanges`, or a part of one. */
export function isWithinPodRanges(dst: string, podRanges: readonly string[]): boolean {
  const block = parseRange(dst);
  if (block === undefined) return false;
  const [address = ''] = dst.split('/');
  return podRanges.some(
    (range) => cidrContains(range, address) && (parseRange(range)?.bits ?? 0) <= block.bits,
  );
}

/**
 * The names of the nodes with a podCIDR that one of the `foreign` destinations covers. A route that
 * is wider than the pod range, such as a default route, is the site's and does not count. A route
 * that is narrower than a podCIDR wins over ours anyway.
 */
export function routedByOthers(
  nodes: readonly NodeNetwork[],
  foreign: readonly string[],
  podRanges: readonly string[],
): ReadonlySet<string> {
  const blocks = foreign
    .filter((dst) => isWithinPodRanges(dst, podRanges))
    .flatMap((dst) => parseRange(dst) ?? []);
  const routed = new Set(blocks.map(formatRange));
  const shapes = [...new Map(blocks.map((one) => [`${one.family}/${one.bits}`, one])).values()];
  const isCovered = (cidr: string): boolean => {
    const own = parseRange(cidr);
    return shapes.some(
      ({ family, bits, size }) =>
        own?.family === family &&
        bits <= own.bits &&
        routed.has(formatRange({ family, bits, first: own.first - (own.first % size) })),
    );
  };
  return new Set(nodes.filter(({ podCidrs }) => podCidrs.some(isCovered)).map(({ name }) => name));
}
