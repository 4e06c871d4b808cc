/** The steps that a refused restore prints, beside a StatefulSet that nobody stops. */

import t from 'tap';
import { undelete } from '../../../../../agents/cluster/persistent-volumes/undelete.ts';
import { LOCAL_VOLUMES } from '../../../../../agents/common/local-volume-report.ts';
import {
  needsProvisioning,
  volumeFor,
} from '../../../../../agents/node/volumes/local/provisioning.ts';
import type { KindMap } from '../../../../../src/client/types.ts';
import { messageOf } from '../../../../../src/lib/errors.ts';
import { FakeNodes, node, pod } from '../../../../agents/cluster/support.ts';
import { createRestore, restoreFrom, savedClaim, settle, startCluster } from './support.ts';

const KEY = { namespace: 'shop', name: 'data-db-0' };
const LOCAL = {
  metadata: { name: 'local' },
  provisioner: 'skein.io/local',
  volumeBindingMode: 'WaitForFirstConsumer',
};
const { spec } = savedClaim('data', '').object as KindMap['PersistentVolumeClaim'];
const DATABASE = {
  metadata: { namespace: 'shop', name: 'db' },
  spec: {
    selector: { matchLabels: { app: 'db' } },
    template: { metadata: { labels: { app: 'db' } }, spec: pod('db').spec },
    volumeClaimTemplates: [{ metadata: { name: 'data' }, spec }],
  },
};
/** As a node reports the restored copy, once its claim is deleted. */
const COPY = {
  name: 'pvc-1',
  claim: 'shop/data-db-0-restored',
  local: { path: '/v/pvc-1' },
  deletedAt: '2025-01-01T00:00:00Z',
  keptUntil: '',
  remainingMs: 1,
  storageClass: 'local',
  storage: '1Gi',
  accessModes: ['ReadWriteOnce'],
};

for (const state of ['in use', 'being deleted']) {
  t.test(`restores: a claim that is ${state} is set back without an empty volume`, async (t) => {
    const cluster = await startCluster(t);
    const { client } = cluster;
    await new FakeNodes(cluster).register(node('a'));
    const report = (...deleted: object[]) => {
      const annotations = { [LOCAL_VOLUMES]: JSON.stringify({ deleted, problems: [] }) };
      return client.patch(
        'Node',
        { name: 'a' },
        { type: 'merge', body: { metadata: { annotations } } },
      );
    };
    const provisioned = new Set<string | undefined>();
    client.informer('PersistentVolumeClaim').subscribe(({ object }) => {
      if (!needsProvisioning(object, 'a') || provisioned.has(object.metadata.uid)) return;
      provisioned.add(object.metadata.uid);
      void client.create('PersistentVolume', volumeFor(object, LOCAL, { node: 'a', path: '/v' }));
    });
    await client.create('StorageClass', structuredClone(LOCAL));
    await client.create('Namespace', { metadata: { name: 'shop' } });
    await client.create('StatefulSet', structuredClone(DATABASE));
    await cluster.lead(
      'scheduler',
      'service-account',
      'statefulset',
      'persistent-volumes',
      'storage-protection',
    );
    const running = () =>
      cluster.list('Pod').find(({ status }) => status?.phase === 'Running')?.metadata.uid;
    await cluster.until('the pod', () => running() !== undefined);
    const first = running();
    if (state === 'being deleted') await client.delete('PersistentVolumeClaim', KEY);

    const restore = await createRestore(cluster, 'back', { claim: 'data', newName: KEY.name });
    const told = String(await settle(cluster, restoreFrom(cluster, restore, []).catch(messageOf)));
    if (!t.match(told, /--as data-db-0-restored.*kubectl delete -n shop pvc.data-db-0-restored/))
      return;
    const [, volume = '', to] = /skein volume undelete (\S+) --to (\S+) --replace/.exec(told) ?? [];
    await report(COPY);
    await cluster.pass(20);
    const replaces = (await client.get('PersistentVolumeClaim', KEY)).metadata.uid;
    const exchange = undelete(cluster, { volume, to, replaces });
    await cluster.until('the volume', () => cluster.list('PersistentVolume').length === 2);
    await report();
    await settle(cluster, exchange);
    await cluster.until('a new pod', () => (running() ?? first) !== first);
    t.equal((await client.get('PersistentVolumeClaim', KEY)).spec.volumeName, COPY.name);
    t.equal(provisioned.size, 1);
  });
}
