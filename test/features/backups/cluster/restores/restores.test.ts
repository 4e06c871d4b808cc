import t, { type Test } from 'tap';
import {
  needsProvisioning,
  volumeFor,
} from '../../../../../agents/node/volumes/local/provisioning.ts';
import type { KindMap } from '../../../../../src/client/types.ts';
import { describeStatus } from '../../../../../src/features/backups/cluster/restores/describe-status.ts';
import { consumerOf } from '../../../../../src/features/backups/cluster/restores/place-claim.ts';
import { createRestoresController } from '../../../../../src/features/backups/cluster/restores/restores-controller.ts';
import type { Restore } from '../../../../../src/features/backups/kinds/restore.ts';
import { Jobs } from '../../../../../src/features/backups/node/restores/jobs.ts';
import { Reader } from '../../../../../src/features/backups/node/restores/reader.ts';
import {
  RESTORE_ORDER,
  type RestoreOrder,
  type Restorers,
} from '../../../../../src/features/backups/protocol/restore-orders.ts';
import { sleep } from '../../../../../src/lib/async.ts';
import { SkeinError } from '../../../../../src/lib/errors.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { awaitedRestore } from '../../../../../src/resources/storage/restored-claims.ts';
import { FakeNodes, node, pod } from '../../../../agents/cluster/support.ts';
import { asReceived } from '../../protocol/as-received.ts';
import { createRestore, NEVER, restoreFrom, savedClaim, settle, startCluster } from './support.ts';

const LOCAL = {
  metadata: { name: 'local' },
  provisioner: 'skein.io/local',
  volumeBindingMode: 'Immediate',
};
const CONTROLLERS = ['restores', 'persistent-volumes'];

const named = (name: string) => savedClaim(name, '').object as KindMap['PersistentVolumeClaim'];
const DATABASE = {
  metadata: { namespace: 'shop', name: 'db' },
  spec: {
    replicas: 2,
    selector: { matchLabels: { app: 'db' } },
    template: { metadata: { labels: { app: 'db' } }, spec: pod('db').spec },
    volumeClaimTemplates: [named('data')],
  },
};

/** A node that takes 3 s to fill a volume, and a Restore of a namespace with `claims`. */
async function setUp(t: Test, claims = ['data']) {
  const disk = { content: 'empty', isFull: false, wasExposed: false, sourcesToLose: 0 };
  const orders: RestoreOrder[] = [];
  const restorers: Restorers = {
    self: 'a',
    send: async (_node, order) =>
      asReceived(RESTORE_ORDER.answer, jobs.obey(asReceived(RESTORE_ORDER.body, order))),
    cancel: async (_node, id) => jobs.cancel(id),
  };
  const cluster = await startCluster(t, {
    features: (deps) => [createRestoresController(deps, restorers)],
  });
  const { client, clock, random } = cluster;
  const current = () => cluster.list('restores.skein.io')[0] as Restore;
  const work = async (order: RestoreOrder, signal: AbortSignal) => {
    const { task } = order;
    orders.push(order);
    if (task.kind === 'run') return { run: { name: 'nightly-1', index: 'i', time: 'today' } };
    if (task.kind === 'objects')
      return restoreFrom(
        cluster,
        current(),
        claims.map((name) => savedClaim(name)),
      );
    disk.content = 'half';
    if (disk.isFull) throw new Error('no space left on device');
    if (disk.sourcesToLose-- > 0) throw new SkeinError('stream-closed', 'the data broke off');
    await sleep(3_000, clock, signal);
    disk.content = 'whole';
    return {};
  };
  const jobs = new Jobs({ clock, random, log: silentLogger }, work);
  t.teardown(() => jobs.stop());
  await new FakeNodes(cluster).register(node('a'));
  await client.create('StorageClass', LOCAL);
  const provisioned = new Set<string>();
  client.informer('PersistentVolumeClaim').subscribe(({ object, key }) => {
    disk.wasExposed ||= !awaitedRestore(object) && disk.content !== 'whole';
    if (!needsProvisioning(object, 'a') || provisioned.has(key.name)) return;
    provisioned.add(key.name);
    void client.create('PersistentVolume', volumeFor(object, LOCAL, { node: 'a', path: '/v' }));
  });
  // Virtual time would run away while the controller's code is loaded.
  await import('../../../../../src/features/backups/cluster/restores/run-restores.ts');
  await createRestore(cluster, 'shop');
  const until = (reason: string) =>
    cluster.until(reason, () => current()?.status?.conditions?.[0]?.reason === reason);
  return { cluster, jobs, disk, orders, current, until };
}

t.test('restores: after each write the leader changes and the node restarts', async (t) => {
  const { cluster, jobs, disk, current } = await setUp(t);
  await cluster.until('the Restore', () => current() !== undefined);
  while (current().status?.phase !== 'Completed') {
    const before = current().metadata.resourceVersion;
    const actors = await cluster.lead(...CONTROLLERS);
    await cluster.until('a step', () => current().metadata.resourceVersion !== before);
    for (const actor of actors.values()) void cluster.system.stop(actor);
    await jobs.stop();
  }
  t.ok(cluster.term >= 4);
  t.match(disk, { content: 'whole', wasExposed: false });
  t.same(cluster.list('PersistentVolumeClaim').map(awaitedRestore), [undefined]);
});

