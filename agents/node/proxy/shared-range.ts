/**
 * Handles a Service range in which the site has machines of its own. Normally every address of the
 * range without a backend is refused. In a shared range that would cut the host off from those
 * machines. Pure.
 */

import { type ClusterAddresses, siteWithin } from '../../../src/contracts/cluster-addresses.ts';
import { familyOf, hostCidr, type IpFamily } from '../../../src/lib/ip.ts';
import type { Fragment } from '../common/nftables/table.ts';
import { clusterIpElement } from './ruleset.ts';
import type { ServicePortModel } from './service-model.ts';

/** The site's networks and machines in the Service ranges of each family that has any. */
export type SharedRanges = ReadonlyMap<IpFamily, readonly string[]>;

/** Finds the shared ranges. The result is empty at most sites. */
export function sharedRangesOf(
  cluster: ClusterAddresses,
  serviceCidrs: readonly string[],
): SharedRanges {
  const all = [...Map.groupBy(serviceCidrs, familyOf)].map(
    ([family, cidrs]) => [family, cidrs.flatMap((cidr) => siteWithin(cluster, cidr))] as const,
  );
  return new Map(all.filter(([, site]) => site.length > 0));
}

/**
 * In a shared range, adds to the `fragment` of one port the elements that refuse the Service's
 * other ports. A cluster IP that a known machine has too is left out, so that the machine's ports
 * stay reachable: the first address of the range is often the site's gateway and name server.
 */
export function withRefusal(
  fragment: Fragment,
  { family, clusterIps }: ServicePortModel,
  shared: SharedRanges,
): Fragment {
  const site = shared.get(family);
  if (site === undefined) return fragment;
  const refused = clusterIps.filter((ip) => !site.includes(hostCidr(ip))).map(clusterIpElement);
  return { ...fragment, elements: [...fragment.elements, ...refused] };
}
