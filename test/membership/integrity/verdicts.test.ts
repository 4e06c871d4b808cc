import t, { type Test } from 'tap';
import type { ConsensusStatus } from '../../../src/consensus/types.ts';
import { atOnce } from '../../../src/lib/event-loop/time-budget.ts';
import { silentLogger as log } from '../../../src/lib/logger.ts';
import { RefusedPeers } from '../../../src/membership/integrity/refused-peers.ts';
import { compareStates, startStateCheck } from '../../../src/membership/integrity/state-check.ts';
import {
  describeVerdict,
  readVerdicts,
  refusalOfNode,
} from '../../../src/membership/integrity/verdicts.ts';
import { deleteMember, putMember } from '../../../src/membership/members.ts';
import { StoreState } from '../../../src/store/state.ts';
import { TestCluster } from '../../support/consensus-cluster.ts';
import { withInbox } from '../../support/inbox.ts';
import { createLocalStore } from '../../support/local-store.ts';
import { pacedClock } from '../../support/paced-clock.ts';
import { put } from '../../support/store-values.ts';
import { until } from '../../support/until.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const KEY = '/test/things//one';
const recordOf = (peer: string, start = 1) => ({
  peer,
  node: `node-${peer}`,
  addresses: [],
  api: '',
  start,
});

/** Only the replicas in `serving` have the check, as during an upgrade. */
async function replicas(t: Test, names: readonly string[], serving = names) {
  const cluster = await TestCluster.of(names);
  const timers = new VirtualClock();
  const clock = { ...pacedClock, after: timers.after.bind(timers) };
  const partsOf = (name: string) => {
    const member = cluster.member(name);
    return { ...member, ...withInbox(member.mesh), clock, log };
  };
  t.teardown(() => cluster.stop());
  const { store } = cluster.member('a');
  for (const name of names) await putMember(store, recordOf(name));
  await store.transact({ checks: [], operations: [put(KEY, { spec: 1 })] });
  for (const name of names) await cluster.member(name).store.readBarrier();
  for (const name of serving) t.teardown(startStateCheck(partsOf(name)));
  const flipBit = (name: string) => {
    const bytes = cluster.member(name).store.get(KEY)?.bytes as Buffer;
    bytes.writeUInt8(bytes.readUInt8(3) ^ 1, 3);
  };
  const told = () =>
    readVerdicts(store)
      .map((verdict) => describeVerdict(store, verdict))
      .join('\n');
  return { cluster, store, timers, flipBit, told, compare: () => compareStates(partsOf('a')) };
}

t.test(
  'state check: the replica that differs is named until it agrees, the leader too',
  async (t) => {
    const { store, timers, flipBit, told, compare } = await replicas(t, ['a', 'b', 'c']);
    flipBit('a');
    timers.advance(300_000);
    await until(() => told() !== '', 'the verdict');
    t.match(
      told(),
      /^the state of node-a .* from that of node-b, node-c; on node-a .*--keep-pods.*create$/,
    );
    t.equal(refusalOfNode(store, 'node-a'), undefined, 'its pods go on');
    flipBit('a');
    await compare();
    t.equal(told(), '');
  },
);

t.test('state check: of two replicas neither is called right', async (t) => {
  const { cluster, flipBit, told, compare } = await replicas(t, ['a', 'b']);
  flipBit('b');
  await compare();
  t.match(told(), /no majority tells which is right; save both/);
  cluster.kill('b');
  await compare();
  t.not(told(), '', 'and silence clears nobody');
});

t.test('state check: the only replica that is left differs from nobody', async (t) => {
  const { store, flipBit, told, compare } = await replicas(t, ['a', 'b', 'c']);
  flipBit('a');
  await compare();
  for (const peer of ['b', 'c']) await deleteMember(store, peer);
  t.not(told(), '');
  await compare();
  t.equal(told(), '');
});

t.test(
  'state check: it writes nothing, whatever is written meanwhile or does not answer',
  async (t) => {
    const { store, compare } = await replicas(t, ['a', 'b', 'c'], ['a', 'b']);
    const before = store.revision();
    await Promise.all([
      store.transact({ checks: [], operations: [put(KEY, { spec: 2 })] }),
      compare(),
    ]);
    t.equal(store.revision(), before + 1);
  },
);

t.test('state check: a checksum depends on the revision alone', async (t) => {
  const state = new StoreState();
  state.mirror([put(KEY, { spec: 1 }), put(`${KEY}2`, {})]);
  const first = state.revision();
  const checksum = (of: StoreState, revision = of.revision()) => {
    const steps = of.checksumAt(revision);
    return steps && atOnce(steps);
  };
  const expected = checksum(state);
  const begun = state.checksumAt(first);
  state.mirror([put(KEY, { spec: 2 }), { op: 'delete', key: `${KEY}2` }, put(`${KEY}3`, {})]);
  t.equal(checksum(state, first), expected);
  t.equal(begun && atOnce(begun), expected);
  const restored = new StoreState();
  await restored.restore(state.snapshot().chunks());
  t.equal(checksum(restored), checksum(state));
  t.equal(checksum(restored, first), undefined, 'it does not guess what a snapshot skipped');
});

t.test('refused peers: each is told at once, recorded, and cleared by a later start', async (t) => {
  const store = createLocalStore();
  const clock = new VirtualClock();
  for (const peer of ['b', 'c', 'd']) await putMember(store, recordOf(peer));
  const mesh = { peers: () => [{ peer: 'd', connected: true, addresses: [] }] };
  const consensus = { status: () => ({}) as ConsensusStatus };
  const refused = new RefusedPeers({ store, mesh, consensus, clock, log });
  refused.observe({
    olderCopies: [
      ['b', 1],
      ['d', 1],
    ],
    diverged: ['c'],
  });
  t.match(refused.problem(), /node-b is refused.*node-c has diverged.*skein recover/);
  clock.advance(2000);
  await until(() => readVerdicts(store).length > 0, 'the records');
  const reasons = ['b', 'c', 'd'].map((peer) => refusalOfNode(store, `node-${peer}`)?.reason);
  t.strictSame(reasons, ['OlderCopy', 'LogDiverged', undefined]);
  for (const peer of ['b', 'c']) await putMember(store, recordOf(peer, 2));
  t.equal(refused.problem(), undefined);
});
