/** Rounds of renewals: they begin at multiples of their period on the wall clock. Pure. */

import { findCondition } from '../../../src/resources/common/conditions.ts';
import type { Lease, Node } from '../../common/kinds.ts';

export type Round = { readonly nowMs: number; readonly leaseDurationSeconds: number };

export const LEASE_NAMESPACE = 'kube-node-lease';
/** A round lasts this share of the lease duration. The rest leaves time for an election. */
const RENEW_AFTER_SHARE = 0.75;

/** The length of a round. */
export function periodMsOf(leaseDurationSeconds: number): number {
  return leaseDurationSeconds * 1000 * RENEW_AFTER_SHARE;
}

/** The start of the round that contains `nowMs`. */
export function roundStartMs({ nowMs, leaseDurationSeconds }: Round): number {
  return nowMs - (nowMs % periodMsOf(leaseDurationSeconds));
}

/** True if the leader hears from the node. A node that reports Ready=False is still alive. */
export function isHeard(node: Node): boolean {
  return (findCondition(node, 'Ready')?.status ?? 'Unknown') !== 'Unknown';
}

/** The Lease to write for a node; undefined if `present` is up to date. */
export function renewedLease(node: Node, present: Lease | undefined, round: Round) {
  const renewMs = dueRenewalMs(node, present, round);
  if (renewMs === undefined) return undefined;
  const { name, uid = '' } = node.metadata;
  const { leaseDurationSeconds } = round;
  const ownerReferences = [{ apiVersion: 'v1', kind: 'Node', name, uid }];
  const renewTime = new Date(renewMs).toISOString().replace('Z', '000Z');
  return {
    metadata: { ...present?.metadata, namespace: LEASE_NAMESPACE, name, ownerReferences },
    spec: { holderIdentity: name, leaseDurationSeconds, renewTime },
  };
}

/**
 * The renewTime to write, or undefined if the Lease is up to date. A lost node's Lease is advanced
 * to the start of the round in which the node was lost, because the renewal of that round was
 * skipped if nobody read Leases then.
 */
function dueRenewalMs(node: Node, present: Lease | undefined, round: Round): number | undefined {
  const renewedMs = Date.parse(present?.spec?.renewTime ?? '');
  if (!isHeard(node)) {
    const lostMs = Date.parse(findCondition(node, 'Ready')?.lastTransitionTime ?? '');
    const lastMs = roundStartMs({ ...round, nowMs: Math.min(lostMs, round.nowMs) });
    return renewedMs < lastMs ? lastMs : undefined;
  }
  const isOfRound = roundStartMs({ ...round, nowMs: renewedMs }) === roundStartMs(round);
  const hasDuration = present?.spec?.leaseDurationSeconds === round.leaseDurationSeconds;
  return isOfRound && hasDuration ? undefined : round.nowMs;
}
