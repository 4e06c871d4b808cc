/**
 * Mutants: intentional faults, each an edit of the product's source, which the simulator must
 * detect. An edit's `find` has to occur exactly once in its file, so that it follows the code or
 * fails.
 */

import { clusterMutants } from './agents/mutants.ts';
import type { ClusterOptions } from './agents/swarm.ts';
import type { CheckerName } from './checkers/failing.ts';
import { roleMutants } from './role-mutants.ts';
import { rollbackMutants } from './rollback/mutants.ts';
import { rotationMutants } from './rotation-mutants.ts';
import { volumeMutants } from './volumes/mutants.ts';
import { witnessMutants } from './witness-mutants.ts';
import type { Edit } from './world/product.ts';
import type { SwarmOptions } from './world/swarm.ts';
import { themeOfElections, themeOfSnapshots } from './world/swarm.ts';

export type Mutant = {
  readonly name: string;
  readonly edits: readonly Edit[];
  /** The kind of simulation: a cluster, a volume, or a disk that goes back. Default: a Raft group. */
  readonly world?: 'cluster' | 'volume' | 'rollback';
  /** Changes the drawn options, which have no witnesses or lasting faults. Default: not. */
  readonly adjust?: (drawn: SwarmOptions) => SwarmOptions;
  /** Likewise for a cluster. */
  readonly adjustCluster?: (drawn: ClusterOptions) => ClusterOptions;
  /** Checkers that detect the cause; omitted where the consequences have to be detected as well. */
  readonly skip?: readonly CheckerName[];
};

/** The checkers that detect a cause at once, before its consequences. */
const CAUSES: readonly CheckerName[] = [
  'durable before sent',
  'durable before applied',
  'commit quorum',
  'one vote per term',
];
/** Checkers that use logs and revisions, which clients do not see. */
const INSIDERS: readonly CheckerName[] = [
  ...CAUSES,
  'commit order',
  'applied alike',
  'applied once',
  'log matching',
  'leader completeness',
  'snapshot',
  'reads',
  'watches',
  'writes survive',
  'fencing',
];

type Change = readonly [file: string, find: string, replace: string];

const mutant = (name: string, ...changes: readonly Change[]): Mutant => ({
  name,
  edits: changes.map(([file, find, replace]) => ({ file, find, replace })),
});
const core = (name: string, ...changes: readonly Change[]): Mutant =>
  mutant(name, ...changes.map(([file, ...texts]) => [`raft/${file}`, ...texts] as const));
const driver = (name: string, ...changes: readonly Change[]): Mutant =>
  mutant(name, ...changes.map(([file, ...texts]) => [`src/consensus/${file}`, ...texts] as const));
const store = (name: string, ...changes: readonly Change[]): Mutant =>
  mutant(name, ...changes.map(([file, ...texts]) => [`src/store/${file}`, ...texts] as const));

const amidLastingFaults = (of: Mutant): Mutant => ({
  ...of,
  adjust: (drawn) => ({
    ...drawn,
    founders: 3,
    foundedAlone: false,
    faultyMs: 500,
    lastingFaults: true,
  }),
});
const seenLate = (of: Mutant): Mutant => ({
  ...of,
  name: `${of.name}, by its consequences`,
  skip: CAUSES,
});
const seenByClients = (of: Mutant): Mutant => ({
  ...of,
  name: `${of.name}, by what clients see`,
  skip: INSIDERS,
});
const amidSnapshots = (of: Mutant): Mutant => ({ ...of, adjust: themeOfSnapshots });
const amidOldReleases = (of: Mutant): Mutant => ({
  ...of,
  adjust: (drawn) => ({ ...drawn, releases: { ...drawn.releases, olds: 0.5 } }),
});
/** Frequent changes of leader with uncommitted tails, and logs replicated entry by entry. */
const amidFallenLeaders = (of: Mutant): Mutant => ({
  ...of,
  adjust: (drawn) => ({
    ...themeOfElections(drawn),
    founders: 5,
    foundedAlone: false,
    changeEveryMs: Number.POSITIVE_INFINITY,
    raft: { ...drawn.raft, appendBytesMax: 40, inflightMessagesMax: 1 },
    strikes: {
      moments: ['elected', 'commit', 'acknowledgement'],
      odds: 0.25,
      kinds: ['crash', 'cut'],
      delayMs: 2,
      meanMs: 300,
    },
    snapshotEntries: 100_000,
    clients: { ...drawn.clients, floodEveryMs: 60, floodMax: 3, count: 4 },
  }),
});
/** Watches that move between members, some of which are partitioned, and catch up by a snapshot. */
const amidWatchers = (of: Mutant): Mutant => ({
  ...of,
  adjust: (drawn) => ({
    ...themeOfSnapshots(drawn),
    founders: 3,
    foundedAlone: false,
    historyEvents: 50_000,
    partition: { everyMs: 600, leastMs: 200, meanMs: 500, modes: ['single'], oneWay: 0 },
    network: {
      ...drawn.network,
      loss: 0,
      delayMeanMs: 1,
      delayFloorMs: 0.1,
      bytesPerMs: 100_000,
      heldByCut: 0,
      noticeMs: 50,
    },
    disk: { ...drawn.disk, floorMs: 0, meanMs: 0.2 },
    clients: {
      ...drawn.clients,
      count: 6,
      watchers: 3,
      groups: 1,
      reads: 0.1,
      thinkMeanMs: 10,
      toClaiming: 1,
    },
  }),
});
/**
 * Many clients that read and write at members that claim leadership, and leaders that are
 * partitioned and paused.
 */
