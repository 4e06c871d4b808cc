/** A released PersistentVolume whose data cannot be deleted. */

import t, { type Test } from 'tap';
import { refTo } from '../../../../src/diagnostics/why/common/refs.ts';
import { isoSeconds } from '../../../../src/lib/iso-seconds.ts';
import { addLocalVolume } from './claims.ts';
import { Scene } from './harness.ts';
import { key } from './steps.ts';

const DISK = { name: 'disk' };
const SUBJECT = refTo('PersistentVolume', undefined, 'disk');
const MESSAGE = '/data/inner is still mounted; unmount it first';

async function failedDeletion(t: Test, provisioner?: string) {
  const scene = await Scene.start(t, { nodes: ['c'] });
  const { client, cluster } = scene;
  await addLocalVolume(scene, provisioner);
  await client.delete('PersistentVolumeClaim', key('data'));
  const setPolicy = (persistentVolumeReclaimPolicy: string) => {
    const body = { spec: { persistentVolumeReclaimPolicy } };
    return client.patch('PersistentVolume', DISK, { type: 'merge', body });
  };
  const setPhase = async (phase: string) => {
    const volume = await client.get('PersistentVolume', DISK);
    await client.updateStatus('PersistentVolume', { ...volume, status: { phase } });
    await cluster.pass(50);
  };
  const { metadata } = await setPolicy('Delete');
  const now = isoSeconds(cluster.clock.nowMs());
  await client.create('Event', {
    metadata: key('failed'),
    involvedObject: { ...SUBJECT, uid: metadata.uid },
    type: 'Warning',
    reason: 'VolumeFailedDelete',
    message: MESSAGE,
    firstTimestamp: now,
    lastTimestamp: now,
  });
  await setPhase('Released');
  const listed = () => scene.problems().filter(({ subject }) => subject.name === 'disk');
  return { scene, listed, setPhase, setPolicy };
}

t.test('why: a volume whose deletion fails is a problem while the failure lasts', async (t) => {
  const { scene, listed, setPhase, setPolicy } = await failedDeletion(t);
  const finding = {
    severity: 'warning',
    reason: 'VolumeFailedDelete',
    cause: `PersistentVolume disk cannot be deleted: ${MESSAGE}`,
    remedies: [{ text: /^On node c, / }],
  };
  t.match(scene.explain(SUBJECT), finding);
  t.match(listed(), [finding]);
  await setPhase('Failed');
  t.match(listed(), [finding], 'also in the phase Failed');
  await setPhase('Available');
  t.strictSame(listed(), [], 'not when the volume is offered again');
  await setPhase('Released');
  scene.laterMs = 7 * 60_000;
  t.match(listed(), [finding], 'also between two rate-limited Events');
  scene.laterMs = 11 * 60_000;
  t.strictSame(listed(), [], 'not after the failures have stopped');
  t.equal(scene.explain(SUBJECT)?.severity, 'ok');
  scene.laterMs = 0;
  await setPolicy('Retain');
  await scene.cluster.pass(50);
  t.strictSame(listed(), [], 'not when the data is to stay');
});

t.test('why: another provisioner gets time to detach a volume and delete it', async (t) => {
  const { scene, listed } = await failedDeletion(t, 'disks.example.com');
  t.strictSame(listed(), []);
  scene.laterMs = 2 * 60_000;
  t.match(listed(), [{ remedies: [{ text: /provisioner disks\.example\.com/ }] }]);
});

t.test('why: a volume that no provisioner deletes stays a problem without Events', async (t) => {
  const scene = await Scene.start(t, { controllers: ['persistent-volumes'] });
  await scene.client.create('PersistentVolume', {
    metadata: DISK,
    spec: {
      accessModes: ['ReadWriteOnce'],
      capacity: { storage: '2Gi' },
      nfs: { server: 'nas', path: '/data' },
      persistentVolumeReclaimPolicy: 'Delete',
      claimRef: { ...key('gone'), uid: 'of-a-deleted-claim' },
    },
  });
  await scene.settle(() => scene.explain(SUBJECT)?.severity === 'warning');
  const finding = {
    subject: DISK,
    reason: 'VolumeFailedDelete',
    cause: /^PersistentVolume disk cannot be deleted: .*no deletable volume plugin matched$/,
    remedies: [{ text: /^No provisioner deletes this volume/ }],
  };
  t.match(scene.problems(), [finding], 'at once');
  scene.laterMs = 24 * 3600_000;
  t.match(scene.problems(), [finding], 'and a day after its only Event');
});
