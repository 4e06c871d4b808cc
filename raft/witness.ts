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

/** In election timeouts: a witness' wait for a replica that may win without it. */
const DEFERENCE = 2;
/** In election timeouts: its wait without a leader or a request, and its lease in a contest. */
const LONG_WAIT = 5;
/** Quorum checks in a row that a link to or from a witness may be silent. */
const SILENT_CHECKS_MAX = 2;
/** Unanswered heartbeats at which a replica counts as lost: fewer than its election timeout. */
const UNANSWERED_MAX = 2;

/** True if this member is a witness. */
export function witnesses(core: Core): boolean {
  return isWitness(core.confState, core.id);
}

/**
 * Returns the election timeout in ticks where a witness changes it. Votes that cross its link get a
 * timeout more. A following witness campaigns unasked only as the last resort, for a survivor that
 * has not learned that it votes; a leader that is silent may be letting it rest.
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
  // Of two replicas the other one is the lost leader, and would have asked by now.
  const isAlone = !state.vacancy.electable && new Set([...voters, ...votersOutgoing]).size <= 3;
  const hasWaited = state.vacancy.ticks >= DEFERENCE * core.electionTicks;
  return core.role === 'follower' && (isAlone || hasWaited);
}

/** Notes a request that a witness ignores because it has a leader. */
export function noteContest(core: Core): void {
  if (!witnesses(core)) return;
  core.witness.contest ??= { ticks: 0, quietTicks: 0, proven: false };
  core.witness.contest.quietTicks = 0;
}

/**
 * Ticks after a leader's message in which votes are refused. When two replicas are cut from each
 * other, one asks the witness all the time: every hiccup of the leader's link would elect it.
 */
export function leaseTicks({ witness, electionTicks }: Core): number {
  return witness.contest?.proven ? LONG_WAIT * electionTicks : electionTicks;
}

/** Notes a message of the leader. */
export function noteLeaderAlive({ witness, electionTicks }: Core): void {
  witness.vacancy = undefined;
  witness.survivor = undefined;
  // Messages that were under way when a leader died prove nothing.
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

/** Starts the survivor's replication where its log ends, which saves the round trip of a probe. */
export function aimAtSurvivor(core: Core): void {
  const { survivor } = core.witness;
  const progress = survivor && core.peers.get(survivor.node);
  core.witness.survivor = undefined;
  if (survivor === undefined || progress === undefined) return;
  progress.next = (core.log.tail.lastNotAbove(survivor.index, survivor.term).index + 1) as LogIndex;
}

/**
 * Makes `progress` the target of a leading witness' transfer, if it can take over. Each replica gets
 * its turn: one with a stalled state machine ignores TimeoutNow.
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

/** True if a silent peer still counts in check-quorum: the election timeout is not made for its link. */
export function isExcused(core: Core, peer: Progress): boolean {
  return (peer.witness || witnesses(core)) && peer.silentChecks < SILENT_CHECKS_MAX;
}
