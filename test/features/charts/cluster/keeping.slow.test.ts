// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are the placeholders of Bundles
/** The health and the repair of deployed releases. Neither needs helm, so the records are made here. */

import t, { type Test } from 'tap';
import { parseKey } from '../../../../src/client/keys.ts';
import type { KindName } from '../../../../src/client/types.ts';
import { BUNDLE_ANNOTATION } from '../../../../src/contracts/manifests.ts';
import { desiredOf } from '../../../../src/features/charts/cluster/desired.ts';
import { DIGEST_LABEL, digestOfManifest } from '../../../../src/features/charts/cluster/history.ts';
import { HELM_CHARTS } from '../../../../src/features/charts/kinds/helm-chart.ts';
import { findCondition } from '../../../../src/resources/common/conditions.ts';
import { helmChart, manifestOf, ofRelease, recordOf } from './objects.ts';
import { type Site, startSite } from './site.ts';

const RECORD = 'sh.helm.release.v1.shop.v1';
const SHOP = 'kube-system/shop';
const UNMANAGED = 'helmcharts.helm.cattle.io/unmanaged';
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

const setStatus = ({ client }: Site, key: string, status: object) =>
  client.patch(
    HELM_CHARTS.name,
    parseKey(key),
    { type: 'merge', body: { status } },
    { subresource: 'status' },
  );

/** The record has `objects`, which exist, and `texts`. With `isPrinted` it is known as helm's own. */
async function deploy(
  t: Test,
  objects: (typeof MAP)[],
  {
    key = SHOP,
    texts = [] as string[],
    isOfBundle = false,
    isPrinted = false,
    before = async (_: Site) => {},
  } = {},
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
    await client.named('helm').create(one.kind, ofRelease('shop', one) as never);
  await client.create('Secret', {
    metadata: { ...at(RECORD), labels },
    data: recordOf(...objects, ...texts),
  });
  await before(site);
  await site.create(chart);
  const manifest = manifestOf(...objects, ...texts);
  if (isPrinted)
    await setStatus(site, key, {
      digest,
      manifestDigest: `${digest}:${digestOfManifest({ manifest })}`,
    });
  await site.until(() => site.chart(key)?.status?.conditions);
  const said = () => {
    const { status, reason, message } = findCondition(site.chart(key) ?? {}, 'Healthy') ?? {};
    return `${status} ${reason}: ${message}`;
  };
  const get = <K extends KindName>(kind: K, name: string) =>
    client.get(kind, at(name)).catch(() => undefined);
  const edit = (kind: KindName, name: string, body: object) =>
    client.named('kubectl-edit').patch(kind, at(name), { type: 'merge', body });
  return {
    ...site,
    said,
    get,
    edit,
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
  await site.says(
    /^False ObjectMissing: PersistentVolumeClaim data.*volume undelete web.data/,
    5_000,
  );
  t.equal(await site.get('PersistentVolumeClaim', 'data'), undefined);
});

for (const [types, verdict, afterDeletion] of [
  [
    ['FailureTarget', 'Failed'],
    /^False ObjectFailed: Job seed/,
    /^False ObjectFailed: .*has not succeeded/,
  ],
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
    const site = await deploy(t, [MAP], { texts, isPrinted: true });
    await site.says(/RepairFailed: ConfigMap odd/);
    for (const name of ['loose', 'odd'])
      await site.client.named('kubectl').create('ConfigMap', { metadata: at(name) });
    await site.says(/^True .*cannot be repaired in ConfigMap loose, ConfigMap odd$/);
    await site.edit('ConfigMap', 'map', { immutable: true, data: { key: 'two' } });
    await site.says(/^False RepairFailed: ConfigMap map.*immutable/, 5_000);
  },
);

