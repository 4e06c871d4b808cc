import t, { type Test } from 'tap';
import { slowStartBatches } from '../../../../agents/cluster/common/pod-keeper.ts';
import { isPodActive } from '../../../../agents/cluster/common/pods.ts';
import { rankForDeletion } from '../../../../agents/cluster/replicaset/decide-replicaset.ts';
import type { Pod } from '../../../../agents/common/kinds.ts';
import { atOnce } from '../../../../src/lib/event-loop/time-budget.ts';
import { replicaSet } from '../objects.ts';
import { FakeNodes, node, pod, TestCluster } from '../support.ts';

const NOW = Date.parse('2020-01-02T00:00:00Z');

function ranked(
  name: string,
  status: NonNullable<Pod['status']>,
  extra: Partial<Pod['metadata']> = {},
) {
  const made = pod(name, { nodeName: 'a' });
  const creationTimestamp = '2020-01-01T00:00:00Z';
  return { ...made, metadata: { ...made.metadata, creationTimestamp, ...extra }, status };
}

function ready(since: string): NonNullable<Pod['status']> {
  return {
    phase: 'Running',
    conditions: [{ type: 'Ready', status: 'True', lastTransitionTime: since }],
  };
}

t.test('replicaset: the least useful pods are deleted first', async (t) => {
  const old = '2020-01-01T00:00:00Z';
  const pods = [
    ranked('old', ready(old)),
    ranked('crowded', ready(old)),
    ranked('young', ready('2020-01-01T23:59:00Z')),
    ranked('restarted', {
      ...ready(old),
      containerStatuses: [{ name: 'c', image: '', imageID: '', ready: true, restartCount: 5 }],
    }),
    ranked('cheap', ready(old), {
      annotations: { 'controller.kubernetes.io/pod-deletion-cost': '-10' },
    }),
    ranked('unready', { phase: 'Running' }),
    ranked('pending', { phase: 'Pending' }),
    pod('unassigned'),
  ];
  const crowded = pods.find(({ metadata }) => metadata.name === 'crowded');
  if (crowded) crowded.spec = { ...crowded.spec, nodeName: 'b' };
  const perNode = new Map([
    ['a', 1],
    ['b', 3],
  ]);
  const order = atOnce(rankForDeletion(pods, perNode, NOW)).map(({ metadata }) => metadata.name);
  t.same(order, [
    'unassigned',
    'pending',
    'unready',
    'cheap',
    'crowded',
    'young',
    'restarted',
    'old',
  ]);
});

t.test('replicaset: restarts of a sidecar count for the order of deletion', async (t) => {
  const calm = ranked('calm', { phase: 'Running' });
  const restarts = [{ name: 'proxy', image: '', imageID: '', ready: true, restartCount: 2 }];
  const shaky = ranked('shaky', { phase: 'Running', initContainerStatuses: restarts });
  shaky.spec.initContainers = [{ name: 'proxy', restartPolicy: 'Always' }];
  t.equal(atOnce(rankForDeletion([calm, shaky], new Map(), NOW))[0], shaky);
});

t.test('replicaset: creates pods in growing batches', async (t) => {
  t.same(slowStartBatches(0), []);
  t.same(slowStartBatches(1), [1]);
  t.same(slowStartBatches(10), [1, 2, 4, 3]);
  t.same(slowStartBatches(100), [1, 2, 4, 8, 16, 32, 32, 5]);
});

async function start(t: Test) {
  const cluster = await TestCluster.start();
  const nodes = new FakeNodes(cluster);
  t.teardown(async () => {
    nodes.stop();
    await cluster.stop();
  });
  await nodes.register(node('n1'), node('n2'));
  await cluster.lead('scheduler', 'replicaset');
  return { cluster, nodes };
}

const KEY = { namespace: 'default', name: 'web' };
const active = (cluster: TestCluster) => cluster.list('Pod').filter(isPodActive);
const scale = (cluster: TestCluster, replicas: number) =>
  cluster.client.patch('ReplicaSet', KEY, { type: 'merge', body: { spec: { replicas } } });

t.test('replicaset: creates, replaces and deletes pods, and reports them', async (t) => {
  const { cluster } = await start(t);
  await cluster.client.create('ReplicaSet', replicaSet('web', 5));
  const reported = (count: number) => () =>
    cluster.list('ReplicaSet')[0]?.status?.availableReplicas === count;
  await cluster.until('five run', reported(5));
  const [first] = active(cluster);
  if (!first) return t.fail('there is a pod');
  t.match(first.metadata.ownerReferences, [{ kind: 'ReplicaSet', name: 'web', controller: true }]);
  await cluster.client.delete('Pod', { namespace: 'default', name: first.metadata.name });
  await cluster.until('replaced', () => active(cluster).length === 5 && reported(5)());
  await scale(cluster, 2);
  await cluster.until('two are left', () => cluster.list('Pod').length === 2);
  await cluster.until('reported', reported(2));
  t.match(cluster.list('ReplicaSet')[0]?.status, { replicas: 2, observedGeneration: 2 });
  await cluster.pass(100);
  const reasons = new Set(cluster.list('Event').map(({ reason }) => reason));
  t.ok(reasons.has('SuccessfulCreate') && reasons.has('SuccessfulDelete'));
});

