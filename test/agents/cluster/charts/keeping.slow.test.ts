/** The health and the repair of deployed releases. Neither needs helm, so the records are made here. */

// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are the placeholders of Bundles
import t, { type Test } from 'tap';
import { desiredOf } from '../../../../agents/cluster/charts/desired.ts';
import { DIGEST_LABEL } from '../../../../agents/cluster/charts/history.ts';
import type { KindName } from '../../../../src/client/types.ts';
import { findCondition } from '../../../../src/resources/common/conditions.ts';
import { BUNDLE_ANNOTATION } from '../../../../src/resources/fleet/site-bundle.ts';
import { helmChart, recordOf } from './objects.ts';
import { startSite } from './site.ts';

const RECORD = 'sh.helm.release.v1.shop.v1';
const at = (name: string) => ({ namespace: 'web', name });
const object = (kind: KindName, name: string, fields = {}) => ({
  apiVersion: 'v1',
  kind,
  metadata: at(name),
  ...fields,
});
const containers = [{ name: 'main', image: 'none' }];
const MAP = object('ConfigMap', 'map', { data: { key: 'one' } });
const job = (name: string) =>
  object('Job', name, {
    apiVersion: 'batch/v1',
    spec: { template: { spec: { restartPolicy: 'Never', containers } } },
  });
const claim = (storageClassName: string) =>
  object('PersistentVolumeClaim', 'data', {
    spec: {
      storageClassName,
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: '1Mi' } },
    },
  });

/** The record has `objects`, which exist, and `texts`. */
async function deploy(
  t: Test,
  objects: (typeof MAP)[],
  { key = 'kube-system/shop', texts = [] as string[], isOfBundle = false } = {},
) {
  const site = await startSite(t);
  const { client } = site;
  const chart = helmChart(key, { chartContent: 'AAAA', targetNamespace: 'web' });
  if (isOfBundle) chart.metadata.annotations = { [BUNDLE_ANNOTATION]: 'shop' };
  const { digest } = desiredOf(chart, {}, () => undefined);
  const labels = {
    owner: 'helm',
    name: 'shop',
    version: '1',
    status: 'deployed',
    [DIGEST_LABEL]: digest,
  };
  for (const one of objects)
    await client.named('helm').create(one.kind, structuredClone(one) as never);
  await client.create('Secret', {
    metadata: { ...at(RECORD), labels },
    data: recordOf(...objects, ...texts),
  });
  await site.create(chart);
  await site.until(() => site.chart(key)?.status);
  const said = () => {
    const { status, reason, message } = findCondition(site.chart(key) ?? {}, 'Healthy') ?? {};
    return `${status} ${reason}: ${message}`;
  };
  const get = <K extends KindName>(kind: K, name: string) =>
    client.get(kind, at(name)).catch(() => undefined);
  const edit = (kind: KindName, name: string, body: object) =>
    client.named('kubectl-edit').patch(kind, at(name), { type: 'merge', body });
  return {
    ...{ ...site, said, get, edit },
    says: (text: RegExp, stepMs = 500) =>
      t.resolves(
        site.until(() => text.test(said()), stepMs),
        text.source,
      ),
    /** Returns after a whole repair that began after the call. */
    async repaired(): Promise<void> {
      for (const key of ['two', 'three']) {
        await edit('ConfigMap', 'map', { data: { key } });
        await site.until(async () => (await get('ConfigMap', 'map'))?.data?.['key'] === 'one', 500);
      }
    },
  };
}

t.setTimeout(0);

t.test(
  'charts: a claim that cannot bind is a fault after the timeout, for the next leader too',
  async (t) => {
    const site = await deploy(t, [MAP, claim('typo')]);
    await site.says(/^Unknown NotReady: PersistentVolumeClaim data: it is not bound/);
    await site.says(/^False NotReady/, 30_000);
    t.ok(site.clock.monotonicMs() >= 300_000);
    await site.lead();
    await site.repaired();
    t.match(site.said(), /^False NotReady/);
  },
);

t.test('charts: a deleted claim is reported, and not replaced by an empty one', async (t) => {
  const site = await deploy(t, [claim('late')]);
  await site.says(/^True/);
  await site.client.delete('PersistentVolumeClaim', at('data'));
  await site.edit('PersistentVolumeClaim', 'data', { metadata: { finalizers: null } });
  await site.says(/^False ObjectMissing: PersistentVolumeClaim data.*restore it/, 5_000);
  t.equal(await site.get('PersistentVolumeClaim', 'data'), undefined);
});

for (const [types, verdict, afterDeletion] of [
  [['FailureTarget', 'Failed'], /^False ObjectFailed: Job seed/, /^False .*has not succeeded/],
  [['SuccessCriteriaMet', 'Complete'], /^True/, /^True/],
] as const) {
  t.test(`charts: a Job that is ${types[1]} stays so when it is deleted`, async (t) => {
    const site = await deploy(t, [MAP, job('seed')]);
    await site.says(/^Unknown NotReady: Job seed/);
    const startTime = '2025-01-01T00:00:00Z';
    const conditions = types.map((type) => ({ type, status: 'True' }));
    const status = {
      startTime,
      conditions,
      ...(types[1] === 'Complete' && { completionTime: startTime }),
    };
    await site.client.patch(
      'Job',
      at('seed'),
      { type: 'merge', body: { status } },
      { subresource: 'status' },
    );
    await site.says(verdict);
    await site.lead();
    await site.client.delete('Job', at('seed'), { propagationPolicy: 'Background' });
    await site.repaired();
    t.match(site.said(), afterDeletion);
    t.equal(await site.get('Job', 'seed'), undefined);
  });
}

