import t, { type Test } from 'tap';
import { isPodReady } from '../../../../agents/cluster/common/pods.ts';
import type { Pod, StatefulSet } from '../../../../agents/common/kinds.ts';
import { deployment } from '../objects.ts';
import { FakeNodes, node, TestCluster } from '../support.ts';

const KEY = { namespace: 'default', name: 'db' };

async function start(t: Test, spec: Partial<StatefulSet['spec']> = {}) {
  const cluster = await TestCluster.start();
  const nodes = new FakeNodes(cluster);
  t.teardown(async () => {
    nodes.stop();
    await cluster.stop();
  });
  await nodes.register(node('n1'), node('n2'));
  const order: string[] = [];
  cluster.client.informer('Pod').subscribe(({ type, object }) => {
    if (type !== 'modified') order.push(`${type === 'added' ? '+' : '-'}${object.metadata.name}`);
  });
  await cluster.lead('scheduler', 'statefulset');
  const { selector, template } = deployment('db').spec;
  await cluster.client.create('StatefulSet', {
    metadata: { name: 'db', namespace: 'default' },
    spec: { replicas: 3, serviceName: 'db', selector, template, ...spec },
  });
  const status = () => cluster.client.informer('StatefulSet').get(KEY)?.status;
  const change = (more: object) =>
    cluster.client.patch('StatefulSet', KEY, { type: 'strategic', body: { spec: more } });
  const image = (tag: string) =>
    change({ template: { spec: { containers: [{ name: 'web', image: tag }] } } });
  const images = () =>
    [...cluster.list('Pod')]
      .sort((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1))
      .map(({ spec: { containers } }) => containers[0]?.image);
  const well = (count: number) => () => {
    const pods = cluster.list('Pod');
    return pods.length === count && pods.every(isPodReady) && status()?.availableReplicas === count;
  };
  return { cluster, nodes, order, status, change, image, images, well };
}

t.test(
  'statefulset: pods are created in order, each when the previous is ready, and deleted in reverse',
  async (t) => {
    const { cluster, order, change, well } = await start(t);
    await cluster.until('three run', well(3));
    await change({ replicas: 1 });
    await cluster.until('one is left', well(1));
    t.same(order, ['+db-0', '+db-1', '+db-2', '-db-2', '-db-1']);
    const [pod] = cluster.list('Pod');
    t.match(pod?.spec, { hostname: 'db-0', subdomain: 'db' });
  },
);

t.test('statefulset: an unready pod blocks the others, unless Parallel', async (t) => {
  const { cluster, nodes, order } = await start(t, { replicas: 0 });
  nodes.becomesReady = (pod: Pod) => pod.metadata.name !== 'db-1';
  await cluster.client.patch('StatefulSet', KEY, {
    type: 'merge',
    body: { spec: { replicas: 3 } },
  });
  await cluster.pass(2000);
  t.same(order, ['+db-0', '+db-1']);
  const {
    cluster: other,
    nodes: sick,
    order: burst,
  } = await start(t, { replicas: 3, podManagementPolicy: 'Parallel' });
  sick.becomesReady = () => false;
  await other.until('all are made', () => burst.length === 3);
});

t.test('statefulset: a pod stays away for a moment before its successor is created', async (t) => {
  const { cluster, order, well } = await start(t);
  await cluster.until('three run', well(3));
  order.length = 0;
  const key = { namespace: 'default', name: 'db-1' };
  await cluster.client.delete('Pod', key, { gracePeriodSeconds: 0 });
  await cluster.until('it is gone', () => order.length > 0);
  await cluster.pass(250);
  t.same(order, ['-db-1']);
  await cluster.until('it has a successor', well(3), 1_000);
  t.same(order, ['-db-1', '+db-1']);
});

t.test('statefulset: no pod is deleted while a predecessor is not ready', async (t) => {
  const { cluster, nodes, order, change, well } = await start(t);
  await cluster.until('three run', well(3));
  const find = (name: string) => cluster.list('Pod').find(({ metadata }) => metadata.name === name);
  const setReady = async (name: string, ready: boolean) => {
    const pod = find(name);
    if (pod === undefined) throw new Error(`there is no ${name}`);
    await cluster.pass(2000);
    await nodes.setReady(pod, ready);
    await cluster.until(`${name} says so`, () => isPodReady(find(name) ?? pod) === ready);
  };
  await setReady('db-1', false);
  await setReady('db-2', false);
  await change({ replicas: 0 });
  await cluster.pass(2000);
  t.same(order, ['+db-0', '+db-1', '+db-2']);
  await setReady('db-1', true);
  await cluster.until('all are gone', () => cluster.list('Pod').length === 0);
  t.same(order.slice(3), ['-db-2', '-db-1', '-db-0'], 'the only one that is not well may go');
});

