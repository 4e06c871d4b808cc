// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are the placeholders of Bundles

import t from 'tap';
import { MANIFEST_KIND } from '../../../../../agents/common/manifests/claims.ts';
import { BundleStore } from '../../../../../src/features/fleet/cluster/bundles/bundle-store.ts';
import { BUNDLE_REVISIONS } from '../../../../../src/features/fleet/kinds/bundle-revision.ts';
import { BUNDLE_ASSIGNMENTS } from '../../../../../src/features/fleet/kinds/bundle-sections.ts';
import { HUBS } from '../../../../../src/features/fleet/kinds/hub.ts';
import { SITES } from '../../../../../src/features/fleet/kinds/site.ts';
import { SITE_BUNDLES } from '../../../../../src/features/fleet/kinds/site-bundle.ts';
import { MANIFESTS } from '../../../../../src/resources/manifest.ts';
import { grant, map, startBundles, workload } from './support.ts';

const secret = (field: string) =>
  `---\n{apiVersion: v1, kind: Secret, metadata: {name: key}, ${field}}\n`;
const CLAIM = `---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data},
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
`;
const TILLS = `---
{apiVersion: example.com/v1, kind: Till, metadata: {name: first}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: tills.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Till, plural: tills}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
`;

t.setTimeout(0);

t.test(
  'bundles: a site keeps a Bundle without the hub, and writes nothing while idle',
  async (t) => {
    const site = await startBundles(t);
    const { fleet, client, north } = site;
    const text =
      map('a', '"${fleet.site.name}"') +
      workload('v1') +
      TILLS +
      secret('stringData: {word: "${fleet.values.word}"}');
    const { revision } = await site.publish(text, { values: { word: 'sesame' } });
    t.has(await site.reaches('Ready'), { applied: revision });
    t.same([site.maps(), site.images()], [{ a: 'north' }, ['v1']]);
    t.notMatch(JSON.stringify([site.stored(), north.list('Event')]), 'sesame');
    await t.rejects(
      fleet.hub.client.patch(
        BUNDLE_REVISIONS.name,
        { name: revision },
        { type: 'merge', body: { spec: { content: { namespace: 'other' } } } },
      ),
      /cannot change/,
    );
    const idle = north.store.revision();
    await fleet.pass(300_000);
    t.equal(north.store.revision(), idle);

    fleet.cut('north');
    const before = site.stored();
    await fleet.changeLeader('north');
    await fleet.pass(20_000);
    t.same(site.stored(), before, 'a new leader finds nothing to do');
    t.equal(before?.status?.report?.drift, undefined);
    await client.delete('ConfigMap', { namespace: 'shop', name: 'a' });
    await site.patch('Secret', 'key', { stringData: { word: 'other' } });
    await site.until(
      () => site.maps()['a'] && north.list('Secret', 'shop')[0]?.data?.['word'] === btoa('sesame'),
    );
    fleet.heal('north');
    await site.until(() => site.report()?.drift);
    t.same(site.report()?.drift, ['ConfigMap a', 'Secret key']);
    await fleet.pass(3_600_000);
    await site.until(() => !site.report()?.drift);

    await fleet.hub.client.delete(SITES.name, { name: 'north' });
    await fleet.pass(60_000);
    const account = (name: string) =>
      site.patch(HUBS.name, 'hub', { spec: { serviceAccount: { name } } });
    await account('absent');
    await site.until(() => site.stored()?.status?.report?.reason === 'AccountMissing');
    await client.delete('ConfigMap', { namespace: 'shop', name: 'a' });
    await fleet.pass(60_000);
    t.same(site.maps(), {}, 'nothing is repaired without an account');
    await account('hub');
    await t.resolves(
      site.until(() => site.maps()['a']),
      'a revoked site goes on repairing',
    );

    await client.delete(HUBS.name, { name: 'hub' });
    await fleet.pass(60_000);
    t.same(
      [site.maps(), site.images()],
      [{ a: 'north' }, ['v1']],
      'they stay when the site leaves',
    );
  },
);

