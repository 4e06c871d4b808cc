import t from 'tap';
import { createEventRecorder } from '../../src/client/events.ts';
import { type ClientHarness, pod, setUp } from './harness.ts';

async function withRecorder() {
  const harness = await setUp();
  const recorder = createEventRecorder({ ...harness, component: 'kubelet', host: 'n1' });
  const subject = await harness.client.create('Pod', pod('a'));
  return { ...harness, recorder, subject };
}

async function events({ client }: Pick<ClientHarness, 'client'>) {
  return (await client.list('Event', { namespace: 'default' })).items;
}

t.test('events: a recorded event is created for its object', async (t) => {
  const { recorder, subject, client } = await withRecorder();
  recorder.event(subject, 'Warning', 'BackOff', 'restarting failed container');
  await recorder.flush();
  const [event] = await events({ client });
  t.match(event, {
    type: 'Warning',
    reason: 'BackOff',
    message: 'restarting failed container',
    count: 1,
    source: { component: 'kubelet', host: 'n1' },
    involvedObject: { kind: 'Pod', apiVersion: 'v1', name: 'a', uid: subject.metadata.uid },
    metadata: { namespace: 'default', name: /^a\.[0-9a-f]+$/ },
    firstTimestamp: '2020-01-01T00:00:00Z',
    lastTimestamp: '2020-01-01T00:00:00Z',
  });
});

t.test('events: a repeated event increments count and updates lastTimestamp', async (t) => {
  const { recorder, subject, client, clock } = await withRecorder();
  recorder.event(subject, 'Normal', 'Pulled', 'image is there');
  clock.advance(90_000);
  recorder.event(subject, 'Normal', 'Pulled', 'image is there');
  recorder.event(subject, 'Normal', 'Pulled', 'image is there');
  await recorder.flush();
  const all = await events({ client });
  t.equal(all.length, 1);
  t.match(all[0], {
    count: 3,
    firstTimestamp: '2020-01-01T00:00:00Z',
    lastTimestamp: '2020-01-01T00:01:30Z',
  });
});

t.test('events: an expired Event is created again', async (t) => {
  const { recorder, subject, client } = await withRecorder();
  recorder.event(subject, 'Normal', 'Pulled', 'image is there');
  await recorder.flush();
  const [first] = await events({ client });
  await client.delete('Event', { namespace: 'default', name: first?.metadata.name ?? '' });
  recorder.event(subject, 'Normal', 'Pulled', 'image is there');
  await recorder.flush();
  t.match(await events({ client }), [{ count: 1 }]);
});

t.test('events: many that differ only in their message are combined', async (t) => {
  const { recorder, subject, client } = await withRecorder();
  for (let n = 0; n < 20; n++) recorder.event(subject, 'Warning', 'Failed', `try ${n}`);
  await recorder.flush();
  const all = await events({ client });
  t.equal(all.length, 11);
  const combined = all.filter(({ message = '' }) =>
    message.startsWith('(combined from similar events)'),
  );
  t.match(combined, [{ count: 10 }]);
});

t.test('events: the rate of events per object is limited', async (t) => {
  const { recorder, subject, client, clock } = await withRecorder();
  for (let n = 0; n < 100; n++) recorder.event(subject, 'Normal', `Reason${n}`, 'x');
  await recorder.flush();
  t.equal((await events({ client })).length, 25);
  clock.advance(300_000);
  for (let n = 0; n < 10; n++) recorder.event(subject, 'Normal', `Later${n}`, 'x');
  await recorder.flush();
  t.equal((await events({ client })).length, 26);
});

t.test('events: one that cannot be written does not affect others', async (t) => {
  const { recorder, subject, client } = await withRecorder();
  const elsewhere = { ...subject, metadata: { ...subject.metadata, namespace: 'gone', uid: 'x' } };
  recorder.event(elsewhere, 'Normal', 'Lost', 'nobody will know');
  recorder.event(subject, 'Normal', 'Found', 'here');
  await recorder.flush();
  t.match(await events({ client }), [{ reason: 'Found' }]);
});

t.test('events: a clock that is set back suppresses no Event', async (t) => {
  const { recorder: _other, subject, clock, ...harness } = await withRecorder();
  let aheadMs = 20 * 3_600_000;
  const set = { ...harness, clock: { ...bound(clock), nowMs: () => clock.nowMs() + aheadMs } };
  const recorder = createEventRecorder({ ...set, component: 'kubelet', host: 'n1' });
  recorder.event(subject, 'Normal', 'Before', 'the clock is ahead');
  aheadMs = 0;
  recorder.event(subject, 'Normal', 'After', 'the clock is right');
  await recorder.flush();
  t.same((await events(harness)).map(({ reason }) => reason).sort(), ['After', 'Before']);
});

/** The parts of a clock, which may then be replaced one by one. */
function bound(clock: ClientHarness['clock']) {
  return {
    monotonicMs: () => clock.monotonicMs(),
    after: (delayMs: number, action: () => void) => clock.after(delayMs, action),
    soon: (action: () => void) => clock.soon(action),
  };
}
