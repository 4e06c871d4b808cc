/** The scheduler and the binder place pods by the copies of their volumes, and volumes by free space. */

import t, { type Test } from 'tap';
import { VOLUME_SPACE, type VolumeSpace } from '../../../../agents/common/volume-space.ts';
import { findCondition } from '../../../../src/resources/common/conditions.ts';
import {
  affinityTo,
  LOCAL_PROVISIONER,
  PROVISIONED_BY,
  SELECTED_NODE,
  STORAGE_PROVISIONER,
} from '../../../../src/resources/core/volumes/storage.ts';
import {
  REPLICATED_DRIVER,
  type VolumeStatus,
} from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import { claim, referenceTo, storageClass, volume } from '../persistent-volumes/objects.ts';
import { FakeNodes, node, pod, TestCluster } from '../support.ts';
import { installVolumeDefinition } from '../volume-definitions/install.ts';
import {
  advance,
  createVolume,
  GIB,
  statusOn,
  volumeName,
  writeStatus,
} from '../volume-definitions/volumes.ts';

const NAME = volumeName(1);
const SIZED = { parameters: { enforceSize: 'true' }, allowVolumeExpansion: true };
const key = (name: string) => ({ namespace: 'default', name });
const merge = (body: object) => ({ type: 'merge', body }) as const;
const on = (name: string) => ({ nodeSelector: { 'kubernetes.io/hostname': name } });
const free = (gib: number): VolumeSpace => ({ freeBytes: gib * GIB });

/** Three nodes. Each step resolves when the controllers have reacted. */
async function start(t: Test, spaces: Readonly<Record<string, VolumeSpace>> = {}) {
  const cluster = await TestCluster.start();
  const { client } = cluster;
  const nodes = new FakeNodes(cluster);
  t.teardown(() => cluster.stop());
  await nodes.register(node('n1'), node('n2'), node('n3'));
  nodes.stop();
  await installVolumeDefinition(client);
  await cluster.lead('initial-objects', 'scheduler', 'persistent-volumes', 'attach-detach');
  const settle = (work: Promise<unknown>) => work.then(() => cluster.pass(300));
  const report = (name: string, space: VolumeSpace) => {
    const annotations = { [VOLUME_SPACE]: JSON.stringify(space) };
    return settle(client.patch('Node', { name }, merge({ metadata: { annotations } })));
  };
  for (const [name, space] of Object.entries(spaces)) await report(name, space);
  const claimOf = (name: string) => client.informer('PersistentVolumeClaim').get(key(name));
  return {
    cluster,
    client,
    settle,
    report,
    claimOf,
    addClaim: (name: string, options: Parameters<typeof claim>[1] = {}) =>
      settle(
        client.create(
          'PersistentVolumeClaim',
          claim(name, { storageClassName: 'replicated', ...options }),
        ),
      ),
    addPod(name: string, claims: readonly string[], spec: object = {}) {
      const volumes = claims.map((one) => ({
        name: one,
        persistentVolumeClaim: { claimName: one },
      }));
      return settle(client.create('Pod', pod(name, { volumes, ...spec })));
    },
    async addVolume(status: VolumeStatus, spec: object = { claimRef: referenceTo('data') }) {
      const csi = {
        driver: REPLICATED_DRIVER,
        volumeHandle: await createVolume(client, 1, status),
      };
      const made = volume(NAME, {
        hostPath: undefined,
        csi,
        storageClassName: 'replicated',
        ...spec,
      });
      await settle(client.create('PersistentVolume', made));
    },
    expand: (name: string) =>
      settle(
        client.patch(
          'PersistentVolumeClaim',
          key(name),
          merge({ spec: { resources: { requests: { storage: '2Gi' } } } }),
        ),
      ),
    deletePod: (name: string) => settle(client.delete('Pod', key(name), { gracePeriodSeconds: 0 })),
    /** The pod's node, or why it has none. */
    placeOf(name: string) {
      const found = client.informer('Pod').get(key(name));
      return found && (found.spec.nodeName ?? findCondition(found, 'PodScheduled')?.message);
    },
    selected: (name: string) => claimOf(name)?.metadata.annotations?.[SELECTED_NODE],
    eventsOf: (name: string) =>
      cluster
        .list('Event')
        .filter(({ involvedObject }) => involvedObject.name === name)
        .map(({ message }) => message)
        .join('\n'),
  };
}