t.test('bundles: only a newer word of the hub prunes or removes, and never a claim', async (t) => {
  const site = await startBundles(t);
  const first = await site.publish(map('a') + map('b') + CLAIM);
  await site.reaches('Ready');
  await site.publish(map('a', 'two'));
  await site.reaches('Ready');
  t.same([site.maps(), site.secrets().length], [{ a: 'two' }, 2]);
  for (const stale of [[], [first], [{ name: 'shop', sequence: 1, removed: true as const }]]) {
    site.hub.assign('north', BUNDLE_ASSIGNMENTS, stale);
    await site.fleet.pass(30_000);
    t.same(site.maps(), { a: 'two' });
  }
  const undo = site.again(first);
  await site.reaches('Ready');
  t.same(site.maps(), { a: 'one', b: 'one' });
  site.remove();
  await site.until(() => !site.report() && site.secrets().length === 0);
  site.assign(undo);
  await site.until(() => site.report()?.state === 'Removed');
  t.same(
    [
      site.maps(),
      site.north.list('PersistentVolumeClaim').map(({ metadata }) => metadata.deletionTimestamp),
    ],
    [{}, [undefined]],
  );
});

t.test('bundles: a revision that cannot be applied changes nothing, and says why', async (t) => {
  const site = await startBundles(t);
  await site.publish(map('a') + map('Bad_Name'));
  await site.reaches('Failed');
  t.same(site.maps(), {}, 'also in a new namespace');
  const { revision: applied } = await site.publish(map('a'));
  await site.reaches('Ready');
  for (const [text, reason, message] of [
    [workload('""'), 'ApplyFailed', /^Deployment web: .*image: Required/],
    ['---\n{', 'Invalid', /^all.yaml: line \d/],
    [map('b', '"${fleet.values.x}"'), 'ValueMissing', /values.x} is not set/],
    [map('b', '"${ fleet.values.x }"'), 'Invalid', /nothing fills/],
    [
      secret(`data: {word: "${btoa('${fleet.site.name}')}"}`),
      'Invalid',
      /base64 of word.*stringData/,
    ],
    [workload('v1', 'Deploymint'), 'NotApplicable', /no such kind/],
    [
      '---\n{apiVersion: chaos-mesh.org/v1alpha1, kind: JVMChaos, metadata: {name: gc}}',
      'NotApplicable',
      /^JVMChaos gc: Skein does not carry out JVMChaos/,
    ],
    [secret('stringData: {pin: 73917391}'), 'ApplyFailed', /^Secret key: (?!.*73917391)/],
    [secret('data: {pin: sesame!}'), 'ApplyFailed', /^Secret key: (?!.*sesame)/],
    [secret('stringData: sesame'), 'ApplyFailed', /^Secret key: (?!.*sesame)/],
  ] as const) {
    await site.publish(map('a', 'two') + text);
    t.match(await site.reaches('Failed'), { reason, message, applied });
    t.same(site.maps(), { a: 'one' });
  }
  t.match(site.stored()?.status?.conditions, [{ type: 'Healthy', status: 'False' }]);
});

t.test('bundles: an object whose version is no longer served is not pruned', async (t) => {
  const site = await startBundles(t);
  const [till = '', definition = ''] = TILLS.split('---').slice(1);
  await site.publish(definition, { name: 'kinds' });
  await site.publish(till);
  await site.reaches('Ready');
  const v2 = '{name: v2, served: true, storage: false, schema: {openAPIV3Schema: {type: object}}}';
  await site.publish(
    definition.replace('{name: v1, served: true', `${v2}, {name: v1, served: false`),
    { name: 'kinds' },
  );
  await site.reaches('Ready', 'kinds');
  await site.fleet.changeLeader('north');
  await site.reaches('Degraded');
  t.ok(site.north.store.get('/example.com/tills/shop/first'));
});

t.test('bundles: the hub has only the rights of its account', async (t) => {
  const site = await startBundles(t);
  const { client } = site;
  await client.create('Namespace', { metadata: { name: 'shop' } });
  await grant(client, ['configmaps'], ['patch']);
  await site.publish(map('a'));
  t.match(await site.reaches('Forbidden'), {
    message: /skein-fleet:hub" cannot create.*skein fleet join --role cluster-admin/,
    excused: true,
  });
  await grant(client, ['configmaps', 'roles'], ['create', 'patch']);
  await site.reaches('Ready');
  await site.publish(`{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: reader},
    rules: [{apiGroups: [""], resources: [secrets], verbs: [get]}]}`);
  t.match(await site.reaches('Forbidden'), { message: /not currently held/ });
  site.remove();
  t.match(await site.reaches('PruneFailed'), { message: /cannot delete/ });
  await client.delete('ServiceAccount', { namespace: 'skein-fleet', name: 'hub' });
  await site.publish(map('a', 'two'));
  await site.reaches('AccountMissing');
  t.same(site.maps(), { a: 'one' });
});

