import t, { type Test } from 'tap';
import type { StatefulSet } from '../../../../agents/common/kinds.ts';
import { pod, TestCluster } from '../support.ts';

type Policy = NonNullable<StatefulSet['spec']['persistentVolumeClaimRetentionPolicy']>;

/** A set of two with a claim each, and nobody who gives its pods a node. */
async function start(t: Test, policy?: Policy) {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  await cluster.lead('statefulset', 'storage-protection', 'garbage-collector');
  const labels = { app: 'db' };
  const claim = {
    metadata: { name: 'data' },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  };
  await cluster.client.create('StatefulSet', {
    metadata: { name: 'db', namespace: 'default' },
    spec: {
      replicas: 2,
      serviceName: 'db',
      podManagementPolicy: 'Parallel',
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: pod('x').spec },
      volumeClaimTemplates: [claim],
      ...(policy && { persistentVolumeClaimRetentionPolicy: policy }),
    },
  });
  const claims = () => cluster.list('PersistentVolumeClaim');
  await cluster.until('claims and pods are made', () => claims().length === 2);
  const change = (spec: Partial<StatefulSet['spec']>) =>
    cluster.client.patch(
      'StatefulSet',
      { namespace: 'default', name: 'db' },
      { type: 'merge', body: { spec } },
    );
  return { cluster, claims, change };
}

t.test('statefulset: a deleted claim of an unscheduled pod is created again', async (t) => {
  const { cluster, claims } = await start(t);
  await cluster.until('pods are made', () => cluster.list('Pod').length === 2);
  const before = claims().map(({ metadata }) => metadata.uid);
  await cluster.client.delete('PersistentVolumeClaim', { namespace: 'default', name: 'data-db-1' });
  const isNew = () => claims().some(({ metadata }) => !before.includes(metadata.uid));
  await cluster.until('there is a new one', isNew);
  t.equal(claims().length, 2);
});

t.test('statefulset: claims follow a change of the retention policy', async (t) => {
  const { cluster, claims, change } = await start(t);
  const owned = () => claims().filter(({ metadata }) => metadata.ownerReferences?.length === 1);
  t.equal(owned().length, 0);
  await change({ persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' } });
  await cluster.until('the set owns them', () => owned().length === 2);
  await change({ persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Retain' } });
  await cluster.until('it does not any more', () => owned().length === 0);
  await cluster.client.delete('StatefulSet', { namespace: 'default', name: 'db' });
  await cluster.until('the pods are gone', () => cluster.list('Pod').length === 0);
  await cluster.pass(500);
  t.equal(claims().length, 2, 'they stay');
});

t.test('statefulset: whenScaled Delete deletes the claims of removed pods', async (t) => {
  const { cluster, claims, change } = await start(t, { whenScaled: 'Delete' });
  await cluster.until('pods are made', () => cluster.list('Pod').length === 2);
  await change({ replicas: 1 });
  await cluster.until('one is gone', () => claims().length === 1);
  t.equal(claims()[0]?.metadata.name, 'data-db-0');
});

t.test(
  'statefulset: whenScaled Delete keeps a claim that was prepared for a later pod',
  async (t) => {
    const { cluster, claims, change } = await start(t, { whenScaled: 'Delete' });
    const prepared = await cluster.client.create('PersistentVolumeClaim', {
      metadata: { namespace: 'default', name: 'data-db-2' },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
    });
    await change({ minReadySeconds: 1 });
    await cluster.pass(500);
    await change({ replicas: 3 });
    await cluster.until('its pod is made', () => cluster.list('Pod').length === 3);
    t.ok(claims().some(({ metadata }) => metadata.uid === prepared.metadata.uid));
  },
);

t.test('statefulset: a new pod waits until the claim of a scaled-down pod is gone', async (t) => {
  const { cluster, claims, change } = await start(t, { whenScaled: 'Delete' });
  await cluster.until('pods are made', () => cluster.list('Pod').length === 2);
  await cluster.lead('statefulset');
  await change({ replicas: 1 });
  await cluster.until('one pod is gone', () => cluster.list('Pod').length === 1);
  await change({ replicas: 2 });
  await cluster.pass(1000);
  t.equal(cluster.list('Pod').length, 1, 'no garbage collector has run');
  await cluster.lead('statefulset', 'storage-protection', 'garbage-collector');
  await cluster.until('the pod is back', () => cluster.list('Pod').length === 2);
  t.equal(claims().filter(({ metadata }) => !metadata.ownerReferences?.length).length, 2);
});
