/** The words for paths, in `skein status --paths` and `skein why node`. Pure. */

import type { NodePath } from './paths.ts';

type Way = NonNullable<NodePath['mesh' | 'pods']>;

/** `direct`, `via node1`, `wireguard via node1`, ... */
export function describeWay(way: Way): string {
  if (way.transport === 'relayed') return `via ${way.via}`;
  if (way.via !== undefined) return `${way.transport} via ${way.via}`;
  return 'seenAs' in way ? `${way.transport} (NAT as ${way.seenAs})` : way.transport;
}

/** `0.4 ms`, `152 ms`; undefined if it was not measured. */
export function describeRoundTrip(way: Way | undefined): string | undefined {
  const ms = way?.roundTripMs;
  return ms === undefined ? undefined : `${ms.toFixed(ms < 10 ? 1 : 0)} ms`;
}

/**
 * Why the mesh link or the pods' path is relayed or missing; undefined if there is no reason to
 * show.
 */
export function describeReasons({ mesh, pods }: NodePath): string | undefined {
  const reasons = [mesh?.reason && `mesh: ${mesh.reason}`, pods?.reason && `pods: ${pods.reason}`];
  return reasons.filter(Boolean).join('; ') || undefined;
}
