/**
 * The follower's side of replication (5.3, section 7): AppendEntries, heartbeats, snapshots. Each
 * of them resets the election timeout.
 */

import type { Core } from './core.ts';
import { sendAfterPersist } from './core.ts';
import { makePromise } from './lease.ts';
import type { ConfState, LogIndex, Message, NodeId, Term } from './types.ts';
import { noteLeaderAlive } from './witness.ts';

type Append = Extract<Message, { type: 'append' }>;
type AppendResponse = Extract<Message, { type: 'append-response' }>;
type Heartbeat = Extract<Message, { type: 'heartbeat' }>;
type Snapshot = Extract<Message, { type: 'snapshot' }>;

/** Records contact with `leader`, the leader of our term, and resets the election timeout. */
export function noteLeaderContact(core: Core, leader: NodeId): void {
  core.electionElapsed = 0;
  core.leaderlessElapsed = 0;
  noteLeaderAlive(core);
  if (core.leader === leader) return;
  core.leader = leader;
  core.settings.trace?.('leader', { leader, term: core.term });
}

/** Appends entries that match our log, or refuses with a hint where the logs may match. */
export function handleAppend(core: Core, append: Append): void {
  const { log } = core;
  if (append.prevIndex < log.commit) {
    // An outdated AppendEntries: entries up to our commit index equal the leader's log.
    acknowledge(core, append.from, log.commit);
    return;
  }
  const previous = { index: append.prevIndex, term: append.prevTerm };
  const matched = log.maybeAppend(previous, append.entries);
  if (matched === undefined) {
    refuse(core, append);
    return;
  }
  log.commitTo(Math.min(append.commit, matched) as LogIndex);
  acknowledge(core, append.from, matched);
}

/** Takes the commit index of a heartbeat, which the leader caps at our matchIndex. */
export function handleHeartbeat(core: Core, heartbeat: Heartbeat): void {
  core.log.commitTo(heartbeat.commit);
  const { id: from, term } = core;
  const { from: to, readContext } = heartbeat;
  const promiseMs = makePromise(core);
  const response = { type: 'heartbeat-response', from, to, term, readContext } as const;
  core.messages.push(promiseMs === undefined ? response : { ...response, promiseMs });
}

/** Restores a snapshot whose bytes have arrived, unless our own log already covers it. */
export function handleSnapshot(core: Core, message: Snapshot): void {
  const { snapshot, from } = message;
  const { log } = core;
  if (snapshot.index <= log.commit) {
    acknowledge(core, from, log.commit);
    return;
  }
  if (log.tail.matches(snapshot.index, snapshot.term)) {
    // The log matches the snapshot there: keep it, and continue from its end.
    log.commitTo(snapshot.index);
    acknowledge(core, from, log.commit);
    return;
  }
  core.settings.trace?.('restore', { index: snapshot.index, term: snapshot.term });
  log.restore(snapshot);
  // The snapshot covers the membership changes that the driver has not applied yet.
  for (const pending of core.pendingConfigs) pending.superseded = true;
  core.confHistory.length = 0;
  adoptConfig(core, snapshot.confState, snapshot.index);
  acknowledge(core, from, snapshot.index);
}

/**
 * Sends our term to a leader of an older term, so that it steps down. No other message would inform
 * that leader.
 */
export function correctOldLeader(core: Core, to: NodeId): void {
  const { id: from, term, log } = core;
  sendAfterPersist(core, {
    type: 'append-response',
    from,
    to,
    term,
    index: log.commit,
    reject: false,
    hintIndex: 0 as LogIndex,
    hintTerm: 0 as Term,
  });
}

/** Makes `confState` the configuration in force from `index` on. */
export function adoptConfig(core: Core, confState: ConfState, index: LogIndex): void {
  core.confState = confState;
  core.confHistory.push({ index, confState });
  core.settings.trace?.('config', { index, ...confState });
}

function acknowledge(core: Core, to: NodeId, index: LogIndex): void {
  const { id: from, term } = core;
  const answer: AppendResponse = {
    type: 'append-response',
    from,
    to,
    term,
    index,
    reject: false,
    hintIndex: 0 as LogIndex,
    hintTerm: 0 as Term,
  };
  const queued = core.messagesAfterPersist;
  const last = queued[queued.length - 1];
  // The newer acknowledgement covers the older one, so appends that arrive together get one
  // response.
  const covers = last?.type === 'append-response' && last.to === to && last.term === term;
  if (covers && !last.reject && last.index <= index) queued[queued.length - 1] = answer;
  else queued.push(answer);
}

function refuse(core: Core, append: Append): void {
  const { id: from, term, log } = core;
  // Skip our entries whose term is higher than that of the leader's prevIndex: they cannot match.
  const asked = Math.min(append.prevIndex, log.lastIndex) as LogIndex;
  const hint = log.tail.lastNotAbove(asked, append.prevTerm);
  core.settings.trace?.('refuse', { prevIndex: append.prevIndex, hint: hint.index });
  sendAfterPersist(core, {
    type: 'append-response',
    from,
    to: append.from,
    term,
    index: append.prevIndex,
    reject: true,
    hintIndex: hint.index,
    hintTerm: hint.term,
  });
}
