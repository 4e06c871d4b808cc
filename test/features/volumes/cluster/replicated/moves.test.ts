import t from 'tap';
import { podAsking } from '../../../../agents/cluster/support.ts';
import { GI, onlyOn, Site } from './site.ts';

t.test('moves: a drain moves the pod, then the copy, with two in sync throughout', async (t) => {
  const site = await Site.start(t);
  await site.addBoundClaim('data');
  await site.addPod('db', ['data'], { nodeName: 'a' });
  await site.patch('Node', 'a', { spec: { unschedulable: true } });
  await site.pass(3000);
  t.equal(site.copies('data'), 'a:Primary,b:InSync');
  await site.delete('Pod', 'db');
  await site.addPod('next', ['data']);
  await site.until(() => site.copies('data') === 'b:Primary,c:InSync');
  t.notMatch(site.events(), /CopyOutOfDate|FailedOver/);
});

t.test('moves: the copies of a removed node are rebuilt two at a time', async (t) => {
  const site = await Site.start(t);
  const names = ['x', 'y', 'z'];
  for (const name of names) await site.addBoundClaim(name);
  site.withholds = ({ kind }) => kind === 'caught-up';
  await site.kill('b');
  await site.delete('Node', 'b');
  await site.pass(6000);
  t.equal(names.filter((name) => site.copies(name)?.includes('c:CatchingUp')).length, 2);
  site.withholds = () => false;
  await site.until(() => names.every((name) => site.copies(name) === 'a:InSync,c:InSync'));
});

t.test('moves: nodes that cannot allocate a copy are passed over in turn', async (t) => {
  const site = await Site.start(t, { a: 40, b: 30, c: 20, d: 10 });
  site.withholds = (change) => change.kind === 'announce' && change.node !== 'd';
  await site.addClaim('data');
  for (const node of ['b', 'c']) {
    await site.until(() => site.volume('data')?.status?.copies.at(-1)?.node === node);
    await site.pass(2000);
    await site.change('data', { kind: 'report', node, facts: { problem: 'the disk is full' } });
  }
  await site.until(() => site.copies('data') === 'a:Primary,d:InSync');
  t.match(site.events(), 'The copy on b cannot be used: the disk is full');
});

for (const spec of [{ nodeName: 'c' }, onlyOn('c')]) {
  t.test(`moves: a copy follows a pod's ${Object.keys(spec)}`, async (t) => {
    const site = await Site.start(t);
    site.pods.startMs = 60_000;
    await site.addBoundClaim('data');
    await site.addPod('db', ['data'], spec);
    await site.until(() => site.copies('data') === 'a:InSync,c:Primary');
    t.equal(site.get('Pod', 'db')?.spec.nodeName, 'c');
  });
}

t.test('moves: a copy goes where there is room for the requests of the pod', async (t) => {
  const site = await Site.start(t);
  await site.addBoundClaim('data');
  for (const nodeName of ['a', 'b'])
    await site.client.create('Pod', podAsking(nodeName, { cpu: '3' }, { nodeName }));
  await site.addPod('db', ['data'], podAsking('db', { cpu: '2' }).spec);
  await site.until(() => site.get('Pod', 'db')?.spec.nodeName);
  t.equal(site.get('Pod', 'db')?.spec.nodeName, 'c');
});

t.test('moves: two volumes without a common node meet on one', async (t) => {
  const site = await Site.start(t, { a: 9, b: 8, c: 2, d: 2 });
  await site.addBoundClaim('data');
  for (const name of ['c', 'd']) await site.setSpace(name, { freeBytes: 20 * GI });
  await site.addBoundClaim('log');
  await site.addPod('db', ['data', 'log']);
  await site.until(() => site.copies('log') === 'a:Primary,c:InSync');
  t.equal(site.copies('data'), 'a:Primary,b:InSync');
});

t.test('moves: the new volumes of one pod get the same nodes', async (t) => {
  const site = await Site.start(
    t,
    { a: 9, b: 9, c: 9 },
    { volumeBindingMode: 'WaitForFirstConsumer' },
  );
  for (const name of ['data', 'log']) await site.addClaim(name);
  await site.addPod('db', ['data', 'log']);
  await site.until(() => site.get('Pod', 'db')?.spec.nodeName);
  t.equal(site.copies('data'), site.copies('log'));
});

t.test('moves: the cordon of a reboot moves the primary, but no copy', async (t) => {
  const site = await Site.start(t);
  await site.addBoundClaim('data');
  await site.addPod('db', ['data'], { nodeName: 'a' });
  const note = { policy: 'p', phase: 'Draining', since: '2026', bootId: '1', wasCordoned: false };
  const annotations = { 'skein.io/reboot': JSON.stringify(note) };
  await site.patch('Node', 'a', { metadata: { annotations }, spec: { unschedulable: true } });
  await site.pass(3000);
  await site.delete('Pod', 'db');
  await site.addPod('next', ['data']);
  await site.pass(20_000);
  t.equal(site.copies('data'), 'a:InSync,b:Primary');
});