t.test('statefulset: a pod that was ready once is not replaced out of order', async (t) => {
  const { cluster, nodes, order, image, images, well } = await start(t);
  await cluster.until('three run', well(3));
  const [first] = cluster.list('Pod').filter(({ metadata }) => metadata.name === 'db-0');
  if (first === undefined) throw new Error('there is no db-0');
  await cluster.pass(2000);
  await nodes.setReady(first, false);
  await image('web:2');
  await cluster.pass(3000);
  t.same(order, ['+db-0', '+db-1', '+db-2']);
  await nodes.setReady(first, true);
  await cluster.until('all are new', () => images().join() === 'web:2,web:2,web:2' && well(3)());
  t.same(order.slice(3), ['-db-2', '+db-2', '-db-1', '+db-1', '-db-0', '+db-0']);
});

t.test('statefulset: a template that fixes the first pod replaces it', async (t) => {
  const { cluster, nodes, order, image, images, well } = await start(t, { replicas: 0 });
  nodes.becomesReady = ({ spec }: Pod) => spec.containers[0]?.image !== 'web:1';
  const body = { spec: { replicas: 2 } };
  await cluster.client.patch('StatefulSet', KEY, { type: 'merge', body });
  await cluster.until('the first is made', () => order.length === 1);
  await cluster.pass(2000);
  await image('web:2');
  await cluster.until('both are new', () => images().join() === 'web:2,web:2' && well(2)());
});

t.test('statefulset: a pod with its labels and another name is not adopted', async (t) => {
  const { cluster, well } = await start(t, { replicas: 1 });
  await cluster.until('it runs', well(1));
  const [own] = cluster.list('Pod');
  const { labels = {} } = own?.metadata ?? {};
  const spec = { containers: [{ name: 'sh', image: 'busybox' }] };
  await cluster.client.create('Pod', {
    metadata: { name: 'debug', namespace: 'default', labels },
    spec,
  });
  await cluster.client.patch('StatefulSet', KEY, {
    type: 'merge',
    body: { spec: { replicas: 2 } },
  });
  await cluster.until(
    'another one runs',
    () => cluster.list('Pod').filter(isPodReady).length === 3,
  );
  await cluster.pass(1000);
  const debug = cluster.list('Pod').find(({ metadata }) => metadata.name === 'debug');
  t.ok(debug);
  t.notOk(debug?.metadata.ownerReferences);
});

t.test('statefulset: updates from the last pod down to the partition', async (t) => {
  const { cluster, order, status, change, image, images, well } = await start(t);
  await cluster.until('three run', well(3));
  const first = status()?.currentRevision;
  await change({ updateStrategy: { rollingUpdate: { partition: 2 } } });
  await image('web:2');
  await cluster.until('one is new', () => status()?.updatedReplicas === 1 && well(3)());
  t.same(images(), ['web:1', 'web:1', 'web:2']);
  t.equal(status()?.currentRevision, first);
  await cluster.client.delete('Pod', { namespace: 'default', name: 'db-0' });
  await cluster.until(
    'it is back',
    () => order.filter((one) => one === '+db-0').length === 2 && well(3)(),
  );
  t.same(images(), ['web:1', 'web:1', 'web:2'], 'below the partition it comes back as it was');
  await change({ updateStrategy: { rollingUpdate: { partition: 0 } } });
  await cluster.until('all are new', () => images().join() === 'web:2,web:2,web:2' && well(3)());
  await cluster.until('reported', () => status()?.currentRevision === status()?.updateRevision);
  t.same(order.slice(-4), ['-db-1', '+db-1', '-db-0', '+db-0']);
  await image('web:1');
  await cluster.until('back', () => images().join() === 'web:1,web:1,web:1' && well(3)());
  await cluster.until('its revision is used again', () => status()?.currentRevision === first);
});

t.test('statefulset: OnDelete only updates deleted pods; claims are kept by name', async (t) => {
  const claim = {
    metadata: { name: 'data' },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  };
  const { cluster, image } = await start(t, {
    replicas: 2,
    podManagementPolicy: 'Parallel',
    updateStrategy: { type: 'OnDelete' },
    volumeClaimTemplates: [claim],
  });
  await cluster.until('both are made', () => cluster.list('Pod').length === 2);
  const claims = () => cluster.list('PersistentVolumeClaim').map(({ metadata }) => metadata.uid);
  const before = claims();
  t.equal(before.length, 2);
  t.match(cluster.list('Pod')[0]?.spec.volumes, [
    { name: 'data', persistentVolumeClaim: { claimName: /^data-db-[01]$/ } },
  ]);
  await image('web:2');
  await cluster.pass(500);
  await cluster.client.delete('Pod', { namespace: 'default', name: 'db-1' });
  const current = () => cluster.client.informer('Pod').get({ namespace: 'default', name: 'db-1' });
  await cluster.until('it is new', () => current()?.spec.containers[0]?.image === 'web:2');
  t.equal(
    cluster.list('Pod').filter(({ spec }) => spec.containers[0]?.image === 'web:1').length,
    1,
  );
  t.same(claims(), before);
});

