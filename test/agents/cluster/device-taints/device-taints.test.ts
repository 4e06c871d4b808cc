/** Device taints under the scheduler and the eviction controller. */

import t, { type Test } from 'tap';
// Virtual time would not wait for the controllers' own imports.
import '../../../../agents/cluster/device-taints/eviction.ts';
import '../../../../agents/cluster/scheduler/devices/claim-binder.ts';
import { findCondition } from '../../../../src/resources/common/conditions.ts';
import type { DeviceTaintSelector, Pod } from '../../../../src/resources/generated/kinds.ts';
import { ask, type DeviceCase, devices, objectsOf, podWith } from '../scheduler/device-cases.ts';
import { FakeNodes, node, TestCluster } from '../support.ts';

const namespace = 'default';
const key = 'example.com/broken';
const CONTROLLERS = ['scheduler', 'resource-claims', 'device-taints'];
const ONE = { requests: [ask('r')] };
const tolerating = (more = {}) => ({
  requests: [ask('r', { tolerations: [{ key, operator: 'Exists', ...more }] })],
});
const tainted = (...effects: string[]) => ({
  devices: effects.map((effect, index) => ({ name: `d${index}`, taints: [{ key, effect }] })),
});

async function start(t: Test, given: Omit<DeviceCase, 'name'>) {
  const cluster = await TestCluster.start();
  const nodes = new FakeNodes(cluster);
  t.teardown(async () => {
    nodes.stop();
    await cluster.stop();
  });
  await nodes.register(node('a'));
  await cluster.apply(objectsOf({ name: 'gpu', ...given }));
  await cluster.lead(...CONTROLLERS);
  const { client } = cluster;
  const deleted = new Map<string, Pod>();
  client.informer('Pod').subscribe(({ type, object }) => {
    if (type === 'deleted') deleted.set(object.metadata.name, object);
  });
  const outcomeOf = (name: string, claim: number) => {
    const found = client.informer('Pod').get({ namespace, name });
    if (found?.status?.phase !== 'Running') return findCondition(found, 'PodScheduled')?.message;
    const { status } =
      client.informer('ResourceClaim').get({ namespace, name: `gpu-${claim}` }) ?? {};
    return status?.allocation?.devices?.results?.map(({ device }) => device).join();
  };
  const condition = () =>
    findCondition(client.informer('DeviceTaintRule').get({ name: 'rule' }), 'EvictionInProgress');
  return {
    cluster,
    client,
    deleted,
    outcomeOf,
    condition,
    /** Resolves with the devices of the pod, or why it waits. */
    run: async (name: string, claim: number) => {
      await client.create('Pod', podWith(name, [`gpu-${claim}`]));
      await cluster.until(`${name} is decided`, () => outcomeOf(name, claim) !== undefined);
      return outcomeOf(name, claim);
    },
    taint: (effect: string, deviceSelector?: DeviceTaintSelector) => {
      const rule = { metadata: { name: 'rule' }, spec: { deviceSelector, taint: { key, effect } } };
      return client[cluster.list('DeviceTaintRule').length ? 'update' : 'create'](
        'DeviceTaintRule',
        rule,
      );
    },
    says: (text: string) => cluster.until(text, () => condition()?.message.includes(text) === true),
  };
}

t.test('allocation: a tainted device goes only to a request that tolerates it', async (t) => {
  const all = { requests: [ask('r', { allocationMode: 'All' })] };
  const { cluster, run } = await start(t, {
    slices: [tainted('NoExecute', 'NoSchedule', 'None')],
    claims: [all, ONE, ONE, tolerating({ effect: 'NoSchedule' }), tolerating()],
  });
  t.match(await run('all', 0), 'cannot allocate all claims');
  t.equal(await run('plain', 1), 'd2');
  t.match(await run('late', 2), 'cannot allocate all claims');
  t.equal(await run('careful', 3), 'd1');
  t.equal(await run('bold', 4), 'd0');
  t.match(cluster.list('ResourceClaim')[4]?.status?.allocation?.devices?.results, [
    { tolerations: [{ key }] },
  ]);
});

