/**
 * A witness: a voter with the whole log and no state machine, possibly far away. It votes and
 * acknowledges like any member, so the safety argument is unchanged; these rules only decide when it
 * campaigns, whom it hands over to, and how long the others wait for it.
 */

import type { Core } from './core.ts';
import type { LogPosition } from './log-tail.ts';
import type { Progress } from './progress.ts';
import { committedIndex, isVoter, isWitness } from './quorum.ts';
import type { LogIndex, NodeId } from './types.ts';

/**
 * How long a witness waits before it campaigns, if a replica may win the election by itself. In
 * election timeouts.
 */
const DEFERENCE = 2;
/**
 * In election timeouts: how long a witness waits before it campaigns without being asked, and how
 * long it refuses votes after a leader's message during a contest (see `leaseTicks`).
 */
const LONG_WAIT = 5;
/** Quorum checks in a row that a link to or from a witness may be silent. */
const SILENT_CHECKS_MAX = 2;
/**
 * A replica counts as lost after this many unanswered heartbeats, which is sooner than the
 * replica's election timeout.
 */
const UNANSWERED_MAX = 2;

/** True if this member is a witness. */
export function witnesses(core: Core): boolean {
  return isWitness(core.confState, core.id);
}

/**
 * Returns the election timeout in ticks, or undefined if witnesses do not affect it.
 *
 * An election whose votes cross the slow link to a witness gets one extra timeout.
 *
 * A witness that is a follower waits much longer. It campaigns without being asked only as a last
 * resort, for a surviving replica that has not learned that it is a voter. While the witness knows
 * a leader, it also waits for two rests, because the leader may be skipping its heartbeats on
 * purpose (see resting.ts).
 */
export function witnessTimeout(core: Core): number | undefined {
  const { role, confState, electionTicks, settings } = core;
  if (confState.witnesses === undefined) return undefined;
  const jitterTicks = Math.floor(core.jitter * electionTicks);
  if (role === 'follower' && witnesses(core)) {
    const restTicks = core.leader === undefined ? 0 : core.restHeartbeats * settings.heartbeatTicks;
    return LONG_WAIT * electionTicks + 2 * restTicks + jitterTicks;
  }
  const needsWitness =
    role === 'candidate' && confState.witnesses.some((node) => isVoter(confState, node));
  return needsWitness || witnesses(core) ? 2 * electionTicks + jitterTicks : undefined;
}

/**
 * Notes a replica's pre-vote request at a witness without a live leader. Returns true if the witness
 * must campaign: the replica's log is too short, and no other replica is likely to win.
 */
export function isNeededAsLeader(core: Core, node: NodeId, last: LogPosition): boolean {
  const state = core.witness;
  state.vacancy ??= { ticks: 0, electable: false };
  if (core.log.isUpToDate(last)) {
    state.vacancy.electable = true;
    return false;
  }
  state.survivor = { node, ...last };
  const { voters, votersOutgoing } = core.confState;
  // With at most three voters, the only other replica is the lost leader. If that replica were
  // alive, it would have asked for a pre-vote by now, so waiting for it is pointless.
  const isAlone = !state.vacancy.electable && new Set([...voters, ...votersOutgoing]).size <= 3;
  const hasWaited = state.vacancy.ticks >= DEFERENCE * core.electionTicks;
  return core.role === 'follower' && (isAlone || hasWaited);
}

/** Notes a vote or pre-vote request that this witness ignores because it has a live leader. */
export function noteContest(core: Core): void {
  if (!witnesses(core)) return;
  core.witness.contest ??= { ticks: 0, quietTicks: 0, proven: false };
  core.witness.contest.quietTicks = 0;
}

/**
 * Returns for how many ticks after a leader's message this member refuses votes. A witness refuses
 * for longer during a "contest": two replicas cannot reach each other, and the one that does not
 * lead keeps asking the witness for its vote. With the normal timeout, every short outage of the
 * leader's link to the witness would elect the other replica.
 */
export function leaseTicks({ witness, electionTicks }: Core): number {
  return witness.contest?.proven ? LONG_WAIT * electionTicks : electionTicks;
}

/** Notes a message of the leader. */
export function noteLeaderAlive({ witness, electionTicks }: Core): void {
  witness.vacancy = undefined;
  witness.survivor = undefined;
  // A message that arrives early in the contest may have been sent just before the leader died.
  // Only a message after a full election timeout proves that the leader is alive.
  if (witness.contest && witness.contest.ticks > electionTicks) witness.contest.proven = true;
}

/** Advances a witness' own timers. */
export function tickWitness({ witness, electionTicks }: Core): void {
  const { vacancy, contest } = witness;
  if (vacancy !== undefined) vacancy.ticks++;
  if (contest === undefined) return;
  contest.ticks++;
  if (++contest.quietTicks > LONG_WAIT * electionTicks) witness.contest = undefined;
}

/** Forgets what belongs to a term or a role. */
export function resetWitness({ witness }: Core): void {
  witness.vacancy = undefined;
  witness.contest = undefined;
  witness.tried.clear();
}

/**
 * Called on a new leader. If it is a witness that campaigned for a lagging replica (the survivor),
 * replication to that replica starts where its log ends, which saves the round trip of a probe.
 */
export function aimAtSurvivor(core: Core): void {
  const { survivor } = core.witness;
  const progress = survivor && core.peers.get(survivor.node);
  core.witness.survivor = undefined;
  if (survivor === undefined || progress === undefined) return;
  progress.next = (core.log.tail.lastNotAbove(survivor.index, survivor.term).index + 1) as LogIndex;
}

/**
 * If this leader is a witness, makes the peer of `progress` the target of a leadership transfer,
 * provided that the peer can take over. The replicas are tried in turn, because a replica with a
 * stalled state machine ignores TimeoutNow.
 */
export function maybeHandOver(core: Core, progress: Progress): void {
  if (core.transferTarget !== undefined || !witnesses(core)) return;
  const canLead = ({ node, witness, match, unanswered }: Progress): boolean =>
    !witness &&
    match === core.log.lastIndex &&
    unanswered < core.electionTicks &&
    core.confState.voters.includes(node);
  if (!canLead(progress)) return;
  const { tried } = core.witness;
  if (core.peers.values().every((peer) => !canLead(peer) || tried.has(peer.node))) tried.clear();
  if (tried.has(progress.node)) return;
  tried.add(progress.node);
  core.transferTarget = progress.node;
  core.electionElapsed = 0;
  core.settings.trace?.('transfer', { target: progress.node });
}

/** True if the replicas that answer this leader are a quorum: it needs no witness then. */
export function replicasSuffice(core: Core): boolean {
  const answers = (node: NodeId): boolean => {
    if (node === core.id) return !witnesses(core);
    const peer = core.peers.get(node);
    if (peer === undefined || peer.witness) return false;
    return peer.state !== 'probe' && peer.unanswered < UNANSWERED_MAX;
  };
  return committedIndex(core.confState, (node) => (answers(node) ? 1 : 0)) === 1;
}

/**
 * True if a silent peer still counts as active in check-quorum. A link to or from a witness may be
 * slower than the election timeout allows for, so it may miss `SILENT_CHECKS_MAX` checks.
 */
export function isExcused(core: Core, peer: Progress): boolean {
  return (peer.witness || witnesses(core)) && peer.silentChecks < SILENT_CHECKS_MAX;
}
