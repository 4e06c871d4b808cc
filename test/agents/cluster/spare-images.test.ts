/** The leader chooses the nodes that keep spare images. The nodes only record their lists. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import t, { type Test } from 'tap';
import type { Node, Pod } from '../../../agents/common/kinds.ts';
import { VOLUME_SPACE } from '../../../agents/common/volume-space.ts';
import type { SpareImage, SpareState } from '../../../src/contracts/spare-images.ts';
import { REPLICATED_DRIVER } from '../../../src/resources/storage/replicated/replicated-volume.ts';
import { replicaSet } from './objects.ts';
import { claim, volume } from './persistent-volumes/objects.ts';
import { node, pod, TestCluster } from './support.ts';
import { installVolumeDefinition } from './volume-definitions/install.ts';
import { createVolume, statusOn, volumeName, writeStatus } from './volume-definitions/volumes.ts';

const METERED = { [VOLUME_SPACE]: JSON.stringify({ freeBytes: 1e9, metered: true }) };
const merge = (body: object) => ({ type: 'merge', body }) as const;
const annotated = (one: Node, annotations: Record<string, string>): Node => ({
  ...one,
  metadata: { ...one.metadata, annotations },
});

/** Nodes whose names start with `u` are untrusted workers, and the others are replicas. */
async function start(t: Test, nodes: readonly Node[]) {
  const lists = new Map<string, readonly SpareImage[]>();
  const sent: string[] = [];
  const answers: Record<string, SpareState | 'silent'> = {};
  const cluster: TestCluster = await TestCluster.start({
    namespaces: ['default', 'shop'],
    agents: {
      spareImages: {
        roleOf: (name) => (name.startsWith('u') ? 'untrusted-worker' : 'replica'),
        replicas: () => nodes.map(({ metadata }) => metadata.name).filter((one) => one[0] !== 'u'),
        async keep(name, images) {
          sent.push(name);
          const state = answers[name] ?? 'kept';
          if (state === 'silent') throw new Error('no such method');
          lists.set(name, images);
          return images.map(() => state);
        },
      },
    },
  });
  t.teardown(() => cluster.stop());
  const { client } = cluster;
  const setStatus = (name: string, status: object) =>
    client.patch('Node', { name }, merge({ status }), { subresource: 'status' });
  const list = (name: string, ...names: string[]) =>
    setStatus(name, { images: names.map((one) => ({ names: [one], sizeBytes: 1_000 })) });
  for (const one of nodes) {
    await client.create('Node', one);
    await list(one.metadata.name, one.metadata.name === 'a' ? 'test:latest' : 'pause:1');
  }
  await installVolumeDefinition(client);
  await cluster.lead('spare-images');
  async function pass(seconds: number): Promise<void> {
    for (let step = 0; step < 2 * seconds; step++) {
      for (let turn = 0; turn < 10; turn++) await nextTurn();
      cluster.clock.advance(500);
    }
  }
  await pass(60);
  return {
    client,
    lists,
    sent,
    answers,
    pass,
    list,
    setStatus,
    keepers: () => [...lists].flatMap(([name, images]) => (images.length > 0 ? name : [])),
    /** Adds a running pod, on `a` unless `spec` says otherwise. `shop-*` is in the namespace `shop`. */
    async run(name: string, spec: Partial<Pod['spec']> = {}, kind = 'ReplicaSet', imageID = 'id') {
      const made = pod(name, { nodeName: 'a', ...spec });
      const owner = { apiVersion: 'apps/v1', kind, name: 'web', uid: 'u', controller: true };
      const namespace = name.startsWith('shop-') ? 'shop' : 'default';
      const metadata = { name, namespace, ownerReferences: kind ? [owner] : [] };
      const created = await client.create('Pod', { ...made, metadata });
      const of = (containers: Pod['spec']['containers'] = []) =>
        containers.map(({ name, image = '' }) => {
          return { name, image, imageID, ready: true, restartCount: 0 };
        });
      const status = {
        phase: 'Running',
        containerStatuses: of(made.spec.containers),
        initContainerStatuses: of(made.spec.initContainers),
      };
      await client.updateStatus('Pod', { ...created, status });
    },
    remove: (name: string) =>
      client.delete('Pod', { namespace: 'default', name }, { gracePeriodSeconds: 0 }),
  };
}

