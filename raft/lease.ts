/**
 * Leader leases: reads without a quorum round trip. A member that answers a heartbeat promises not
 * to help another leader for a while (LeaseOptions.promiseMs): it neither campaigns nor grants
 * votes, whatever it receives meanwhile, also after it forgot its leader. While the promises of a
 * quorum hold, no other leader can have been elected, so the leader's commit index is current.
 *
 * The leader counts a promise from when the heartbeat was *sent*, on its own clock; the member from
 * when it was *received*, in its own ticks. So the leader's lease expires first as long as clocks
 * run equally fast within `clockDriftMax`. Only a leadership transfer bypasses a promise, and a
 * leader that sent TimeoutNow relies on no promise again in that term: the message may arrive at
 * any time. README.md has the whole argument.
 */

import type { Core } from './core.ts';
import type { Progress } from './progress.ts';
import { committedIndex } from './quorum.ts';
import type { Message } from './types.ts';

type HeartbeatResponse = Extract<Message, { type: 'heartbeat-response' }>;

/** The share of a promise that is not relied on, as clocks do not run equally fast. */
const clockDriftMax = 0.1;
/**
 * Also subtracted from each promise, to allow for timers that fire early and for clock jumps too
 * small to be noticed.
 */
const marginMs = 25;
/** Heartbeat rounds whose send time is remembered. */
const sentMax = 64;

/**
 * Begins the promise sent with a heartbeat response. Returns its length, undefined without leases.
 */
export function makePromise(core: Core): number | undefined {
  const { lease } = core.settings;
  if (lease === undefined) return undefined;
  core.lease.promiseElapsed = 0;
  return lease.promiseMs;
}

/** True while a promise of ours, or of this member before its restart, may hold. */
export function hasPromised(core: Core): boolean {
  const { lease } = core.settings;
  return lease !== undefined && core.lease.promiseElapsed < lease.promiseTicks;
}

/**
 * The context of the periodic heartbeat. With leases each round has its own, as a response must
 * name its round; otherwise that of the newest pending read round, 0 if there is none.
 */
export function heartbeatContext({ reads, settings }: Core): number {
  if (settings.lease !== undefined) return ++reads.context;
  return reads.rounds.length === 0 ? 0 : reads.context;
}

/** Records a heartbeat round that is about to be sent. */
export function noteHeartbeatRound(core: Core, context: number): void {
  if (core.settings.lease === undefined) return;
  const { sent } = core.lease;
  sent.push({ context, atMs: undefined });
  if (sent.length > sentMax) sent.shift();
}

/**
 * Sets the send time of the newest heartbeats: the batch that carries them is taken now, so none
 * can arrive earlier.
 */
export function stampHeartbeats(core: Core, nowMs: number | undefined): void {
  const { sent } = core.lease;
  for (let at = sent.length - 1; at >= 0; at--) {
    const round = sent[at];
    if (round === undefined || round.atMs !== undefined) return;
    round.atMs = nowMs ?? Number.NEGATIVE_INFINITY;
  }
}

/** Records the promise in a heartbeat response; it counts from when that heartbeat was sent. */
export function notePromise(
  core: Core,
  progress: Progress,
  { readContext, promiseMs }: HeartbeatResponse,
): void {
  const { lease } = core.settings;
  if (promiseMs === undefined || lease === undefined) return;
  const atMs = core.lease.sent.find(({ context }) => context === readContext)?.atMs;
  if (atMs === undefined) return;
  const untilMs = atMs + Math.min(promiseMs, lease.promiseMs) * (1 - clockDriftMax) - marginMs;
  progress.promisedUntilMs = Math.max(progress.promisedUntilMs, untilMs);
}

/** True if no other member can have led up to `nowMs`. */
export function leaseHolds(core: Core, nowMs: number | undefined): boolean {
  if (nowMs === undefined || core.settings.lease === undefined || core.role !== 'leader') {
    return false;
  }
  if (core.lease.timeoutNowSent || core.transferTarget !== undefined) return false;
  if (core.leavingIndex !== undefined) return false;
  const until = (node: string): number =>
    node === core.id ? Number.MAX_VALUE : (core.peers.get(node)?.promisedUntilMs ?? 0);
  return nowMs < committedIndex(core.confState, until);
}
