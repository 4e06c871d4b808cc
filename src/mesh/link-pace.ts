/**
 * Decides how often each link is probed. Only the leader's links are probed at a fixed rate. A
 * node's other links share a budget of probes, so that its idle traffic does not grow with the
 * cluster. Pure.
 */

import type { MeshLimits } from './limits.ts';
import type { LinkPace } from './link-watch.ts';
import { NEAR_MS } from './round-trip.ts';
import type { PeerId } from './types.ts';

/** The roles in the Raft group, as this node knows them. */
export type Roles = {
  readonly leader: PeerId | undefined;
  readonly voters: readonly PeerId[];
  /** Default: none. */
  readonly witnesses?: readonly PeerId[] | undefined;
};

/** The facts that decide the pace of one link. Both of its ends know them. */
export type LinkFacts = {
  readonly self: PeerId;
  readonly peer: PeerId;
  /** Undefined while members may expect a heartbeat on every link. */
  readonly roles: Roles | undefined;
  /** Number of members, this node included. */
  readonly members: number;
  /** True if either end pays for its traffic. */
  readonly metered: boolean;
  /** True for a link between a replica and a worker. Default false. */
  readonly onDemand?: boolean;
  /** Default 0, which treats the link as near (see NEAR_MS). */
  readonly roundTripMs?: number | undefined;
  /** True if the link passes through NAT. Default false. */
  readonly translated?: boolean;
};

/**
 * Idle times before a probe, as multiples of `heartbeatMs`. LEARNER_BEATS applies between the
 * leader and a learner. BUDGET_BEATS is multiplied by the number of links that share the budget.
 */
const LEARNER_BEATS = 1.5;
const BUDGET_BEATS = 10;
/** The idle time between a worker and a replica, which may have hundreds of workers. */
const WORKER_BEATS = 4;
/** Replace LEARNER_BEATS and BUDGET_BEATS on a metered link. */
const METERED_LEARNER_BEATS = 30;
const METERED_BUDGET_BEATS = 120;
/**
 * Multiplies the time allowed for a probe's answer on a metered link, since a mobile radio may have
 * to wake up first.
 */
const METERED_ANSWERS = 4;
/**
 * A long-distance link loses packets, and TCP doubles its retransmission delay each time the same
 * packet is lost. At a round trip of 150 ms an answer takes 2.6 s after three losses. So a probe
 * gets this many extra round trips, up to FAR_EXTRA_MS_MAX.
 */
const FAR_ROUND_TRIPS = 14;
const FAR_EXTRA_MS_MAX = 5000;
/** Some NAT routers forget a connection that is idle for four minutes. */
const TRANSLATED_IDLE_MS_MAX = 120_000;

/** Returns the pace of one link, at this end. */
export function decideLinkPace(
  facts: LinkFacts,
  { heartbeatMs, silenceMs }: Pick<MeshLimits, 'heartbeatMs' | 'silenceMs'>,
): LinkPace {
  const { self, peer, roles, roundTripMs = 0 } = facts;
  // A worker does not know the leader.
  const leads = facts.onDemand ? undefined : [self, peer].find((end) => end === roles?.leader);
  // One end probes first, and the other only if that probe is overdue, because probing from both
  // ends would double the traffic. Both ends declare the link dead at the same time.
  const probesFirst = leads === undefined ? self < peer : leads === self;
  const slackMs = probesFirst ? 0 : heartbeatMs / 2;
  const { beats, sleeps } = classify(facts, leads !== undefined);
  const idleMsMax = facts.translated ? TRANSLATED_IDLE_MS_MAX : Infinity;
  const farMs =
    roundTripMs < NEAR_MS ? 0 : Math.min(FAR_ROUND_TRIPS * roundTripMs, FAR_EXTRA_MS_MAX);
  return {
    idleMs: Math.min(beats * heartbeatMs, idleMsMax) + slackMs,
    reactionMs: heartbeatMs + slackMs,
    answerMs: (silenceMs - heartbeatMs / 2) * (sleeps ? METERED_ANSWERS : 1) + farMs - slackMs,
  };
}

function classify(
  { self, peer, roles, members, metered, onDemand }: LinkFacts,
  ofLeader: boolean,
): { readonly beats: number; readonly sleeps: boolean } {
  if (onDemand) return { beats: metered ? METERED_LEARNER_BEATS : WORKER_BEATS, sleeps: metered };
  if (roles === undefined) return { beats: 1, sleeps: false };
  const { voters, witnesses } = roles;
  if (voters.includes(self) && voters.includes(peer)) {
    // An election does not depend on a witness noticing the leader's loss: the surviving replica
    // asks the witness for its vote. So a metered link to a witness only has to stay open, and can
    // be probed rarely.
    if (metered && (witnesses?.includes(self) || witnesses?.includes(peer))) {
      return { beats: METERED_LEARNER_BEATS, sleeps: true };
    }
    // A link between voting replicas is probed often even if it is metered, because the quorum
    // depends on it.
    return { beats: ofLeader ? 1 : Math.max(1, voters.length - 2), sleeps: false };
  }
  if (ofLeader) return { beats: metered ? METERED_LEARNER_BEATS : LEARNER_BEATS, sleeps: metered };
  const links = Math.max(1, members - 2);
  return { beats: links * (metered ? METERED_BUDGET_BEATS : BUDGET_BEATS), sleeps: metered };
}
