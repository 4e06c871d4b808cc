/**
 * The 36 behaviours of a complete Raft, each with its tests and, for every test, an edit that
 * removes the behaviour from the code: then the test has to fail. An edit's `find` occurs exactly
 * once in its file.
 */

/** An edit of a source file; `file` is relative to the project's root. */
export type Edit = { readonly file: string; readonly find: string; readonly replace: string };

export type Guard = {
  /** Relative to `test/`. */
  readonly file: string;
  /** The test's name; `*` stands for the part that a loop fills in. */
  readonly test: string;
  readonly without: Edit;
};

export type Behaviour = {
  readonly number: number;
  readonly name: string;
  readonly guards: readonly Guard[];
};

const guard = (file: string, test: string, without: Edit): Guard => ({ file, test, without });
const play = (name: string, without: Edit): Guard => ({
  file: `raft/plays/${name}.play`,
  test: `play: ${name.replaceAll('-', ' ')}`,
  without,
});
const core = (file: string, find: string, replace = ''): Edit => ({
  file: `raft/${file}`,
  find,
  replace,
});
const driver = (file: string, find: string, replace = ''): Edit => ({
  file: `src/consensus/${file}`,
  find,
  replace,
});

const election = 'raft/paper-election.test.ts';
const replication = 'raft/paper-replication.test.ts';
const durability = 'raft/durability.test.ts';
const lease = 'raft/lease.test.ts';
const limits = 'raft/limits.test.ts';
const log = 'raft/log.test.ts';
const progress = 'raft/progress.test.ts';
const snapshots = 'raft/snapshots.test.ts';
const members = 'raft/membership.test.ts';
const reads = 'raft/reads-and-transfer.test.ts';
const wal = 'consensus/wal/write-ahead-log.test.ts';
const voters = 'consensus/membership.test.ts';

const noPromise = core(
  'lease.ts',
  'core.lease.promiseElapsed < lease.promiseTicks',
  'core.lease.promiseElapsed < 0',
);
const noLease = core(
  'election.ts',
  'return core.leader !== undefined && core.electionElapsed < leaseTicks(core);',
  'return false;',
);