t.test(
  'charts: what was edited or deleted under 0.4.0 stays so until it is set back',
  async (t) => {
    const names = ['edited', 'shortened', 'deleted'];
    const site = await deploy(t, [MAP, ...names.map((name) => ({ ...MAP, metadata: at(name) }))], {
      async before({ client }) {
        const kubectl = client.named('kubectl-edit');
        for (const [name, key] of [
          ['edited', 'hotfix'],
          ['shortened', null],
        ] as const)
          await kubectl.patch('ConfigMap', at(name), { type: 'merge', body: { data: { key } } });
        await kubectl.delete('ConfigMap', at('deleted'));
      },
    });
    const valueIn = async (name: string) => (await site.get('ConfigMap', name))?.data?.['key'];
    await site.lead();
    await site.repaired();
    t.strictSame(await Promise.all(names.map(valueIn)), ['hotfix', undefined, undefined]);
    t.match(site.said(), /ObjectMissing: ConfigMap deleted/);
    t.strictSame(site.chart(SHOP)?.status?.missing, ['/core/configmaps/web/deleted']);
    await site.client.create('ConfigMap', ofRelease('shop', { ...MAP, metadata: at('deleted') }));
    await site.edit('ConfigMap', 'edited', { data: { key: 'one' } });
    await site.says(/^True .*until the next upgrade: ConfigMap shortened$/);
    t.equal(site.chart(SHOP)?.status?.missing, undefined);
    await site.edit('ConfigMap', 'edited', { data: { key: 'drift' } });
    await site.repaired();
    t.equal(await valueIn('edited'), 'one');
  },
);

t.test("charts: a record that was there first does not lend the chart's rights", async (t) => {
  const site = await deploy(t, [MAP], { texts: [JSON.stringify(object('ResourceQuota', 'all'))] });
  await site.repaired();
  t.equal(await site.get('ResourceQuota', 'all'), undefined);
});

t.test('charts: repairs pause while it is unmanaged, and go on in all namespaces', async (t) => {
  const metadata = { namespace: 'team', name: 'far' };
  const site = await deploy(t, [MAP, { ...MAP, metadata }], { isPrinted: true });
  await site.patch(SHOP, { metadata: { annotations: { [UNMANAGED]: '' } } });
  await site.until(() => !site.chart(SHOP)?.status?.conditions);
  await site.client.delete('ConfigMap', metadata);
  const endMs = site.clock.monotonicMs() + 10_000;
  await site.until(() => site.clock.monotonicMs() > endMs, 500);
  await t.rejects(site.client.get('ConfigMap', metadata), /not found/);
  await site.patch(SHOP, { metadata: { annotations: null } });
  await site.repaired();
  await t.resolves(site.client.get('ConfigMap', metadata));
});

t.test('charts: a program that keeps deleting an object gets it once a minute', async (t) => {
  const site = await deploy(t, [MAP]);
  const endMs = site.clock.monotonicMs() + 100_000;
  let deletions = 0;
  await site.until(async () => {
    if (await site.get('ConfigMap', 'map')) {
      await site.client.delete('ConfigMap', at('map'));
      deletions++;
    }
    return site.clock.monotonicMs() > endMs;
  }, 500);
  t.ok(deletions <= 12, `${deletions} deletions`);
  t.match(site.said(), /^False RepairFailed: ConfigMap map is deleted again after each repair/);
  await site.says(/^True .* is deployed$/, 5_000);
});

t.test('charts: the failure of a Job does not count against the next revision', async (t) => {
  const site = await deploy(t, [MAP, job('seed')]);
  await site.client.delete('Job', at('seed'), { propagationPolicy: 'Background' });
  await site.says(/has not succeeded/);
  const first = await site.client.get('Secret', at(RECORD));
  const labels = { ...first.metadata.labels, version: '2' };
  await site.client.create('Secret', {
    ...first,
    metadata: { ...at('sh.helm.release.v1.shop.v2'), labels },
  });
  await site.repaired();
  t.match(site.said(), /^True Deployed: revision 2/);
});

