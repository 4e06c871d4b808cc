/** Two CSI drivers as pods, with their sidecars: test/support/csi. */

import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { PatchStrategy, setHeaderOptions } from '@kubernetes/client-node';
import type { Test } from 'tap';
import { driverImage, driverManifests, snapshotDefinitions } from '../../support/csi/manifests.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { idle, type PodOptions, script, type TestPod, TestPods } from '../support/pods.ts';

type World = { readonly cluster: TestCluster; readonly pods: TestPods };

const namespace = 'csi';
const DISK = 'disk.csi.example.com';
const NODES = ['node1', 'node2'];
const MERGE = setHeaderOptions('Content-Type', PatchStrategy.MergePatch);
const SHARED = { storageClassName: 'share.csi.example.com', accessModes: ['ReadWriteMany'] };

const list = (items: readonly object[]) =>
  JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
const at = (...names: string[]) => names.map((name) => ({ name, mountPath: `/${name}` }));
const claimed = (...names: string[]) =>
  names.map((name) => ({ name, persistentVolumeClaim: { claimName: name } }));
const on = (node: string): PodOptions => ({ nodeSelector: { 'kubernetes.io/hostname': node } });
const sh = async (pod: TestPod, text: string) => (await pod.exec(['sh', '-c', text])).output;
const claimSpec = (more: object = {}) => ({
  storageClassName: DISK,
  accessModes: ['ReadWriteOnce'],
  resources: { requests: { storage: '1Gi' } },
  ...more,
});

async function claim({ pods }: World, name: string, spec: object = {}): Promise<void> {
  await pods.core.createNamespacedPersistentVolumeClaim({
    namespace,
    body: { metadata: { name }, spec: claimSpec(spec) },
  });
}

export async function csiSuite(t: Test, cluster: TestCluster): Promise<void> {
  const store = await mkdtemp(`${tmpdir()}/skein-csi-`);
  t.teardown(() => rm(store, { recursive: true }));
  const pods = await TestPods.start(t, cluster, namespace);
  const world = { cluster, pods };
  const common = { namespace, store, nodes: NODES, apiServer: `${cluster.address('node1')}:6443` };
  const input = list([
    ...snapshotDefinitions(),
    ...driverManifests({ ...common, kind: 'disk' }),
    ...driverManifests({ ...common, kind: 'share' }),
  ]);
  await cluster.load(await driverImage());
  await cluster.kubectl(['create', '--validate=false', '-f', '-'], { input });

  await claim(world, 'data');
  await claim(world, 'share', SHARED);
  await claim(world, 'raw', { volumeMode: 'Block' });
  const writer = await pods.create(
    t,
    idle({
      volumeMounts: [...at('data', 'share'), { name: 'data', mountPath: '/sub', subPath: 'sub' }],
    }),
    {
      ...on('node2'),
      volumes: claimed('data', 'share'),
      securityContext: { runAsUser: 1000, fsGroup: 2000 },
    },
  );
  await writer.running();
  t.equal(
    await sh(writer, 'echo one >/sub/file && echo two >/share/file && stat -c %g /data/sub/file'),
    '2000\n',
    'csi: a user writes to provisioned volumes by its fsGroup',
  );
  const test = (name: string, run: (t: Test) => Promise<void>) =>
    t.test(`csi: ${name}`, { timeout: 0 }, run);
  await test('a mounted volume is expanded and measured', (t) => expansion(t, world));
  await test('snapshot, clone, share, block, inline and ephemeral volumes', (t) => kinds(t, world));
  await test('the sidecars hold Leases and record events', (t) => sidecars(t, world));
  await test('a volume leaves a dead host that is out of service', (t) => failover(t, world));

  await cluster.kubectl([
    '-n',
    namespace,
    'delete',
    'pvc,volumesnapshots',
    '--all',
    '--wait=false',
  ]);
  await waitFor('the volumes to be deleted', async () => {
    const { items } = await pods.core.listPersistentVolume();
    return !items.some(({ spec }) => spec?.csi) && (await readdir(store)).length === 0;
  });
  await waitFor('the snapshots to be deleted', async () => {
    const kinds = 'volumesnapshots,volumesnapshotcontents';
    return !(await cluster.kubectl(['-n', namespace, 'get', kinds, '-o', 'name'])).includes('/');
  });
  for (const name of NODES) {
    await waitFor(`${name} to release its volumes`, async () => {
      const left = await cluster.onHost(name, [
        'find',
        '/var/lib/kubelet/pods',
        '/var/lib/skein/pods/csi',
        '-mindepth',
        '1',
        // The driver's pod mounts the directory, so the other pods have folders there.
        ...['(', '-path', '*/kubernetes.io~csi*', '-o', '-path', '/var/lib/skein/*', ')'],
      ]);
      return left === '' && !(await pods.core.readNode({ name })).status?.volumesInUse;
    });
  }
  await cluster.kubectl(['delete', '--wait=false', '-f', '-'], { input });
  await waitFor(
    'the drivers to deregister',
    async () => !(await cluster.kubectl(['get', 'csinodes', '-o', 'yaml'])).includes('nodeID'),
  );
  await pods.core.deleteNamespace({ name: namespace });
}

