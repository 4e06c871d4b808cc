import t, { type Test } from 'tap';
import { SKEIN_DOWN_MESSAGE } from '../../../../../agents/common/host-state.ts';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { TAINT_UNREACHABLE } from '../../../../../agents/common/taints.ts';
import type { KindName, ObjectKey } from '../../../../../src/client/types.ts';
import { leasePatch, nodeInstance } from '../../../../../src/resources/core/pod/fencing-lease.ts';
import { REPLICATED_VOLUMES } from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import { interceptClient } from '../../../../support/intercept-client.ts';
import { Site } from './site.ts';

/** The pod `db` runs on node a with the claim `data`, whose other copy is on b. */
async function running(
  t: Test,
  spec: Partial<Pod['spec']> = {},
  more: string[] = [],
): Promise<Site> {
  const site = await Site.start(t);
  await site.addBoundClaim('data');
  await site.addPod('db', ['data', ...more], { nodeName: 'a', ...spec });
  await site.pass(1000);
  return site;
}

const primaryOf = (site: Site) => site.volume('data')?.status?.primary;

t.test(
  'fail-over: the pod is deleted only once its node is fenced, also by a new leader',
  async (t) => {
    const site = await running(t);
    site.withholds = ({ kind }) => kind === 'open';
    await site.kill('a');
    await site.pass(1000);
    t.same(primaryOf(site), { node: 'b' });
    t.ok(site.get('Pod', 'db'));
    await site.elect();
    site.withholds = () => false;
    await site.until(() => !site.get('Pod', 'db'), 6000);
    const key = primaryOf(site)?.key;
    await site.pass(3000);
    await site.addPod('db', ['data']);
    await site.until(() => site.get('Pod', 'db')?.spec.nodeName === 'b', 2000);
    t.equal(primaryOf(site)?.key, key, 'the successor finds the volume open');
    await site.until(() => site.get('Pod', 'db')?.status?.phase === 'Running');
    await site.revive('a');
    await site.until(() => site.copies('data') === 'a:CatchingUp(40%),b:Primary');
    await site.pass(1000);
    for (const reason of [
      'FailedOver',
      'PodDeleted',
      'CopyOutOfDate',
      'CopyCatchingUp',
      'CopyInSync',
    ]) {
      t.match(site.events(), `data ${reason}`);
    }
  },
);

t.test("fail-over: the death of the leader's machine adds no wait", async (t) => {
  const site = await running(t);
  await site.elect();
  await site.pass(2500);
  await site.kill('a');
  await site.until(() => !site.get('Pod', 'db'), 1000);
  t.equal(primaryOf(site)?.node, 'b');
});

t.test('fail-over: only a node that the leader has never seen gets time to boot', async (t) => {
  for (const [ledMs, primary] of [
    [2500, 'a'],
    [20_000, 'b'],
  ] as const) {
    const site = await Site.start(t, undefined, { hasHadLink: () => false });
    await site.addBoundClaim('data');
    await site.addPod('db', ['data'], { nodeName: 'a' });
    await site.elect();
    await site.pass(ledMs);
    await site.kill('a');
    await site.pass(8000);
    t.equal(primaryOf(site)?.node, primary, `lost ${ledMs} ms after the election`);
    await site.until(() => primaryOf(site)?.node === 'b', 3000);
  }
});

t.test('fail-over: a metered node gets time to return', async (t) => {
  const site = await running(t);
  await site.setSpace('a', { freeBytes: 0, metered: true });
  await site.kill('a');
  await site.pass(8000);
  t.equal(primaryOf(site)?.node, 'a');
  await site.until(() => primaryOf(site)?.node === 'b', 3000);
});

