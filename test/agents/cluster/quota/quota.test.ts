import t, { type Test } from 'tap';
import type { ResourceQuota } from '../../../../agents/common/kinds.ts';
import { replicaSet, service } from '../objects.ts';
import { pod, TestCluster } from '../support.ts';

function quota(hard: Record<string, string>): ResourceQuota {
  return { metadata: { name: 'team', namespace: 'default' }, spec: { hard } };
}

/** Kinds of which a quota counts the objects, by the name of the bound. */
const COUNTED = {
  ConfigMap: 'configmaps',
  Secret: 'secrets',
  Service: 'services',
  ReplicationController: 'replicationcontrollers',
  ReplicaSet: 'count/replicasets.apps',
};

const used = (cluster: TestCluster) =>
  cluster.client.informer('ResourceQuota').get({ namespace: 'default', name: 'team' })?.status
    ?.used ?? {};

async function started(t: Test, ...others: string[]): Promise<TestCluster> {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  await cluster.lead('quota', ...others);
  return cluster;
}

t.test('quota: a new one soon has its status, with its own usage included', async (t) => {
  const cluster = await started(t);
  await cluster.client.create('Pod', pod('a'));
  await cluster.client.create('ResourceQuota', quota({ pods: '3', resourcequotas: '1' }));
  await cluster.until('it is counted', () => used(cluster)['pods'] === '1');
  t.strictSame(used(cluster), { pods: '1', resourcequotas: '1' });
});

t.test('quota: deletion and termination release usage', async (t) => {
  const cluster = await started(t);
  const { client } = cluster;
  await client.create('ResourceQuota', quota({ pods: '2', configmaps: '5' }));
  await cluster.until('it is counted', () => used(cluster)['pods'] === '0');
  const name = { namespace: 'default', name: 'a' };
  await client.create('ConfigMap', { metadata: name });
  await client.create('Pod', pod('a'));
  await client.create('Pod', pod('b'));
  t.strictSame(used(cluster), { pods: '2', configmaps: '1' });
  await t.rejects(client.create('Pod', pod('c')), /exceeded quota/);
  await client.delete('ConfigMap', name);
  await client.delete('Pod', name, { gracePeriodSeconds: 0 });
  await cluster.until('the deleted are forgotten', () => used(cluster)['pods'] === '1');
  t.strictSame(used(cluster), { pods: '1', configmaps: '0' });
  const ended = { type: 'merge' as const, body: { status: { phase: 'Succeeded' } } };
  await client.patch('Pod', { ...name, name: 'b' }, ended, { subresource: 'status' });
  await cluster.until('the ended one is forgotten', () => used(cluster)['pods'] === '0');
});

t.test('quota: objects of every kind count until they are deleted', async (t) => {
  const cluster = await started(t);
  const { client } = cluster;
  const all = (amount: string) =>
    Object.fromEntries(Object.values(COUNTED).map((one) => [one, amount]));
  await client.create('ResourceQuota', quota(all('9')));
  await cluster.until('it is counted', () => used(cluster)['secrets'] !== undefined);
  const key = { namespace: 'default', name: 'a' };
  const { template } = replicaSet('a', 1).spec;
  await client.create('ConfigMap', { metadata: key });
  await client.create('Secret', { metadata: key });
  await client.create('Service', service('a', 'a'));
  await client.create('ReplicationController', { metadata: key, spec: { template } });
  await client.create('ReplicaSet', replicaSet('a', 1));
  t.strictSame(used(cluster), all('1'));
  for (const kind of Object.keys(COUNTED) as (keyof typeof COUNTED)[]) {
    // Nobody orphans their dependents here.
    await client.delete(kind, key, { propagationPolicy: 'Background' });
  }
  await cluster.until('given back', () => Object.values(used(cluster)).every((one) => one === '0'));
});

t.test('quota: a terminating pod on a lost node stops to be charged', async (t) => {
  const cluster = await started(t);
  const { client } = cluster;
  await client.create('ResourceQuota', quota({ pods: '2' }));
  await cluster.until('it is counted', () => used(cluster)['pods'] === '0');
  await client.create('Pod', pod('a', { nodeName: 'lost' }));
  await client.delete('Pod', { namespace: 'default', name: 'a' }, { gracePeriodSeconds: 2 });
  t.strictSame(used(cluster), { pods: '1' });
  await cluster.until('its time is over', () => used(cluster)['pods'] === '0');
  t.equal(cluster.list('Pod').length, 1);
});