t.test('spare images: one node keeps all images of a pod, until the pod is gone', async (t) => {
  const c = await start(t, [node('a'), node('b'), node('c')]);
  await c.run('web', {
    initContainers: [{ name: 'init', image: 'init:1' }],
    containers: [{ name: 'main', image: 'app:1', volumeMounts: [{ name: 'm', mountPath: '/m' }] }],
    volumes: [
      { name: 'm', image: { reference: 'model:1' } },
      { name: 'n', image: { reference: 'unmounted:1' } },
    ],
    imagePullSecrets: [{ name: 'pull' }],
  });
  await c.pass(35);
  const [keeper = '', ...others] = c.keepers();
  t.strictSame(others, []);
  const images = c.lists.get(keeper) ?? [];
  t.strictSame(
    images.map(({ name, isOnlyMounted }) => `${name} ${isOnlyMounted}`),
    ['init:1 false', 'app:1 false', 'model:1 true'],
  );
  t.has(images[0], { usedOn: 'a', namespace: 'default', pullSecrets: ['pull'] });
  t.equal(images[0]?.digest, undefined);
  await c.remove('web');
  await c.pass(3);
  t.strictSame(c.keepers(), []);
});

t.test('spare images: the keeper is a node where the pod could run', async (t) => {
  const labels = { disk: 'ssd' };
  const taints = [{ key: 'reserved', effect: 'NoSchedule' }];
  const unfit = {
    'without the label': node('b'),
    tainted: node('b', { labels, taints }),
    cordoned: { ...node('b', { labels }), spec: { unschedulable: true } },
    metered: annotated(node('b', { labels }), METERED),
    untrusted: node('u', { labels }),
  };
  for (const [what, other] of Object.entries(unfit)) {
    const c = await start(t, [node('a', { labels }), other]);
    await c.run('web', { nodeSelector: labels });
    await c.pass(10);
    t.strictSame(c.keepers(), [], what);
    t.notOk(c.sent.includes('u'));
    await c.client.create('Node', node('late', { labels }));
    await c.pass(10);
    t.strictSame(c.keepers(), ['late']);
  }
});

t.test('spare images: none for a pod that no other node would get, or needs none', async (t) => {
  const c = await start(t, [node('a'), node('b'), node('c')]);
  const limits = { 'example.com/gpu': '1' };
  await c.run('bare', {}, '');
  await c.run('daemon', {}, 'DaemonSet');
  await c.run('wordy', {
    imagePullSecrets: [...'abcdefghi'].map((x) => ({ name: x.repeat(250) })),
  });
  await c.run('pulling', {}, 'ReplicaSet', '');
  await c.run('gpu', { containers: [{ name: 'main', image: 'test', resources: { limits } }] });
  const containers = [{ name: 'main', image: 'twice:1' }];
  for (const nodeName of ['a', 'b']) await c.run(`on-${nodeName}`, { nodeName, containers });
  await c.pass(40);
  const set = replicaSet('web', 1);
  const template = { ...set.spec.template, spec: { ...pod('').spec, nodeName: 'a' } };
  await c.client.create('ReplicaSet', { ...set, spec: { ...set.spec, template } });
  await c.run('named');
  await c.pass(40);
  t.strictSame(c.keepers(), []);
});

t.test("spare images: a replicated volume's other copy decides, also if metered", async (t) => {
  const c = await start(t, [node('a'), node('b'), annotated(node('c'), METERED), node('d')]);
  await c.list('b', 'test:latest');
  const volumeHandle = await createVolume(c.client, 1, statusOn('a', 'c'));
  const csi = { driver: REPLICATED_DRIVER, volumeHandle };
  await c.client.create('PersistentVolume', volume(volumeHandle, { hostPath: undefined, csi }));
  await c.client.create('PersistentVolumeClaim', claim('data', { volumeName: volumeHandle }));
  await c.run('db', { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] });
  await c.pass(10);
  t.strictSame(c.keepers(), ['c']);
  await writeStatus(c.client, volumeName(1), { ...statusOn('a', 'd'), epoch: 3 });
  await c.pass(3);
  t.strictSame(c.keepers(), ['d']);
});

t.test('spare images: neither a metered nor a full node sends', async (t) => {
  const full = { [VOLUME_SPACE]: JSON.stringify({ freeBytes: 1_999 }) };
  const c = await start(t, [annotated(node('a'), METERED), annotated(node('b'), full), node('c')]);
  await c.list('c', 'test:latest');
  await c.run('web');
  await c.pass(10);
  t.strictSame(c.lists.get('c')?.[0]?.senders, ['c']);
});

t.test('spare images: after a refusal another node is asked, and later the first', async (t) => {
  const c = await start(t, [node('a'), node('b'), node('c')]);
  Object.assign(c.answers, { b: 'refused', c: 'silent' });
  await c.run('web');
  await c.pass(1_000);
  t.ok(c.sent.includes('c') && c.sent.length < 50, `${c.sent.length} messages`);
  c.answers['c'] = 'kept';
  await c.pass(1_000);
  t.strictSame(c.keepers(), ['c']);
});

