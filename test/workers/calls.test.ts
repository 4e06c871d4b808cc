/** The API calls of a worker, from its client to the verbs of its home. */

import t, { type Test } from 'tap';
import { volumeFor } from '../../agents/node/volumes/local/provisioning.ts';
import type { Client } from '../../src/client/types.ts';
import { CHAOS_KINDS } from '../../src/features/chaos/kinds/kinds.ts';
import type { Transition } from '../../src/features/volumes/kinds/transitions.ts';
import type { Pod } from '../../src/resources/generated/kinds.ts';
import { type Call, WORKER_CALL } from '../../src/workers/protocol.ts';
import { installVolumeDefinition } from '../agents/cluster/volume-definitions/install.ts';
import {
  advance,
  createVolume,
  statusOn,
  VOLUMES,
  volumeName,
  writeStatus,
} from '../agents/cluster/volume-definitions/volumes.ts';
import { installChaosDefinitions } from '../features/chaos/cluster/definitions/install.ts';
import { order } from '../features/chaos/node/support/rig.ts';
import { World } from './support.ts';

const MIRROR = 'kubernetes.io/config.mirror';
const namespace = 'default';
const OWN = { namespace, name: 'own' };
const OTHER = { namespace, name: 'other' };
const W = { name: 'w' };
const STATUS = { subresource: 'status' } as const;
const merge = (body: object) => ({ type: 'merge', body }) as const;
const podOn = (nodeName: string, name: string): Pod => ({
  metadata: { namespace, name },
  spec: { nodeName, serviceAccountName: name, containers: [{ name: 'main', image: 'app' }] },
});

async function setUp(t: Test) {
  const world = new World(t);
  const { admin } = world;
  await admin.create('Namespace', { metadata: { name: namespace } });
  await admin.create('Node', { metadata: { name: 'a' }, spec: {} });
  for (const metadata of [OWN, OTHER]) {
    await admin.create('ServiceAccount', { metadata });
    await admin.create('Secret', { metadata });
  }
  const own = await admin.create('Pod', podOn('w', 'own'));
  const other = await admin.create('Pod', podOn('a', 'other'));
  await world.startReplica('a');
  const { client, uplink } = await world.startWorker('w');
  const node = await world.finish(client.create('Node', { metadata: W, spec: {} }));
  const owner = { apiVersion: 'v1', kind: 'Node', ...W, uid: `${node.metadata.uid}` };
  const mirror = (spec: Partial<Pod['spec']> = {}): Pod => ({
    metadata: {
      namespace,
      name: 'static',
      annotations: { [MIRROR]: 'x' },
      ownerReferences: [{ ...owner, controller: true }],
    },
    spec: { nodeName: 'w', containers: [{ name: 'main', image: 'app' }], ...spec },
  });
  /** Resolves with the status code, and whether the store has changed. */
  const outcomeOf = async (call: (client: Client) => Promise<unknown>) => {
    const before = world.store.revision();
    const code = await world.finish(call(client)).then(
      () => 200,
      (error) => error.status?.code ?? error,
    );
    return world.store.revision() === before ? code : `${code}, written`;
  };
  return { world, admin, client, uplink, own, other, mirror, outcomeOf };
}

const tokenFor = ({ metadata: { name, uid = '' } }: Pod) => ({
  audiences: [],
  expirationSeconds: 600,
  pod: { name, uid },
});

t.test('calls: a write resolves when the informers of the worker have it', async (t) => {
  const { world, client } = await setUp(t);
  const seen = client
    .patch('Pod', OWN, merge({ status: { message: 'hello' } }), STATUS)
    .then(() => client.informer('Pod').get(OWN)?.status?.message);
  t.equal(await world.finish(seen), 'hello');
});

