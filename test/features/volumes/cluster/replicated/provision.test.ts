import t from 'tap';
import { PROVISIONING } from '../../../../../src/features/volumes/cluster/replicated/objects.ts';
import { STORAGE_PROVISIONER } from '../../../../../src/resources/core/volumes/storage.ts';
import {
  REPLICATED_DRIVER,
  REPLICATED_VOLUMES,
} from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import { OBSTACLE_ANNOTATION } from '../../../../../src/resources/storage/replicated/summary.ts';
import { GI, onlyOn, Site, sized } from './site.ts';

const DELAYED = { volumeBindingMode: 'WaitForFirstConsumer' } as const;
const from = (name: string) => ({ dataSource: { kind: 'PersistentVolumeClaim', name } });

t.test('provisioning: a claim is bound only when two copies are in sync', async (t) => {
  const site = await Site.start(t, undefined, DELAYED);
  site.withholds = ({ kind }) => kind === 'caught-up';
  await site.addClaim('data');
  await site.addPod('db', ['data'], onlyOn('c'));
  await site.pass(10_000);
  t.match(site.volume('data')?.status?.copies, [{ node: 'c' }, { node: 'a', progress: 40 }]);
  t.same(site.cluster.list('PersistentVolume'), []);
  site.withholds = () => false;
  await site.until(() => site.get('Pod', 'db')?.status?.phase === 'Running');
  t.equal(site.copies('data'), 'a:InSync,c:Primary');
  t.match(site.events(), 'data ProvisioningSucceeded');
  await site.delete('Pod', 'db');
  await site.until(() => site.copies('data') === 'a:InSync,c:InSync');
  const revision = site.cluster.store.revision();
  await site.pass(30_000);
  t.equal(site.cluster.store.revision(), revision, 'an idle volume costs no write');
});

t.test(
  'provisioning: the claim says what each node lacks, and goes on when one has it',
  async (t) => {
    const site = await Site.start(t, { a: 5, b: 5, c: 0 });
    await site.setSpace('b', { freeBytes: 5 * GI, lacks: 'socat is missing' });
    await site.addClaim('data');
    await site.pass(2000);
    const obstacle = () => site.volume('data')?.metadata.annotations?.[OBSTACLE_ANNOTATION];
    t.match(
      site.events(),
      /data ProvisioningFailed: .*b: socat is missing\. c: it has less than 1Gi/,
    );
    t.match(obstacle(), 'socat is missing');
    await site.setSpace('b', { freeBytes: 5 * GI });
    await site.until(() => site.isBound('data'), 5000);
    t.equal(obstacle(), undefined);
  },
);

t.test('provisioning: copies that are placed count against the free space', async (t) => {
  const site = await Site.start(t, { a: 1, b: 1, c: 1, d: 1 });
  site.withholds = () => true;
  await Promise.all(['x', 'y', 'z'].map((name) => site.addClaim(name)));
  await site.pass(2000);
  t.same(
    site
      .volumes()
      .map(({ status }) => status?.copies[0]?.node)
      .sort(),
    ['a', 'b', 'c'],
  );
});

for (const step of ['seed', 'caught-up']) {
  t.test(`provisioning: the pod runs elsewhere if its node dies before ${step}`, async (t) => {
    const site = await Site.start(t, undefined, DELAYED);
    site.withholds = ({ kind }) => kind === step;
    await site.addClaim('data');
    await site.addPod('db', ['data']);
    await site.pass(4000);
    const first = site.volume('data')?.status?.copies[0]?.node ?? '';
    await site.kill(first);
    site.withholds = () => false;
    await site.until(() => site.get('Pod', 'db')?.status?.phase === 'Running');
    t.notMatch(site.copies('data'), `${first}:`);
  });
}

t.test('provisioning: a volume that was begun before a restore does not start over', async (t) => {
  const site = await Site.start(t);
  site.withholds = ({ kind }) => kind === 'caught-up';
  await site.addClaim('data');
  await site.pass(2000);
  const begunIn = (cluster: string) =>
    site.patch(REPLICATED_VOLUMES, site.volumeName('data'), {
      metadata: { annotations: { [PROVISIONING]: cluster } },
    });
  const uidOf = () => site.volume('data')?.metadata.uid;
  const first = uidOf();
  await begunIn('former');
  await site.change('data', { kind: 'report', node: 'a', facts: { problem: 'it is missing' } });
  await site.pass(2000);
  t.equal(uidOf(), first);
  await begunIn('here');
  await site.until(() => uidOf() !== first, 2000);
});

t.test('provisioning: the annotation alone gives a claim of another class no volume', async (t) => {
  const site = await Site.start(t, undefined, { ...DELAYED, provisioner: 'example.com/other' });
  await site.addClaim('data');
  const annotations = { [STORAGE_PROVISIONER]: REPLICATED_DRIVER };
  await site.patch('PersistentVolumeClaim', 'data', { metadata: { annotations } });
  await site.until(() => site.events().includes('no StorageClass of this name'));
  t.same(site.volumes(), []);
});

