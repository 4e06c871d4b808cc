/** A leader and a learner with nothing to do, on virtual time and the product's default timing. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { unpack } from 'msgpackr';
import t, { type Test } from 'tap';
import { timingOf } from '../../src/consensus/consensus-options.ts';
import { DOUBT } from '../../src/consensus/messages.ts';
import { QUIET_LEVEL } from '../../src/consensus/versions.ts';
import { StoreState } from '../../src/store/state.ts';
import { TestCluster } from '../support/consensus-cluster.ts';
import { put } from '../support/store-values.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

const TURN_MS = 10;

class CountingClock extends VirtualClock {
  wakeUps = 0;

  override after(delayMs: number, action: () => void) {
    return super.after(delayMs, () => {
      this.wakeUps++;
      action();
    });
  }
}

async function startPair(t: Test, level: number) {
  const clock = new CountingClock();
  const learnerState = { silentMs: 0 };
  const cluster = new TestCluster({
    clock,
    consensus: { tickMs: timingOf({}).tickMs, levels: { understood: { min: 1, max: level } } },
    state: (name, logger) =>
      Object.assign(new StoreState({ logger }), {
        silentMs: () => (name === 'b' ? learnerState.silentMs : 0),
      }),
  });
  const pass = async (ms: number) => {
    for (let passedMs = 0; passedMs < ms; passedMs += TURN_MS) {
      await nextTurn();
      clock.advance(TURN_MS);
    }
  };
  const within = async <T>(ms: number, work: Promise<T>) =>
    (await Promise.all([work, pass(ms)]))[0];
  t.teardown(() => within(1000, cluster.stop()));
  const leader = await within(1000, cluster.start('a', { bootstrap: true }));
  /** The sender that each of the leader's frames names. */
  const senders: unknown[] = [];
  const openStream = leader.mesh.openStream.bind(leader.mesh);
  leader.mesh.openStream = async (...args) => {
    const stream = await openStream(...args);
    const write = stream.write.bind(stream);
    if (!stream.protocol.startsWith('/skein/raft/')) return stream;
    stream.write = (frame) => {
      senders.push(unpack(frame)[0][1]);
      return write(frame);
    };
    return stream;
  };
  await within(1000, cluster.start('b'));
  await within(5000, leader.consensus.addMember('b'));
  senders.length = 0;
  clock.wakeUps = 0;
  return { cluster, clock, leader, learnerState, senders, pass, within };
}

t.test(
  'idle group: a learner gets a heartbeat in 30 s, and both tick twice a second',
  async (t) => {
    const { clock, senders, pass } = await startPair(t, QUIET_LEVEL);
    await pass(30_000);
    t.strictSame(senders, [null]);
    t.ok(clock.wakeUps <= 2 * 2 * 30, `${clock.wakeUps} timers fired`);
  },
);

t.test('idle group: below level 4 a learner gets every heartbeat, with the ids', async (t) => {
  const { senders, pass } = await startPair(t, QUIET_LEVEL - 1);
  await pass(3000);
  t.strictSame(senders, Array(30).fill('a'));
});

t.test('idle group: a learner that restarts does not wait for the end of its rest', async (t) => {
  const { cluster, leader, pass, within } = await startPair(t, QUIET_LEVEL);
  cluster.kill('b');
  const learner = await within(2000, cluster.start('b'));
  t.equal(learner.consensus.status().leader, 'a');
  await pass(1000);
  const operations = [put('/test/things//x', {})];
  await within(200, leader.store.transact({ checks: [], operations }));
  t.ok(learner.store.get('/test/things//x'), 'nor does a write');
});

t.test('idle group: the leader is told once that a state machine does not answer', async (t) => {
  const { leader, learnerState, pass } = await startPair(t, QUIET_LEVEL);
  const doubts: unknown[] = [];
  leader.mesh.serve(DOUBT.method, async (body, from) => void doubts.push([from, body]));
  learnerState.silentMs = 900;
  await pass(2000);
  t.strictSame(doubts, []);
  learnerState.silentMs = 1200;
  await pass(2000);
  t.strictSame(doubts, [['b', { silentMs: 1700 }]]);
});