t.test('calls: a worker may do what its node agents do', async (t) => {
  const { world, client, own, mirror, outcomeOf } = await setUp(t);
  const { token } = await world.finish(client.requestToken(OWN, tokenFor(own)));
  t.equal(token, 'token of own');
  const event = { metadata: OWN, involvedObject: { kind: 'Pod', ...OWN } };
  const csiNode = { metadata: W, spec: { drivers: [] } };
  const writes: readonly ((client: Client) => Promise<unknown>)[] = [
    (as) => as.patch('Node', W, merge({ metadata: { labels: { rack: '1' } } })),
    (as) => as.patch('Node', W, merge({ status: { volumesInUse: ['x'] } }), STATUS),
    (as) => as.create('Event', event),
    (as) => as.patch('Event', OWN, merge({ count: 2 })),
    (as) => as.create('Pod', mirror()),
    (as) => as.create('CSINode', csiNode),
    async (as) => {
      const drivers = [{ name: 'disk', nodeID: 'w' }];
      await as.update('CSINode', {
        ...csiNode,
        ...as.informer('CSINode').get(W),
        spec: { drivers },
      });
    },
    (as) => {
      const preconditions = { uid: `${own.metadata.uid}` };
      return as.delete('Pod', own.metadata, { gracePeriodSeconds: 0, preconditions });
    },
  ];
  for (const write of writes) t.equal(await outcomeOf(write), '200, written', `${write}`);
});

t.test('calls: a worker gets and changes nothing of others', async (t) => {
  const { world, client, other, mirror, outcomeOf } = await setUp(t);
  await world.finish(client.create('Pod', mirror()));
  const withSecret = mirror({ volumes: [{ name: 'v', secret: { secretName: 'other' } }] });
  const annotate = (annotations: object) => merge({ metadata: { annotations } });
  const role = { 'node-restriction.kubernetes.io/skein-role': 'replica' };
  const STATIC = { namespace, name: 'static' };
  const refused: readonly (readonly [number, (client: Client) => Promise<unknown>])[] = [
    [403, (as) => as.get('Secret', OTHER)],
    [403, (as) => as.as('admin', ['system:masters']).get('Node', { name: 'a' })],
    [403, (as) => as.list('Pod')],
    [404, (as) => as.get('Pod', OTHER)],
    [404, (as) => as.delete('Pod', OTHER)],
    [404, (as) => as.patch('Pod', OTHER, merge({ status: { message: 'x' } }), STATUS)],
    [403, (as) => as.requestToken(OTHER, tokenFor(other))],
    [403, (as) => as.requestToken(OWN, tokenFor(other))],
    [403, (as) => as.create('Pod', podOn('w', 'own'))],
    [403, (as) => as.create('Pod', withSecret)],
    [403, (as) => as.patch('Pod', OWN, merge({ spec: { activeDeadlineSeconds: 5 } }))],
    [403, (as) => as.patch('Pod', STATIC, annotate({ [MIRROR]: null }), STATUS)],
    [403, (as) => as.create('Node', { metadata: { name: 'new' }, spec: {} })],
    [403, (as) => as.delete('Node', W)],
    [403, (as) => as.patch('Node', { name: 'a' }, merge({ spec: { unschedulable: true } }))],
    [403, (as) => as.patch('Node', W, merge({ metadata: { labels: role } }))],
    [403, (as) => as.patch('Node', W, merge({ spec: { podCIDR: '10.244.0.0/16' } }))],
    [403, (as) => as.patch('Node', W, merge({ spec: { podCIDRs: ['10.244.0.0/16'] } }))],
    [403, (as) => as.patch('Node', W, annotate({ 'skein.io/ingress-proxy': '{}' }), STATUS)],
    [403, (as) => as.patch('Node', W, annotate({ 'skein.io/load-balancer-ports': '{}' }))],
  ];
  for (const [code, call] of refused) t.equal(await outcomeOf(call), code, `${call}`);
});

