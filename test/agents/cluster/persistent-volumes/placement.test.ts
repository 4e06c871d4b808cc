/** Scheduler, binder and nodes together: pods run where their volumes are. */

import t, { type Test } from 'tap';
import type { StatefulSet } from '../../../../agents/common/kinds.ts';
import { findCondition } from '../../../../src/resources/common/conditions.ts';
import { affinityTo, nodeOfLocalVolume } from '../../../../src/resources/core/volumes/storage.ts';
import { pod, TestCluster } from '../support.ts';
import { startLocalNodes, WHILE_DELETING_MS } from './local-nodes.ts';
import { claim, storageClass, volume } from './objects.ts';

const LATE = storageClass('late', { volumeBindingMode: 'WaitForFirstConsumer' });
const late = { storageClassName: 'late' };

async function start(t: Test, agents: readonly string[] = []) {
  const cluster = await TestCluster.start();
  const local = await startLocalNodes(t, cluster, ['n1', 'n2', 'n3']);
  t.teardown(async () => {
    local.nodes.stop();
    await cluster.stop();
  });
  await cluster.lead('scheduler', 'persistent-volumes', 'storage-protection', ...agents);
  const one = (name: string) => cluster.client.informer('Pod').get({ namespace: 'default', name });
  const isRunning = (name: string) => one(name)?.status?.phase === 'Running';
  return { cluster, one, isRunning, client: cluster.client, ...local };
}

const using = (claimName: string) => ({
  volumes: [{ name: 'data', persistentVolumeClaim: { claimName } }],
});

t.test(
  'placement: pods of one batch that share a claim run on the node of its volume',
  async (t) => {
    const { cluster, client, one, isRunning } = await start(t);
    await client.create('StorageClass', LATE);
    await client.create('PersistentVolumeClaim', claim('shared', late));
    for (const name of ['a', 'b', 'c']) await client.create('Pod', pod(name, using('shared')));
    await cluster.until('all run', () => ['a', 'b', 'c'].every(isRunning));
    const [made] = cluster.list('PersistentVolume');
    t.equal(cluster.list('PersistentVolume').length, 1);
    const node = made && nodeOfLocalVolume(made);
    for (const name of ['a', 'b', 'c']) t.equal(one(name)?.spec.nodeName, node);
  },
);

t.test(
  'placement: available volumes on three nodes are bound for three pods, not for a fourth',
  async (t) => {
    const { cluster, client, one, isRunning } = await start(t);
    const byHand = { ...LATE, provisioner: 'kubernetes.io/no-provisioner' };
    await client.create('StorageClass', byHand);
    for (const name of ['n1', 'n2', 'n3']) {
      const made = volume(`disk-${name}`, { ...late, nodeAffinity: affinityTo(name) });
      await client.create('PersistentVolume', made);
    }
    const names = ['a', 'b', 'c', 'd'];
    for (const name of names) {
      await client.create('PersistentVolumeClaim', claim(name, late));
      await client.create('Pod', pod(name, using(name)));
    }
    await cluster.until('three run', () => names.filter(isRunning).length === 3);
    await cluster.pass(1_000);
    t.equal(names.filter(isRunning).length, 3);
    for (const name of names.filter(isRunning)) {
      const { volumeName } = client
        .informer('PersistentVolumeClaim')
        .get({ namespace: 'default', name })?.spec ?? { volumeName: '' };
      t.equal(volumeName, `disk-${one(name)?.spec.nodeName}`);
    }
    const last = names.map(one).find((found) => found && !found.spec.nodeName);
    t.match(
      last && findCondition(last, 'PodScheduled')?.message,
      /^0\/3 nodes are available: 3 node\(s\) didn't find available persistent volumes to bind\./,
    );
  },
);