const amidClients = (of: Mutant): Mutant => ({
  ...of,
  adjust: (drawn) => ({
    ...drawn,
    partition: { ...drawn.partition, everyMs: 1_000, modes: ['leader'] },
    pause: { ...drawn.pause, everyMs: 1_500, leader: 0.7 },
    clients: {
      ...drawn.clients,
      count: 6,
      groups: 1,
      reads: 0.5,
      toClaiming: 0.3,
      thinkMeanMs: 10,
    },
  }),
});
/** Leaders with lease reads that are partitioned, while the others try to replace them early. */
const amidLeases = (of: Mutant): Mutant => ({
  ...of,
  adjust: (drawn) => ({
    ...drawn,
    founders: 3,
    foundedAlone: false,
    membersMax: 3,
    reads: 'lease',
    drift: 0.05,
    tickMs: 50,
    electionTicks: 5,
    heartbeatTicks: 1,
    loopLagMs: 0,
    hintEveryMs: 10,
    transferEveryMs: 500,
    changeEveryMs: Number.POSITIVE_INFINITY,
    partition: {
      everyMs: 500,
      leastMs: 1_200,
      meanMs: 300,
      oneWay: 0,
      modes: ['leader', 'single'],
    },
    network: {
      ...drawn.network,
      delayFloorMs: 0.1,
      delayMeanMs: 0.2,
      bytesPerMs: 100_000,
      loss: 0,
      replay: 0,
      reorder: 0,
      noticeMs: 50,
    },
    disk: { ...drawn.disk, floorMs: 0, meanMs: 0.2 },
    pause: { everyMs: 700, leastMs: 500, meanMs: 200, leader: 1, asleep: 1 },
    strikes: {
      moments: ['hand-over'],
      odds: 0.5,
      kinds: ['cut'],
      delayMs: 0.5,
      meanMs: 500,
    },
    crash: { ...drawn.crash, everyMs: Number.POSITIVE_INFINITY },
    clients: {
      ...drawn.clients,
      count: 7,
      groups: 1,
      reads: 0.5,
      toClaiming: 0.3,
      thinkMeanMs: 30,
      paddingBytesMax: 0,
      watchers: 0,
      floodEveryMs: Number.POSITIVE_INFINITY,
    },
  }),
});
/** Frequent changes of the encryption key. */
const amidKeys = (of: Mutant): Mutant => ({
  ...of,
  adjust: (drawn) => ({
    ...(of.adjust?.(drawn) ?? drawn),
    keyChangeEveryMs: 300,
    releases: { olds: 0, changeOdds: 0, raiseAfterMs: 100 },
  }),
});
/** Corrupted disks. */
const amidDamage = (of: Mutant): Mutant => ({
  ...of,
  adjust: (drawn) => ({
    ...drawn,
    founders: 3,
    foundedAlone: false,
    changeEveryMs: Number.POSITIVE_INFINITY,
    damageDisk: { everyMs: 500, leastMs: 1, meanMs: 10 },
    disk: { ...drawn.disk, segmentBytes: 5 * 1024 },
  }),
});

