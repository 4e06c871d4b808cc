/** The addresses at which the cluster reaches a node. */

import type { Node } from './kinds.ts';

/**
 * Holds the comma-separated addresses of a node whose `status.addresses` a cloud controller writes.
 */
export const PROVIDED_IP_ANNOTATION = 'alpha.kubernetes.io/provided-node-ip';

/**
 * Returns the node's `--advertise-address` values, without validating them. They are normally the
 * InternalIPs. A cloud controller may report other addresses or list them as external, so
 * PROVIDED_IP_ANNOTATION takes precedence.
 */
export function addressesOfNode({ metadata, status }: Node): string[] {
  const provided = metadata.annotations?.[PROVIDED_IP_ANNOTATION];
  if (provided) return provided.split(',');
  const internal = (status?.addresses ?? []).filter(({ type }) => type === 'InternalIP');
  return internal.map(({ address }) => address);
}
