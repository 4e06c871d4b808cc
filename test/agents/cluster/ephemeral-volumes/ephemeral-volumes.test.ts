import t from 'tap';
import type { Pod } from '../../../../agents/common/kinds.ts';
import { claim } from '../persistent-volumes/objects.ts';
import { pod, TestCluster } from '../support.ts';

const SPEC = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };

function podWithScratch(name: string): Pod {
  const volumeClaimTemplate = { metadata: { labels: { kind: 'scratch' } }, spec: SPEC };
  return pod(name, { volumes: [{ name: 'scratch', ephemeral: { volumeClaimTemplate } }] });
}

t.test('ephemeral volumes: a claim is created for the pod and deleted with it', async (t) => {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  await cluster.lead('ephemeral-volumes', 'garbage-collector', 'storage-protection');
  const { client } = cluster;
  const made = await client.create('Pod', podWithScratch('p'));
  const claims = () => cluster.list('PersistentVolumeClaim');
  await cluster.until('the claim is there', () => claims().length === 1);
  t.match(claims()[0], {
    metadata: {
      name: 'p-scratch',
      labels: { kind: 'scratch' },
      ownerReferences: [{ kind: 'Pod', uid: made.metadata.uid, controller: true }],
    },
    spec: SPEC,
  });
  const key = { namespace: 'default', name: 'p' };
  await client.delete('Pod', key, { gracePeriodSeconds: 0 });
  await cluster.until('the claim is gone', () => claims().length === 0);
});

t.test(
  'ephemeral volumes: a claim with another owner is not used, and the pod waits',
  async (t) => {
    const cluster = await TestCluster.start();
    t.teardown(() => cluster.stop());
    const { client } = cluster;
    await client.create('PersistentVolumeClaim', claim('p-scratch'));
    await cluster.lead('ephemeral-volumes', 'storage-protection');
    await client.create('Pod', podWithScratch('p'));
    const told = () => cluster.list('Event').find(({ reason }) => reason === 'FailedBinding');
    await cluster.until('the pod is told', () => told() !== undefined);
    t.equal(
      told()?.message,
      'ephemeral volume scratch: PVC default/p-scratch was not created for pod default/p (pod is not owner)',
    );
    await client.delete('PersistentVolumeClaim', { namespace: 'default', name: 'p-scratch' });
    const owned = () =>
      cluster.list('PersistentVolumeClaim')[0]?.metadata.ownerReferences?.[0]?.name === 'p';
    await cluster.until('it has a claim of its own', owned, 120_000);
  },
);