t.test('placement: a pod whose node fails to provision its volume gets another node', async (t) => {
  const { cluster, client, one, isRunning, stop } = await start(t);
  await client.create('StorageClass', LATE);
  await client.create('PersistentVolumeClaim', claim('c', late));
  for (const name of ['n1', 'n2', 'n3']) await stop(name);
  await client.create('Pod', pod('p', using('c')));
  const selected = () =>
    client.informer('PersistentVolumeClaim').get({ namespace: 'default', name: 'c' })?.metadata
      .annotations?.['volume.kubernetes.io/selected-node'];
  await cluster.until('a node is chosen', () => selected() !== undefined);
  const first = selected() ?? '';
  const condition = { type: 'Ready', status: 'Unknown' };
  const dead = { status: { conditions: [condition] } };
  const patch = { type: 'merge', body: dead } as const;
  await client.patch('Node', { name: first }, patch, { subresource: 'status' });
  const taints = [{ key: 'node.kubernetes.io/unreachable', effect: 'NoSchedule' }];
  await client.patch('Node', { name: first }, { type: 'merge', body: { spec: { taints } } });
  await cluster.until('another one is', () => ![first, undefined].includes(selected()), 60_000);
  t.notOk(isRunning('p'), 'it waits for its volume');
  t.notOk(one('p')?.spec.nodeName);
});

t.test('placement: a pod runs with an ephemeral volume, which is deleted with it', async (t) => {
  const { cluster, client, isRunning } = await start(t, ['ephemeral-volumes', 'garbage-collector']);
  await client.create('StorageClass', LATE);
  const { accessModes, resources } = claim('x').spec;
  const spec = { accessModes, resources, ...late };
  const ephemeral = { volumeClaimTemplate: { spec } };
  await client.create('Pod', pod('p', { volumes: [{ name: 'tmp', ephemeral }] }));
  await cluster.until('it runs', () => isRunning('p'));
  await client.delete('Pod', { namespace: 'default', name: 'p' });
  const isClear = () =>
    cluster.list('PersistentVolumeClaim').length + cluster.list('PersistentVolume').length === 0;
  await cluster.until('its volume is gone', isClear, WHILE_DELETING_MS);
});

/** A StatefulSet of three whose members have a volume each. */
async function startSet({ client, cluster, isRunning }: Awaited<ReturnType<typeof start>>) {
  await client.create('StorageClass', LATE);
  const labels = { app: 'db' };
  const { accessModes, resources } = claim('x').spec;
  const set: StatefulSet = {
    metadata: { name: 'db', namespace: 'default' },
    spec: {
      replicas: 3,
      serviceName: 'db',
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers: [{ name: 'db', image: 'db:1' }] } },
      volumeClaimTemplates: [
        { metadata: { name: 'data' }, spec: { accessModes, resources, ...late } },
      ],
    },
  };
  await client.create('StatefulSet', set);
  const names = ['db-0', 'db-1', 'db-2'];
  await cluster.until('all run', () => names.every(isRunning));
  return names;
}

t.test('placement: a pod of a StatefulSet returns to its volume', async (t) => {
  const world = await start(t, ['statefulset']);
  const { cluster, client, one, isRunning } = world;
  const names = await startSet(world);
  const before = names.map((name) => ({ node: one(name)?.spec.nodeName, old: one(name) }));
  for (const name of names) await client.delete('Pod', { namespace: 'default', name });
  const isNew = (name: string, index: number) =>
    isRunning(name) && one(name)?.metadata.uid !== before[index]?.old?.metadata.uid;
  await cluster.until('all run again', () => names.every(isNew));
  t.strictSame(
    names.map((name) => one(name)?.spec.nodeName),
    before.map(({ node }) => node),
  );
  t.equal(cluster.list('PersistentVolume').length, 3);
});

t.test(
  'placement: a pod whose node is lost gets a new volume when its claim is deleted',
  async (t) => {
    const world = await start(t, ['statefulset']);
    const { cluster, client, one, isRunning, stop } = world;
    await startSet(world);
    const lost = one('db-1')?.spec.nodeName ?? '';
    await stop(lost);
    await client.delete('Node', { name: lost });
    const key = { namespace: 'default', name: 'db-1' };
    await client.delete('Pod', key, { gracePeriodSeconds: 0 });
    await cluster.until('it waits for its data', () => {
      const pod = one('db-1');
      const why = pod && findCondition(pod, 'PodScheduled')?.message;
      return why?.includes('2 node(s) had volume node affinity conflict') ?? false;
    });
    await client.delete('PersistentVolumeClaim', { ...key, name: 'data-db-1' });
    await cluster.until('it runs elsewhere', () => isRunning('db-1'), 60_000);
    t.not(one('db-1')?.spec.nodeName, lost);
    const nodes = cluster.list('PersistentVolume').map(nodeOfLocalVolume);
    t.notOk(nodes.includes(lost), 'the lost volume is forgotten');
  },
);