t.test('copies: a pod waits until a node that it may use has a usable copy', async (t) => {
  const c = await start(t);
  await c.addVolume(statusOn('n1', 'n2'));
  await advance(c.client, NAME, { kind: 'add', node: 'n3' });
  await advance(c.client, NAME, { kind: 'report', node: 'n2', facts: { problem: 'missing' } });
  await c.client.patch('Node', { name: 'n1' }, merge({ spec: { unschedulable: true } }));
  await c.addClaim('data');
  await c.addPod('p', ['data']);
  t.match(c.placeOf('p'), '2 node(s) had no usable copy of a replicated volume');
  await c.settle(writeStatus(c.client, NAME, statusOn('n1', 'n3')));
  t.equal(c.placeOf('p'), 'n3');
  t.same(c.cluster.list('VolumeAttachment'), []);
  await c.expand('data');
  t.notMatch(c.eventsOf('data'), /external/);
});

t.test('copies: one with a disk error serves if the other has lost its file', async (t) => {
  const c = await start(t);
  const status = statusOn('n1', 'n2');
  const faults = [{ problem: 'missing' }, { failedAt: '2030-01-01T00:00:00Z' }];
  await c.addVolume({
    ...status,
    copies: status.copies.map((copy, at) => ({ ...copy, ...faults[at] })),
  });
  await c.addClaim('data');
  await c.addPod('p', ['data']);
  t.equal(c.placeOf('p'), 'n2');
});

t.test('copies: pods prefer the primary, and use a volume on one node at a time', async (t) => {
  const c = await start(t);
  await c.addVolume({ ...statusOn('n1', 'n2'), primary: { node: 'n2' } });
  await c.addClaim('data');
  await c.addPod('load', [], on('n2'));
  await c.addPod('misplaced', ['data'], { nodeName: 'n3' });
  await c.addPod('first', ['data']);
  t.equal(c.placeOf('first'), 'n2');
  await c.addPod('second', ['data'], on('n1'));
  t.match(c.placeOf('second'), 'that pods on another node use');
  await c.deletePod('first');
  t.equal(c.placeOf('second'), 'n1');
  await c.addPod('third', ['data']);
  t.equal(c.placeOf('third'), 'n1');
});

t.test('copies: a retained volume is bound only for a pod that can run at a copy', async (t) => {
  const c = await start(t);
  await c.addVolume(statusOn('n1', 'n2'), {});
  await c.addClaim('data');
  await c.addPod('far', ['data'], on('n3'));
  t.equal(c.claimOf('data')?.spec.volumeName, undefined);
  await c.addPod('near', ['data'], on('n2'));
  t.equal(c.placeOf('near'), 'n2');
});

t.test('copies: a pod follows a new volume that got no copy on the selected node', async (t) => {
  const c = await start(t, { n1: free(5) });
  await c.addClaim('data');
  await c.addPod('p', ['data']);
  t.equal(c.selected('data'), 'n1');
  await c.addVolume(statusOn('n2', 'n3'));
  t.match(c.placeOf('p'), /^n[23]$/);
});

t.test('room: pod and claim say what each node lacks, until one reports room', async (t) => {
  const c = await start(t, { n1: { ...free(9), lacks: 'install socat' }, n2: free(0) });
  await c.addClaim('data');
  await c.addPod('p', ['data']);
  for (const reason of ['install socat', 'enough free storage', 'release 0.4']) {
    t.match([c.placeOf('p'), c.eventsOf('data')], [reason, reason]);
  }
  await c.report('n2', free(1));
  t.has(c.claimOf('data')?.metadata.annotations, {
    [SELECTED_NODE]: 'n2',
    [STORAGE_PROVISIONER]: REPLICATED_DRIVER,
  });
  t.notMatch(c.eventsOf('data'), /external/);
  await c.addClaim('shared', { accessModes: ['ReadWriteMany'] });
  await c.addPod('q', ['shared']);
  t.match([c.placeOf('q'), c.eventsOf('shared')], ['with ReadWriteOnce', 'with ReadWriteOnce']);
});

