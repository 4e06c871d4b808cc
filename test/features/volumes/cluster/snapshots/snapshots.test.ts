import t from 'tap';
import { sourceOfSnapshot } from '../../../../../src/features/volumes/cluster/snapshots/snapshot-source.ts';
import {
  DEFAULT_SNAPSHOT_CLASS,
  SNAPSHOT_CLASSES,
  SNAPSHOT_CONTENTS,
  SNAPSHOTS,
} from '../../../../../src/features/volumes/kinds/snapshot.ts';
import { REPLICATED_DRIVER } from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import { SNAPSHOT_GROUP } from '../../../../../src/resources/storage/volume-snapshot.ts';
import { interceptClient } from '../../../../support/intercept-client.ts';
import {
  CLAIM_SPEC,
  GIB,
  ofClaim,
  ofContent,
  SEEDED_AT,
  snapshotCluster,
  VOLUMES,
} from './support.ts';

const CLAIMS = 'PersistentVolumeClaim';
const SNAP = { namespace: 'default', name: 'snap' };
const OURS = { driver: REPLICATED_DRIVER, deletionPolicy: 'Delete' };
const NO_FINALIZERS = { metadata: { finalizers: null } };

t.test('snapshots: the status follows the volume, and outlives the claim', async (t) => {
  const c = await snapshotCluster(t);
  await c.take();
  const uid = c.snapshot()?.metadata.uid;
  const [name, owner] = [`snapshot-${uid}`, { kind: 'VolumeSnapshot', ...SNAP, uid }];
  t.has(c.volumes(), [
    { metadata: { name }, spec: { source: c.source, sizeBytes: GIB, fsType: 'xfs', owner } },
  ]);
  const bound = { boundVolumeSnapshotContentName: `snapcontent-${uid}`, readyToUse: false };
  t.same(c.snapshot()?.status, bound);
  t.equal(c.snapshot()?.spec.volumeSnapshotClassName, 'replicated');

  await c.copy({ isProvisioned: false, deviceBytes: 2 * GIB });
  t.same(c.snapshot()?.status, { ...bound, creationTime: SEEDED_AT, restoreSize: '2Gi' });
  t.equal(String(c.contents()[0]?.status?.creationTime), '1772600767000000000');
  t.match(sourceOfSnapshot(c.client, 'default', 'snap'), { reason: /is not ready/ });

  await c.copy();
  await c.patch(CLAIMS, { ...SNAP, name: 'data' }, NO_FINALIZERS);
  await c.remove(CLAIMS, { ...SNAP, name: 'data' });
  await c.remove(VOLUMES, { name: c.source });
  t.same(sourceOfSnapshot(c.client, 'default', 'snap'), { kind: 'ready', volume: name });
  t.same(c.reasons(), ['CreatingSnapshot', 'SnapshotCreated', 'SnapshotReady']);

  await c.remove(VOLUMES, { name });
  t.match(c.snapshot()?.status, { readyToUse: false, error: { message: /no ReplicatedVolume/ } });
});

t.test('snapshots: each obstacle is named, and its removal is noticed', async (t) => {
  const c = await snapshotCluster(t);
  await c.bind('local', { hostPath: { path: '/data' } });
  await c.take('local', ofClaim('local'));
  t.match(c.errorOf('local'), /use a claim with storageClassName: replicated/);
  t.same(c.reasons(), ['SnapshotContentCreationFailed']);

  await c.take('snap', { ...ofClaim('late'), volumeSnapshotClassName: 'mine' });
  t.match(c.errorOf(), /the claim "late" does not exist/);
  await c.bind('late');
  t.match(c.errorOf(), /"mine" does not exist; set spec.volumeSnapshotClassName/);
  const mine = { name: 'mine', annotations: { [DEFAULT_SNAPSHOT_CLASS]: 'true' } };
  await c.create('VolumeSnapshotClass', mine, { ...OURS, parameters: { type: 'thin' } });
  await c.take('second');
  t.match(c.errorOf('second'), /more than one VolumeSnapshotClass is the default/);
  t.match(c.errorOf(), /takes no parameters/);
  await c.patch(SNAPSHOT_CLASSES, mine, { parameters: null });
  t.same([c.errorOf(), c.counts()], [undefined, [3, 1, 1]]);
});

t.test('snapshots: no namespace gets the data of another, or deletes it', async (t) => {
  const c = await snapshotCluster(t);
  await c.take();
  await c.copy();
  const foreign = { ...SNAP, namespace: 'other' };
  await c.take('snap', ofContent(c.contents()[0]?.metadata.name ?? ''), 'other');
  t.match(c.errorOf('snap', 'other'), /names another VolumeSnapshot/);
  await c.patch(SNAPSHOTS, foreign, { status: c.snapshot()?.status }, 'status');
  t.match(sourceOfSnapshot(c.client, 'other', 'snap'), { reason: /is not bound/ });
  await c.patch(SNAPSHOTS, foreign, {
    metadata: { finalizers: c.snapshot()?.metadata.finalizers },
  });
  await c.remove(SNAPSHOTS, foreign);
  t.notOk(c.contents()[0]?.metadata.deletionTimestamp);

  const { metadata, spec, status } = await c.client.get(CLAIMS, { ...SNAP, name: 'data' });
  const copied = { namespace: 'other', name: 'data', annotations: metadata.annotations };
  await c.client.create(CLAIMS, { metadata: copied, spec });
  await c.patch(CLAIMS, copied, { status }, 'status');
  await c.take('second', {}, 'other');
  t.match(c.errorOf('second', 'other'), /is not bound yet/);
  t.same(c.counts(), [2, 1, 1]);
});