export const behaviours: readonly Behaviour[] = [
  {
    number: 1,
    name: 'randomised timeout, redrawn at each role change',
    guards: [
      guard(
        election,
        '5.2: election timeouts are chosen randomly from a fixed interval, at each role change',
        core('roles.ts', '  core.jitter = core.settings.random();\n'),
      ),
    ],
  },
  {
    number: 2,
    name: 'one vote per term, durable before the reply leaves',
    guards: [
      guard(
        election,
        '5.2: each server votes for at most one candidate in a term, first come first served',
        core('election.ts', 'core.vote === from ||', 'true ||'),
      ),
      guard(
        durability,
        'durability: a vote leaves after it is durable',
        core(
          'election.ts',
          "sendAfterPersist(core, response(core, 'vote-response',",
          "core.messages.push(response(core, 'vote-response',",
        ),
      ),
    ],
  },
  {
    number: 3,
    name: "a candidate's log must be at least as up to date as the voter's",
    guards: [
      guard(
        election,
        '5.4.1: a voter refuses a candidate whose log is less up to date than its own',
        core('election.ts', 'const granted = free && upToDate;', 'const granted = free;'),
      ),
    ],
  },
  {
    number: 4,
    name: 'messages of lower terms are refused, higher terms make a leader step down',
    guards: [
      guard(
        election,
        '5.1: a request with a stale term is rejected',
        core('step.ts', 'if (term < core.term) {', 'if (term < 0) {'),
      ),
      guard(
        election,
        '5.1: a server that sees a larger term takes it over',
        core(
          'step.ts',
          '  becomeFollower(core, term, isFromLeader(message) ? from : undefined);\n',
        ),
      ),
    ],
  },
  {
    number: 5,
    name: 'pre-vote',
    guards: [
      play(
        'prevote-rejoin',
        core('step.ts', "maybeCampaign(core, 'pre-vote');", "maybeCampaign(core, 'transfer');"),
      ),
      guard(
        election,
        '9.6: a pre-vote changes no term and no vote',
        core('step.ts', "if (type === 'pre-vote' || (", 'if (('),
      ),
    ],
  },
  {
    number: 6,
    name: 'pre-votes of lower terms are answered with an explicit refusal',
    guards: [
      guard(
        election,
        '5.1: a request with a stale term is rejected',
        core('step.ts', '    refuseOldPreVote(core, message);\n'),
      ),
    ],
  },
  {
    number: 7,
    name: 'check-quorum',
    guards: [
      guard(
        election,
        'a leader without a quorum steps down, one with a quorum stays',
        core('step.ts', '!quorumIsActive(core)', '!quorumIsActive(core) && core.term < 0'),
      ),
      play('checkquorum', core('step.ts', '!quorumIsActive(core)', 'core.term < 0')),
    ],
  },
  {
    number: 8,
    name: 'votes are refused while the leader is in contact; not on a leadership transfer, nor by pre-candidates',
    guards: [
      guard(
        election,
        '4.2.3: votes are refused while a leader is in contact, except on a leadership transfer',
        noLease,
      ),
      play('transfer', core('step.ts', '!message.transfer && inLease(core)', 'inLease(core)')),
      play(
        'lease-refusal',
        core(
          'election.ts',
          'return core.leader !== undefined && core.electionElapsed < leaseTicks(core);',
          'return core.leader !== undefined;',
        ),
      ),
    ],
  },
  {
    number: 9,
    name: 'a candidate stuck in a higher term rejoins',
    guards: [
      play(
        'stuck-candidate-release',
        core('step.ts', '    correctOldLeader(core, message.from);\n'),
      ),
    ],
  },
  {
    number: 10,
    name: 'a leader reported dead by the mesh is forgotten, but never while a lease promise to it holds',
    guards: [
      play('forget-leader', core('raw-node.ts', '    core.leader = undefined;\n')),
      play('forget-leader-mistaken', core('follower.ts', '  core.leader = leader;\n')),
      guard(
        lease,
        'lease: a follower that promised neither votes nor campaigns, whatever it forgot',
        noPromise,
      ),
    ],
  },
  {
    number: 11,
    name: 'no campaign while a committed membership change is not applied',
    guards: [
      play(
        'unapplied-config-blocks-campaign',
        core(
          'election.ts',
          'if (core.log.hasUnappliedConfig()) return',
          'if (core.term < 0) return',
        ),
      ),
    ],
  },
  {
    number: 12,
    name: 'a learner answers vote requests',
    guards: [
      play(
        'learner-must-vote',
        core(
          'election.ts',
          'const granted = free && upToDate;',
          'const granted = free && upToDate && isVoter(core.confState, core.id);',
        ),
      ),
    ],
  },
  {
    number: 13,
    name: 'removed members get no votes and start no elections',
    guards: [
      guard(
        members,
        'membership: votes are refused to a member whose removal is applied',
        core('step.ts', 'isRemoved(core.confState, from)', 'core.term < 0'),
      ),
      play(
        'removed-member-is-harmless',
        core('step.ts', 'isRemoved(core.confState, from)', 'core.term < 0'),
      ),
      guard(
        election,
        'a learner does not campaign, but answers vote requests',
        core('election.ts', "  if (!isVoter(core.confState, core.id)) return 'is no voter';\n"),
      ),
    ],
  },
  {
    number: 14,
    name: 'a new leader appends an empty entry, and counts acknowledgements of its own term only',
    guards: [
      guard(
        replication,
        '5.4.2: a new leader begins its term with an empty entry',
        core('roles.ts', "  appendOwn(core, 'empty', [core.settings.termNonce()]);\n"),
      ),
      play(
        'commit-own-term-only',
        core('replication.ts', ' || log.tail.termAt(index) !== core.term'),
      ),
    ],
  },
  {
    number: 15,
    name: 'refusal hints skip whole terms, on follower and leader',
    guards: [
      guard(
        replication,
        '5.3: probing for the matching index skips whole terms',
        core(
          'follower.ts',
          'log.tail.lastNotAbove(asked, append.prevTerm);',
          '{ index: asked, term: log.tail.termAt(asked) ?? append.prevTerm };',
        ),
      ),
      guard(
        replication,
        '5.3: probing for the matching index skips whole terms',
        core(
          'replication.ts',
          'tail.lastNotAbove(answer.hintIndex, answer.hintTerm).index',
          'answer.hintIndex',
        ),
      ),
    ],
  },
  {
    number: 16,
    name: 'progress states probe, replicate, snapshot; a heartbeat ends probing in an idle group',
    guards: [
      play('heartbeat-recovers-from-probing', core('replication.ts', '  progress.release();\n')),
      guard(
        progress,
        'progress: on an idle group a heartbeat is enough to end a probe',
        core('replication.ts', " || progress.state === 'probe')\n", ')\n'),
      ),
      guard(
        progress,
        'progress: probing sends one append, then waits for a response',
        core('progress.ts', '      this.#waiting = true;\n      return;\n', '      return;\n'),
      ),
    ],
  },
  {
    number: 17,
    name: 'in-flight appends are bounded by count and bytes',
    guards: [
      guard(
        limits,
        'limits: in-flight appends are bounded by count',
        core('inflights.ts', 'this.#count >= this.#messagesMax || ', ''),
      ),
      guard(
        limits,
        'limits: in-flight appends are bounded by bytes',
        core('inflights.ts', ' || this.#bytes >= this.#bytesMax', ''),
      ),
    ],
  },
  {
    number: 18,
    name: 'with a full in-flight window an empty append detects that all were lost',
    guards: [
      guard(
        limits,
        'limits: a full in-flight window lets one empty append through after a heartbeat response',
        core(
          'replication.ts',
          'if (entries.length === 0 && !due) return false;',
          'if (entries.length === 0 && (windowFull || !due)) return false;',
        ),
      ),
      play('slow-follower', core('replication.ts', '  progress.release();\n')),
    ],
  },
  {
    number: 19,
    name: 'quota of uncommitted bytes; empty entries are exempt',
    guards: [
      guard(
        limits,
        'limits: a partitioned leader stops taking proposals',
        core('proposals.ts', 'core.uncommittedBytes + bytes > uncommittedBytesMax', 'bytes < 0'),
      ),
      guard(
        limits,
        'limits: proposals beyond the quota of uncommitted bytes are dropped',
        core('proposals.ts', '    bytes > 0 &&\n'),
      ),
    ],
  },
  {
    number: 20,
    name: 'committed entries come in pages',
    guards: [
      guard(
        limits,
        'limits: committed entries come in pages, one after the other',
        core('log.ts', 'const room = bytesMax - this.#applyingBytes;', 'const room = 2 ** 40;'),
      ),
    ],
  },
  {
    number: 21,
    name: 'a lost commit index is sent again',
    guards: [
      play(
        'lagging-commit',
        core('replication.ts', 'Math.min(progress.match, core.log.commit)', '0'),
      ),
    ],
  },
  {
    number: 22,
    name: 'duplicate and late messages do no harm; heartbeats commit up to matchIndex only',
    guards: [
      guard(
        replication,
        '5.3: duplicate and late messages change nothing',
        core('log.ts', 'const fresh = entries.findIndex(', 'const fresh = 0 * entries.findIndex('),
      ),
      guard(
        progress,
        'progress: outdated acknowledgements and refusals change nothing',
        core('progress.ts', '    if (index <= this.match) return false;\n'),
      ),
      guard(
        replication,
        '5.3: a heartbeat commits only what the follower has acknowledged',
        core('replication.ts', 'Math.min(progress.match, core.log.commit)', 'core.log.commit'),
      ),
    ],
  },
  {
    number: 23,
    name: 'no message is sent, and no vote or acknowledgement counts, before its write is durable',
    guards: [
      guard(
        durability,
        'durability: an acknowledgement leaves after the entries are durable',
        core('follower.ts', '  else queued.push(answer);', '  else core.messages.push(answer);'),
      ),
      guard(
        durability,
        'durability: requests for votes leave after the log and the term they speak of',
        core(
          'election.ts',
          "if (type === 'vote') sendAfterPersist(core, message);",
          "if (type === 'vote') core.messages.push(message);",
        ),
      ),
      guard(
        durability,
        'durability: the own vote counts when it is durable, and only in its term',
        core('roles.ts', '  core.selfVoteDue = true;', '  core.votes.set(core.id, true);'),
      ),
      play(
        'async-leader-persist',
        core('replication.ts', 'core.log.stable : ', 'core.log.lastIndex : '),
      ),
    ],
  },
  {
    number: 24,
    name: 'a finished write of entries that were truncated meanwhile does not count as durable',
    guards: [
      guard(
        log,
        'log: an acknowledged write counts only while its entries are in the log',
        core(
          'log.ts',
          '    for (const write of this.#writes) write.through = Math.min(write.through, last);\n',
        ),
      ),
      play(
        'async-writes-overlap',
        core(
          'log.ts',
          '    for (const write of this.#writes) write.through = Math.min(write.through, last);\n',
        ),
      ),
    ],
  },
  {
    number: 25,
    name: 'a torn WAL tail is truncated, a corrupt middle is refused',
    guards: [
      guard(
        wal,
        'wal: a torn group loses its tail only, wherever its pages were lost',
        driver('wal/segment.ts', 'found.batchStart > end', 'found.batchStart > 0'),
      ),
      guard(
        wal,
        'wal: a flipped bit in the middle is refused with the place and a remedy',
        driver('wal/segment.ts', 'if (survivor !== undefined) {', 'if (survivor === -1) {'),
      ),
    ],
  },
  {
    number: 26,
    name: 'a lost, wiped or older data directory is detected, and never votes again',
    guards: [
      guard('membership/joining/own-identity.test.ts', 'identity: * is refused with the remedy', {
        file: 'src/membership/joining/own-identity.ts',
        find: 'file.settled && !hasLog',
        replace: 'false',
      }),
      guard(
        'consensus/lost-data.test.ts',
        'lost data: a member with an older copy of its disk stops with the reason',
        driver('open-state.ts', 'if (commit <= lastIndex) return undefined;', 'return undefined;'),
      ),
      guard(
        replication,
        'losing acknowledged entries violates an invariant',
        core(
          'log.ts',
          "      failInvariant('a member holds every entry it acknowledged; lost data needs a new identity', {\n",
          '      Object.is(index, {\n',
        ),
      ),
    ],
  },
  {
    number: 27,
    name: 'snapshot to a peer behind the log; appends pause, and resume on report or acknowledgement',
    guards: [
      play(
        'snapshot-fallback',
        core(
          'progress.ts',
          "return this.state === 'snapshot' || this.#waiting;",
          'return this.#waiting;',
        ),
      ),
      play(
        'snapshot-failed',
        core('replication.ts', '  if (!ok) progress.pendingSnapshot = 0 as LogIndex;\n'),
      ),
      play(
        'snapshot-resumes-by-ack',
        core('replication.ts', 'progress.match + 1 >= core.log.firstIndex', 'core.term < 0'),
      ),
    ],
  },
  {
    number: 28,
    name: 'a snapshot carries the whole configuration, and replaces a conflicting log',
    guards: [
      guard(
        members,
        'membership: a member that joins in a joint configuration learns all of it from the snapshot',
        core('follower.ts', '  adoptConfig(core, snapshot.confState, snapshot.index);\n'),
      ),
      guard(
        members,
        'membership: a snapshot carries the configuration of its index, not the current one',
        core(
          'core.ts',
          'for (const entry of core.confHistory) if (entry.index <= index) found = entry.confState;',
          'found = core.confState;',
        ),
      ),
      guard(
        snapshots,
        'snapshots: one that conflicts with the log replaces all of it',
        core('log.ts', '    this.tail.reset(meta);\n'),
      ),
    ],
  },
  {
    number: 29,
    name: 'snapshots in chunks, to active members only, while the log they need next is retained',
    guards: [
      guard(
        snapshots,
        'snapshots: an inactive member gets none',
        core('replication.ts', '  if (!progress.recentlyActive) return false;\n'),
      ),
      guard(
        'consensus/snapshot/snapshotter.test.ts',
        'snapshotter: while one is being sent, the log behind it stays as long as that takes',
        driver('snapshot/snapshotter.ts', 'this.#components.retain() + 1', 'keepFrom'),
      ),
    ],
  },
  {
    number: 30,
    name: 'a stalled disk or state machine makes the leader transfer leadership',
    guards: [
      guard(
        'consensus/leader-duties.test.ts',
        'stalls: a leader * transfers leadership, and is not elected again',
        driver('stall-watch.ts', 'ageMs >= applyMs', 'standingMs < 0'),
      ),
      guard(
        'consensus/leader-duties.test.ts',
        'stalls: a leader * transfers leadership, and is not elected again',
        driver('stall-watch.ts', 'writeAgeMs >= diskMs', 'writeAgeMs < 0'),
      ),
      guard(
        'raft/fitness.test.ts',
        'fitness: a stalled member ignores TimeoutNow, and still votes',
        core(
          'election.ts',
          "  if (kind === 'transfer' && core.fitness === 'stalled') return 'is stalled';\n",
        ),
      ),
      guard(
        'raft/fitness.test.ts',
        'fitness: *, the voter with the longest log is elected as a last resort',
        core('fitness.ts', 'core.leaderlessElapsed <', '0 <'),
      ),
    ],
  },
  {
    number: 31,
    name: 'one membership change in flight; several steps by joint consensus with both majorities',
    guards: [
      guard(
        members,
        'membership: one change is in flight at a time',
        core(
          'membership.ts',
          'if (core.pendingConfIndex > core.log.applied) {',
          'if (core.term < 0) {',
        ),
      ),
      guard(
        members,
        'membership: in a joint configuration both halves have to agree',
        core('quorum.ts', 'const both = Math.min(incoming, outgoing);', 'const both = incoming;'),
      ),
      guard(
        members,
        'membership: in a joint configuration votes of both halves are needed',
        core(
          'quorum.ts',
          "return incoming === 'won' && outgoing === 'won' ? 'won' : 'pending';",
          "return incoming === 'won' ? 'won' : 'pending';",
        ),
      ),
      guard(
        'raft/config-change.test.ts',
        'config change: every change agrees with a count node by node',
        core('config-change.ts', '(outgoing.has(node) ? learnersNext : learners)', '(learners)'),
      ),
    ],
  },
  {
    number: 32,
    name: 'the leader leaves a joint configuration automatically, also after an election',
    guards: [
      play('joint-auto-leave', core('raw-node.ts', '    maybeLeaveJoint(core);\n')),
      play('joint-auto-leave-after-election', core('raw-node.ts', '    maybeLeaveJoint(core);\n')),
    ],
  },
  {
    number: 33,
    name: 'a removed leader keeps leading without counting itself; a smaller quorum commits at once',
    guards: [
      guard(
        members,
        'membership: a removed leader keeps leading until the remaining quorum knows',
        core(
          'leaving.ts',
          'if (known >= leavingIndex) finishLeaving(core);',
          'finishLeaving(core);',
        ),
      ),
      play(
        'leader-removes-itself',
        core(
          'membership.ts',
          '  if (!isVoter(confState, core.id) && core.leavingIndex === undefined) beginLeaving(core);\n',
        ),
      ),
      play(
        'removal-commits-what-now-suffices',
        core(
          'membership.ts',
          '  maybeCommit(core);\n  confirmReads(core);\n',
          '  confirmReads(core);\n',
        ),
      ),
    ],
  },
  {
    number: 34,
    name: 'new members are learners first; checked promotion and replacement; ids are never reused',
    guards: [
      guard(
        voters,
        'membership: a learner has to have kept up for a second, and to be there',
        driver('membership.ts', 'one.healthyMs >= limits.promotionStableMs', 'one.healthyMs > 0'),
      ),
      guard(
        voters,
        'membership: no decision violates a rule, and decisions converge',
        driver(
          'membership.ts',
          'return rest.length > 0 && present >= majorityOf(rest.length);',
          'return true;',
        ),
      ),
      guard(
        voters,
        'membership: unknown members are removed first, learners before voters',
        driver('membership.ts', 'rules.removeStale() ??'),
      ),
      guard(
        voters,
        'membership: voters are spread over zones',
        driver('membership.ts', ' ??\n    rules.rebalance()', ''),
      ),
      guard(
        voters,
        'membership: learners that never connect do not delay promotions',
        driver(
          'membership.ts',
          '...this.#learners.filter((member) => !this.#isGone(member))',
          '...this.#learners',
        ),
      ),
      guard(
        voters,
        'membership: a removal must leave a reachable majority',
        driver(
          'membership.ts',
          'if (reachable.length >= majority) return undefined;',
          'return undefined;',
        ),
      ),
      guard(
        members,
        'membership: a removed id is refused for ever, also after restarts and snapshots',
        core('config-change.ts', '  if (refusal !== undefined) return refused(refusal);\n'),
      ),
      play('joiner-gets-snapshot', core('quorum.ts', 'majorityOf(voters.length) - 1', '0')),
    ],
  },
  {
    number: 35,
    name: 'leadership transfer: catches up, skips pre-vote, refuses proposals, aborts on timeout or loss of its target',
    guards: [
      play(
        'transfer',
        core('proposals.ts', 'if (core.transferTarget !== undefined) {', 'if (core.term < 0) {'),
      ),
      guard(
        reads,
        'transfer: waits until the target has the whole log',
        core('replication.ts', ' || progress.match !== core.log.lastIndex) return;', ') return;'),
      ),
      play(
        'transfer',
        core('transfer.ts', "maybeCampaign(core, 'transfer')", "maybeCampaign(core, 'pre-vote')"),
      ),
      play(
        'transfer-times-out',
        core('step.ts', "    abortTransfer(core, 'it took an election timeout');\n"),
      ),
      play(
        'transfer-aborted-by-removal',
        core('membership.ts', "    abortTransfer(core, 'the target is no voter any more');\n"),
      ),
      guard(
        reads,
        'transfer: a leader that steps down aborts the transfer',
        core('roles.ts', '  core.transferTarget = undefined;\n'),
      ),
    ],
  },
  {
    number: 36,
    name: 'linearizable reads by ReadIndex or lease; a barrier before a new leader acts',
    guards: [
      guard(
        reads,
        'reads: a leader answers after a quorum confirmed its leadership',
        core('read-index.ts', 'if (round.context > confirmed) break;', ''),
      ),
      guard(
        reads,
        'reads: a request confirms the leader, and is answered at once if that is a majority',
        core('read-index.ts', '(node === id || node === from ? 1 : 0)', '(node === id ? 1 : 0)'),
      ),
      play(
        'read-index-new-leader',
        core(
          'read-index.ts',
          'return core.log.tail.termAt(core.log.commit) === core.term;',
          'return true;',
        ),
      ),
      play(
        'read-index',
        core(
          'ready.ts',
          'if (readContext !== undefined) broadcastHeartbeat(core, readContext, confirmersOf(core));',
          '',
        ),
      ),
      guard(
        reads,
        'reads: the leader asks the peers that answered last; a silent one costs one heartbeat',
        core(
          'replication.ts',
          'if (core.reads.rounds.length > 0) broadcastHeartbeat(core, core.reads.context);',
          'if (core.reads.rounds.length > 0) return;',
        ),
      ),
      guard(
        limits,
        'limits: pendingReadsMax bounds the pending reads of a leader',
        core('read-index.ts', 'reads.count >= settings.pendingReadsMax', 'reads.count < 0'),
      ),
      guard(
        'consensus/read-barrier.test.ts',
        'read barrier: waits until the read index is applied here',
        driver('read-barrier.ts', 'index > this.#components.applied()', 'index < 0'),
      ),
      guard(
        lease,
        'lease: a promise counts from when its heartbeat was sent, not received',
        core('lease.ts', ' * (1 - clockDriftMax) - marginMs', ''),
      ),
      guard(
        'raft/lease-chaos.test.ts',
        'lease: no schedule of clocks, network and members makes a read stale',
        noPromise,
      ),
      guard(
        'raft/lease-chaos.test.ts',
        'lease: no schedule of clocks, network and members makes a read stale',
        core('core.ts', 'lease: { promiseElapsed: 0,', 'lease: { promiseElapsed: 1e9,'),
      ),
      guard(
        lease,
        'lease: after TimeoutNow a leader relies on no promise, even if the transfer is aborted',
        core(
          'lease.ts',
          'if (core.lease.timeoutNowSent || core.transferTarget !== undefined) return false;',
          '',
        ),
      ),
      guard(
        'consensus/lease-clock.test.ts',
        'lease clock: advances by the time that the machine slept',
        driver('clocks.ts', 'this.#leaptMs += leapMs', 'this.#leaptMs += 0'),
      ),
      guard(
        'consensus/leadership.test.ts',
        'leadership: it is gained when all entries of earlier terms are applied',
        driver('leadership.ts', 'entry.term !== this.#leading || ', ''),
      ),
    ],
  },
];