t.test('bundles: an object has one owner, and moves without being deleted', async (t) => {
  const site = await startBundles(t);
  const { client } = site;
  await client.create('CustomResourceDefinition', MANIFESTS.definition());
  const uid = async () =>
    (await client.get('ConfigMap', { namespace: 'shop', name: 'a' })).metadata.uid;
  await site.publish(map('a'));
  await site.reaches('Ready');
  const first = await uid();
  await site.publish(map('a', 'two'), { name: 'till' });
  t.match(await site.reaches('Failed', 'till'), { message: /also in the Bundle shop/ });
  await site.publish(map('b'));
  await site.reaches('Ready', 'till');
  await site.reaches('Ready');
  t.same([site.maps(), await uid()], [{ a: 'two', b: 'one' }, first]);

  const status = {
    file: 'own.yaml',
    state: 'Applied',
    message: '',
    node: 'n1',
    checksum: '',
    copies: [],
    obsolete: [],
    objects: ['/core/configmaps/shop/b'],
  };
  await client.create(MANIFEST_KIND, {
    apiVersion: 'skein.io/v1',
    kind: 'Manifest',
    metadata: { name: 'own.yaml' },
    status,
  } as never);
  await site.patch('ConfigMap', 'b', { data: { key: 'own' } });
  t.match(await site.reaches('Degraded'), { message: /also in own.yaml/ });
  site.remove();
  await site.until(() => !site.report());
  t.same(site.maps(), { a: 'two', b: 'own' });
});

t.test('bundles: content is verified, and fetched again if the site loses it', async (t) => {
  const site = await startBundles(t);
  const large = await site.publish(`${map('a')}# ${'x'.repeat(990_000)}`);
  await site.reaches('Ready');
  site.again({ ...large, name: 'till' });
  t.match(await site.reaches('NotVerified', 'till'), { message: /not signed/ });
  for (const { metadata } of site.secrets()) await site.client.delete('Secret', metadata);
  await site.until(() => site.secrets().length === 3);
  await site.client.delete(SITE_BUNDLES.name, { name: 'shop' });
  await site.until(() => site.stored()?.status?.phase === 'Settled');
  t.same(site.maps(), { a: 'one' });
});

t.test('bundles: no objects are no success, and neither is a claim that cannot bind', async (t) => {
  const site = await startBundles(t);
  await site.publish('# nothing');
  t.match(await site.reaches('Failed'), { message: /hold no object/ });
  await site.publish(CLAIM.replace('accessModes', 'storageClassName: typo, accessModes'));
  t.match(await site.reaches('Failed'), { message: /data: it is not bound/ });
});

t.test(
  'bundles: a value in a generated ConfigMap replaces the pods, and an upgrade of the site does not',
  async (t) => {
    const site = await startBundles(t);
    const name = 'settings-5f6g7h8k9m';
    const publish = async (text: string, currency: string) => {
      await site.publish(
        map(name, text) + workload(`v1, envFrom: [{configMapRef: {name: ${name}}}]`),
        { values: { currency } },
      );
      await site.reaches('Ready');
      return site.north
        .list('Pod')
        .map(({ spec }) => spec.containers[0]?.envFrom?.[0]?.configMapRef?.name)
        .join();
    };
    const placeholder = '"${fleet.values.currency}"';
    // This leaves the objects that release 0.4.0 made of the placeholder.
    t.equal(await publish('EUR', ''), name);
    t.equal(await publish(placeholder, 'EUR'), name);
    const used = new Set([name]);
    for (const currency of ['NOK', 'SEK']) {
      const next = await publish(placeholder, currency);
      t.strictSame(site.maps(), { [next]: currency });
      used.add(next);
    }
    t.equal(used.size, 3);
  },
);

