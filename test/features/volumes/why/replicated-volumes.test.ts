/** Replicated volumes. The situations write the status, as the controller and the nodes would. */

import t from 'tap';
import { VOLUME_SPACE } from '../../../../agents/common/volume-space.ts';
import { outagesAmong } from '../../../../src/cli/status-verdict.ts';
import { refTo } from '../../../../src/diagnostics/why/common/refs.ts';
import {
  REPLICATED_DRIVER,
  REPLICATED_VOLUMES,
} from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import { OBSTACLE_ANNOTATION } from '../../../../src/resources/storage/replicated/summary.ts';
import { pod } from '../../../agents/cluster/support.ts';
import { inDefault, Scene, testSituations } from '../../../diagnostics/why/situations/harness.ts';
import { create } from '../../../diagnostics/why/situations/steps.ts';
import {
  behind,
  catchingUp,
  createVolume,
  inSync,
  SINCE,
  setCopies,
  VOLUME,
  type volumeWith,
} from '../../../support/stored-volumes.ts';

const volume = { apiVersion: 'skein.io/v1', kind: 'ReplicatedVolume', name: VOLUME };
const claim = inDefault('PersistentVolumeClaim', 'data');
const db = inDefault('Pod', 'db');
const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
const reported = (node: string) => ({
  ...inSync(node),
  found: {
    diskId: node,
    sizeBytes: 2 ** 24,
    wasInSync: true,
    epoch: 3,
    modifiedAt: '2026-01-01T00:00:00Z',
  },
});
const common = {
  controllers: ['persistent-volumes'],
  culprit: volume,
  mend: ({ client }: Scene) => setCopies(client, [inSync('a'), inSync('b')]),
};

const having =
  (...state: Parameters<typeof volumeWith>) =>
  async ({ client }: Scene) => {
    await createVolume(client);
    await setCopies(client, ...state);
    await client.create('Pod', pod('db', { volumes }));
  };

function reportSpace({ client }: Scene, name: string, lacks?: string, freeMib = 100 * 1024) {
  const annotations = { [VOLUME_SPACE]: JSON.stringify({ freeBytes: freeMib * 2 ** 20, lacks }) };
  return client.patch('Node', { name }, { type: 'merge', body: { metadata: { annotations } } });
}

testSituations([
  {
    ...common,
    name: 'a scrub has found that the copies differ',
    setUp: having([inSync('a'), inSync('b')], {
      scrub: { last: { at: SINCE, nodes: ['a', 'b'], differingBytes: 2 ** 18 } },
    }),
    subject: claim,
    reason: 'CopiesDiffer',
    cause: /the copies on a and b differ within 256 KiB/,
    command: /skein volume choose pvc-\S+$/,
  },
  {
    ...common,
    name: 'a scrub has failed',
    setUp: having([inSync('a'), inSync('b')], {
      scrub: { failure: { at: SINCE, error: 'on b: EIO' } },
    }),
    subject: volume,
    reason: 'ScrubFailed',
    cause: /failed: on b: EIO/,
    command: /skein volume scrub pvc-\S+$/,
  },
  {
    ...common,
    name: 'a volume has one copy while the other catches up',
    setUp: having([inSync('a'), catchingUp('b', 40)]),
    subject: refTo('PersistentVolume', undefined, VOLUME),
    reason: 'VolumeDegraded',
    cause: /only one usable copy, on a; the copy on b is CatchingUp \(40%\)/,
  },
  {
    ...common,
    name: "the node with the only copy in sync of a pod's volume is gone",
    setUp: having([behind('a'), inSync('c')]),
    subject: db,
    reason: 'VolumeUnavailable',
    cause: /no usable copy in sync: the copy on a is OutOfDate, the copy on c is Unreachable/,
    command: /skein volume choose pvc-/,
  },
  {
    ...common,
    name: 'a volume is in doubt',
    setUp: having([inSync('a'), inSync('b')], { cluster: 'old' }),
    subject: claim,
    reason: 'VolumeInDoubt',
    cause: /is in doubt/,
    command: /skein volume choose pvc-\S+$/,
  },
  {
    ...common,
    name: 'only one copy of a volume in doubt is reported',
    setUp: having([inSync('a'), reported('b')], { cluster: 'old' }),
    subject: claim,
    reason: 'VolumeInDoubt',
    cause: /is in doubt/,
    command: /skein volume choose pvc-\S+ b$/,
  },
  {
    ...common,
    name: 'both copies of a volume in doubt are reported',
    setUp: having([reported('a'), reported('b')], { cluster: 'old' }),
    subject: claim,
    reason: 'VolumeInDoubt',
    cause: /is in doubt/,
    command: /skein volume choose pvc-\S+$/,
  },
  {
    ...common,
    name: 'the controller cannot place a new volume',
    async setUp(scene) {
      for (const name of ['a', 'b']) await reportSpace(scene, name);
      await having([inSync('a')], { isProvisioned: false })(scene);
      const body = { metadata: { annotations: { [OBSTACLE_ANNOTATION]: 'b is untrusted' } } };
      await scene.client.patch(REPLICATED_VOLUMES, { name: VOLUME }, { type: 'merge', body });
    },
    subject: volume,
    reason: 'ProvisioningStalled',
    cause: /is not ready yet: b is untrusted/,
  },
  {
    ...common,
    name: 'a copy cannot grow',
    setUp: having([inSync('a'), inSync('b', { warning: 'no space left' })]),
    subject: volume,
    reason: 'CopyFailing',
    cause: /on node b: no space left/,
  },
  {
    ...common,
    name: 'a claim waits for a node that lacks a program',
    async setUp(scene) {
      await reportSpace(scene, 'a');
      await reportSpace(scene, 'b', 'socat is missing: install the package socat');
      await scene.client.create('StorageClass', {
        metadata: { name: 'two' },
        provisioner: REPLICATED_DRIVER,
        volumeBindingMode: 'WaitForFirstConsumer',
      });
      const resources = { requests: { storage: '1Gi' } };
      const spec = { accessModes: ['ReadWriteOnce'], storageClassName: 'two', resources };
      await create(scene, 'PersistentVolumeClaim', 'data', { spec });
    },
    subject: claim,
    culprit: claim,
    reason: 'TooFewNodesForCopies',
    cause: /node b cannot hold a copy: socat is missing: install the package socat/,
    mend: (scene) => reportSpace(scene, 'b'),
  },
]);