t.test('spare images: nothing is sent until something changes for the copy', async (t) => {
  const c = await start(t, [node('a'), node('b'), node('c')]);
  await c.list('b', 'test:latest');
  await c.run('web');
  await c.pass(10);
  t.strictSame(c.keepers(), ['b'], 'the node that has the image already');
  c.sent.length = 0;
  await c.run('second');
  await c.remove('second');
  await c.pass(600);
  t.strictSame(c.sent, []);
  await c.list('b', 'pause:1');
  await c.pass(3);
  t.strictSame(c.sent, ['b'], 'the image was removed');
  await c.setStatus('b', { conditions: [{ type: 'Ready', status: 'Unknown' }] });
  await c.pass(100);
  t.notOk(c.keepers().includes('c'), 'the keeper may only be restarting');
  await c.pass(30);
  t.ok(c.keepers().includes('c'));
});

t.test('spare images: a keeper may pull only the digest that the pods run', async (t) => {
  const c = await start(t, [node('a'), node('b')]);
  const [run, newer] = [`sha256:${'a'.repeat(64)}`, `sha256:${'b'.repeat(64)}`];
  const images = [{ names: [`test@${newer}`, 'test:latest'] }, { names: [`test@${run}`] }];
  await c.setStatus('a', { images });
  await c.run('web', {}, 'ReplicaSet', `docker-pullable://test@${run}`);
  await c.pass(10);
  t.equal(c.lists.get('b')?.[0]?.digest, run);
  await c.run('loaded', {}, 'ReplicaSet', `docker://sha256:${'c'.repeat(64)}`);
  await c.pass(10);
  t.strictSame(
    c.lists.get('b')?.map(({ digest }) => digest),
    [undefined],
  );
});

t.test(
  'spare images: a copy that is lost again and again is fetched ever more rarely',
  async (t) => {
    const c = await start(t, [node('a'), node('b')]);
    c.answers['b'] = 'lost';
    await c.run('web');
    await c.pass(10);
    t.strictSame(c.keepers(), []);
    c.sent.length = 0;
    for (let round = 0; round < 40; round++) {
      const labels = { round: String(round) };
      await c.client.patch('Node', { name: 'b' }, merge({ metadata: { labels } }));
      await c.pass(15);
    }
    t.ok(c.sent.length > 0 && c.sent.length < 25, `${c.sent.length} messages`);
  },
);

t.test('spare images: a namespace gets a part of a list, and waits for a free entry', async (t) => {
  const c = await start(t, [node('a'), node('b')]);
  const containers = Array.from({ length: 250 }, (_, at) => ({ name: `c${at}`, image: `i:${at}` }));
  const kept = () => c.lists.get('b')?.flatMap((one) => (one.name === 'test' ? one.namespace : []));
  await c.run('many', { containers });
  await c.pass(35);
  for (const name of ['web', 'shop-web'])
    await c.run(name, { containers: [{ name: 'c', image: 'test' }] });
  await c.pass(180);
  t.strictSame(kept(), ['shop']);
  await c.remove('many');
  await c.pass(10);
  t.strictSame(kept(), ['shop', 'default']);
});

t.test('spare images: a round begins with the nodes that the last one did not ask', async (t) => {
  const full = ['b', 'c', 'd'];
  const c = await start(
    t,
    ['a', ...full, 'e'].map((name) => node(name)),
  );
  for (const name of full) {
    await c.list(name, 'test:latest');
    c.answers[name] = 'refused';
  }
  await c.run('web');
  await c.pass(60);
  t.strictSame(c.keepers(), ['e']);
});

t.test('spare images: no copy competes with the replacements of a lost node', async (t) => {
  const c = await start(t, [node('a'), node('b'), node('c')]);
  await c.list('b', 'test:latest');
  await c.run('web');
  await c.pass(10);
  await c.setStatus('a', { conditions: [{ type: 'Ready', status: 'Unknown' }] });
  await c.run('replacement', { nodeName: 'b' });
  await c.pass(4);
  t.notOk(c.keepers().includes('c'));
  await c.pass(5);
  t.strictSame(c.keepers(), ['c']);
});

t.test('spare images: nodes that restart one after another cause no copy', async (t) => {
  const c = await start(t, [node('a'), node('b'), node('c')]);
  await c.list('b', 'test:latest');
  await c.run('web');
  await c.pass(180);
  for (const name of ['c', 'b']) {
    await c.setStatus(name, { conditions: [{ type: 'Ready', status: 'Unknown' }] });
    await c.pass(20);
    await c.setStatus(name, { conditions: [{ type: 'Ready', status: 'True' }] });
    await c.pass(90);
  }
  await c.pass(120);
  t.strictSame(c.keepers(), ['b']);
});
