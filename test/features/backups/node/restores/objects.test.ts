import t from 'tap';
import type { RestoreSpec } from '../../../../../src/features/backups/kinds/restore.ts';
import { Reader } from '../../../../../src/features/backups/node/restores/reader.ts';
import { awaitedRestore, RESTORING } from '../../../../../src/resources/storage/restored-claims.ts';
import {
  createRestore,
  NEVER,
  restoreFrom,
  saved,
  savedClaim,
  settle,
  startCluster,
} from '../../cluster/restores/support.ts';

const POD = { containers: [{ name: 'main', image: 'app' }], restartPolicy: 'Never' };
const labels = { 'batch.kubernetes.io/controller-uid': 'old-open' };
const JOB = { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: POD } };
const OWNED = {
  ownerReferences: [
    { apiVersion: 'batch/v1', kind: 'Job', name: 'open', uid: 'old-open', controller: true },
  ],
};
const HELM = {
  manager: 'helm',
  operation: 'Apply',
  apiVersion: 'v1',
  fieldsType: 'FieldsV1',
  fieldsV1: { 'f:data': { 'f:pin': {} } },
};
const SHOP = [
  saved('resourcequotas', 'quota', { spec: { hard: { secrets: '9' } } }),
  saved('jobs.batch', 'open', { spec: JOB }),
  saved('jobs.batch', 'done', {
    spec: JOB,
    status: { conditions: [{ type: 'Complete', status: 'True' }] },
  }),
  saved('pods', 'owned', { spec: POD }, OWNED),
  saved('pods', 'bare', { spec: { ...POD, nodeName: 'gone' } }),
  saved('serviceaccounts', 'default'),
  saved('secrets', 'till', { data: { pin: 'NDcxMQ==' } }, { ...OWNED, managedFields: [HELM] }),
  saved('services', 'web', {
    spec: { type: 'NodePort', clusterIP: '10.96.0.77', ports: [{ port: 80, nodePort: 30080 }] },
  }),
  saved('rolebindings.rbac.authorization.k8s.io', 'view', {
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'view' },
    subjects: [{ kind: 'ServiceAccount', namespace: 'shop', name: 'default' }],
  }),
  saved('podchaos.chaos-mesh.org', 'kill'),
  saved('widgets.example.com', 'undefined'),
  savedClaim('data'),
  savedClaim('cache'),
  savedClaim('unbound', ''),
];

const cluster = await startCluster(t);
const { client } = cluster;
const key = (name: string, namespace = 'shop') => ({ namespace, name });
const restore = async (name: string, spec: RestoreSpec = {}) =>
  settle(cluster, restoreFrom(cluster, await createRestore(cluster, name, spec), SHOP));
const unblock = (name: string) =>
  client.patch('PersistentVolumeClaim', key(name), {
    type: 'merge',
    body: { metadata: { annotations: { [RESTORING]: null } } },
  });

