/** The ways in which a proposal ends long before its deadline, in whole groups. */

import t, { type Test } from 'tap';
import type { ProposeOptions, ProposeResult } from '../../../src/consensus/types.ts';
import {
  TestCluster,
  type TestClusterOptions,
  type TestMember,
} from '../../support/consensus-cluster.ts';
import { until } from '../../support/until.ts';

t.jobs = 3;

/** Longer than any test. */
const NEVER_MS = 600_000;

async function startGroup(t: Test, consensus: TestClusterOptions['consensus'] = {}) {
  const options = { consensus: { diskStallMs: NEVER_MS, ...consensus } };
  const cluster = await TestCluster.of(['a', 'b', 'c'], options);
  const released = Promise.withResolvers<void>();
  t.teardown(() => {
    released.resolve();
    return cluster.stop();
  });
  const leader = await cluster.leader();
  const [follower, other] = cluster.followers(leader) as [TestMember, TestMember];
  const hangDisks = () => {
    for (const disk of cluster.disks.values()) disk.beforeSync = () => released.promise;
  };
  return { cluster, leader, follower, other, hangDisks };
}

/** Proposes bytes that are no command. The store answers those with `invalid`. */
async function propose(member: TestMember, options: ProposeOptions = {}): Promise<ProposeResult> {
  let result: ProposeResult | undefined;
  void member.consensus
    .propose(Buffer.from('x'), { deadlineMs: NEVER_MS, ...options })
    .then((one) => {
      result = one;
    });
  await until(() => result !== undefined, 'the end of the proposal');
  return result as ProposeResult;
}

t.test('proposals: a forwarded one ends when its leader is given up', async (t) => {
  const { cluster, leader, follower, other } = await startGroup(t);
  t.match(await propose(follower), { kind: 'applied' }, 'the stream is open');
  cluster.network.cut([leader.name], [follower.name, other.name], { notice: false });
  t.match(await propose(follower), { kind: 'unknown', reason: 'the leader has changed' });
  await cluster.leader([follower.name, other.name]);
  t.match(await propose(follower), { kind: 'applied' }, 'the next one goes to the new leader');
});

t.test('proposals: a withdrawn one is dropped only if it is in no log', async (t) => {
  const { cluster, leader, follower, other } = await startGroup(t);
  const withdrawn = (member: TestMember) => {
    const controller = new AbortController();
    const result = propose(member, { signal: controller.signal });
    controller.abort();
    return result;
  };
  t.match(await withdrawn(leader), { kind: 'unknown' });
  cluster.kill(leader.name);
  cluster.kill(other.name);
  await until(() => follower.consensus.status().leader === undefined, 'no leader');
  t.match(await withdrawn(follower), { kind: 'dropped' });
});

t.test('proposals: one beyond the limit of pending ones has no effect', async (t) => {
  const { leader, follower, hangDisks } = await startGroup(t, { proposals: { pendingMax: 1 } });
  hangDisks();
  for (const member of [follower, leader]) {
    void member.consensus.propose(Buffer.from('x'), { deadlineMs: NEVER_MS });
    const result = await propose(member, { deadlineMs: 50 });
    t.match(result, { kind: 'dropped', reason: '1 proposals are waiting' });
  }
});