t.test('fail-over: a pod with two volumes is deleted when both are fenced', async (t) => {
  const site = await running(t, {}, ['log']);
  await site.addBoundClaim('log');
  site.withholds = ({ kind }, { spec }) => kind === 'open' && spec.owner.name === 'log';
  await site.kill('a');
  await site.pass(15_000);
  t.equal(site.copies('data'), 'a:OutOfDate,b:Primary');
  t.ok(site.get('Pod', 'db'));
  site.withholds = () => false;
  await site.until(() => !site.get('Pod', 'db'), 2000);
});

t.test('fail-over: a volume that cannot move holds the pod', async (t) => {
  const site = await running(t, {}, ['fixed']);
  await site.addClaim('fixed', { storageClassName: 'local' });
  await site.kill('a');
  await site.delete('Pod', 'db');
  await site.pass(20_000);
  t.equal(primaryOf(site)?.node, 'a');
  t.match(site.events(), /FailOverHeld: .*claim fixed cannot move/);
});

t.test('fail-over: a fencing lease is waited for', async (t) => {
  const site = await running(t);
  const key = { namespace: 'default', name: 'db' };
  const lease = {
    state: 'Armed',
    seconds: 60,
    instance: nodeInstance(site.get('Node', 'a')),
  } as const;
  await site.patch('Pod', 'db', leasePatch(await site.client.get('Pod', key), lease, 0).body);
  await site.kill('a');
  await site.pass(20_000);
  t.equal(primaryOf(site)?.node, 'a');
  await site.client.delete('Pod', key, { gracePeriodSeconds: 0 });
  await site.addPod('db', ['data']);
  await site.until(() => primaryOf(site)?.node === 'b', 2000);
});

t.test("fail-over: a pod's own tolerationSeconds count", async (t) => {
  const site = await running(t, {
    tolerations: [
      { key: TAINT_UNREACHABLE, operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 25 },
    ],
  });
  await site.kill('a');
  await site.pass(23_000);
  t.equal(primaryOf(site)?.node, 'a');
  await site.until(() => !site.get('Pod', 'db'), 4000);
});

t.test(
  'fail-over: a node whose host answers keeps the volume until the pod is evicted',
  async (t) => {
    const site = await running(t);
    await site.kill('a', SKEIN_DOWN_MESSAGE);
    await site.pass(30_000);
    t.equal(site.copies('data'), 'a:Primary,b:InSync');
    await site.delete('Pod', 'db');
    await site.until(() => !site.get('Pod', 'db'), 2000);
  },
);

t.test(
  'fail-over: a disk error moves the volume, ends the pod in order and replaces the copy',
  async (t) => {
    const site = await running(t);
    site.pods.stopMs = 3000;
    const link = site.volume('data')?.status?.copies[0]?.link ?? 0;
    await site.change('data', { kind: 'fail', key: primaryOf(site)?.key ?? '', link });
    await site.pass(2000);
    t.equal(site.get('Pod', 'db')?.metadata.deletionGracePeriodSeconds, 30);
    await site.until(() => site.copies('data') === 'b:Primary,c:InSync');
    t.match(site.events(), 'data CopyFailed: The copy on a');
  },
);

t.test('fail-over: no pod is deleted by a state of the volume that is outdated', async (t) => {
  const site = await running(t);
  let isOutdated = true;
  let reads = 0;
  const get = async (kind: KindName, key: ObjectKey) => {
    const stored = await site.client.get(kind, key);
    if (kind === REPLICATED_VOLUMES) reads++;
    return isOutdated
      ? { ...stored, metadata: { ...stored.metadata, resourceVersion: 'newer' } }
      : stored;
  };
  site.cluster.clientOfAgents = interceptClient(site.client, (method) =>
    method === 'get' ? get : undefined,
  );
  await site.elect();
  await site.kill('a');
  await site.addPod('next', ['data'], { nodeName: 'b' });
  await site.until(() => reads > 2);
  t.ok(site.get('Pod', 'db'));
  isOutdated = false;
  await site.until(() => !site.get('Pod', 'db'), 1000);
  t.ok(site.get('Pod', 'next'), 'and none on another node');
});
