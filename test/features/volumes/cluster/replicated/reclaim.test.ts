import t from 'tap';
import {
  REPLICATED_DRIVER,
  REPLICATED_VOLUMES,
} from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import { Site } from './site.ts';

const leftovers = (site: Site) =>
  site.volumes().length + site.cluster.list('PersistentVolume').length;

for (const first of [undefined, 'PersistentVolume', REPLICATED_VOLUMES] as const) {
  t.test(
    `reclaim: Delete waits for the claim, with ${first ?? 'nothing'} deleted before`,
    async (t) => {
      const site = await Site.start(t);
      await site.addBoundClaim('data');
      if (first) await site.delete(first, site.volumeName('data'));
      await site.pass(2000);
      t.equal(leftovers(site), 2);
      await site.delete('PersistentVolumeClaim', 'data');
      await site.pass(2000);
      t.equal(leftovers(site), 0);
    },
  );
}

t.test('reclaim: a claim that is deleted during provisioning leaves nothing', async (t) => {
  const site = await Site.start(t, undefined, { reclaimPolicy: 'Retain' });
  site.withholds = ({ kind }) => kind === 'caught-up';
  await site.addClaim('data');
  await site.until(() => site.volume('data')?.status?.copies.length === 2);
  await site.delete('PersistentVolumeClaim', 'data');
  await site.pass(2000);
  t.equal(leftovers(site), 0);
});

t.test('reclaim: Retain outlives the PersistentVolume, and a new one uses the data', async (t) => {
  const site = await Site.start(t, undefined, { reclaimPolicy: 'Retain' });
  await site.addBoundClaim('data');
  const volumeHandle = site.volumeName('data');
  await site.delete('PersistentVolumeClaim', 'data');
  await site.delete('PersistentVolume', volumeHandle);
  await site.pass(15_000);
  t.same(site.cluster.list('PersistentVolume'), []);
  await site.client.create('PersistentVolume', {
    metadata: { name: 'again' },
    spec: {
      accessModes: ['ReadWriteOnce'],
      capacity: { storage: '1Gi' },
      storageClassName: 'replicated',
      mountOptions: ['noatime'],
      csi: { driver: REPLICATED_DRIVER, volumeHandle },
    },
  });
  await site.addBoundClaim('heir', { volumeName: 'again' });
  await site.addPod('db', ['heir'], { nodeName: 'b' });
  await site.until(() => site.copies('heir') === 'a:InSync,b:Primary');
  await site.patch('PersistentVolume', 'again', { spec: { mountOptions: ['nobarrier'] } });
  await site.until(() => site.events().includes('heir MountOptionsRefused'));
  t.same(site.volume('data')?.spec.mountOptions, ['noatime']);
});