const voteTwice = core('a member votes for every candidate', [
  'election.ts',
  'core.vote === from ||',
  'true ||',
]);
const countUnsynced = core('the leader counts entries that are not on its disk', [
  'replication.ts',
  'core.log.stable : ',
  'core.log.lastIndex : ',
]);
const halfIsEnough = core('half of the voters are a quorum', [
  'quorum.ts',
  'return Math.floor(count / 2) + 1;',
  'return Math.max(1, Math.floor(count / 2));',
]);
const olderTerms = core('entries of older terms are committed by counting', [
  'replication.ts',
  ' || log.tail.termAt(index) !== core.term',
  '',
]);
const sendEarly = driver('send acknowledgements before entries are durable', [
  'engine.ts',
  'for (const message of ready.messages) this.#send(message);',
  'for (const message of [...ready.messages, ...ready.messagesAfterPersist]) this.#send(message);',
]);
const readNobody = driver('a read is not confirmed by a quorum', [
  'relay/relayed-consensus.ts',
  'const asked = this.#ask();',
  'const asked = Promise.resolve(0 as LogIndex);',
]);
const applyRetries = store('a retried write takes effect twice', [
  'sessions.ts',
  'if (earlier !== undefined) return earlier;',
  '',
]);
const mixResults = driver('a command gets the result of another', [
  'relay/relayed-consensus.ts',
  'this.#machine.resultAt(answer)',
  'this.#machine.resultAt(this.#applied)',
]);
const staleFence = store('the fence accepts an older term', [
  'state.ts',
  'if (fence.term !== newestTerm)',
  'if (fence.term > newestTerm)',
]);

