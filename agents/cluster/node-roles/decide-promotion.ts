/** Chooses the worker that becomes a replica. Pure. */

import type { NodeRole } from '../../common/node-role.ts';

export type RoleFacts = {
  readonly name: string;
  readonly role: NodeRole;
  readonly zone: string | undefined;
  readonly isReady: boolean;
  /** For how long nothing has been heard of it; 0 while it answers. */
  readonly lostForMs: number;
};

export type Promotion =
  | { readonly kind: 'promote'; readonly node: string }
  /** A replica is away, but may still return. */
  | { readonly kind: 'wait'; readonly forMs: number }
  | { readonly kind: 'none' };

/** A reboot must not hand the keys to another machine. */
const REPLACE_AFTER_MS = 120_000;

/** Of the ready, trusted workers it takes one from the zone with the fewest replicas. */
export function decidePromotion(
  nodes: readonly RoleFacts[],
  replicasMax: number,
  replaceAfterMs = REPLACE_AFTER_MS,
): Promotion {
  const candidates = nodes.filter(({ role, isReady }) => role === 'worker' && isReady);
  const replicas = nodes.filter((one) => one.role === 'replica' && one.lostForMs < replaceAfterMs);
  const byZone = Map.groupBy(replicas, ({ zone }) => zone);
  const crowd = ({ zone }: RoleFacts) => byZone.get(zone)?.length ?? 0;
  const [best] = candidates.sort((a, b) => crowd(a) - crowd(b) || (a.name < b.name ? -1 : 1));
  if (best === undefined) return { kind: 'none' };
  if (replicas.length < replicasMax) return { kind: 'promote', node: best.name };
  const longestMs = Math.max(0, ...replicas.map(({ lostForMs }) => lostForMs));
  return longestMs > 0 ? { kind: 'wait', forMs: replaceAfterMs - longestMs } : { kind: 'none' };
}
