/** A wrong wall clock does not change the duration of backoffs, grace periods and deadlines. */

import t, { type Test } from 'tap';
import { ClockSteps } from '../../../../agents/node/pods/common/deadlines.ts';
import type { PodRecord } from '../../../../agents/node/pods/state/record.ts';
import { type Clock, systemClock } from '../../../../src/lib/clock.ts';
import { isReady } from './support/cluster.ts';
import {
  exited,
  NOW,
  newRecord,
  pod,
  reduceFrom,
  running,
  started,
  syncOnce,
  withBackoff,
  withPhase,
} from './support/records.ts';
import { sleeper, world } from './support/world.ts';

const DAY = 86_400_000;
const waiting = (reason: string) =>
  ({ kind: 'waiting', reason, sinceMs: NOW, notBeforeMs: NOW + 10_000 }) as const;

const table: readonly [claim: string, record: PodRecord, step: string][] = [
  [
    'a restart after a crash',
    withPhase(started(), 'main', waiting('CrashLoopBackOff')),
    'start-container',
  ],
  [
    'a pull after one that failed',
    withPhase(started(), 'main', waiting('ImagePullBackOff')),
    'start-container',
  ],
  [
    'a mount after one that failed',
    { ...newRecord(pod(), NOW), volumes: { kind: 'absent', notBeforeMs: NOW + 10_000 } },
    'mount-volumes',
  ],
  [
    'a sandbox after one that failed',
    { ...started(), sandbox: { kind: 'absent', attempt: 1, notBeforeMs: NOW + 10_000 } },
    'create-sandbox',
  ],
  [
    'SIGKILL after the grace period',
    withPhase(started(), 'main', {
      kind: 'stopping',
      id: 'c1',
      startedAtMs: NOW,
      ready: false,
      killed: false,
      deadlineMs: NOW + 8_000,
    }),
    'kill-container',
  ],
];

for (const [claim, record, step] of table) {
  t.test(`clock: a step back does not delay ${claim}`, async (t) => {
    const after = reduceFrom(record, { kind: 'clock-stepped', byMs: -DAY }, NOW - DAY).record;
    const steps = (nowMs: number) => syncOnce(after, nowMs).actions.map(({ kind }) => kind);
    t.same(steps(NOW - DAY + 9_000), []);
    t.same(steps(NOW - DAY + 10_000), [step]);
  });
}

t.test('clock: an exit time in the future does not extend the backoff', async (t) => {
  const backoff = { delayMs: 10_000, setAtMs: NOW - 20_000 };
  const record = withBackoff(withPhase(started(), 'main', exited(1, -DAY)), backoff);
  t.match(reduceFrom(record, { kind: 'sync' }), {
    actions: [{ kind: 'back-off' }],
    wakeAtMs: NOW + 10_000,
  });
});

t.test('clock: with a future startTime, activeDeadlineSeconds counts from now', async (t) => {
  const begun = pod({ activeDeadlineSeconds: 60 });
  const startTime = new Date(NOW + DAY).toISOString();
  const record = {
    ...withPhase(started({ ...begun, status: { startTime } }), 'main', running()),
    initialized: true,
  };
  t.same(syncOnce(record, NOW + 59_000).actions, []);
  t.match(syncOnce(record, NOW + 60_000).actions, [
    { kind: 'stop-pod', reason: 'DeadlineExceeded' },
  ]);
});

t.test('clock: with a startTime of 1970, activeDeadlineSeconds counts from now', async (t) => {
  const begun = {
    ...pod({ activeDeadlineSeconds: 60 }),
    status: { startTime: '1970-01-01T00:01:00Z' },
  };
  const nowMs = Date.UTC(2027, 0);
  t.equal(newRecord(begun, nowMs).startedAtMs, nowMs);
});

