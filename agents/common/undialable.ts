/** Nodes behind NAT or a one-way firewall, as their Nodes show it. */

import { cidrAddress } from '../../src/lib/ip.ts';
import type { Node } from './kinds.ts';

/**
 * A node sets this annotation on its own Node. The value names one node that cannot connect to it.
 */
export const UNDIALABLE_ANNOTATION = 'skein.io/undialable-from';

/** True if some node cannot open a connection to this one's address. */
export function isUndialable({ metadata }: Pick<Node, 'metadata'>): boolean {
  return metadata.annotations?.[UNDIALABLE_ANNOTATION] !== undefined;
}

/** The addresses at which pods of all sites reach an undialable node: the first of each podCIDR. */
export function addressesInPodNetwork({ spec }: Node): string[] {
  return (spec?.podCIDRs ?? []).map(cidrAddress);
}