async function expansion(t: Test, { pods: { core } }: World): Promise<void> {
  const key = { namespace, name: 'data' };
  await core.patchNamespacedPersistentVolumeClaim(
    { ...key, body: { spec: { resources: { requests: { storage: '2Gi' } } } } },
    MERGE,
  );
  const status = await waitFor('the expansion', async () => {
    const { status } = await core.readNamespacedPersistentVolumeClaim(key);
    return status?.capacity?.['storage'] === '2Gi' && status;
  });
  t.same([status.conditions, status.allocatedResourceStatuses], [undefined, undefined]);
  await waitFor('the new size in the metrics', async () =>
    /kubelet_volume_stats_capacity_bytes{.*"data".*} 2147483648/.test(
      await core.connectGetNodeProxyWithPath({ name: 'node2', path: 'metrics' }),
    ),
  );
}

async function kinds(t: Test, world: World): Promise<void> {
  const { cluster, pods } = world;
  const [apiGroup, kind] = ['snapshot.storage.k8s.io', 'VolumeSnapshot'];
  const snapshot = {
    apiVersion: `${apiGroup}/v1`,
    kind,
    metadata: { namespace, name: 'snap' },
    spec: { source: { persistentVolumeClaimName: 'data' } },
  };
  const snapshotClass = {
    apiVersion: `${apiGroup}/v1`,
    kind: 'VolumeSnapshotClass',
    metadata: {
      name: DISK,
      annotations: { 'snapshot.storage.kubernetes.io/is-default-class': 'true' },
    },
    driver: DISK,
    deletionPolicy: 'Delete',
    parameters: { method: 'copy' },
  };
  await cluster.kubectl(['create', '--validate=false', '-f', '-'], {
    input: list([snapshotClass, snapshot]),
  });
  await claim(world, 'restored', { dataSourceRef: { apiGroup, kind, name: 'snap' } });
  await claim(world, 'clone', { dataSource: { kind: 'PersistentVolumeClaim', name: 'data' } });
  const reader = script(
    `set -e; cat /restored/sub/file /clone/sub/file /share/file; touch /scratch/file
     test -b /dev/raw; echo block >/dev/raw; head -c 6 /dev/raw; cat /inline/request`,
    {
      volumeMounts: at('restored', 'clone', 'share', 'scratch', 'inline'),
      volumeDevices: [{ name: 'raw', devicePath: '/dev/raw' }],
    },
  );
  const output = await pods.output(t, reader, {
    ...on('node1'),
    volumes: [
      ...claimed('restored', 'clone', 'share', 'raw'),
      { name: 'scratch', ephemeral: { volumeClaimTemplate: { spec: claimSpec() } } },
      { name: 'inline', csi: { driver: DISK } },
    ],
  });
  const lines = output.trim().split('\n');
  const { token } = JSON.parse(
    JSON.parse(lines.pop() ?? '')['csi.storage.k8s.io/serviceAccount.tokens'],
  ).vault;
  t.same(lines, ['one', 'one', 'two', 'block']);
  t.match(JSON.parse(Buffer.from(token.split('.')[1], 'base64url').toString()), {
    aud: ['vault'],
    sub: 'system:serviceaccount:csi:default',
  });
}

async function sidecars(t: Test, { cluster, pods }: World): Promise<void> {
  const { items } = JSON.parse(
    await cluster.kubectl(['-n', namespace, 'get', 'leases', '-o', 'json']),
  );
  t.equal(items.length, 7);
  for (const { metadata, spec } of items)
    t.ok(spec.renewTime > spec.acquireTime, `${metadata.name} is renewed`);
  for (const reason of ['LeaderElection', 'ProvisioningSucceeded', 'Resizing', 'SnapshotReady']) {
    const query = { namespace, fieldSelector: `reason=${reason}` };
    await waitFor(
      reason,
      async () => (await pods.core.listNamespacedEvent(query)).items.length > 0,
    );
  }
}

async function failover(t: Test, { cluster, pods }: World): Promise<void> {
  const successor = await pods.create(t, idle({ volumeMounts: at('data') }), {
    ...on('node1'),
    volumes: claimed('data'),
  });
  await waitFor('the Multi-Attach error', async () => {
    const { items } = await pods.core.listNamespacedEvent({
      namespace,
      fieldSelector: 'reason=FailedAttachVolume',
    });
    return items.some(({ message }) => message?.includes('already used by pod(s) pod-1'));
  });
  const taint = 'node.kubernetes.io/out-of-service=nodeshutdown:NoExecute';
  await cluster.kill('node2', true);
  try {
    await waitFor('the taint', () =>
      cluster.kubectl(['taint', '--overwrite', 'node', 'node2', taint]),
    );
    await successor.running();
    t.equal(await sh(successor, 'cat /data/sub/file'), 'one\n');
  } finally {
    await cluster.kubectl(['taint', 'node', 'node2', `${taint}-`]);
    await cluster.startHost('node2');
    await cluster.settled();
  }
}