t.test('why: a volume with one copy is evidence for its pod, but not the cause', async (t) => {
  const scene = await Scene.start(t, common);
  await createVolume(scene.client);
  await setCopies(scene.client, [inSync('a'), behind('b')]);
  await scene.settle(() => scene.explain(claim)?.reason === 'VolumeDegraded');
  await scene.client.create('Pod', pod('db', { volumes, nodeSelector: { disk: 'fast' } }));
  await scene.settle(() => scene.explain(db)?.severity === 'error');
  t.match(scene.explain(db), { cause: /disk=fast/, evidence: [{ text: /only one usable copy/ }] });
  scene.mayRead = ({ kind }) => kind !== volume.kind;
  t.notMatch(JSON.stringify([scene.explain(db), scene.problems()]), /one usable copy|the copy on/);
});

t.test('why: copies that differ fail skein status --check', async (t) => {
  const scene = await Scene.start(t, common);
  const last = { at: SINCE, nodes: ['a', 'b'], differingBytes: 1 };
  await having([inSync('a'), inSync('b')], { scrub: { last } })(scene);
  await scene.settle(() => scene.explain(claim)?.reason === 'CopiesDiffer');
  t.match(outagesAmong(scene.problems()).join(), /CopiesDiffer/);
});

t.test('why: a claim that is too large for the nodes may request less', async (t) => {
  const scene = await Scene.start(t, common);
  await reportSpace(scene, 'a');
  await reportSpace(scene, 'b');
  await scene.client.create('StorageClass', {
    metadata: { name: 'two' },
    provisioner: REPLICATED_DRIVER,
  });
  const resources = { requests: { storage: '500Gi' } };
  const spec = { accessModes: ['ReadWriteOnce'], storageClassName: 'two', resources };
  await create(scene, 'PersistentVolumeClaim', 'data', { spec });
  await scene.settle(() => scene.explain(claim)?.reason === 'TooFewNodesForCopies');
  t.match(scene.explain(claim)?.remedies, [
    { text: /a smaller request/ },
    { text: /^Make room for volumes on node a/ },
  ]);
  const advisesLess = (subject: typeof claim) =>
    /a smaller request/.test(JSON.stringify(scene.explain(subject)));
  const dataSource = { kind: 'PersistentVolumeClaim', name: 'data' };
  await create(scene, 'PersistentVolumeClaim', 'clone', { spec: { ...spec, dataSource } });
  const clone = inDefault('PersistentVolumeClaim', 'clone');
  await scene.settle(() => scene.explain(clone)?.reason === 'TooFewNodesForCopies');
  t.notOk(advisesLess(clone), 'not a clone, which must be as large as its source');
  await reportSpace(scene, 'b', undefined, 299);
  t.notOk(advisesLess(claim), 'not if a node lacks room for the smallest xfs volume');
  await reportSpace(scene, 'b', 'socat is missing');
  t.notOk(advisesLess(claim), 'not if a node can hold no copy at all');
});
