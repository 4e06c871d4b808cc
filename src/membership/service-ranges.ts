/** Reads the ranges of cluster IPs from this node's local store, without asking the leader. */

import type { ServiceCIDR } from '../resources/generated/kinds.ts';
import { SERVICE_CIDRS, serviceCidrsOf } from '../resources/networking/service-ranges.ts';
import { type CidrSettings, cidrsOf } from '../settings/cluster-cidrs.ts';
import { resourcePrefix } from '../store/keys.ts';
import type { StoreReader } from '../store/types.ts';

export const SERVICE_CIDRS_PREFIX = resourcePrefix(SERVICE_CIDRS.group, SERVICE_CIDRS.plural);

/**
 * Returns the ranges of `--service-cidr`, followed by the ranges of the further ServiceCIDRs that
 * nodes route.
 */
export function readServiceCidrs(
  store: Pick<StoreReader, 'list'>,
  cluster: CidrSettings,
): string[] {
  const listed = store.list(SERVICE_CIDRS_PREFIX);
  const all =
    listed.kind === 'listed' ? listed.items.map(({ object }) => object as ServiceCIDR) : [];
  return serviceCidrsOf(cidrsOf(cluster).serviceCidrs, all);
}