t.test('provisioning: the pod runs elsewhere if its node cannot make the first copy', async (t) => {
  const site = await Site.start(t, undefined, DELAYED);
  site.withholds = (change) => change.kind === 'seed' && change.node === 'a';
  const preference = { matchFields: [{ key: 'metadata.name', operator: 'In', values: ['a'] }] };
  const nodeAffinity = {
    preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }],
  };
  await site.addClaim('data');
  await site.addPod('db', ['data'], { affinity: { nodeAffinity } });
  await site.pass(2000);
  await site.change('data', { kind: 'report', node: 'a', facts: { warning: 'mkfs failed' } });
  await site.until(() => site.get('Pod', 'db')?.spec.nodeName);
  t.not(site.get('Pod', 'db')?.spec.nodeName, 'a');
  t.match(site.events(), /selected node a cannot take the volume .*mkfs failed/);
});

t.test('clones: the source is opened, and outlives its claim until it is copied', async (t) => {
  const site = await Site.start(t);
  await site.addBoundClaim('data', sized('100Mi'));
  await site.until(() => site.copies('data') === 'a:InSync,b:InSync');
  site.withholds = ({ kind }) => kind === 'seed';
  await site.addClaim('clone', from('data'));
  await site.until(() => site.volume('clone')?.status?.copies[0]?.node === 'a');
  await site.delete('PersistentVolumeClaim', 'data');
  await site.kill('a');
  await site.until(() => site.volume('clone')?.status?.copies[0]?.node === 'b');
  site.withholds = () => false;
  await site.until(() => site.isBound('clone'));
  t.match(site.volume('clone')?.spec, { fsType: 'ext4', sizeBytes: GI });
  t.equal(site.volume('data'), undefined);
});

for (const source of ['there', 'being deleted', 'gone']) {
  const outcome = source === 'there' ? 'starts over' : 'is kept';
  t.test(
    `clones: one that misses its only copy ${outcome} if its source is ${source}`,
    async (t) => {
      const site = await Site.start(t);
      await site.addBoundClaim('data');
      site.withholds = ({ kind }, { spec }) => kind === 'caught-up' && spec.owner.name === 'clone';
      await site.addClaim('clone', from('data'));
      await site.until(() => site.volume('clone')?.status?.seededAt);
      const uid = site.volume('clone')?.metadata.uid;
      if (source === 'being deleted')
        await site.delete(REPLICATED_VOLUMES, site.volumeName('data'));
      if (source === 'gone') {
        await site.delete('PersistentVolumeClaim', 'data');
        await site.until(() => !site.volume('data'));
      }
      await site.change('clone', {
        kind: 'report',
        node: 'a',
        facts: { problem: 'it is missing' },
      });
      await site.pass(2000);
      t.equal(site.volume('clone')?.metadata.uid === uid ? 'is kept' : 'starts over', outcome);
    },
  );
}

t.test('clones: an unfit source is refused with the reason', async (t) => {
  const site = await Site.start(t);
  await site.addBoundClaim('data');
  await site.addClaim('small', { ...from('data'), ...sized('500Mi') });
  await site.addClaim('orphan', from('nothing'));
  await site.addClaim('odd', {
    dataSourceRef: { apiGroup: 'example.com', kind: 'Backup', name: 'x' },
  });
  await site.addClaim('restored', {
    dataSource: { apiGroup: 'snapshot.storage.k8s.io', kind: 'VolumeSnapshot', name: 'x' },
  });
  await site.addClaim('pretender', { volumeName: site.volumeName('data') });
  await site.addClaim('indirect', from('pretender'));
  await site.pass(2000);
  t.match(site.events(), /small ProvisioningFailed: .*request at least 1Gi/);
  t.match(site.events(), /orphan ProvisioningFailed: .*"nothing" does not exist/);
  t.match(site.events(), /odd ProvisioningFailed: .*Backup is not supported/);
  t.match(site.events(), /restored ProvisioningFailed: .*VolumeSnapshot "x" does not exist/);
  t.match(site.events(), /indirect ProvisioningFailed: .*not bound/);
  t.equal(site.volumes().length, 1);
});

t.test(
  'expansion: the capacity follows the file system, and a request without room can be lowered',
  async (t) => {
    const site = await Site.start(t);
    const status = () => site.get('PersistentVolumeClaim', 'data')?.status;
    await site.addBoundClaim('data');
    await site.until(() => site.copies('data') === 'a:InSync,b:InSync');
    await site.patch('PersistentVolumeClaim', 'data', { spec: sized('25Gi') });
    await site.pass(1000);
    t.match(site.events(), /data VolumeResizeFailed: .*24Gi is free for volumes on b;/);
    t.match(status()?.conditions, [{ type: 'ControllerResizeError' }]);
    site.withholds = ({ kind }) => kind === 'grown';
    await site.patch('PersistentVolumeClaim', 'data', { spec: sized('2G') });
    await site.pass(3000);
    t.match(status(), { capacity: { storage: '1Gi' }, conditions: [{ type: 'Resizing' }] });
    site.withholds = () => false;
    await site.until(() => status()?.capacity?.['storage'] === '1908Mi');
    t.equal(status()?.conditions, undefined);
    t.same(site.cluster.list('PersistentVolume')[0]?.spec.capacity, { storage: '1908Mi' });
  },
);