t.test('calls: a worker holds its own Injections, and writes only their status', async (t) => {
  const { world, admin, client, outcomeOf } = await setUp(t);
  const skein = admin.as('system:apiserver', ['system:masters']);
  await world.finish(installChaosDefinitions(admin, ['Injection']));
  await world.finish(order(skein, 'own', { nodeName: 'w' }));
  await world.finish(order(skein, 'other', { nodeName: 'a', fault: { nodeName: 'w' } }));
  const report = (name: string) => (as: Client) =>
    as.patch(CHAOS_KINDS.Injection, { name }, merge({ status: { started: true } }), STATUS);
  t.equal(await outcomeOf(report('own')), '200, written');
  t.equal(await outcomeOf(report('other')), 403);
  const stop = merge({ spec: { stop: true } });
  t.equal(await outcomeOf((as) => as.patch(CHAOS_KINDS.Injection, { name: 'own' }, stop)), 403);
  const held = () => [...client.informer(CHAOS_KINDS.Injection).keys()].map(({ name }) => name);
  t.same(held(), ['own']);
  await world.finish(skein.delete(CHAOS_KINDS.Injection, { name: 'own' }));
  t.equal(await outcomeOf(report('own')), 404);
  t.same(held(), []);
});

t.test(
  'calls: a worker holds the ReplicatedVolumes with a copy on it, and reports on that',
  async (t) => {
    const { world, admin, client, outcomeOf } = await setUp(t);
    await world.finish(installVolumeDefinition(admin));
    const own = await world.finish(createVolume(admin, 1, statusOn('a', 'w')));
    const other = await world.finish(createVolume(admin, 2, statusOn('a', 'b')));
    const get = (number: number) => (as: Client) => as.get(VOLUMES, { name: volumeName(number) });
    const write = (name: string, change: Transition) => (as: Client) => advance(as, name, change);
    const report = { kind: 'report', facts: { warning: 'full' } } as const;
    t.equal(await outcomeOf(write(own, { ...report, node: 'w' })), '200, written');
    t.equal(await outcomeOf(write(own, { kind: 'promote', node: 'w' })), 403);
    t.equal(await outcomeOf(write(other, { ...report, node: 'a' })), 403);
    t.equal(await outcomeOf((as) => as.delete(VOLUMES, { name: own })), 403);
    t.equal(await outcomeOf(get(3)), 404);
    const held = () => [...client.informer(VOLUMES).keys()].map(({ name }) => name);
    t.same(held(), [own]);

    await world.finish(advance(admin, other, { kind: 'add', node: 'w' }));
    await world.finish(writeStatus(admin, own, statusOn('a', 'b')));
    t.equal(await outcomeOf(get(1)), 200, 'it learns that its copy was removed');
    t.same(held(), [other]);
  },
);

t.test('calls: a malformed call is refused, and has no effect', async (t) => {
  const { world, uplink, own } = await setUp(t);
  const call = (method: string, ...args: unknown[]) => ({
    method,
    manager: 'test',
    text: JSON.stringify(args),
  });
  const patch = merge({ status: { message: 'x' } });
  const misshapen = [
    null,
    call('bind', OWN, 'w'),
    { ...call('get', 'Node', W, {}), manager: '' },
    { ...call('get'), text: [JSON.stringify(['Node', W, {}])] },
  ];
  const withBadArguments = [
    { ...call('get'), text: '[' },
    call('get', 'Node', { ...W, kind: {} }, {}),
    call('get', 'Pod', { namespace: 'a/b', name: 'c' }, {}),
    call('create', 'Event', {}),
    call('create', 'Event', { metadata: { namespace: [namespace], name: 'x' } }),
    call('patch', 'Pod', OWN, patch, { subresource: ['status'] }),
    call('patch', 'Node', W, { type: 'json', body: [] }, {}),
    // The verbs would skip webhooks and admission policies.
    call('delete', 'Pod', OWN, { webhooksCalled: true }),
    call('requestToken', OWN, { ...tokenFor(own), secret: { name: 'own', uid: '' } }),
  ];
  const before = world.store.revision();
  const send = (body: unknown) => world.finish(uplink.request(WORKER_CALL, { body: body as Call }));
  for (const body of misshapen)
    await t.rejects(send(body), { code: 'message-invalid' }, JSON.stringify(body));
  for (const body of withBadArguments)
    t.match(await send(body), { status: { code: 400 } }, JSON.stringify(body));
  t.equal(world.store.revision(), before);
});