t.test('charts: the blanks that templates leave are no drift, and replace no pods', async (t) => {
  const labels = { app: 'a' };
  const main = {
    ...containers[0],
    args: [],
    envFrom: null,
    env: [
      { name: 'A', value: '' },
      { name: 'B', value: null },
    ],
    resources: { limits: { cpu: 0.5 }, requests: {} },
    ports: [{ containerPort: 80 }],
  };
  const spec = {
    replicas: 0,
    selector: { matchLabels: labels },
    template: {
      metadata: { labels, annotations: null, creationTimestamp: null },
      spec: {
        containers: [main],
        affinity: { podAffinity: null },
        securityContext: null,
        hostNetwork: false,
        priorityClassName: '',
        volumes: [{ name: 'tmp', emptyDir: null }],
      },
    },
  };
  const volumeClaimTemplates = [
    { ...claim('late'), metadata: { name: 'data', annotations: null } },
  ];
  const objects = [
    object('Deployment', 'web', { apiVersion: 'apps/v1', spec: { ...spec, strategy: {} } }),
    object('StatefulSet', 'db', { apiVersion: 'apps/v1', spec: { ...spec, volumeClaimTemplates } }),
    object('Service', 'web', {
      spec: { type: 'NodePort', clusterIP: '', ports: [{ port: 80, nodePort: null }] },
    }),
    object('Secret', 'web', { stringData: { key: 'one' }, data: null }),
  ];
  const site = await deploy(t, [MAP, ...objects]);
  const annotations = { 'kubectl.kubernetes.io/restartedAt': 'now' };
  await site.edit('StatefulSet', 'db', { spec: { template: { metadata: { annotations } } } });
  await site.repaired();
  const { drift, unrepaired } = site.chart(SHOP)?.status ?? {};
  t.strictSame([drift, unrepaired], [['ConfigMap map'], undefined]);
  t.equal((await site.get('Deployment', 'web'))?.metadata.generation, 1);
  t.equal((await site.get('StatefulSet', 'db'))?.metadata.generation, 2);
});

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
  const site = await deploy(t, [MAP], { key: 'web/shop', texts, isPrinted: true });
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

t.test('charts: a stopped StatefulSet is reported, and not started on empty claims', async (t) => {
  const labels = { app: 'a' };
  const template = { metadata: { labels }, spec: { containers } };
  const set = (name: string, more = {}) =>
    object('StatefulSet', name, {
      apiVersion: 'apps/v1',
      spec: { replicas: 2, selector: { matchLabels: labels }, template, ...more },
    });
  const volumeClaimTemplates = [{ ...claim('late'), metadata: { name: 'data' } }];
  const sets = [set('db', { volumeClaimTemplates }), set('cache')];
  const site = await deploy(t, [MAP, ...sets], { isPrinted: true });
  const scale = async (name: string, replicas: number, program?: string) => {
    const patch = { type: 'merge', body: { spec: { replicas } } } as const;
    if (program)
      await site.client
        .named(program)
        .patch('StatefulSet', at(name), patch, { subresource: 'scale' });
    else
      t.match(
        await site.server.kubectl(['scale', '-nweb', `sts/${name}`, `--replicas=${replicas}`]),
        { stdout: 'scaled' },
      );
    await site.repaired();
    return (await site.get('StatefulSet', name))?.spec.replicas;
  };
  t.equal(await scale('cache', 0), 2);
  t.equal(await scale('db', 0), 0);
  await site.says(/^False ScaledToZero.*kubectl scale -n web statefulset.db --replicas=2/, 30_000);
  t.equal(await scale('db', 1), 2);
  t.equal(await scale('db', 0, 'autoscaler'), 0);
  t.notMatch(site.said(), 'kubectl scale');
});

t.test('charts: a repair leaves alone what rules and marks exempt', async (t) => {
  const map = (name: string) => object('ConfigMap', name, { data: { key: 'one', other: 'one' } });
  const annotations = { 'helm.toolkit.fluxcd.io/driftDetection': 'disabled' };
  const marked = { ...map('marked'), metadata: { ...at('marked'), annotations } };
  const site = await deploy(t, [MAP, map('field'), map('whole')], {
    texts: [JSON.stringify(marked)],
    isPrinted: true,
  });
  const rules = [
    { name: 'field', paths: ['/data/key'] },
    { name: 'whole', paths: [''] },
  ];
  await site.patch(SHOP, {
    metadata: { annotations: { 'skein.io/ignore-drift-rules': JSON.stringify(rules) } },
  });
  await site.repaired();
  await site.edit('ConfigMap', 'field', { data: { key: 'two', other: 'two' } });
  await site.client.delete('ConfigMap', at('whole'));
  await site.repaired();
  t.strictSame((await site.get('ConfigMap', 'field'))?.data, { key: 'two', other: 'one' });
  for (const name of ['whole', 'marked']) t.equal(await site.get('ConfigMap', name), undefined);
  t.match(site.said(), /^True/);
});
