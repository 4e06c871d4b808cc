import t, { type Test } from 'tap';
import type { NodeId, ProgressStatus, RaftStatus } from '../../raft/types.ts';
import { successors } from '../../src/consensus/control.ts';
import { TestCluster } from '../support/consensus-cluster.ts';
import { until } from '../support/until.ts';

t.test('control: a removed id is refused, with the remedy', async (t) => {
  const cluster = await TestCluster.of(['a', 'b', 'c']);
  t.teardown(() => cluster.stop());
  const { consensus } = await cluster.leader();
  await cluster.start('d');
  await consensus.addMember('d');
  await consensus.removeMember('d');
  // The removed member may not know the current leader.
  const leader = await cluster.leader(['a', 'b', 'c']);
  const asked = cluster.member(leader.name === 'a' ? 'b' : 'a');
  await t.rejects(asked.consensus.addMember('d'), {
    code: 'config-invalid',
    message: /d was removed, and ids are never reused: it must join under a new identity/,
  });
  t.strictSame(leader.consensus.status().confState.removed, ['d']);
});

t.test('control: leadership is transferred to the most up-to-date active voter', async (t) => {
  const peer = (node: NodeId, match: number, recentlyActive = true) =>
    ({ node, match, recentlyActive }) as ProgressStatus;
  const status = {
    id: 'a',
    confState: { voters: ['a', 'b', 'c', 'd'] },
    progress: [peer('b', 5), peer('c', 9), peer('d', 10, false), peer('l', 10)],
  } as unknown as RaftStatus;
  t.strictSame(successors(status, new Set()), ['c', 'b']);
  t.strictSame(successors(status, new Set(['c'])), ['b', 'c'], 'an unfit voter comes last');
});

async function voterAndLearner(t: Test): Promise<TestCluster> {
  const cluster = await TestCluster.of(['a']);
  t.teardown(() => cluster.stop());
  const { consensus } = await cluster.leader();
  await cluster.start('b');
  await consensus.addMember('b');
  const isReplicating = () =>
    consensus.status().progress.some(({ node, state }) => node === 'b' && state === 'replicate');
  await until(isReplicating, 'b has caught up');
  return cluster;
}

t.test('control: the only voter is replaced by a learner before its removal', async (t) => {
  const cluster = await voterAndLearner(t);
  const { consensus, store } = cluster.member('b');
  await consensus.removeMember('a');
  cluster.kill('a');
  await store.readBarrier();
  const { voters, votersOutgoing, removed } = consensus.status().confState;
  t.strictSame([voters, votersOutgoing, removed], [['b'], [], ['a']]);
});

t.test('control: the only voter stays if its learner is dead', async (t) => {
  const cluster = await voterAndLearner(t);
  const { consensus, store } = cluster.member('a');
  cluster.kill('b');
  await t.rejects(consensus.removeMember('a'), { code: 'config-invalid', message: /only voter/ });
  await store.readBarrier();
});