t.test('quota: creates that race with the first count are all counted', async (t) => {
  const cluster = await started(t);
  const { client } = cluster;
  const made = Array.from({ length: 30 }, (_, index) => client.create('Pod', pod(`p${index}`)));
  await client.create('ResourceQuota', quota({ pods: '100' }));
  made.push(...Array.from({ length: 30 }, (_, index) => client.create('Pod', pod(`q${index}`))));
  await Promise.all(made);
  await cluster.until('all are counted', () => used(cluster)['pods'] === '60');
});

t.test('quota: a status changed by others is corrected', async (t) => {
  const cluster = await started(t);
  const { client } = cluster;
  const made = await client.create('ResourceQuota', quota({ pods: '2' }));
  await cluster.until('it is counted', () => used(cluster)['pods'] === '0');
  const { resourceVersion: _old, ...metadata } = made.metadata;
  const wrong = { hard: { pods: '9' }, used: { pods: '7' } };
  await client.updateStatus('ResourceQuota', { ...made, metadata, status: wrong });
  await cluster.until('it is counted again', () => used(cluster)['pods'] === '0');
});

t.test(
  'quota: a ReplicaSet beyond the quota reports it once, and retries with backoff',
  async (t) => {
    const cluster = await started(t, 'replicaset');
    const { client } = cluster;
    await client.create('ResourceQuota', quota({ pods: '1' }));
    await cluster.until('it is counted', () => used(cluster)['pods'] === '0');
    const labels = { app: 'a' };
    const template = { metadata: { name: '', labels }, spec: pod('a').spec };
    const spec = { replicas: 3, selector: { matchLabels: labels }, template };
    await client.create('ReplicaSet', { metadata: { name: 'a', namespace: 'default' }, spec });
    const present = () => cluster.list('ReplicaSet')[0];
    await cluster.until(
      'it says why',
      () => present()?.status?.conditions?.[0]?.reason === 'FailedCreate',
    );
    await cluster.until('its pod is counted', () => present()?.status?.replicas === 1);
    await cluster.pass(50);
    const { resourceVersion } = present()?.metadata ?? {};
    await cluster.pass(2_000);
    t.equal(present()?.metadata.resourceVersion, resourceVersion);
  },
);

t.test('quota: a decrease in place is released once the node has applied it', async (t) => {
  const cluster = await started(t);
  const { client } = cluster;
  const sized = (cpu: string) => [
    { name: 'main', image: 'app:1', resources: { requests: { cpu } } },
  ];
  const metadata = { namespace: 'default', name: 'a' };
  const patch = (subresource: 'resize' | 'status', body: object) =>
    client.patch('Pod', metadata, { type: 'strategic', body }, { subresource });
  await client.create('Pod', { metadata, spec: { containers: sized('2') } });
  await patch('status', { status: { containerStatuses: sized('2') } });
  await patch('resize', { spec: { containers: sized('1') } });
  await client.create('ResourceQuota', quota({ cpu: '2' }));
  await cluster.pass(10_000);
  t.equal(used(cluster)['cpu'], '2');
  await patch('status', { status: { containerStatuses: sized('1') } });
  await cluster.pass(2000);
  t.equal(used(cluster)['cpu'], '1');
});

t.test("quota: a change of a claim's status releases usage", async (t) => {
  const cluster = await started(t);
  const { client } = cluster;
  const key = { namespace: 'default', name: 'data' };
  await client.create('PersistentVolumeClaim', {
    metadata: key,
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  });
  const allocate = (storage: string) => {
    const body = { status: { allocatedResources: { storage } } };
    const patch = { type: 'merge', body } as const;
    return client.patch('PersistentVolumeClaim', key, patch, { subresource: 'status' });
  };
  await allocate('5Gi');
  await client.create('ResourceQuota', quota({ 'requests.storage': '9Gi' }));
  await cluster.until('it is counted', () => used(cluster)['requests.storage'] === '5Gi');
  // The recount that follows each change of the quota is over by then.
  await cluster.pass(10_000);
  await allocate('1Gi');
  await cluster.pass(1000);
  t.strictSame(used(cluster), { 'requests.storage': '1Gi' });
});

t.test('quota: a pod that gets a deadline leaves the scope NotTerminating', async (t) => {
  const cluster = await started(t);
  const { client } = cluster;
  const { metadata } = await client.create('Pod', pod('a'));
  const spec = { hard: { pods: '1' }, scopes: ['NotTerminating'] };
  await client.create('ResourceQuota', { ...quota({}), spec });
  await cluster.until('it is counted', () => used(cluster)['pods'] === '1');
  await cluster.pass(10_000);
  const body = { spec: { activeDeadlineSeconds: 600 } };
  await client.patch('Pod', metadata, { type: 'merge', body });
  await cluster.pass(1000);
  t.strictSame(used(cluster), { pods: '0' });
});