t.test('bundles: an edited port is repaired, and a later revision can still drop it', async (t) => {
  const site = await startBundles(t);
  const service = (port: string) =>
    `{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: NodePort, ports: [{${port}}]}}`;
  const ports = () => site.north.list('Service', 'shop')[0]?.spec.ports ?? [];
  await site.publish(service('name: http, port: 80'));
  await site.reaches('Ready');
  const before = ports();
  await site.patch('Service', 'web', { spec: { ports: [{ ...before[0], port: 81 }] } });
  await site.until(() => site.report()?.drift);
  t.strictSame(ports(), before);
  await site.publish(service('name: https, port: 443'));
  await site.reaches('Ready');
  t.strictSame(
    ports().map(({ port }) => port),
    [443],
  );
});

/** A write of a SiteBundle that rejects if it begins an attempt. */
function failingAtAttempts(isStored: boolean): BundleStore['write'] {
  const { write } = BundleStore.prototype;
  return async function (this: BundleStore, bundle, path, value) {
    const begins = 'phase' in value && value.phase === 'Applying';
    if (isStored || !begins) await write.call(this, bundle, path, value);
    if (begins) throw new Error('no answer');
  };
}

t.test(
  'bundles: a Job does not expire, and a failed one runs again only in a new attempt',
  async (t) => {
    const site = await startBundles(t);
    const text = (
      image: string,
    ) => `{apiVersion: batch/v1, kind: Job, metadata: {name: seed}, spec: {ttlSecondsAfterFinished: 0,
    template: {spec: {restartPolicy: Never, containers: [{name: main, image: ${image}}]}}}}\n`;
    const job = () => site.north.list('Job', 'shop')[0];
    const fail = async () => {
      const conditions = ['FailureTarget', 'Failed'].map((type) => ({ type, status: 'True' }));
      const body = { status: { startTime: '2025-01-01T00:00:00Z', conditions } };
      await site.client.patch(
        'Job',
        { namespace: 'shop', name: 'seed' },
        { type: 'merge', body },
        { subresource: 'status' },
      );
      await site.reaches('Failed');
      return job()?.metadata.uid;
    };
    const first = await site.publish(text('v1'));
    await site.reaches('NotReady');
    t.equal(job()?.spec.ttlSecondsAfterFinished, undefined);
    const uid = await fail();
    const { restore, calls } = t.capture(BundleStore.prototype, 'write', failingAtAttempts(false));
    const { sequence } = site.again(first);
    await site.until(() => calls.length > 2);
    t.equal(job()?.metadata.uid, uid, 'it stays until the attempt is stored');
    restore();
    const stored = t.capture(BundleStore.prototype, 'write', failingAtAttempts(true));
    await site.until(() => site.stored()?.status?.applied?.sequence === sequence);
    stored.restore();
    await site.fleet.changeLeader('north');
    t.has(await site.reaches('NotReady'), { state: 'Progressing' }, 'and the rerun is not lost');
    t.not(job()?.metadata.uid, uid);
    for (const attempt of [() => site.again(first), () => site.publish(text('v1') + map('a'))]) {
      const uid = await fail();
      await attempt();
      t.has(await site.reaches('NotReady'), { state: 'Progressing' });
      t.not(job()?.metadata.uid, uid);
    }
    t.match(JSON.stringify(site.north.list('Event')), 'ttlSecondsAfterFinished is left out');
    await site.publish(text('v2'));
    t.match(await site.reaches('ApplyFailed'), {
      message: /^Job seed: .{0,80}give the Job a new name/,
    });
  },
);

t.test(
  'bundles: replicas are left to an autoscaler for as long as the Bundle has it',
  async (t) => {
    const site = await startBundles(t);
    const web = workload('v1').replace('spec:', 'spec:\n  replicas: 2');
    const autoscaler = `---\n{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: web},
    spec: {maxReplicas: 5, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}}\n`;
    const replicas = () => site.north.list('Deployment', 'shop')[0]?.spec.replicas;
    await site.publish(web + autoscaler + map('a'));
    await site.reaches('Ready');
    t.equal(replicas(), 2);
    for (const [scaled, left] of [
      [0, 2],
      [3, 3],
    ]) {
      await site.patch('Deployment', 'web', { spec: { replicas: scaled } });
      for (const key of ['two', 'three']) {
        await site.patch('ConfigMap', 'a', { data: { key } });
        await site.until(() => site.maps()['a'] === 'one');
      }
      t.equal(replicas(), left);
    }
    await site.publish(web + map('a'));
    await site.reaches('Ready');
    t.equal(replicas(), 2);
  },
);