t.test('replicaset: adopts matching orphans and releases pods that no longer match', async (t) => {
  const { cluster } = await start(t);
  await cluster.client.create('Pod', pod('stray', {}, { app: 'web' }));
  await cluster.client.create('ReplicaSet', replicaSet('web', 2));
  await cluster.until('two pods', () => cluster.list('Pod').length === 2);
  await cluster.pass(200);
  const stray = () => cluster.client.informer('Pod').get({ namespace: 'default', name: 'stray' });
  t.match(stray()?.metadata.ownerReferences, [{ name: 'web', controller: true }], 'adopted');
  t.equal(cluster.list('Pod').length, 2, 'it counted: one more was made');
  const body = { metadata: { labels: { app: 'other' } } };
  const key = { namespace: 'default', name: 'stray' };
  await cluster.client.patch('Pod', key, { type: 'merge', body });
  await cluster.until('replaced', () => cluster.list('Pod').length === 3);
  await cluster.pass(200);
  t.same(stray()?.metadata.ownerReferences ?? [], [], 'released');
});

t.test('replicaset: a refused create is reported and retried', async (t) => {
  const { cluster } = await start(t);
  await cluster.client.delete('ServiceAccount', { namespace: 'default', name: 'default' });
  await cluster.client.create('ReplicaSet', replicaSet('web', 3));
  await cluster.until('the failure is reported', () => {
    const conditions = cluster.list('ReplicaSet')[0]?.status?.conditions ?? [];
    return conditions.some(
      ({ type, reason }) => type === 'ReplicaFailure' && reason === 'FailedCreate',
    );
  });
  await cluster.client.create('ServiceAccount', {
    metadata: { name: 'default', namespace: 'default' },
  });
  await cluster.until(
    'three run',
    () => cluster.list('ReplicaSet')[0]?.status?.availableReplicas === 3,
  );
  t.same(cluster.list('ReplicaSet')[0]?.status?.conditions ?? [], [], 'the failure is forgotten');
});

t.test('replicaset: changes of leader never cause surplus pods', async (t) => {
  const { cluster } = await start(t);
  await cluster.client.create('ReplicaSet', replicaSet('web', 20));
  for (let term = 0; term < 5; term++) {
    await cluster.pass(5);
    await cluster.lead('replicaset');
  }
  await cluster.lead('scheduler');
  await cluster.until(
    'twenty run',
    () => cluster.list('ReplicaSet')[0]?.status?.availableReplicas === 20,
  );
  t.equal(cluster.list('Pod').length, 20);
});

t.test(
  'replicationcontroller: maintains, adopts and releases its pods like a ReplicaSet',
  async (t) => {
    const { cluster } = await start(t);
    await cluster.lead('scheduler', 'replicationcontroller');
    const { template } = replicaSet('web', 2).spec;
    await cluster.client.create('Pod', pod('stray', {}, { app: 'web' }));
    await cluster.client.create('ReplicationController', {
      metadata: { name: 'web', namespace: 'default' },
      spec: { replicas: 3, template },
    });
    const available = (count: number) => () =>
      cluster.list('ReplicationController')[0]?.status?.availableReplicas === count;
    await cluster.until('three run', available(3));
    t.equal(cluster.list('Pod').length, 3, 'the stray one counts');
    const owners = cluster.list('Pod').map(({ metadata }) => metadata.ownerReferences?.[0]);
    t.match(
      owners,
      Array(3).fill({ apiVersion: 'v1', kind: 'ReplicationController', name: 'web' }),
    );
    const key = { namespace: 'default', name: 'stray' };
    const relabelled = { metadata: { labels: { app: 'other' } } };
    await cluster.client.patch('Pod', key, { type: 'merge', body: relabelled });
    await cluster.until('it is released', () => {
      const { ownerReferences = [] } = cluster.client.informer('Pod').get(key)?.metadata ?? {};
      return ownerReferences.length === 0 && cluster.list('Pod').length === 4;
    });
    await cluster.client.delete('Pod', key);
    const body = { spec: { replicas: 1 } };
    await cluster.client.patch('ReplicationController', KEY, { type: 'merge', body });
    await cluster.until('one is left', () => cluster.list('Pod').length === 1 && available(1)());
  },
);

t.test(
  'replicationcontroller: ReplicaFailure is reported until the size fits the quota',
  async (t) => {
    const { cluster } = await start(t);
    await cluster.lead('scheduler', 'replicationcontroller', 'quota');
    await cluster.client.create('ResourceQuota', {
      metadata: { name: 'team', namespace: 'default' },
      spec: { hard: { pods: '2' } },
    });
    const used = () => cluster.list('ResourceQuota')[0]?.status?.used;
    await cluster.until('it counts', () => used()?.['pods'] === '0');
    const { template } = replicaSet('web', 2).spec;
    await cluster.client.create('ReplicationController', {
      metadata: { name: 'web', namespace: 'default' },
      spec: { replicas: 3, template },
    });
    const failure = () => cluster.list('ReplicationController')[0]?.status?.conditions?.[0];
    await cluster.until('the failure is reported', () => failure() !== undefined);
    t.match(failure(), { type: 'ReplicaFailure', status: 'True', message: /exceeded quota: team/ });
    const body = { spec: { replicas: 2 } };
    await cluster.client.patch('ReplicationController', KEY, { type: 'merge', body });
    await cluster.until('it is forgotten', () => failure() === undefined);
    t.equal(cluster.list('Pod').length, 2);
  },
);