t.test('calls: a list of ResourceSlices has only those of the worker', async (t) => {
  const { world, admin, client } = await setUp(t);
  for (const nodeName of ['a', 'w']) {
    const pool = { name: nodeName, generation: 1, resourceSliceCount: 1 };
    const spec = { nodeName, driver: 'gpu.example.com', pool };
    await admin.create('ResourceSlice', { metadata: { name: nodeName }, spec });
  }
  const names = async (options: { fieldSelector?: string }) =>
    (await world.finish(client.list('ResourceSlice', options))).items.map(
      (one) => one.metadata.name,
    );
  t.strictSame([await names({}), await names({ fieldSelector: 'spec.nodeName=a' })], [['w'], []]);
});

t.test('calls: a worker provisions and reclaims its own local volumes only', async (t) => {
  const { world, admin, client, outcomeOf } = await setUp(t);
  const local = {
    metadata: { name: 'local' },
    provisioner: 'skein.io/local',
    parameters: { enforceSize: 'true' },
  };
  await admin.create('StorageClass', local);
  const storageClass = await world.finish(client.get('StorageClass', local.metadata));
  const claimOf = (node: string) => {
    const annotations = {
      'volume.kubernetes.io/selected-node': node,
      'volume.kubernetes.io/storage-provisioner': 'skein.io/local',
    };
    return admin.create('PersistentVolumeClaim', {
      metadata: { namespace, name: node, annotations },
      spec: {
        accessModes: ['ReadWriteOnce'],
        storageClassName: 'local',
        resources: { requests: { storage: '1Gi' } },
      },
    });
  };
  const [ours, theirs] = [await claimOf('w'), await claimOf('a')];
  const volumeOf = (claim: typeof ours, node: string) =>
    volumeFor(claim, storageClass, { node, path: '/data' });
  const create = (volume: ReturnType<typeof volumeOf>) =>
    outcomeOf((as) => as.create('PersistentVolume', volume));
  const [own, foreign] = [volumeOf(ours, 'w'), volumeOf(theirs, 'a')];
  const csi = { driver: 'd', volumeHandle: 'h', nodeStageSecretRef: OTHER };
  t.equal(await outcomeOf((as) => as.get('PersistentVolumeClaim', ours.metadata)), 200);
  t.equal(await outcomeOf((as) => as.get('PersistentVolumeClaim', theirs.metadata)), 403);
  t.equal(await create(volumeOf(theirs, 'w')), 403, "for another node's claim");
  t.equal(await create(volumeOf(ours, 'a')), 403, 'on another node');
  t.equal(await create({ ...own, spec: { ...own.spec, csi } }), 403, 'with a Secret');
  t.equal(await create(own), '200, written');

  const remove = ({ metadata }: typeof own) =>
    outcomeOf((as) => as.delete('PersistentVolume', metadata));
  const patch = (body: object) =>
    outcomeOf((as) => as.patch('PersistentVolume', own.metadata, merge(body)));
  t.equal(await remove(own), 403, 'before it is released');
  await admin.create('PersistentVolume', foreign);
  const grown = { spec: { capacity: { storage: '2Gi' } } };
  t.equal(await patch(grown), '200, written');
  t.equal(await patch({ spec: { ...grown.spec, claimRef: null } }), 403);
  t.equal(
    await outcomeOf((as) => as.patch('PersistentVolume', foreign.metadata, merge(grown))),
    403,
  );
  const select = ({ metadata }: typeof ours, node: string | null) => {
    const body = { metadata: { annotations: { 'volume.kubernetes.io/selected-node': node } } };
    return outcomeOf((as) => as.patch('PersistentVolumeClaim', metadata, merge(body)));
  };
  t.equal(await select(theirs, null), 403);
  t.equal(await select(ours, 'a'), 403);
  t.equal(await select(ours, null), '200, written', 'it hands its own claim back');
  for (const { metadata } of [own, foreign]) {
    const released = merge({ status: { phase: 'Released' } });
    await admin.patch('PersistentVolume', { name: metadata.name }, released, STATUS);
  }
  t.equal(await remove(foreign), 403);
  t.equal(await patch({ spec: { claimRef: null } }), 403);
  t.equal(await remove(own), '200, written');
  t.equal(await patch({ metadata: { finalizers: [] } }), '200, written');
  t.equal(await outcomeOf((as) => as.get('PersistentVolume', own.metadata)), 404);
});
