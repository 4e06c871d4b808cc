/**
 * When a pod of a dead machine gets a successor, and when the pod itself is deleted. It joins the
 * verdicts of the controllers' own rules, which observe-departure.ts collects. Pure.
 */

import type { Obstacle, Wait, WithoutStandIn } from './types.ts';

/** Times count from the moment at which the machine is declared lost. */
export type DepartureFacts = {
  /** Why the pod could not run elsewhere, even if it were deleted. */
  readonly obstacle: Obstacle | undefined;
  /** Why the pod gets no stand-in; undefined if it gets one. */
  readonly noStandIn: WithoutStandIn | undefined;
  /** Undefined if the pod tolerates an unreachable node for ever. */
  readonly toleratedSeconds: number | undefined;
  /** True if so many nodes would be lost that none is evicted. */
  readonly isEvictionHeld: boolean;
  /** True if the pod's name or volume must not be in use twice. */
  readonly mustEndFirst: boolean;
  /** When its fencing lease has certainly expired; undefined without an armed lease. */
  readonly leaseMs: number | undefined;
  /** When its volumes have failed over; undefined if they do not. */
  readonly failOverMs: number | undefined;
};

export type Departure = {
  /** When the pod is deleted; Infinity if it stays. */
  readonly deletedMs: number;
} & (
  | { readonly kind: 'replaced'; readonly createdMs: number; readonly wait: Wait }
  | { readonly kind: 'stays-down'; readonly obstacle: Obstacle }
);

export function decideDeparture(facts: DepartureFacts): Departure {
  const deletion = decideDeletion(facts);
  const { deletedMs } = deletion;
  const { obstacle, noStandIn } = facts;
  if (obstacle) return { kind: 'stays-down', obstacle, deletedMs };
  if (noStandIn !== undefined) return deletion;
  return { kind: 'replaced', createdMs: 0, wait: { reason: 'StandIn' }, deletedMs };
}

/** The departure of a pod that is replaced only once it is deleted. */
function decideDeletion(facts: DepartureFacts): Departure {
  const { toleratedSeconds: seconds, leaseMs, failOverMs, noStandIn = 'setting' } = facts;
  if (seconds === undefined) return stays({ reason: 'ToleratesLoss' });
  if (leaseMs !== undefined) return deletedAfter(leaseMs, { reason: 'FencingLease' });
  if (failOverMs !== undefined) return deletedAfter(failOverMs, { reason: 'VolumeFailOver' });
  if (facts.mustEndFirst) return stays({ reason: 'NeedsFencing' });
  if (facts.isEvictionHeld) return stays({ reason: 'EvictionHeld' });
  return deletedAfter(seconds * 1000, { reason: 'Toleration', seconds, noStandIn });
}

function stays(obstacle: Obstacle): Departure {
  return { kind: 'stays-down', obstacle, deletedMs: Infinity };
}

function deletedAfter(ms: number, wait: Wait): Departure {
  return { kind: 'replaced', createdMs: ms, deletedMs: ms, wait };
}