t.test(
  'restores: a failure is reported until a retry succeeds, a missing volume for good',
  async (t) => {
    const { cluster, disk, current, until } = await setUp(t, ['data', 'cache']);
    disk.isFull = true;
    await cluster.lead(...CONTROLLERS);
    await until('TaskFailed');
    t.match(current().status?.conditions?.[0]?.message, /^claim shop\/data: no space left/);
    disk.isFull = false;
    await until('VolumesMissing');
    await cluster.pass(2_000);
    t.match(current().status, {
      phase: 'Running',
      conditions: [{ message: /no data for shop\/cache,/ }],
    });
    t.same(cluster.list('PersistentVolumeClaim').map(awaitedRestore), ['shop', undefined]);
    t.notOk(disk.wasExposed);
  },
);

t.test('restores: deleting one ends its fill, and leaves the claim blocked', async (t) => {
  const { cluster, disk } = await setUp(t);
  await cluster.lead(...CONTROLLERS);
  await cluster.until('the fill', () => disk.content === 'half');
  await cluster.client.delete('restores.skein.io', { name: 'shop' });
  await cluster.pass(4_000);
  t.match(disk, { content: 'half', wasExposed: false });

  await cluster.client.create('StatefulSet', DATABASE);
  await cluster.pass(10);
  const consumers = ['data-db-1', 'data-db-2'].map((name) =>
    consumerOf(cluster.client, named(name)),
  );
  t.same(
    consumers,
    ['later', 'none'],
    "the scheduler places the claims of a StatefulSet's later pods",
  );
});

t.test('restores: a volume that existed before its claim is never emptied', async (t) => {
  const { cluster, disk, until } = await setUp(t);
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  const retained = volumeFor({ metadata: { name: 'old', uid: '01d' }, spec }, LOCAL, {
    node: 'a',
    path: '/v',
  });
  delete retained.spec.claimRef;
  await cluster.client.create('PersistentVolume', retained);
  await cluster.lead(...CONTROLLERS);
  await until('VolumeUnsupported');
  t.equal(disk.content, 'empty');
});

t.test('restores: a source is reported when it is lost for the second time', async (t) => {
  const { cluster, disk, until } = await setUp(t);
  disk.sourcesToLose = 2;
  await cluster.lead(...CONTROLLERS);
  await until('SourceLost');
  t.equal(disk.sourcesToLose, 0);
  await until('Completed');
});

t.test('restores: an order of a deleted Restore is void for one of the same name', async (t) => {
  const { cluster, disk, orders, until } = await setUp(t);
  const unused = () => Promise.reject(new Error('unused'));
  const reader = new Reader(
    { client: cluster.client, readNamespace: unused, loadImage: unused },
    '/unused',
  );
  const begin = async (order: RestoreOrder | undefined) => {
    if (order?.task.kind !== 'volume') throw new Error('no fill was ordered');
    await settle(cluster, reader.archive({ ...order.task, restore: 'shop' }, 'a', NEVER).next());
  };
  disk.isFull = true;
  await cluster.lead(...CONTROLLERS);
  await until('TaskFailed');
  const former = orders.at(-1);
  await cluster.client.delete('restores.skein.io', { name: 'shop' });
  await createRestore(cluster, 'shop', { keepExisting: true });
  await until('Running');
  await until('TaskFailed');
  await t.rejects(begin(former), { code: 'not-admitted' });
  await t.rejects(begin(orders.at(-1)), /there is no Secret/, 'the new order gets further');
});

t.test('restores: a claim whose StatefulSet never reaches its pod is reported', async (t) => {
  const { cluster, current, until } = await setUp(t);
  await cluster.until('the Restore', () => current() !== undefined);
  await restoreFrom(cluster, current(), [savedClaim('data-db-1')]);
  await cluster.client.create('StatefulSet', DATABASE);
  const volumes = [{ namespace: 'shop', claim: 'data-db-1', state: 'Pending' } as const];
  const status = { run: { name: 'nightly-1', index: 'i', time: 'today' }, volumes };
  await cluster.client.updateStatus('restores.skein.io', { ...current(), status });
  await cluster.lead('restores');
  await cluster.pass(300_000);
  await until('AwaitingPod');
  t.match(current().status?.conditions?.[0]?.message, /^claim shop\/data-db-1/);
});

t.test('restores: one of a torn copy is not called complete', async (t) => {
  const phaseWith = (isTorn: boolean) => {
    const part = { snapshot: 's', bytes: 1, isTorn };
    const volumes = [{ namespace: 'shop', claim: 'data', state: 'Restored', part } as const];
    const restore = { metadata: { name: 'r' }, spec: {} };
    return describeStatus(restore, { volumes }, { faults: [], isFinished: true, now: '' }).phase;
  };
  t.strictSame([false, true].map(phaseWith), ['Completed', 'PartiallyFailed']);
});