t.test('clock: setting the clock does not use up activeDeadlineSeconds', async (t) => {
  const begun = withPhase(started(pod({ activeDeadlineSeconds: 60 })), 'main', running());
  const record = { ...begun, startedAtMs: 5000, initialized: true };
  const byMs = Date.UTC(2027, 0);
  const after = reduceFrom(record, { kind: 'clock-stepped', byMs }, byMs + 10_000).record;
  t.same(syncOnce(after, byMs + 64_000).actions, []);
  t.match(syncOnce(after, byMs + 65_000).actions, [{ reason: 'DeadlineExceeded' }]);
});

t.test('clock: a step is reported once, and drift is not reported', async (t) => {
  const clock = { wall: NOW, steady: 5, nowMs: () => clock.wall, monotonicMs: () => clock.steady };
  const steps = new ClockSteps(clock);
  clock.wall += 60_000;
  clock.steady += 60_010;
  t.equal(steps.take(), 0);
  clock.wall -= DAY;
  t.equal(steps.take(), -DAY - 10);
  t.equal(steps.take(), 0);
});

/** A node whose clock is wrong and in doubt between `doubt` and `correct`. */
async function nodeWithDoubt(t: Test) {
  let errorMs: number | undefined;
  const clock: Clock = {
    ...systemClock,
    nowMs: () => Date.now() + (errorMs ?? 0),
    isInDoubt: () => errorMs !== undefined,
  };
  const { node } = await world(t, { clock });
  const setDeadline = (activeDeadlineSeconds: number) =>
    node.client.patch(
      'Pod',
      { namespace: 'default', name: 'p' },
      { type: 'merge', body: { spec: { activeDeadlineSeconds } } },
    );
  return {
    node,
    setDeadline,
    doubt: (byMs: number) => {
      errorMs = byMs;
    },
    correct: () => {
      errorMs = undefined;
    },
    /** Shortens the deadline, and resolves with the pod once the agent has acted on that. */
    async seenWith(seconds: number) {
      const { generation } = (await setDeadline(seconds)).metadata;
      return node.podUntil('p', 'is seen', (one) => one?.status?.observedGeneration === generation);
    },
  };
}

const WITH_DEADLINE = { containers: [sleeper], activeDeadlineSeconds: 3600 };

for (const byMs of [DAY, -DAY]) {
  t.test(`clock: a restart with a clock that is off by ${byMs} ms fails no pod`, async (t) => {
    const { node, doubt, correct, seenWith, setDeadline } = await nodeWithDoubt(t);
    await node.run('p', WITH_DEADLINE);
    const startTime = (await node.podUntil('p', 'is ready', isReady))?.status?.startTime;
    await node.restartAgent({}, () => doubt(byMs));
    t.has((await seenWith(3000))?.status, { phase: 'Running', startTime });
    correct();
    t.has((await seenWith(2000))?.status, { phase: 'Running', startTime });
    await setDeadline(1);
    await node.podUntil('p', 'fails', (one) => one?.status?.reason === 'DeadlineExceeded');
  });

  t.test(`clock: a start by a clock that is off by ${byMs} ms is corrected too`, async (t) => {
    const { node, doubt, correct, seenWith } = await nodeWithDoubt(t);
    doubt(byMs);
    await node.run('p', WITH_DEADLINE);
    await node.podUntil('p', 'is ready', isReady);
    correct();
    const { phase, startTime = '' } = (await seenWith(3000))?.status ?? {};
    t.equal(phase, 'Running');
    t.ok(Math.abs(Date.parse(startTime) - Date.now()) < DAY / 24, startTime);
  });
}

t.test('clock: a pod whose deadline has passed fails by itself when the doubt ends', async (t) => {
  const { node, doubt, correct } = await nodeWithDoubt(t);
  doubt(0);
  await node.run('p', {
    ...WITH_DEADLINE,
    activeDeadlineSeconds: 1,
    automountServiceAccountToken: false,
  });
  await node.podUntil('p', 'is ready', isReady);
  correct();
  const ended = await node.podUntil('p', 'fails', (one) => one?.status?.phase === 'Failed');
  t.equal(ended?.status?.reason, 'DeadlineExceeded');
});
