import { access, writeFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import type { ControllersOptions } from '../../../../agents/cluster/index.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../agents/common/kinds.ts';
import { reserveVolume } from '../../../../agents/common/writes.ts';
import { nodeAgent } from '../../../../agents/node/common/node-agent.ts';
import { createVolumesAgent } from '../../../../agents/node/volumes/local/local-provisioner.ts';
import { isConflict } from '../../../../src/client/errors.ts';
import { InvariantError } from '../../../../src/lib/invariant.ts';
import { SELECTED_NODE } from '../../../../src/resources/core/volumes/storage.ts';
import { interceptClient } from '../../../support/intercept-client.ts';
import { testdir } from '../../../support/testdir.ts';
import { agentDeps, restartsOf } from '../../node/common/agent-deps.ts';
import { FakeNodes, node, TestCluster } from '../support.ts';
import { ROOMY_DISK, startLocalNodes, WHILE_DELETING_MS } from './local-nodes.ts';
import { claim, referenceTo, storageClass, volume } from './objects.ts';

async function start(t: Test, agents: Partial<ControllersOptions> = {}): Promise<TestCluster> {
  const cluster = await TestCluster.start({ agents });
  t.teardown(() => cluster.stop());
  await cluster.lead('persistent-volumes', 'storage-protection');
  return cluster;
}

function look(cluster: TestCluster) {
  const named = <T extends PersistentVolume | PersistentVolumeClaim>(
    all: readonly T[],
    name: string,
  ) => all.find(({ metadata }) => metadata.name === name);
  return {
    claim: (name: string) => named(cluster.list('PersistentVolumeClaim'), name),
    volume: (name: string) => named(cluster.list('PersistentVolume'), name),
    isBound: (name: string) =>
      named(cluster.list('PersistentVolumeClaim'), name)?.status?.phase === 'Bound',
  };
}

const exists = (path: string): Promise<boolean> =>
  access(path).then(
    () => true,
    () => false,
  );

t.test('persistent volumes: twenty claims for ten volumes bind one each', async (t) => {
  const cluster = await start(t);
  const { client } = cluster;
  const numbers = Array.from({ length: 20 }, (_, index) => index);
  await Promise.all([
    ...numbers.map((n) => client.create('PersistentVolumeClaim', claim(`c${n}`))),
    ...numbers.slice(0, 10).map((n) => client.create('PersistentVolume', volume(`v${n}`))),
  ]);
  const bound = () =>
    cluster.list('PersistentVolumeClaim').filter(({ status }) => status?.phase === 'Bound');
  await cluster.until('ten are bound', () => bound().length === 10, 120_000);
  await cluster.pass(1_000);
  t.equal(bound().length, 10);
  for (const one of bound()) {
    const held = look(cluster).volume(one.spec.volumeName ?? '');
    t.equal(held?.spec.claimRef?.uid, one.metadata.uid, 'both say the same');
    t.equal(held?.status?.phase, 'Bound');
    t.strictSame(one.status?.capacity, { storage: '1Gi' });
  }
  t.equal(new Set(bound().map(({ spec }) => spec.volumeName)).size, 10, 'no volume has two claims');
});

t.test(
  'persistent volumes: a reserved volume is bound to its claim, and retained after it',
  async (t) => {
    const cluster = await start(t);
    const { client } = cluster;
    const seen = look(cluster);
    await client.create('PersistentVolume', volume('mine', { claimRef: referenceTo('c') }));
    await client.create('PersistentVolume', volume('a-free-one'));
    await cluster.until(
      'it is available',
      () => seen.volume('mine')?.status?.phase === 'Available',
    );
    await client.create('PersistentVolumeClaim', claim('c'));
    await cluster.until('it is bound', () => seen.isBound('c'));
    t.equal(seen.claim('c')?.spec.volumeName, 'mine');
    await client.delete('PersistentVolumeClaim', { namespace: 'default', name: 'c' });
    await cluster.until('it is released', () => seen.volume('mine')?.status?.phase === 'Released');
    await client.create('PersistentVolumeClaim', claim('c', { volumeName: 'mine' }));
    await cluster.pass(500);
    t.equal(seen.claim('c')?.status?.phase, 'Pending', 'its data is not for a namesake');
    const body = { spec: { claimRef: null } };
    await client.patch('PersistentVolume', { name: 'mine' }, { type: 'merge', body });
    await cluster.until('somebody set it free', () => seen.isBound('c'));
  },
);

t.test('persistent volumes: a claim without its volume is Lost, reported once', async (t) => {
  const cluster = await start(t);
  const { client } = cluster;
  const seen = look(cluster);
  await client.create('PersistentVolume', volume('v'));
  await client.create('PersistentVolumeClaim', claim('c'));
  await cluster.until('it is bound', () => seen.isBound('c'));
  await client.delete('PersistentVolume', { name: 'v' });
  await cluster.pass(200);
  t.ok(seen.volume('v'), 'it is protected while it is in use');
  const body = { metadata: { finalizers: null } };
  await client.patch('PersistentVolume', { name: 'v' }, { type: 'merge', body });
  await cluster.until('the claim is lost', () => seen.claim('c')?.status?.phase === 'Lost');
  await cluster.pass(200);
  const events = cluster.list('Event').filter(({ reason }) => reason === 'ClaimLost');
  t.match(events, [{ count: 1, type: 'Warning' }]);
  t.equal(events.length, 1);
});

t.test(
  'persistent volumes: a directory is provisioned, expanded and deleted with its claim',
  async (t) => {
    const cluster = await start(t);
    const { client } = cluster;
    const seen = look(cluster);
    const { directory } = await startLocalNodes(t, cluster, ['n1', 'n2']);
    await client.create('StorageClass', storageClass('now', { allowVolumeExpansion: true }));
    for (const name of ['a', 'b']) {
      await client.create('PersistentVolumeClaim', claim(name, { storageClassName: 'now' }));
    }
    await cluster.until('both are bound', () => seen.isBound('a') && seen.isBound('b'));
    const volumes = cluster.list('PersistentVolume');
    const paths = volumes.map(({ spec }) => spec.local?.path ?? '');
    t.strictSame(
      paths.map((path) => path.slice(directory.length + 1, directory.length + 3)).sort(),
      ['n1', 'n2'],
    );
    for (const path of paths) await writeFile(`${path}/data`, 'kept');

    const key = { namespace: 'default', name: 'a' };
    const more = { spec: { resources: { requests: { storage: '5Gi' } } } };
    await client.patch('PersistentVolumeClaim', key, { type: 'merge', body: more });
    await cluster.until(
      'it has grown',
      () => seen.claim('a')?.status?.capacity?.['storage'] === '5Gi',
    );
    const held = seen.volume(seen.claim('a')?.spec.volumeName ?? '');
    t.equal(held?.spec.capacity?.['storage'], '5Gi');

    await client.delete('PersistentVolumeClaim', key);
    const one = () => cluster.list('PersistentVolume').length === 1;
    await cluster.until('its volume is gone', one, WHILE_DELETING_MS);
    t.notOk(await exists(held?.spec.local?.path ?? ''), 'and its data');
    const [left] = cluster.list('PersistentVolume');
    t.ok(await exists(`${left?.spec.local?.path}/data`), 'but no other');
    const reasons = cluster.list('Event').map(({ reason }) => reason);
    for (const reason of ['ExternalProvisioning', 'Provisioning', 'ProvisioningSucceeded']) {
      t.ok(reasons.includes(reason), reason);
    }
  },
);

t.test(
  'persistent volumes: Retain keeps the data after the deletion of claim and volume',
  async (t) => {
    const cluster = await start(t);
    const { client } = cluster;
    const seen = look(cluster);
    await startLocalNodes(t, cluster, ['n1']);
    await client.create('StorageClass', storageClass('kept', { reclaimPolicy: 'Retain' }));
    await client.create('PersistentVolumeClaim', claim('a', { storageClassName: 'kept' }));
    await cluster.until('it is bound', () => seen.isBound('a'));
    const [made] = cluster.list('PersistentVolume');
    await client.delete('PersistentVolumeClaim', { namespace: 'default', name: 'a' });
    const released = () => cluster.list('PersistentVolume')[0]?.status?.phase === 'Released';
    await cluster.until('it is released', released);
    await client.delete('PersistentVolume', { name: made?.metadata.name ?? '' });
    await cluster.until('the object is gone', () => cluster.list('PersistentVolume').length === 0);
    t.ok(await exists(made?.spec.local?.path ?? ''));
  },
);

t.test('persistent volumes: a crash restarts the provisioner alone, which goes on', async (t) => {
  const cluster = await start(t);
  await new FakeNodes(cluster).register(node('n1'));
  const bugs = [() => Promise.reject(new InvariantError('a bug', {}))];
  const client = interceptClient(cluster.client, (verb) =>
    verb === 'get' ? bugs.pop() : undefined,
  );
  const deps = agentDeps(t, { client, clock: cluster.clock }, 'n1');
  await nodeAgent(deps, { name: 'bystander' }, () => {}).start();
  await createVolumesAgent({ ...deps, disk: ROOMY_DISK }, testdir(t)).start();
  await cluster.client.create('StorageClass', storageClass('now'));
  await cluster.client.create('PersistentVolumeClaim', claim('a', { storageClassName: 'now' }));
  await cluster.until('it is bound', () => look(cluster).isBound('a'));
  t.strictSame(restartsOf(deps), { bystander: 0, 'local-volumes': 1 });
  const paths = cluster.list('PersistentVolume').map(({ spec }) => spec.local?.path ?? '');
  t.strictSame(await Promise.all(paths.map(exists)), [true]);
});

t.test('persistent volumes: a cloud provisioner gets a local directory if allowed', async (t) => {
  const cluster = await start(t, { persistentVolumes: { cloudVolumes: 'local' } });
  const { client } = cluster;
  await startLocalNodes(t, cluster, ['n1']);
  const standard = storageClass('standard', { provisioner: 'kubernetes.io/aws-ebs' });
  await client.create('StorageClass', standard);
  const annotations = { 'volume.beta.kubernetes.io/storage-class': 'standard' };
  const asked = claim('myclaim', { annotations, storageClassName: undefined, size: '8Gi' });
  await client.create('PersistentVolumeClaim', asked);
  await cluster.until('it is bound', () => look(cluster).isBound('myclaim'));
});

t.test('persistent volumes: the volume of a node that left the cluster is removed', async (t) => {
  const cluster = await start(t);
  const { client } = cluster;
  const seen = look(cluster);
  const { stop } = await startLocalNodes(t, cluster, ['n1', 'n2']);
  await client.create('StorageClass', storageClass('now'));
  await client.create('PersistentVolumeClaim', claim('a', { storageClassName: 'now' }));
  await cluster.until('it is bound', () => seen.isBound('a'));
  const node = seen.claim('a')?.metadata.annotations?.[SELECTED_NODE] ?? '';
  await stop(node);
  await client.delete('PersistentVolumeClaim', { namespace: 'default', name: 'a' });
  await cluster.pass(1_000);
  t.match(cluster.list('PersistentVolume'), [{ status: { phase: 'Released' } }], 'it may return');
  await client.delete('Node', { name: node });
  const none = () => cluster.list('PersistentVolume').length === 0;
  await cluster.until('the volume is gone', none);
});

t.test('persistent volumes: a concurrently bound volume is not taken again', async (t) => {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  const free = await cluster.client.create('PersistentVolume', volume('v'));
  await reserveVolume(cluster.client, claim('first'), free);
  const second = reserveVolume(cluster.client, claim('second'), free);
  t.equal(await second.catch(isConflict), true);
  t.equal(look(cluster).volume('v')?.spec.claimRef?.name, 'first');
});
