/** Chooses the worker that becomes a replica. Pure. */

import type { NodeRole } from '../../common/node-role.ts';

export type RoleFacts = {
  readonly name: string;
  readonly role: NodeRole;
  readonly zone: string | undefined;
  readonly isReady: boolean;
  /** For how long nothing has been heard from the node; 0 while it answers. */
  readonly lostForMs: number;
};

export type Promotion =
  | { readonly kind: 'promote'; readonly node: string; readonly why: 'too-few' | 'zones' }
  /** A replica is away, but may still return. */
  | { readonly kind: 'wait'; readonly forMs: number }
  | { readonly kind: 'none' };

export type PromotionLimits = {
  readonly replicasMax: number;
  /** Returns how many replicas are voters in a cluster with this number of replicas. */
  readonly votersOf: (replicas: number) => number;
  /** How long a replica may be away before another takes its place. Default 2 minutes. */
  readonly replaceAfterMs?: number;
};

/** Long enough for a reboot, which must not hand the cluster's keys to another machine. */
const REPLACE_AFTER_MS = 120_000;

/**
 * Picks a ready, trusted worker from the zone with the fewest replicas. A worker is promoted if
 * there are fewer than `replicasMax` replicas, or, even beyond that number, if the promotion helps
 * the voters to survive the loss of a zone.
 */
export function decidePromotion(
  nodes: readonly RoleFacts[],
  { replicasMax, votersOf, replaceAfterMs = REPLACE_AFTER_MS }: PromotionLimits,
): Promotion {
  const candidates = nodes.filter(({ role, isReady }) => role === 'worker' && isReady);
  const replicas = nodes.filter((one) => one.role === 'replica' && one.lostForMs < replaceAfterMs);
  const byZone = Map.groupBy(replicas, ({ zone }) => zone);
  const crowd = ({ zone }: RoleFacts) => byZone.get(zone)?.length ?? 0;
  const [best] = candidates.sort((a, b) => crowd(a) - crowd(b) || (a.name < b.name ? -1 : 1));
  if (best === undefined) return { kind: 'none' };
  if (replicas.length < replicasMax) return { kind: 'promote', node: best.name, why: 'too-few' };
  const share = zoneShareWanted(replicas, votersOf);
  const helper = candidates.find((one) => one.zone !== undefined && crowd(one) < share);
  if (helper !== undefined) return { kind: 'promote', node: helper.name, why: 'zones' };
  const longestMs = Math.max(0, ...replicas.map(({ lostForMs }) => lostForMs));
  return longestMs > 0 ? { kind: 'wait', forMs: replaceAfterMs - longestMs } : { kind: 'none' };
}

/**
 * To survive the loss of a zone, each zone may hold only a minority of the voters. Returns that
 * maximum per zone if the current replicas cannot supply all voters within it; otherwise 0. A
 * replica without a zone counts as a zone of its own, as it does when voters are chosen
 * (src/consensus/membership.ts).
 */
export function zoneShareWanted(
  replicas: readonly RoleFacts[],
  votersOf: PromotionLimits['votersOf'],
): number {
  const voters = votersOf(replicas.length);
  const share = Math.floor(voters / 2);
  const zones = Map.groupBy(replicas, (replica) => replica.zone ?? replica);
  const supplied = zones.values().reduce((sum, { length }) => sum + Math.min(length, share), 0);
  return supplied < voters ? share : 0;
}
