/** Claims that get no volume. */

import {
  LOCAL_VOLUMES,
  type LocalVolumeProblem,
} from '../../../../agents/common/local-volume-report.ts';
import { LOCAL_PROVISIONER } from '../../../../src/resources/core/volumes/storage.ts';
import { node } from '../../../agents/cluster/support.ts';
import { inDefault, type Scene, type Situation } from './harness.ts';
import { create, key } from './steps.ts';

const common = {
  controllers: ['persistent-volumes'],
  subject: inDefault('PersistentVolumeClaim', 'data'),
};
const accessModes = ['ReadWriteOnce'];
const DELAYED = { provisioner: LOCAL_PROVISIONER, volumeBindingMode: 'WaitForFirstConsumer' };

function addClaim(scene: Scene, storageClassName?: string) {
  const spec = { accessModes, storageClassName, resources: { requests: { storage: '2Gi' } } };
  return create(scene, 'PersistentVolumeClaim', 'data', { spec });
}

function addVolume(scene: Scene, name: string, storage: string, storageClassName = '') {
  const spec = {
    accessModes,
    storageClassName,
    capacity: { storage },
    hostPath: { path: '/data' },
  };
  return create(scene, 'PersistentVolume', name, { spec });
}

/** With its claim. Its node is c. */
export async function addLocalVolume(scene: Scene, provisioner: string = LOCAL_PROVISIONER) {
  const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'In', values: ['c'] }];
  await scene.client.create('PersistentVolume', {
    metadata: {
      name: 'disk',
      annotations: { 'pv.kubernetes.io/provisioned-by': provisioner },
    },
    spec: {
      accessModes,
      capacity: { storage: '2Gi' },
      local: { path: '/data' },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
    },
  });
  await addClaim(scene, '');
}

function reportProblems(scene: Scene, problems: readonly LocalVolumeProblem[]) {
  const annotations = { [LOCAL_VOLUMES]: JSON.stringify({ deleted: [], problems }) };
  return scene.client.patch(
    'Node',
    { name: 'c' },
    { type: 'merge', body: { metadata: { annotations } } },
  );
}

export const CLAIMS: readonly Situation[] = [
  ...(['VolumeDataMissing', 'VolumeDiskFailed', 'VolumeNotMounted'] as const).map(
    (reason): Situation => ({
      ...common,
      name: `the node of a claim's local volume reports ${reason}`,
      async setUp(scene) {
        await scene.nodes.register(node('c'));
        await addLocalVolume(scene);
        await reportProblems(scene, [{ name: 'disk', reason, message: 'what it has seen' }]);
      },
      reason,
      cause: /which node c cannot use: what it has seen/,
      mend: (scene) => reportProblems(scene, []),
    }),
  ),
  {
    ...common,
    name: "the node of a claim's local volume was removed",
    setUp: (scene) => addLocalVolume(scene),
    reason: 'VolumeNodeGone',
    cause: /is bound to volume disk, whose node c is no longer in the cluster/,
    mend: (scene) => scene.nodes.register(node('c')),
  },
  {
    ...common,
    name: 'a claim waits for its first pod',
    async setUp(scene) {
      await create(scene, 'StorageClass', 'local', DELAYED);
      await addClaim(scene, 'local');
      scene.laterMs = 600_000;
    },
    reason: 'WaitForFirstConsumer',
    cause: /when a pod that uses it is scheduled/,
  },
  {
    ...common,
    name: 'a claim names a missing StorageClass',
    async setUp(scene) {
      await create(scene, 'StorageClass', 'local', DELAYED);
      await addClaim(scene, 'locl');
    },
    reason: 'StorageClassNotFound',
    cause: /StorageClass locl, which does not exist \(did you mean local\?\)/,
    mend: (scene) => create(scene, 'StorageClass', 'locl', DELAYED),
  },
  {
    ...common,
    name: 'no StorageClass is the default',
    setUp: (scene) => addClaim(scene),
    reason: 'NoDefaultStorageClass',
    cause: /names no StorageClass, and the cluster has no default/,
    mend(scene) {
      const annotations = { 'storageclass.kubernetes.io/is-default-class': 'true' };
      return scene.client.create('StorageClass', {
        metadata: { name: 'local', annotations },
        ...DELAYED,
      });
    },
  },
  {
    ...common,
    name: 'a provisioner is not installed',
    async setUp(scene) {
      await create(scene, 'StorageClass', 'fast', { provisioner: 'csi.example.com' });
      await addClaim(scene, 'fast');
      scene.laterMs = 120_000;
    },
    reason: 'NoProvisioner',
    cause: /provisioner csi.example.com of StorageClass fast does not answer/,
    mend: (scene) => addVolume(scene, 'made', '2Gi', 'fast'),
  },
  {
    ...common,
    name: "a class names a cloud's provisioner",
    async setUp(scene) {
      await create(scene, 'StorageClass', 'gp2', { provisioner: 'kubernetes.io/aws-ebs' });
      await addClaim(scene, 'gp2');
    },
    reason: 'ProvisioningFailed',
    cause: /no volume plugin matched name: kubernetes.io\/aws-ebs/,
    mend: (scene) => scene.client.delete('PersistentVolumeClaim', key('data')),
  },
  {
    ...common,
    name: 'the only volume is too small',
    async setUp(scene) {
      await addVolume(scene, 'small', '1Gi');
      await addClaim(scene, '');
    },
    reason: 'NoMatchingVolume',
    cause: /\(2Gi, ReadWriteOnce\).* volume small: requested PV is too small/,
    mend: (scene) => addVolume(scene, 'large', '2Gi'),
  },
  {
    ...common,
    controllers: ['persistent-volumes', 'storage-protection'],
    name: 'a bound volume was deleted',
    async setUp(scene) {
      await addVolume(scene, 'disk', '2Gi');
      await addClaim(scene, '');
      await scene.cluster.pass(200);
      await scene.client.delete('PersistentVolume', { name: 'disk' });
      const body = { metadata: { finalizers: null } };
      await scene.client.patch('PersistentVolume', { name: 'disk' }, { type: 'merge', body });
    },
    reason: 'VolumeLost',
    cause: /has lost its volume disk/,
    mend: (scene) => addVolume(scene, 'disk', '2Gi'),
  },
];
