/** Three members on virtual time: a write that waited for a lingering message would never end. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import t, { type Test } from 'tap';
import type { RaftStatus } from '../../raft/types.ts';
import { AwaitedPeers } from '../../src/consensus/awaited-peers.ts';
import { timingOf } from '../../src/consensus/consensus-options.ts';
import type { MemberKind } from '../../src/consensus/types.ts';
import { internalKey } from '../../src/store/keys.ts';
import { TestCluster } from '../support/consensus-cluster.ts';
import { put } from '../support/store-values.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

const KEY = internalKey('test', 'key');
const LINGER_MS = 12;

/** The leader `a` commits with `b`, which answers before `c`. */
async function startBusyGroup(t: Test, kindOfB: MemberKind = 'replica') {
  const clock = new VirtualClock();
  const cluster = new TestCluster({
    clock,
    consensus: { tickMs: timingOf({}).tickMs },
    witnessKeys: () => [Buffer.alloc(32, 1)],
  });
  /** Runs what is due without the passing of time. */
  const settle = async () => {
    for (let turn = 0; turn < 50; turn++) {
      await nextTurn();
      clock.advance(0);
    }
  };
  const pass = async (ms: number) => {
    for (let passedMs = 0; passedMs < ms; passedMs += 10) {
      await nextTurn();
      clock.advance(10);
    }
  };
  const within = async <T>(ms: number, work: Promise<T>) =>
    (await Promise.all([work, pass(ms)]))[0];
  t.teardown(() => within(1000, cluster.stop()));
  const leader = await within(1000, cluster.start('a', { bootstrap: true }));
  for (const name of ['b', 'c']) {
    const kind = name === 'b' ? kindOfB : 'replica';
    await within<unknown>(
      1000,
      kind === 'witness' ? cluster.startWitness(name) : cluster.start(name),
    );
    await within(5000, leader.consensus.addMember(name, kind));
  }
  await pass(5000);
  t.equal(leader.consensus.status().confState.voters.length, 3);
  /** Returns whether the write was acknowledged without the passing of time. */
  const write = async (name: string, value: number) => {
    let isAcknowledged = false;
    const operations = [put(KEY, { value })];
    void cluster
      .member(name)
      .store.transact({ checks: [], operations })
      .then(() => {
        isAcknowledged = true;
      });
    await settle();
    return isAcknowledged;
  };
  const matchOf = (name: string) =>
    leader.consensus.status().progress.find(({ node }) => node === name)?.match ?? 0;
  await write('a', 1);
  return { cluster, clock, leader, settle, write, matchOf };
}

t.test('awaited peers: the member outside the quorum gets several writes at once', async (t) => {
  const { clock, settle, write, matchOf } = await startBusyGroup(t);
  for (const value of [2, 3, 4]) t.ok(await write('a', value));
  t.equal(matchOf('b') - matchOf('c'), 3);
  clock.advance(LINGER_MS);
  await settle();
  t.equal(matchOf('c'), matchOf('b'));
});

t.test(
  'awaited peers: of two that answer at once one is enough, if the own disk works',
  async (t) => {
    const statusAt = (commit: number) =>
      ({
        role: 'leader',
        term: 2,
        commit,
        confState: { voters: ['a', 'b', 'c'], votersOutgoing: [] },
        progress: ['b', 'c'].map((node) => ({ node, learner: false, match: commit })),
      }) as unknown as RaftStatus;
    const peers = new AwaitedPeers(new VirtualClock());
    const awaited = () => ['b', 'c'].filter((peer) => peers.has(peer));
    peers.observe(statusAt(1), statusAt(2), 0);
    t.strictSame(awaited(), ['b']);
    peers.observe(statusAt(2), statusAt(3), 50);
    t.strictSame(awaited(), ['b', 'c'], 'the own disk is slow');
    peers.serves('c');
    peers.observe(statusAt(3), statusAt(4), 0);
    t.strictSame(awaited(), ['c'], 'the one with clients');
  },
);

t.test('awaited peers: that member takes the place of one that falls silent', async (t) => {
  const { cluster, clock, leader, settle, write } = await startBusyGroup(t);
  cluster.network.cut(['a'], ['b'], { notice: false });
  const before = leader.store.revision();
  t.notOk(await write('a', 2));
  clock.advance(LINGER_MS);
  await settle();
  t.equal(leader.store.revision(), before + 1);
  t.ok(await write('a', 3), 'later writes do not wait');
});

t.test('awaited peers: a member with clients gets each write at once', async (t) => {
  const { cluster, settle, write, matchOf } = await startBusyGroup(t);
  await write('a', 2);
  const { store } = cluster.member('c');
  let read: unknown;
  void store.readBarrier().then(() => {
    read = store.get(KEY)?.object;
  });
  await settle();
  t.match(read, { value: 2 });
  t.ok(await write('a', 3));
  t.equal(matchOf('c'), matchOf('b'), 'after a read');
  for (const value of [4, 5]) t.ok(await write('c', value));
});

t.test('awaited peers: a replica does not fall behind a witness that answers sooner', async (t) => {
  const { write, matchOf } = await startBusyGroup(t, 'witness');
  for (const value of [2, 3, 4]) {
    t.ok(await write('a', value));
    t.ok(matchOf('c') >= matchOf('b'), `${matchOf('c')} and ${matchOf('b')}`);
  }
});
