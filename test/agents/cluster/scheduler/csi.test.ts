/** The scheduler and the PersistentVolume controller with volumes of a CSI driver. */

import t, { type Test } from 'tap';
import { findCondition } from '../../../../src/resources/common/conditions.ts';
import { SELECTED_NODE } from '../../../../src/resources/core/volumes/storage.ts';
import { claim, storageClass, volume } from '../persistent-volumes/objects.ts';
import { node, pod, TestCluster } from '../support.ts';

/** A cloud's driver: its topology counts once it is installed. */
const driver = 'ebs.csi.aws.com';
const key = (name: string) => ({ namespace: 'default', name });
const disk = (volumeHandle: string) => ({ hostPath: undefined, csi: { driver, volumeHandle } });

async function start(t: Test, zones: readonly string[]) {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  const { client } = cluster;
  await cluster.apply(zones.map((zone) => node(zone, { labels: { zone } })));
  await cluster.lead('scheduler', 'persistent-volumes');
  /** Returns the pod's node, or why it has none. */
  const outcome = async (name: string) => {
    await cluster.pass(1500);
    const found = await client.get('Pod', key(name));
    return found.spec.nodeName ?? findCondition(found, 'PodScheduled')?.message;
  };
  const run = async (name: string, claimName: string) => {
    await client.create(
      'Pod',
      pod(name, { volumes: [{ name: 'v', persistentVolumeClaim: { claimName } }] }),
    );
    return outcome(name);
  };
  return { cluster, client, run, outcome };
}

t.test(
  'csi: a volume is provisioned within allowedTopologies, where there is capacity',
  async (t) => {
    const { cluster, client, run } = await start(t, ['a', 'b', 'c']);
    const allowedTopologies = [{ matchLabelExpressions: [{ key: 'zone', values: ['b', 'c'] }] }];
    await client.create('CSIDriver', {
      metadata: { name: driver },
      spec: { storageCapacity: true },
    });
    await client.create(
      'StorageClass',
      storageClass('ebs', {
        provisioner: driver,
        volumeBindingMode: 'WaitForFirstConsumer',
        allowedTopologies,
      }),
    );
    const offer = (zone: string, maximumVolumeSize?: string) =>
      client.create('CSIStorageCapacity', {
        metadata: key(zone),
        storageClassName: 'ebs',
        nodeTopology: { matchLabels: { zone } },
        capacity: '1Gi',
        maximumVolumeSize,
      });
    await offer('a');
    await offer('b', '1Mi');
    await client.create('PersistentVolumeClaim', claim('data', { storageClassName: 'ebs' }));
    t.match(await run('p', 'data'), '2 node(s) did not have enough free storage');
    await offer('c');
    await cluster.pass(1500);
    t.match(cluster.list('PersistentVolumeClaim')[0]?.metadata.annotations, {
      [SELECTED_NODE]: 'c',
      'volume.kubernetes.io/storage-provisioner': driver,
    });
  },
);

t.test("csi: a node's limit counts each volume once, until it is detached", async (t) => {
  const { client, run, outcome } = await start(t, ['a']);
  await client.create('CSINode', {
    metadata: { name: 'a' },
    spec: { drivers: [{ name: driver, nodeID: 'a', allocatable: { count: 2 } }] },
  });
  for (const name of ['old', 'one', 'two']) {
    await client.create('PersistentVolume', volume(name, disk(name)));
    await client.create('PersistentVolumeClaim', claim(name, { volumeName: name }));
  }
  await client.create('VolumeAttachment', {
    metadata: { name: 'old' },
    spec: { attacher: driver, nodeName: 'a', source: { persistentVolumeName: 'old' } },
  });
  t.same([await run('p', 'one'), await run('q', 'one')], ['a', 'a']);
  t.match(await run('r', 'two'), '1 node(s) exceed max volume count');
  await client.delete('VolumeAttachment', { name: 'old' });
  t.equal(await outcome('r'), 'a');
});

t.test(
  'csi: a claim gets the attributes class and unfinished expansion of its volume',
  async (t) => {
    const { cluster, client } = await start(t, []);
    const gold = { volumeAttributesClassName: 'gold' };
    const annotations = { 'volume.alpha.kubernetes.io/pre-resize-capacity': '2Gi' };
    await client.create('PersistentVolume', volume('plain', disk('plain')));
    await client.create(
      'PersistentVolume',
      volume('gold', {
        ...disk('gold'),
        ...gold,
        size: '3Gi',
        annotations,
        persistentVolumeReclaimPolicy: 'Delete',
      }),
    );
    await client.create('PersistentVolumeClaim', claim('data', gold));
    await cluster.pass(200);
    t.match(cluster.list('PersistentVolumeClaim')[0]?.status, {
      capacity: { storage: '2Gi' },
      currentVolumeAttributesClassName: 'gold',
    });
    await cluster.lead('persistent-volumes', 'storage-protection');
    await client.delete('PersistentVolumeClaim', key('data'));
    await cluster.pass(200);
    t.equal(
      (await client.get('PersistentVolume', { name: 'gold' })).status?.phase,
      'Released',
      'its deletion is left to the provisioner',
    );
  },
);