t.test('restore: a namespace comes back without what has ended or is derived', async (t) => {
  const first = await createRestore(cluster, 'first');
  const status = await settle(cluster, restoreFrom(cluster, first, SHOP));
  t.match(status.objects, {
    created: 11,
    kept: 0,
    refused: 1,
    refusals: [/^widgets.example.com\//],
  });
  t.same(
    status.volumes?.map(({ claim, state }) => `${claim} ${state}`),
    ['data Pending', 'cache Missing'],
  );
  t.same(
    await settle(cluster, restoreFrom(cluster, first, SHOP)),
    status,
    'a repetition is the same',
  );
  t.same((await client.list('PersistentVolumeClaim')).items.map(awaitedRestore), [
    'first',
    'first',
    undefined,
  ]);
  t.equal((await client.get('Pod', key('bare'))).spec.nodeName, undefined);
  t.equal((await client.get('Service', key('web'))).spec.clusterIP, '10.96.0.77');
  const { metadata } = await client.get('Secret', key('till'));
  t.equal(metadata.ownerReferences?.[0]?.uid, (await client.get('Job', key('open'))).metadata.uid);
  t.match(metadata.managedFields?.[0], HELM);
  await client.delete('ResourceQuota', key('quota'));
});

t.test('restore: a copy has its own addresses and accounts', async (t) => {
  await restore('copy', { newName: 'copy', storageClasses: { local: 'other' } });
  t.not((await client.get('Service', key('web', 'copy'))).spec.clusterIP, '10.96.0.77');
  t.equal((await client.get('RoleBinding', key('view', 'copy'))).subjects?.[0]?.namespace, 'copy');
  t.equal(
    (await client.get('PersistentVolumeClaim', key('data', 'copy'))).spec.storageClassName,
    'other',
  );
});

t.test(
  'restore: data goes only to the node of the current attempt, while the claim is blocked',
  async (t) => {
    const storageClasses = { local: 'other' };
    await t.rejects(restore('class', { claim: 'data', storageClasses }), /cannot change its class/);
    const { volumes = [] } = await restore('second', { claim: 'data' });
    t.match(volumes, [{ state: 'Pending' }], 'a blocked claim is taken over');
    const attempt = { number: 2, node: 'a', volume: 'pvc-1' };
    const setState = (state: string) =>
      client.patch(
        'restores.skein.io',
        { name: 'second' },
        { type: 'merge', body: { status: { volumes: [{ ...volumes[0], state, attempt }] } } },
        { subresource: 'status' },
      );
    const reader = new Reader(
      { client, readNamespace: async () => [], loadImage: async () => {} },
      '',
    );
    const volume = { kind: 'directory', name: 'pvc-1' } as const;
    const restoreUid = (await client.get('restores.skein.io', { name: 'second' })).metadata.uid;
    const ask = (node: string, attempt: number) =>
      reader.archive({ restore: 'second', restoreUid, volume, attempt }, node, NEVER).next();
    await setState('Restored');
    await t.rejects(ask('a', 2), { code: 'not-admitted' });
    await setState('Filling');
    await t.rejects(ask('a', 2), /there is no Secret/, 'this one is allowed');
    await t.rejects(ask('b', 2), { code: 'not-admitted' });
    await t.rejects(ask('a', 1), { code: 'not-admitted' });
    await unblock('data');
    await t.rejects(ask('a', 2), { code: 'not-admitted' });
  },
);

t.test(
  "restore: a copy has nothing by which helm would delete the original's objects",
  async (t) => {
    const objects = [
      saved('secrets', 'sh.helm.release.v1.shop.v1'),
      saved('configmaps', 'sh.helm.release.v1.till.v1'),
      saved('helmcharts.helm.cattle.io', 'shop'),
      saved('rolebindings.rbac.authorization.k8s.io', 'skein-charts:shop.shop'),
    ];
    const run = async (name: string, spec: RestoreSpec) =>
      settle(cluster, restoreFrom(cluster, await createRestore(cluster, name, spec), objects));
    t.match((await run('twin', { newName: 'twin' })).objects, { created: 1, refused: 0 });
    t.match((await run('same', { keepExisting: true })).objects, { created: 2 });
  },
);

t.test('restore: a claim of a scaled-down pod comes back, an ephemeral one does not', async (t) => {
  const ownerReferences = [
    { apiVersion: 'v1', kind: 'Pod', name: 'db-1', uid: 'old-db-1', controller: true },
  ];
  const claims = ['data-db-1', 'db-1-scratch'].map((name) => savedClaim(name));
  for (const { object } of claims) object.metadata.ownerReferences = ownerReferences;
  const order = await createRestore(cluster, 'scaled', { newName: 'scaled' });
  await settle(cluster, restoreFrom(cluster, order, claims));
  const { items } = await client.list('PersistentVolumeClaim', { namespace: 'scaled' });
  t.same(
    items.map(({ metadata }) => [metadata.name, metadata.ownerReferences]),
    [['data-db-1', undefined]],
  );
});

t.test('restore: an object comes back that only a rule of a later release refuses', async (t) => {
  const objects = [
    saved('serviceaccounts', 'default'),
    saved('pods', 'accepted', { spec: { ...POD, hostNetwork: true, hostnameOverride: 'a' } }),
    saved('pods', 'invalid', { spec: { ...POD, hostname: '_' } }),
  ];
  const order = await createRestore(cluster, 'older', { newName: 'older' });
  const status = await settle(cluster, restoreFrom(cluster, order, objects));
  t.match(status.objects, {
    created: 3,
    refused: 1,
    refusals: [/^pods\/invalid: .*spec.hostname:/],
  });
});

t.test('restore: nothing is overwritten', async (t) => {
  await t.rejects(restore('a'), /Namespace shop exists/);
  await t.rejects(restore('b', { claim: 'data' }), /PersistentVolumeClaim data exists/);
  await t.rejects(restore('c', { claim: 'cache' }), /no data of claim shop\/cache/);
  await t.rejects(restore('d', { namespace: 'other' }), /no namespace other/);
  await client.patch('Secret', key('till'), { type: 'merge', body: { data: { pin: 'MA==' } } });
  await client.delete('Service', key('web'));
  await client.create('Service', {
    metadata: key('rival'),
    spec: { clusterIP: '10.96.0.77', ports: [{ port: 80 }] },
  });
  t.match(await restore('e', { keepExisting: true }), {
    objects: { created: 2, kept: 9 },
    volumes: [{ state: 'Skipped' }],
  });
  t.same((await client.get('Secret', key('till'))).data, { pin: 'MA==' });
});

t.test('restore: nothing is put into a namespace that is being deleted', async (t) => {
  await client.create('Namespace', {
    metadata: { name: 'leaving', finalizers: ['example.com/hold'] },
  });
  await client.delete('Namespace', { name: 'leaving' });
  await t.rejects(restore('late', { newName: 'leaving', keepExisting: true }), /is being deleted/);
});

t.test('restore: a claim that was saved unbound is blocked if data belongs in it', async (t) => {
  const { resource, object } = savedClaim('awaiting', '');
  const metadata = { ...object.metadata, annotations: { [RESTORING]: 'earlier' } };
  // The claim `data` was bound after the run had saved the state.
  const claims = [savedClaim('data', ''), { resource, object: { ...object, metadata } }];
  const early = await createRestore(cluster, 'early', { newName: 'early' });
  await settle(cluster, restoreFrom(cluster, early, claims));
  for (const name of ['data', 'awaiting'])
    t.equal(
      awaitedRestore(await client.get('PersistentVolumeClaim', key(name, 'early'))),
      'early',
      name,
    );
});

t.test('restore: a spec that cannot work is refused', async (t) => {
  await t.rejects(createRestore(cluster, 'x', { namespace: undefined }), /name the namespace/);
  await t.rejects(createRestore(cluster, 'x', { site: {} }), /as a whole/);
  await t.rejects(
    createRestore(cluster, 'x', { claim: 'a', keepExisting: true }),
    /whole namespace/,
  );
  const patch = (spec: object) =>
    client.patch('restores.skein.io', { name: 'copy' }, { type: 'merge', body: { spec } });
  await t.rejects(patch({ run: 'other' }), /create another Restore/);
  await t.resolves(patch({ schedule: 'other' }));
});