t.test('charts: a repair spares the fields of programs, filled blanks, and claims', async (t) => {
  const labels = { app: 'a' };
  const spec = {
    replicas: 1,
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { containers } },
  };
  const persistentVolumeClaimRetentionPolicy = { whenScaled: 'Delete' };
  const site = await deploy(t, [
    MAP,
    object('Secret', 'keys', { stringData: { made: 'initial', blank: '', edited: 'initial' } }),
    object('Deployment', 'web', { apiVersion: 'apps/v1', spec }),
    object('StatefulSet', 'db', {
      apiVersion: 'apps/v1',
      spec: { ...spec, persistentVolumeClaimRetentionPolicy },
    }),
    ...['owner', 'taken'].map((name) => ({ ...MAP, metadata: at(name) })),
  ]);
  await site.repaired();
  const uid = (await site.get('ConfigMap', 'owner'))?.metadata.uid;
  const ownerReferences = [{ apiVersion: 'v1', kind: 'ConfigMap', name: 'owner', uid }];
  await site.client.create('PersistentVolumeClaim', {
    ...claim('late'),
    metadata: { ...at('data'), ownerReferences },
  } as never);
  const operator = site.client.named('operator');
  const changed = {
    replicas: 3,
    template: { spec: { containers: [{ name: 'main', image: 'new' }] } },
  };
  await operator.patch('Deployment', at('web'), { type: 'strategic', body: { spec: changed } });
  await operator.patch('Secret', at('keys'), {
    type: 'merge',
    body: { stringData: { made: 'new' } },
  });
  await site.edit('Secret', 'keys', { stringData: { blank: 'new', edited: 'new' } });
  await site.edit('StatefulSet', 'db', { spec: { replicas: 3 } });
  const data = { key: 'new' };
  await site.edit('ConfigMap', 'owner', { data });
  await site.edit('ConfigMap', 'taken', {
    data,
    metadata: { annotations: { 'meta.helm.sh/release-name': 'other' } },
  });
  await site.repaired();
  t.has((await site.get('Deployment', 'web'))?.spec, changed);
  t.strictSame((await site.get('Secret', 'keys'))?.data, {
    made: btoa('new'),
    blank: btoa('new'),
    edited: btoa('initial'),
  });
  t.equal((await site.get('StatefulSet', 'db'))?.spec.replicas, 3);
  for (const name of ['owner', 'taken']) t.has(await site.get('ConfigMap', name), { data }, name);
});

t.test(
  'charts: a manifest that only helm takes is no fault, and a refused repair is one',
  async (t) => {
    const texts = [
      'apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: loose\ndata: {\nkey: one\n}\n',
      JSON.stringify(object('ConfigMap', 'odd', { unknown: 1 })),
    ];
    const site = await deploy(t, [MAP], { texts });
    await site.says(/RepairFailed: ConfigMap odd/);
    for (const name of ['loose', 'odd'])
      await site.client.named('kubectl').create('ConfigMap', { metadata: at(name) });
    await site.says(/^True .*cannot be repaired in ConfigMap loose, ConfigMap odd$/);
    await site.edit('ConfigMap', 'map', { immutable: true, data: { key: 'two' } });
    await site.says(/^False RepairFailed: ConfigMap map.*immutable/, 5_000);
  },
);

t.test('charts: a record that somebody else has changed is not applied', async (t) => {
  const site = await deploy(t, [MAP]);
  await site.repaired();
  await site.edit('Secret', RECORD, { data: recordOf(MAP, object('ConfigMap', 'added')) });
  await site.lead();
  await site.says(/^False ObjectMissing: ConfigMap added/, 30_000);
  t.equal(await site.get('ConfigMap', 'added'), undefined);
});

t.test('charts: a repair has only the rights of its chart', async (t) => {
  const texts = [JSON.stringify(object('ResourceQuota', 'all'))];
  const site = await deploy(t, [MAP], { key: 'web/shop', texts });
  await site.says(/RepairFailed: ResourceQuota all.*forbidden/);
  t.equal(await site.get('ResourceQuota', 'all'), undefined);
});

t.test('charts: a record that was there first reaches no other namespace', async (t) => {
  const metadata = { namespace: 'team', name: 'far' };
  for (const [key, verdict] of [
    ['kube-system/shop', /ObjectMissing: ConfigMap far/],
    ['web/shop', /Forbidden: ConfigMap far: the chart may not read it/],
  ] as const) {
    const site = await deploy(t, [MAP], { key, texts: [JSON.stringify({ ...MAP, metadata })] });
    await site.repaired();
    t.match(site.said(), verdict);
    await t.rejects(site.client.get('ConfigMap', metadata), /not found/);
  }
});

t.test(
  'charts: no objects, a placeholder, and a change of a Bundle by hand are no success',
  async (t) => {
    await (await deploy(t, [])).says(/^Unknown Empty/);
    const site = await deploy(
      t,
      [object('ConfigMap', 'map', { data: { key: '${fleet.site.name}' } })],
      { isOfBundle: true },
    );
    await site.says(/^False PlaceholderUnfilled: nothing fills ..fleet.site.name/);
    await site.edit('Secret', RECORD, { data: recordOf(MAP) });
    await site.says(/^False ChangedByHand/);
  },
);