t.test('allocation: a rule taints what it selects, until it is deleted', async (t) => {
  const { cluster, client, outcomeOf, run, taint } = await start(t, {
    slices: [devices(0, 0, 0, 0)],
    claims: [ONE, ONE, ONE, ONE],
  });
  await taint('NoSchedule');
  t.equal(await run('p', 0), 'd0', 'without a selector it selects nothing');
  await taint('NoSchedule', { driver: 'gpu', device: 'd1' });
  t.equal(await run('q', 1), 'd2');
  await taint('NoSchedule', { pool: 'other' });
  t.equal(await run('r', 2), 'd1');
  await taint('NoSchedule', {});
  t.match(await run('s', 3), 'cannot allocate all claims');
  t.match(await run('sharer', 0), `has device gpu/p/d0 with untolerated taint ${key}`);
  t.equal(outcomeOf('p', 0), 'd0', 'NoSchedule evicts nothing');
  await client.delete('DeviceTaintRule', { name: 'rule' });
  await cluster.until(
    'both run',
    () => outcomeOf('s', 3) === 'd3' && outcomeOf('sharer', 0) === 'd0',
  );
});

t.test('eviction: a rule is tried with None, and evicts with NoExecute', async (t) => {
  const { cluster, deleted, condition, run, taint, says } = await start(t, {
    slices: [devices(0, 0, 0)],
    claims: [ONE, tolerating({ tolerationSeconds: 60 }), tolerating()],
  });
  for (const [index, name] of ['plain', 'patient', 'immune'].entries()) await run(name, index);
  await taint('None', { driver: 'gpu' });
  await says('3 allocated devices selected. With the effect NoExecute, 2 pods in 1 namespace');
  cluster.clock.advance(600_000);
  await cluster.pass(100);
  t.equal(deleted.size, 0);
  await taint('NoExecute', { driver: 'gpu' });
  await says('1 pod in 1 namespace to be evicted. 1 pod evicted');
  t.match(condition(), { status: 'True', observedGeneration: 2 });
  cluster.clock.advance(50_000);
  await cluster.pass(100);
  t.strictSame([...deleted.keys()], ['plain'], 'tolerationSeconds count from the change of effect');
  t.match(findCondition(deleted.get('plain'), 'DisruptionTarget'), {
    reason: 'DeletionByDeviceTaintManager',
  });
  t.equal(findCondition(deleted.get('plain'), 'DisruptionTarget')?.observedGeneration, undefined);
  cluster.clock.advance(10_000);
  await says('2 pods evicted');
  t.match(condition(), { status: 'False', reason: 'Completed' });
  t.strictSame([...deleted.keys()], ['plain', 'patient']);
  t.ok(cluster.list('Event').some(({ reason }) => reason === 'DeviceTaintManagerEviction'));
});

t.test("eviction: a driver's taint evicts, unless it is removed in time", async (t) => {
  const patient = tolerating({ tolerationSeconds: 60 });
  const { cluster, client, deleted, run } = await start(t, {
    slices: [devices(0, 0)],
    claims: [patient, patient],
  });
  for (const [index, name] of ['lost', 'saved'].entries()) await run(name, index);
  const publish = async (...effects: string[]) => {
    const body = { spec: tainted(...effects) };
    await client.patch('ResourceSlice', { name: 'gpu-0' }, { type: 'merge', body });
    await cluster.pass(100);
    cluster.clock.advance(40_000);
    await cluster.pass(100);
  };
  await publish('NoExecute', 'NoExecute');
  t.equal(deleted.size, 0);
  await cluster.lead(...CONTROLLERS);
  await publish('NoExecute', 'None');
  t.strictSame(
    [...deleted.keys()],
    ['lost'],
    'neither a new leader nor an update restarts the time',
  );
  t.match(await run('next', 0), 'cannot allocate all claims', 'its toleration is used up');
});