t.test('room: the claims of a pod, and of pending decisions, add up', async (t) => {
  const c = await start(t, { n1: free(2) });
  for (const name of ['data', 'a', 'b']) await c.addClaim(name);
  await c.addPod('p', ['data']);
  await c.addPod('q', ['a', 'b']);
  t.match(c.placeOf('q'), 'enough free storage');
  await c.addVolume(statusOn('n1', 'n2'));
  t.equal(c.selected('a'), 'n1', "once a volume exists, only the node's report counts");
});

t.test('room: local volumes prefer free space, and need it only with enforceSize', async (t) => {
  const c = await start(t, { n1: free(1), n2: { ...free(9), lacks: 'install socat' } });
  await c.client.create(
    'StorageClass',
    storageClass('sized', { ...SIZED, volumeBindingMode: 'WaitForFirstConsumer' }),
  );
  await c.addPod('load', [], on('n2'));
  const cases = [
    ['local', '1Ti', 'n2'],
    ['sized', '10Gi', undefined],
    ['sized', '9Gi', 'n2'],
  ] as const;
  for (const [index, [storageClassName, size, expected]] of cases.entries()) {
    await c.addClaim(`c${index}`, { storageClassName, size });
    await c.addPod(`p${index}`, [`c${index}`]);
    t.equal(c.selected(`c${index}`), expected, `${size} of ${storageClassName}`);
  }
});

t.test('room: volumes that are bound at once are spread by free space', async (t) => {
  const c = await start(t, { n1: free(1), n2: free(6), n3: free(9) });
  await c.client.create('StorageClass', storageClass('plain'));
  await c.client.create('StorageClass', storageClass('sized', SIZED));
  for (const name of ['a', 'b', 'c']) await c.addClaim(name, { storageClassName: 'plain' });
  t.same(['a', 'b', 'c'].map(c.selected), ['n3', 'n2', 'n3']);
  await c.addClaim('big', { storageClassName: 'sized', size: '10Gi' });
  t.match(c.eventsOf('big'), '3 node(s) did not have enough free storage');
  await c.report('n1', free(10));
  t.equal(c.selected('big'), 'n1');
});

t.test(
  'room: a claim with enforceSize grows only after its node has grown the volume',
  async (t) => {
    const c = await start(t);
    await c.client.create('StorageClass', storageClass('sized', SIZED));
    const made = volume('v', {
      annotations: { [PROVISIONED_BY]: LOCAL_PROVISIONER },
      hostPath: undefined,
      local: { path: '/v', fsType: 'xfs' },
      nodeAffinity: affinityTo('n1'),
      claimRef: referenceTo('data'),
    });
    await c.client.create('PersistentVolume', made);
    await c.addClaim('data', { storageClassName: 'sized' });
    await c.expand('data');
    t.same(c.claimOf('data')?.status?.capacity, { storage: '1Gi' });
    const capacity = { storage: '2Gi' };
    await c.settle(
      c.client.patch('PersistentVolume', { name: 'v' }, merge({ spec: { capacity } })),
    );
    t.same(c.claimOf('data')?.status?.capacity, capacity);
  },
);

t.test(
  'copies: a new volume begins on a metered node only if its pod must run there',
  async (t) => {
    const c = await start(t, { n1: { ...free(900), metered: true }, n2: free(9), n3: free(4) });
    await c.addClaim('data');
    await c.addPod('free', ['data']);
    t.equal(c.selected('data'), 'n2');
    await c.addClaim('pinned');
    await c.addPod('pinned', ['pinned'], on('n1'));
    t.equal(c.selected('pinned'), 'n1');
  },
);