t.test('statefulset: a revision has its keys in order, as Go writes them', async (t) => {
  const { cluster, well } = await start(t, { replicas: 1 });
  await cluster.until('it runs', well(1));
  const [revision] = cluster.list('ControllerRevision');
  const ordered = (value: unknown): boolean => {
    if (typeof value !== 'object' || value === null) return true;
    const keys = Object.keys(value);
    const inOrder = Array.isArray(value) || keys.join() === [...keys].sort().join();
    return inOrder && Object.values(value).every(ordered);
  };
  t.match(revision?.data, {
    spec: { template: { $patch: 'replace', spec: { containers: { length: 1 } } } },
  });
  t.ok(ordered(revision?.data), JSON.stringify(revision?.data));
});

t.test('statefulset: a failed pod is created again with its name', async (t) => {
  const { cluster, well } = await start(t, { replicas: 1 });
  await cluster.until('it runs', well(1));
  const [first] = cluster.list('Pod');
  const patch = { type: 'merge', body: { status: { phase: 'Failed', conditions: [] } } } as const;
  const key = { namespace: 'default', name: 'db-0' };
  await cluster.client.patch('Pod', key, patch, { subresource: 'status' });
  await cluster.until('it runs again', () => {
    const [pod] = cluster.list('Pod');
    return pod?.metadata.uid !== first?.metadata.uid && well(1)();
  });
  t.equal(cluster.list('Pod')[0]?.metadata.name, 'db-0');
});

t.test(
  'statefulset: maxUnavailable is rounded down, and counts every unavailable pod',
  async (t) => {
    const { cluster, nodes, order, image, well } = await start(t, {
      replicas: 5,
      podManagementPolicy: 'Parallel',
      updateStrategy: {
        type: 'RollingUpdate',
        rollingUpdate: { maxUnavailable: '50%', partition: 1 },
      },
    });
    await cluster.until('five run', well(5));
    const first = cluster.client.informer('Pod').get({ namespace: 'default', name: 'db-0' });
    if (first === undefined) throw new Error('there is no db-0');
    await nodes.setReady(first, false);
    nodes.becomesReady = () => false;
    await image('web:2');
    await cluster.pass(1000);
    t.strictSame(order.slice(5), ['-db-4', '+db-4']);
  },
);

t.test('statefulset: created again after an orphaning deletion, it keeps its pods', async (t) => {
  const { cluster, order, status, well } = await start(t, { replicas: 1 });
  await cluster.until('it runs', well(1));
  await cluster.lead('scheduler', 'statefulset', 'garbage-collector');
  const { spec } = await cluster.client.get('StatefulSet', KEY);
  await cluster.client.delete('StatefulSet', KEY, { propagationPolicy: 'Orphan' });
  await cluster.until('it is gone', () => cluster.list('StatefulSet').length === 0);
  await cluster.client.create('StatefulSet', { metadata: KEY, spec });
  await cluster.pass(1000);
  t.strictSame(order, ['+db-0']);
  t.equal(cluster.list('ControllerRevision').length, 1);
  t.match(status(), { collisionCount: 0, updatedReplicas: 1 });
});

t.test('statefulset: an orphaned copy of its revision replaces no pod', async (t) => {
  const { cluster, order, change, well } = await start(t, { replicas: 1 });
  await cluster.until('it runs', well(1));
  const [own] = cluster.list('ControllerRevision');
  const metadata = { namespace: 'default', name: 'db-earlier', labels: { app: 'db' } };
  await cluster.client.create('ControllerRevision', { metadata, data: own?.data, revision: 7 });
  await change({ revisionHistoryLimit: 5 });
  await cluster.pass(1000);
  t.strictSame(order, ['+db-0']);
});

t.test('statefulset: a revision has the change cause, and a taken name is counted', async (t) => {
  const { cluster, status, image, well } = await start(t, { replicas: 1 });
  await cluster.until('it runs', well(1));
  const name = status()?.updateRevision ?? '';
  await image('web:2');
  await cluster.until('rolled out', () => status()?.currentRevision !== name);
  const key = { namespace: 'default', name };
  await cluster.client.delete('ControllerRevision', key);
  await cluster.client.create('ControllerRevision', { metadata: key, data: { a: 1 }, revision: 1 });
  const annotations = { 'kubernetes.io/change-cause': 'back' };
  const body = { metadata: { annotations } };
  await cluster.client.patch('StatefulSet', KEY, { type: 'merge', body });
  await image('web:1');
  await cluster.until('counted', () => status()?.collisionCount === 1, 1000);
  const newest = { ...key, name: status()?.updateRevision ?? '' };
  t.match(await cluster.client.get('ControllerRevision', newest), { metadata: { annotations } });
});

t.test('statefulset: a pod that has lost its name label gets it back', async (t) => {
  const { cluster, order, well } = await start(t, { replicas: 1 });
  await cluster.until('it runs', well(1));
  const key = { namespace: 'default', name: 'db-0' };
  const label = 'statefulset.kubernetes.io/pod-name';
  const body = { metadata: { labels: { [label]: null } } };
  await cluster.client.patch('Pod', key, { type: 'merge', body });
  await cluster.pass(100);
  t.equal((await cluster.client.get('Pod', key)).metadata.labels?.[label], 'db-0');
  t.strictSame(order, ['+db-0']);
});
