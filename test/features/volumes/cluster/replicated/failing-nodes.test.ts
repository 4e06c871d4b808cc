/** Nodes that are ready, but cannot open a volume or keep failing with it. */

import t from 'tap';
import { copyOn } from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import { onlyOn, Site } from './site.ts';

const statusOf = (site: Site) => site.volume('data')?.status;

async function failToOpenOnA(site: Site): Promise<void> {
  site.withholds = (change) => change.kind === 'open' && change.node === 'a';
  await site.until(() => statusOf(site)?.primary?.node === 'a');
  await site.change('data', { kind: 'report', node: 'a', facts: { warning: 'no FUSE' } });
}

async function failDisk(site: Site, node: string): Promise<void> {
  const status = statusOf(site);
  const link = copyOn(status, node)?.link ?? 0;
  await site.change('data', { kind: 'fail', key: status?.primary?.key ?? '', link });
  await site.pass(3000);
}

async function skipMinutes(site: Site, minutes: number): Promise<void> {
  site.cluster.clock.advance(minutes * 60_000);
  await site.pass(3000);
}

t.test('failing nodes: a primary that cannot open loses the volume and its pods', async (t) => {
  const site = await Site.start(t, { a: 30, b: 20 });
  await site.addBoundClaim('data');
  await site.until(() => !statusOf(site)?.primary);
  await site.addPod('db', ['data'], onlyOn('a'));
  await failToOpenOnA(site);
  await site.until(() => !site.get('Pod', 'db'));
  await site.change('data', { kind: 'report', node: 'a', facts: { warning: undefined } });
  await site.addPod('db', ['data'], onlyOn('a'));
  await site.pass(1000);
  t.equal(site.get('Pod', 'db')?.spec.nodeName, undefined);
  t.equal(site.copies('data'), 'a:Failed,b:Primary');
  t.match(site.events(), /CopyFailed: The copy on a .*no FUSE/);
  t.notMatch(site.events(), 'returned an error');
});

t.test('failing nodes: a new volume that cannot be opened is made elsewhere', async (t) => {
  const site = await Site.start(t, undefined, { volumeBindingMode: 'WaitForFirstConsumer' });
  await site.addClaim('data');
  await site.addPod('db', ['data']);
  await failToOpenOnA(site);
  await site.until(() => site.get('Pod', 'db')?.spec.nodeName);
  t.match(site.copies('data'), /^b:\w+,c:\w+$/);
});

t.test('failing nodes: a second retry waits an hour, also under a new leader', async (t) => {
  const site = await Site.start(t, { a: 30, b: 20 });
  await site.addBoundClaim('data');
  await site.addPod('db', ['data'], onlyOn('a'));
  await failDisk(site, 'b');
  await skipMinutes(site, 10);
  t.equal(site.copies('data'), 'a:Primary,b:InSync');
  await failDisk(site, 'b');
  await site.elect();
  await site.pass(500);
  await skipMinutes(site, 55);
  t.equal(site.copies('data'), 'a:Primary,b:Failed');
  await skipMinutes(site, 5);
  t.equal(site.copies('data'), 'a:Primary,b:InSync');
});

t.test('failing nodes: one whose copy was replaced twice gets none for an hour', async (t) => {
  const site = await Site.start(t);
  await site.addBoundClaim('data');
  await site.addPod('db', ['data'], onlyOn('a'));
  await failDisk(site, 'b');
  await skipMinutes(site, 10);
  await failDisk(site, 'c');
  await skipMinutes(site, 10);
  await failDisk(site, 'b');
  await site.patch('Node', 'c', { spec: { unschedulable: true } });
  await skipMinutes(site, 55);
  t.equal(site.copies('data'), 'a:Primary,c:InSync');
  await skipMinutes(site, 5);
  t.equal(site.copies('data'), 'a:Primary,b:InSync');
});

t.test('failing nodes: an unschedulable pod does not wait for the node that failed', async (t) => {
  const site = await Site.start(t, { a: 30, b: 20, c: 10, d: 5 });
  await site.addBoundClaim('data');
  await failDisk(site, 'b');
  const labels = { pool: 'db' };
  for (const name of ['b', 'd']) await site.patch('Node', name, { metadata: { labels } });
  await site.addPod('db', ['data'], { nodeSelector: labels });
  await site.pass(5000);
  t.equal(site.get('Pod', 'db')?.spec.nodeName, 'd');
});
