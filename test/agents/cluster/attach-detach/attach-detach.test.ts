import t, { type Test } from 'tap';
import { leasePatch, nodeInstance } from '../../../../src/resources/core/pod/fencing-lease.ts';
import { attachedVolumes } from '../../../../src/resources/storage/csi-volumes.ts';
import { claim, volume } from '../persistent-volumes/objects.ts';
import { node, pod, TestCluster } from '../support.ts';

const UNIQUE = 'kubernetes.io/csi/disk.example.com^vol-1';
const STATUS = { subresource: 'status' } as const;
const merge = (body: object) => ({ type: 'merge', body }) as const;

/** Two nodes, and the claims `data` and `alias`, whose PersistentVolumes name one disk. */
async function start(t: Test, accessMode = 'ReadWriteOnce') {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  const { client } = cluster;
  const accessModes = [accessMode];
  const csi = { driver: 'disk.example.com', volumeHandle: 'vol-1' };
  await cluster.apply([node('n1'), node('n2')]);
  for (const name of ['data', 'alias']) {
    await client.create(
      'PersistentVolume',
      volume(name, { hostPath: undefined, csi, accessModes }),
    );
    await client.create('PersistentVolumeClaim', claim(name, { volumeName: name, accessModes }));
  }
  await cluster.lead('persistent-volumes', 'attach-detach');
  const settle = (write: Promise<unknown>) => write.then(() => cluster.pass(100));
  const first = () => ({ name: cluster.list('VolumeAttachment')[0]?.metadata.name ?? '' });
  return {
    cluster,
    client,
    settle,
    first,
    run: (name: string, nodeName: string, claimName = 'data') =>
      settle(
        client.create(
          'Pod',
          pod(name, { nodeName, volumes: [{ name: 'v', persistentVolumeClaim: { claimName } }] }),
        ),
      ),
    remove: (name: string) =>
      settle(client.delete('Pod', { namespace: 'default', name }, { gracePeriodSeconds: 0 })),
    answer: (status: object) =>
      settle(client.patch('VolumeAttachment', first(), merge({ status }), STATUS)),
    use: (volumesInUse: string[]) =>
      settle(client.patch('Node', { name: 'n1' }, merge({ status: { volumesInUse } }), STATUS)),
    taint(...keys: string[]) {
      const taints = keys.map((key) => ({ key: `node.kubernetes.io/${key}`, effect: 'NoExecute' }));
      return settle(client.patch('Node', { name: 'n1' }, merge({ spec: { taints } })));
    },
    async skipMinutes(minutes: number) {
      cluster.clock.advance(minutes * 60_000);
      await cluster.pass(100);
    },
    nodes: () =>
      cluster
        .list('VolumeAttachment')
        .map(({ spec }) => spec.nodeName)
        .sort()
        .join(),
    reported: () => attachedVolumes(client.informer('Node').get({ name: 'n1' })),
    told: (text: string) =>
      cluster.until(text, () =>
        cluster.list('Event').some(({ message }) => message?.includes(text)),
      ),
  };
}

t.test(
  'attach: a ReadWriteOnce disk moves only after its pod, its mount and its attachment are gone',
  async (t) => {
    const w = await start(t);
    await w.run('a', 'n1');
    t.equal(w.first().name, 'csi-67beaef07640111ae4680dbb1618fdc2d7e8b400988a31892dc9e25a33572edd');
    await w.client.patch(
      'VolumeAttachment',
      w.first(),
      merge({ metadata: { finalizers: ['a/b'] } }),
    );
    await w.answer({ attachError: { message: 'no slot' } });
    await w.told('AttachVolume.Attach failed for volume "data" : no slot');
    t.same(w.reported(), []);
    await w.answer({ attached: true });
    t.same(w.reported(), [UNIQUE]);
    await w.use([UNIQUE]);
    await w.run('b', 'n2', 'alias');
    await w.told('Multi-Attach error for volume "alias" Volume is already used by pod(s) a');
    await w.remove('a');
    await w.skipMinutes(60);
    t.same([w.nodes(), w.reported()], ['n1', [UNIQUE]], 'a ready node is never forced');
    await w.use([]);
    t.same([w.nodes(), w.reported()], ['n1', []], 'the attacher has not detached it yet');
    await w.settle(
      w.client.patch('VolumeAttachment', w.first(), merge({ metadata: { finalizers: null } })),
    );
    t.equal(w.nodes(), 'n2');
  },
);

t.test('attach: ReadWriteMany goes to each node; attachRequired false to none', async (t) => {
  const w = await start(t, 'ReadWriteMany');
  await w.run('a', 'n1');
  await w.run('b', 'n3');
  await w.settle(w.cluster.apply([node('n3')]));
  t.equal(w.nodes(), 'n1,n3');
  await w.settle(
    w.client.create('CSIDriver', {
      metadata: { name: 'disk.example.com' },
      spec: { attachRequired: false },
    }),
  );
  t.equal(w.nodes(), '');
});

for (const cause of ['six minutes', 'out-of-service', 'fencing lease', 'removal of the node']) {
  t.test(`attach: an unreachable node loses a mounted volume by ${cause}`, async (t) => {
    const w = await start(t);
    await w.run('a', 'n1');
    await w.answer({ attached: true });
    await w.use([UNIQUE]);
    if (cause === 'fencing lease') {
      const key = { namespace: 'default', name: 'a' };
      const lease = { state: 'Revoked', seconds: 30, instance: nodeInstance(node('n1')) } as const;
      await w.client.patch(
        'Pod',
        key,
        leasePatch(await w.client.get('Pod', key), lease, 0),
        STATUS,
      );
    }
    await w.taint('unreachable');
    await w.run('b', 'n2');
    await w.skipMinutes(60);
    t.equal(w.nodes(), 'n1', 'never while its pod exists');
    await w.remove('a');
    await w.skipMinutes(5);
    t.equal(w.nodes(), cause === 'fencing lease' ? 'n2' : 'n1');
    if (cause === 'six minutes') await w.skipMinutes(1);
    if (cause === 'out-of-service') await w.taint('unreachable', cause);
    if (cause === 'removal of the node') await w.settle(w.client.delete('Node', { name: 'n1' }));
    t.same([w.nodes(), w.reported()], ['n2', []]);
  });
}

t.test('attach: a node that is removed while it runs has six minutes to unmount', async (t) => {
  const w = await start(t);
  await w.run('a', 'n1');
  await w.answer({ attached: true });
  await w.use([UNIQUE]);
  await w.settle(w.client.delete('Node', { name: 'n1' }));
  await w.remove('a');
  await w.run('b', 'n2');
  await w.skipMinutes(5);
  t.equal(w.nodes(), 'n1');
  await w.skipMinutes(1);
  t.equal(w.nodes(), 'n2');
});