t.test('snapshots: retained data is imported by a pre-provisioned content', async (t) => {
  const c = await snapshotCluster(t);
  await c.patch(SNAPSHOT_CLASSES, { name: 'replicated' }, { deletionPolicy: 'Retain' });
  await c.take();
  await c.copy();
  await c.remove(SNAPSHOTS, SNAP);
  t.same(c.counts(), [0, 1, 1]);
  await c.remove(SNAPSHOT_CONTENTS, { name: c.contents()[0]?.metadata.name ?? '' });
  t.same(c.counts(), [0, 0, 1]);

  const volume = c.volumes()[0]?.metadata.name;
  const handles = { imported: volume, live: c.source };
  for (const [name, snapshotHandle] of Object.entries(handles)) {
    await c.take(name, ofContent(name), 'other');
    const spec = {
      ...OURS,
      source: { snapshotHandle },
      volumeSnapshotRef: { namespace: 'other', name },
    };
    await c.create('VolumeSnapshotContent', { name }, { spec });
  }
  await c.settle();
  t.same(sourceOfSnapshot(c.client, 'other', 'imported'), { kind: 'ready', volume });
  t.match(c.errorOf('live', 'other'), /no ReplicatedVolume .* that is a snapshot/);
  for (const name of Object.keys(handles)) await c.remove(SNAPSHOTS, { namespace: 'other', name });
  t.same([c.counts(), c.cluster.list(VOLUMES).length], [[0, 0, 0], 1]);
});

t.test('snapshots: a deletion waits for a restore, and a forced one leaks nothing', async (t) => {
  const c = await snapshotCluster(t);
  const forced = { ...SNAP, name: 'forced' };
  for (const metadata of [SNAP, forced]) {
    await c.take(metadata.name);
    await c.copy();
    const dataSource = { apiGroup: SNAPSHOT_GROUP, kind: 'VolumeSnapshot', name: metadata.name };
    await c.client.create(CLAIMS, { metadata, spec: { ...CLAIM_SPEC, dataSource } });
    await c.remove(SNAPSHOTS, metadata);
  }
  await c.patch(SNAPSHOTS, forced, NO_FINALIZERS);
  t.same(c.counts(), [1, 1, 1]);
  t.has(sourceOfSnapshot(c.client, 'default', 'snap'), { kind: 'ready' });
  await c.patch(CLAIMS, SNAP, { spec: { volumeName: 'restored' } });
  t.same(c.counts(), [0, 0, 0]);
});

t.test(
  'snapshots: a content serves until its snapshot goes, and is never made again',
  async (t) => {
    const c = await snapshotCluster(t);
    await c.take();
    await c.copy();
    const content = { name: c.contents()[0]?.metadata.name ?? '' };
    await c.remove(SNAPSHOT_CONTENTS, content);
    t.has(sourceOfSnapshot(c.client, 'default', 'snap'), { kind: 'ready' });
    await c.patch(SNAPSHOT_CONTENTS, content, NO_FINALIZERS);
    t.match(c.errorOf(), /VolumeSnapshotContent .* does not exist/);
    t.same(c.contents(), []);
  },
);

t.test('snapshots: a deletion just before any write of the controller leaks nothing', async (t) => {
  const c = await snapshotCluster(t, []);
  let writesLeft = 0;
  c.cluster.clientOfAgents = interceptClient(c.client, (method, target) => {
    if (method !== 'create' && method !== 'update' && method !== 'updateStatus') return undefined;
    return async (...args: unknown[]) => {
      if (args[0] !== 'Event' && --writesLeft === 0) await c.client.delete(SNAPSHOTS, SNAP);
      return Reflect.apply(target[method], target, args);
    };
  });
  await c.cluster.lead('volume-snapshots');
  let step = 0;
  while (writesLeft <= 0) {
    writesLeft = ++step;
    await c.take();
    if (writesLeft <= 0) t.same(c.counts(), [0, 0, 0], `before write ${step}`);
  }
  t.ok(step > 7);
});

t.test("snapshots: those of other drivers, and upstream's errors, are left alone", async (t) => {
  const c = await snapshotCluster(t);
  await c.bind('disk', { csi: { driver: 'disk.example.com', volumeHandle: c.source } });
  await c.take('disk', ofClaim('disk'));
  const { metadata, status } = c.snapshot('disk') ?? {};
  t.same(
    [metadata?.finalizers, status, c.reasons()],
    [undefined, undefined, ['ExternalSnapshotting']],
  );

  await c.take('snap', ofClaim('late'));
  await c.patch(SNAPSHOTS, SNAP, { status: { error: { message: 'no claim' } } }, 'status');
  t.equal(c.errorOf(), 'no claim');

  // Upstream's controller is the first to create the content.
  const uid = c.snapshot()?.metadata.uid;
  const spec = { ...OURS, source: { volumeHandle: c.source }, volumeSnapshotRef: { ...SNAP, uid } };
  await c.create('VolumeSnapshotContent', { name: `snapcontent-${uid}` }, { spec });
  await c.settle();
  await c.copy();
  t.same([c.snapshot()?.status?.readyToUse, c.errorOf(), c.counts()], [true, undefined, [2, 1, 1]]);
});

t.test('snapshots: a quota bounds their number', async (t) => {
  const c = await snapshotCluster(t, ['volume-snapshots', 'quota']);
  await c.client.create('ResourceQuota', {
    metadata: SNAP,
    spec: { hard: { [`count/${SNAPSHOTS}`]: '1' } },
  });
  await c.settle();
  await c.take();
  await t.rejects(c.take('second'), /exceeded quota/);
  await c.remove(SNAPSHOTS, SNAP);
  await c.settle();
  await t.resolves(c.take('second'));
});