export const mutants: readonly Mutant[] = [
  sendEarly,
  { ...seenLate(sendEarly), adjust: themeOfElections },
  {
    ...driver('call persisted before the write is durable', [
      'engine.ts',
      '    this.#storage.append({ entries, hardState }).then(\n',
      '    outstanding.durable = true;\n    this.#acknowledge();\n    this.#storage.append({ entries, hardState }).then(\n',
    ]),
    skip: CAUSES,
  },
  driver('do not write votes and terms to disk', [
    'engine.ts',
    '    this.#storage.append({ entries, hardState }).then(\n',
    '    this.#storage.append({ entries, hardState: undefined }).then(\n',
  ]),
  driver('writes of the log are not synced', ['wal/segment-file.ts', ' | constants.O_DSYNC', '']),
  applyRetries,
  seenByClients(applyRetries),
  amidSnapshots(
    store('a snapshot lacks the sessions', [
      'sessions.ts',
      'sessions: [...this.#sessions].map(',
      'sessions: [].map(',
    ]),
  ),
  driver('a read does not wait for its read index', [
    'relay/relayed-consensus.ts',
    'if (position <= this.#applied) return',
    'if (position >= 0) return',
  ]),
  amidClients(
    driver('a read shares the read index of an earlier request', [
      'relay/relayed-consensus.ts',
      'this.#calls.whenSent(() => {',
      'void position.catch(() => {}).finally(() => {',
    ]),
  ),
  driver('a page of entries is applied in the wrong order', [
    'relay/machine-relay.ts',
    'const page = entries.map(',
    'const page = entries.toReversed().map(',
  ]),
  mixResults,
  readNobody,
  amidClients(seenByClients(readNobody)),
  driver('a write is acknowledged when it is proposed', [
    'proposals/proposals.ts',
    'this.#placements.add(placed, attempt);',
    "attempt.settle({ ...placed, kind: 'applied', result: { kind: 'committed', revision: 1 } });",
  ]),
  driver('a write lost with its leader is reported as dropped', [
    'proposals/placements.ts',
    'waiter.settle(unknown(reason));',
    "waiter.settle({ kind: 'dropped', reason });",
  ]),
  driver('a forwarded write whose stream was lost is reported as refused', [
    'proposals/forwarder.ts',
    'settleOnce(sent, number, unknown(reason));',
    'settleOnce(sent, number, refused(reason));',
  ]),
  amidOldReleases(
    driver('a request whose response was lost is reported as refused', [
      'proposals/by-request.ts',
      '(isRefused ? refused : unknown)',
      'refused',
    ]),
  ),
  driver(
    'a write outlives its leader, and takes the result of any entry at its index',
    ['proposals/proposals.ts', 'this.#placements.abandon(reason);', ''],
    ['proposals/placements.ts', 'placed.term === term', 'term > 0'],
  ),
  driver('a forwarded write that was applied before its index came is reported as refused', [
    'proposals/placements.ts',
    "unknown('applied before its index was known')",
    "refused('applied before its index was known')",
  ]),
  driver('the leader answers forwarded writes under the numbers of others', [
    'proposals/server.ts',
    'firstNumber + at',
    'firstNumber + items.length - 1 - at',
  ]),
  driver('a page of entries is overtaken by later messages to the store', [
    'relay/machine-relay.ts',
    "this.#calls.tellLater('machine.apply', page);",
    "this.#clock.after(LINGER_MS, () => this.#calls.tell('machine.apply', page));",
  ]),
  amidSnapshots(
    driver('the log is compacted before its snapshot is durable', [
      'snapshot/snapshotter.ts',
      '      await writer.commit();\n',
      '      await storage.compact(meta.index);\n      await writer.commit();\n',
    ]),
  ),
  amidSnapshots(
    driver('a log older than the snapshot is read as its continuation', [
      'wal/log-replay.ts',
      'if (snapshot.index < first.index) return false;',
      'if (snapshot.index >= 0) return false;',
    ]),
  ),
  amidSnapshots(
    driver('an older snapshot is installed than the one on disk', [
      'snapshot/receiver.ts',
      'snapshot: newest ?? meta',
      'snapshot: meta',
    ]),
  ),
  amidDamage(
    driver('a corrupt middle is read as the end of the log', [
      'wal/segment.ts',
      'if (survivor !== undefined) {',
      'if (survivor !== undefined && survivor < 0) {',
    ]),
  ),
  amidDamage(
    driver('records missing at the end of a segment are not detected', [
      'wal/segment.ts',
      'if (former === undefined || firstSequence === former.scanned.nextSequence) return;',
      'if (former === undefined || firstSequence > 0) return;',
    ]),
  ),
  driver('a new leader counts every voter as present', [
    'autopilot.ts',
    '(heard ? 0 : PRESENT_MS)',
    '0',
  ]),
  voteTwice,
  seenLate(voteTwice),
  core(
    'votes of an older term count',
    ['step.ts', 'if (term < core.term) {', "if (term < core.term && type !== 'vote-response') {"],
    ['election.ts', 'if (answer.term === term) recordVote', 'recordVote'],
  ),
  core('a vote ignores the log of the candidate', [
    'election.ts',
    'const granted = free && upToDate;',
    'const granted = free || upToDate !== upToDate;',
  ]),
  core('a vote is sent before it is durable', [
    'election.ts',
    "sendAfterPersist(core, response(core, 'vote-response', from, core.term, !granted));",
    "core.messages.push(response(core, 'vote-response', from, core.term, !granted));",
  ]),
  olderTerms,
  amidFallenLeaders(seenLate(olderTerms)),
  countUnsynced,
  seenLate(countUnsynced),
  halfIsEnough,
  seenLate(halfIsEnough),
  amidClients(seenByClients(halfIsEnough)),
  core('the leader counts twice', [
    'quorum.ts',
    'return acks[majorityOf(voters.length) - 1] ?? 0;',
    'return acks[Math.max(0, majorityOf(voters.length) - 2)] ?? 0;',
  ]),
  core('a joint configuration commits with its new half only', [
    'quorum.ts',
    'const both = Math.min(incoming, outgoing);',
    'const both = incoming === Number.POSITIVE_INFINITY ? outgoing : incoming;',
  ]),
  core('membership changes may overlap', [
    'membership.ts',
    'core.pendingConfIndex > core.log.applied',
    'core.pendingConfIndex > Number.MAX_SAFE_INTEGER',
  ]),
  core('a joint configuration is never left', [
    'membership.ts',
    "if (core.role !== 'leader' || !core.confState.autoLeave) return;",
    'return;',
  ]),
  core('a snapshot lacks its configuration', [
    'follower.ts',
    '  adoptConfig(core, snapshot.confState, snapshot.index);\n',
    '  core.confHistory.push({ index: snapshot.index, confState: core.confState });\n',
  ]),
  core('a heartbeat commits beyond matchIndex', [
    'replication.ts',
    'Math.min(progress.match, core.log.commit)',
    'Math.max(0, core.log.commit)',
  ]),
  core('a conflicting entry is not truncated', [
    'log.ts',
    '!this.tail.matches(entry.index, entry.term)',
    'entry.index > this.lastIndex',
  ]),
  core('an append ignores prevLogTerm', [
    'log.ts',
    'if (!this.tail.matches(previous.index, previous.term)) return undefined;',
    'if (previous.index > this.lastIndex) return undefined;',
  ]),
  core('a write of truncated entries counts as durable', [
    'log.ts',
    'for (const write of this.#writes) write.through = Math.min(write.through, last);',
    '',
  ]),
  core('a read index is not confirmed', [
    'read-index.ts',
    'if (round.context > confirmed) break;',
    'if (round.context > confirmed + 1e9) break;',
  ]),
  core('a request of any member confirms the leader', [
    'read-index.ts',
    '(node) => (node === id || node === from ? 1 : 0)',
    '() => 1',
  ]),
  core('a new leader answers reads at once', [
    'read-index.ts',
    'return core.log.tail.termAt(core.log.commit) === core.term;',
    'return core.term > 0;',
  ]),
  core('a leadership transfer never times out', [
    'step.ts',
    "abortTransfer(core, 'it took an election timeout');",
    '',
  ]),
  core('a lost append is not detected', ['replication.ts', '  progress.release();\n', '']),
  core('terms are not made durable', [
    'ready.ts',
    'if (hardState.term !== term || hardState.vote !== vote) return true;',
    'if (hardState.vote !== undefined && hardState.vote !== vote) return false;',
  ]),
  amidLeases(
    core('a leader relies on lease promises after TimeoutNow', [
      'lease.ts',
      'if (core.lease.timeoutNowSent || core.transferTarget !== undefined) return false;',
      '',
    ]),
  ),
  amidLeases(
    driver('a machine does not detect its sleep', [
      'clocks.ts',
      'if (leapMs > LEAP_MS) this.#leaptMs += leapMs;',
      '',
    ]),
  ),
  staleFence,
  store('a transaction ignores its checks', [
    'state.ts',
    'return found?.revision === check.revision;',
    'return found !== undefined;',
  ]),
  store('two replicas order a session table differently', [
    'sessions.ts',
    'this.#sessions.delete(client);\n    this.#sessions.set(client, session);',
    'if (Math.random() < 0.9) this.#sessions.delete(client);\n    this.#sessions.set(client, session);',
  ]),
  amidSnapshots(
    store('watches get no events for an installed snapshot', [
      'state.ts',
      'for (const event of events) this.#hub.collect(event);',
      '',
    ]),
  ),
  amidWatchers(
    store('a watch may resume within a jump', [
      'history.ts',
      'return this.#jumpAt(from)?.to;',
      'return undefined;',
    ]),
  ),
  amidKeys(
    store('a command with a former key is accepted', [
      'encryption.ts',
      'if (encrypted.under !== this.#key?.id) return undefined;',
      '',
    ]),
  ),
  amidKeys(
    store('a snapshot contains unencrypted values', [
      'snapshot.ts',
      'if (!encryption?.encrypts(key)) return',
      "if (key !== '') return",
    ]),
  ),
  amidKeys(
    store('a snapshot does not mark encrypted values', [
      'state.ts',
      'encryption: this.encryption.image(),',
      'encryption: undefined,',
    ]),
  ),
  ...rotationMutants.map(amidKeys),
  ...roleMutants.map(amidKeys),
  amidLastingFaults(
    core('a stalled member never campaigns', [
      'fitness.ts',
      'return core.leaderlessElapsed <',
      "return core.fitness === 'stalled' || core.leaderlessElapsed <",
    ]),
  ),
  amidLastingFaults(
    driver('a stalled leader never steps down', ['hand-over.ts', '      core.stepDown();\n', '']),
  ),
  ...witnessMutants,
  ...rollbackMutants,
  ...clusterMutants,
  ...volumeMutants,
];
