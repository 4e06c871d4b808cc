// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are the placeholders of Bundles

import t, { type Test } from 'tap';
import { storeAssignment } from '../../../../../src/features/fleet/cluster/bundles/assignments.ts';
import { BundleStore } from '../../../../../src/features/fleet/cluster/bundles/bundle-store.ts';
import type { SiteContext } from '../../../../../src/features/fleet/cluster/common/context.ts';
import {
  canonicalText,
  digestOfText,
} from '../../../../../src/features/fleet/kinds/bundle-content.ts';
import { HUBS } from '../../../../../src/features/fleet/kinds/hub.ts';
import { SITE_BUNDLES } from '../../../../../src/features/fleet/kinds/site-bundle.ts';
import { silentLogger as logger } from '../../../../../src/lib/logger.ts';
import { seededRandom } from '../../../../../src/lib/random.ts';
import { isConditionTrue } from '../../../../../src/resources/common/conditions.ts';
import { CONFIRM_REMOVAL } from '../../../../../src/resources/common/removal.ts';
import { stockProgram } from '../../../../support/stock-program.ts';
import { archiveOf } from '../../../charts/cluster/objects.ts';
import { startSite } from '../../../charts/cluster/site.ts';
import { bundlesPart, grant, workload } from './support.ts';

const READER = {
  apiVersion: 'rbac.authorization.k8s.io/v1',
  kind: 'ClusterRole',
  metadata: { name: 'reader' },
};

/** The part beside the real helm. Its hub has one content: a chart with these further files. */
async function start(
  t: Test,
  files: Record<string, string> = {},
  helm: 'helm3' | 'helm' = 'helm3',
) {
  const site = await startSite(t, stockProgram(helm));
  const { client, clock, server } = site;
  for (const one of [HUBS.definition(), SITE_BUNDLES.definition()])
    await client.create('CustomResourceDefinition', structuredClone(one));
  await site.until(() =>
    client
      .definitionOutlines()
      .list()
      .every((one) => isConditionTrue(one, 'Established')),
  );
  const serviceAccount = { namespace: 'skein-fleet', name: 'hub' };
  await server.createNamespace(serviceAccount.namespace);
  await client.create('ServiceAccount', { metadata: serviceAccount });
  const spec = { addresses: ['127.0.0.1:7945'], site: 'north', serviceAccount };
  await client.create(HUBS.name, {
    apiVersion: 'skein.io/v1',
    kind: 'Hub',
    metadata: { name: 'hub' },
    spec,
  } as never);
  let text = canonicalText({
    namespace: 'web',
    chart: (await archiveOf(files)).toString('base64'),
  });
  const leadership = new AbortController();
  const ignore = (): void => undefined;
  const context = {
    client,
    clock,
    logger,
    random: seededRandom(1),
    signal: leadership.signal,
    term: 1,
    events: { event: ignore },
    report: ignore,
    onAssignment: ignore,
    onConnection: ignore,
    site: 'north',
    channels: { request: async () => ({ bytes: Buffer.from(text), signature: '' }) },
    isConnected: () => true,
    verify: async () => true,
  } as unknown as SiteContext;
  const store = new BundleStore(client);
  const running = bundlesPart({ ...context, store: server.store })(context);
  t.teardown(() => {
    leadership.abort();
    return running;
  });
  for (const kind of [HUBS.name, 'Secret'] as const) await client.informer(kind).whenSynced();
  await store.bundles.whenSynced();
  const name = 'shop';
  const status = () => store.bundles.get({ name })?.status;
  const until = (condition: () => unknown) => site.until(condition, 100);
  let sequence = 0;
  return {
    ...site,
    status,
    until,
    /** Resolves with the report once it has this state. */
    async assign(values: Record<string, unknown>, state: string, undoTo?: string) {
      sequence++;
      const revision = undoTo ?? `shop-${sequence}`;
      await storeAssignment(
        context,
        { store, canUseVariants: true },
        {
          name,
          sequence,
          revision,
          values,
          isUndo: undoTo !== undefined,
          digest: digestOfText(text),
          deadlineSeconds: 3600,
        },
      );
      await until(
        () => status()?.report?.sequence === sequence && status()?.report?.state === state,
      );
      return status()?.report;
    },
    /** Assigns the same chart and release as the Bundle `store`. */
    async assignHeir(namespace = 'web') {
      text = canonicalText({ ...JSON.parse(text), releaseName: name, namespace });
      const heir = { name: 'store', sequence, revision: 'store-1', deadlineSeconds: 3600 };
      await storeAssignment(
        context,
        { store, canUseVariants: true },
        { ...heir, digest: digestOfText(text) },
      );
      return () => store.bundles.get(heir)?.status?.report?.state;
    },
    remove: () =>
      storeAssignment(
        context,
        { store, canUseVariants: true },
        { name, sequence: ++sequence, removed: true },
      ),
  };
}

t.setTimeout(0);

t.test('bundles: a chart gets the values and the rights of its site', async (t) => {
  const site = await start(t);
  const { client } = site;
  const uid = async () =>
    (await client.get('ConfigMap', { namespace: 'web', name: 'shop' })).metadata.uid;
  await grant(client, ['secrets', 'helmcharts']);
  await site.assign({ where: '${fleet.site.name}' }, 'Ready');
  t.same(site.values('web/shop'), { where: 'north' });
  t.notMatch(JSON.stringify(site.chart('web/shop')), /north|H4sI/, 'both are only in Secrets');
  const first = await uid();
  t.match(await site.assign({ extra: READER }, 'Failed'), {
    applied: 'shop-1',
    message: /forbidden/,
  });
  await site.until(() => site.status()?.phase === 'Settled');

  await grant(client);
  await site.assign({ extra: READER }, 'Ready');
  await t.resolves(client.get('ClusterRole', READER.metadata));
  await site.until(() => !site.chart('web/shop'));
  t.equal(await uid(), first, 'the release outlasts the move of its HelmChart');
  await site.remove();
  await site.until(() => !site.chart('kube-system/shop'));
  t.equal(site.values('web/shop'), null);
});

t.test('bundles: an installed chart is not ready before its workloads are', async (t) => {
  const site = await start(t, { 'templates/web.yaml': workload('v1') });
  await grant(site.client);
  await site.assign({}, 'Progressing');
  await site.until(() => site.status()?.report?.message.includes('Deployment web'));
  const status = {
    observedGeneration: 1,
    replicas: 1,
    updatedReplicas: 1,
    readyReplicas: 1,
    availableReplicas: 1,
  };
  await site.client.patch(
    'Deployment',
    { namespace: 'web', name: 'web' },
    { type: 'merge', body: { status } },
    { subresource: 'status' },
  );
  await site.until(() => site.status()?.report?.state === 'Ready');
  t.match(site.status()?.conditions, [{ type: 'Healthy', status: 'True' }]);
  await site.client.delete('Deployment', { namespace: 'web', name: 'web' });
  await site.until(() => site.status()?.report?.drift);
  t.has(site.status()?.report, { state: 'Progressing', drift: ['Deployment web'] });
});

for (const helm of ['helm3', 'helm'] as const) {
  t.test(`bundles: ${helm} deletes no claim, at an upgrade or a removal`, async (t) => {
    const site = await start(t, {}, helm);
    const key = { namespace: 'web', name: 'data' };
    const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
    const extra = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: key, spec };
    const claim = async () => {
      const { uid, deletionTimestamp } = (await site.client.get('PersistentVolumeClaim', key))
        .metadata;
      return { uid, deletionTimestamp };
    };
    await grant(site.client, ['secrets', 'helmcharts']);
    await site.assign({ extra }, 'Ready');
    const first = await claim();
    // An upgrade waits for that.
    const body = { status: { phase: 'Bound' } };
    await site.client.patch(
      'PersistentVolumeClaim',
      key,
      { type: 'merge', body },
      { subresource: 'status' },
    );
    await site.remove();
    await site.until(() => !site.chart('web/shop'));
    t.same([site.values('web/shop'), await claim()], [null, first]);
    await site.assign({ extra }, 'Ready');
    // Helm runs this hook, which the API refuses, after it has dropped the claim.
    const metadata = { name: 'Bad_Name', annotations: { 'helm.sh/hook': 'post-upgrade' } };
    await site.assign({ extra: { apiVersion: 'v1', kind: 'ConfigMap', metadata } }, 'Failed');
    await site.until(() => site.status()?.phase === 'Settled');
    await site.assign({}, 'Ready');
    t.same(await claim(), first);
  });
}

t.test('bundles: an upgrade keeps the namespace and the definition that it drops', async (t) => {
  const site = await start(t);
  const schema = { openAPIV3Schema: { type: 'object' } };
  const dropped = [
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'archive' } },
    {
      apiVersion: 'apiextensions.k8s.io/v1',
      kind: 'CustomResourceDefinition',
      metadata: { name: 'tills.example.com' },
      spec: {
        group: 'example.com',
        scope: 'Cluster',
        names: { kind: 'Till', plural: 'tills' },
        versions: [{ name: 'v1', served: true, storage: true, schema }],
      },
    },
  ] as const;
  await grant(site.client);
  for (const extra of dropped) await site.assign({ extra }, 'Ready');
  await site.assign({}, 'Ready');
  for (const { kind, metadata } of dropped)
    t.equal((await site.client.get(kind, metadata)).metadata.deletionTimestamp, undefined, kind);
});

t.test('bundles: a chart that drops most objects is held, except in an undo', async (t) => {
  const site = await start(t);
  const items = ['a', 'b'].map((name) => ({
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name },
    data: { values: '1' },
  }));
  await grant(site.client);
  const large = { extra: { apiVersion: 'v1', kind: 'List', items } };
  await site.assign(large, 'Ready');
  await site.assign({}, 'Ready', 'shop-0');
  t.equal(site.values('web/a'), null);
  // The hub's flag stays while the values of the site change.
  await site.assign(large, 'Ready', 'shop-0');
  const report = await site.assign({}, 'Held', 'shop-0');
  t.match(report?.message, 'configmaps web/a');
  t.equal(site.values('web/a'), 1);
  const body = { metadata: { annotations: { [CONFIRM_REMOVAL]: report?.removalToken } } };
  await site.client.patch(SITE_BUNDLES.name, { name: 'shop' }, { type: 'merge', body });
  await site.until(() => site.status()?.report?.state === 'Ready');
  t.equal(site.values('web/a'), null);
});

t.test('bundles: a renamed Bundle keeps the release that it names', async (t) => {
  const site = await start(t);
  await grant(site.client);
  await site.assign({}, 'Ready');
  const state = await site.assignHeir();
  await site.remove();
  await site.until(() => state() === 'Ready');
  t.equal(site.tokens.length, 2, 'helm has not run again');
});

t.test('bundles: the workload for which helm waits is named', async (t) => {
  const web = `{{ if .Values.web }}\n${workload('v1')}{{ end }}`;
  const site = await start(t, { 'templates/web.yaml': web });
  await grant(site.client);
  await site.assign({}, 'Ready');
  await site.assign({ web: true }, 'Progressing');
  await site.until(() => site.client.informer('Deployment').list().length > 0);
  const { unreadySeconds = 0 } = site.status() ?? {};
  site.clock.advance(60_000);
  await site.until(() => Number(site.status()?.unreadySeconds) >= unreadySeconds + 60);
  t.match(site.status()?.report?.message, /helm is running.*Deployment web/);
});

t.test('bundles: a retry says how to run the failed Job of a chart again', async (t) => {
  const job = `{apiVersion: batch/v1, kind: Job, metadata: {name: seed},
    spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: none}]}}}}`;
  const site = await start(t, { 'templates/job.yaml': job });
  await grant(site.client);
  await site.assign({}, 'Progressing');
  await site.until(() => site.status()?.report?.message.includes('Job seed'));
  const conditions = ['FailureTarget', 'Failed'].map((type) => ({ type, status: 'True' }));
  const body = { status: { startTime: '2025-01-01T00:00:00Z', conditions } };
  const key = { namespace: 'web', name: 'seed' };
  await site.client.patch('Job', key, { type: 'merge', body }, { subresource: 'status' });
  const report = await site.assign({}, 'Failed', 'shop-1');
  t.match(report?.message, /Job seed.*--retry does not.*new name/);
});

t.test("bundles: a deleted Bundle's release does not wait for a namesake elsewhere", async (t) => {
  const site = await start(t);
  await grant(site.client);
  await site.assign({}, 'Ready');
  const state = await site.assignHeir('team');
  await site.until(() => state() === 'Failed');
  await site.remove();
  await site.until(() => state() === 'Ready');
  t.same([site.values('web/shop'), site.values('team/shop')], [null, {}]);
});

t.test("bundles: a retry does not wait for its chart's back-off", async (t) => {
  const template = '{{ if not (lookup "v1" "ConfigMap" "web" "go") }}{{ fail "wait" }}{{ end }}';
  const site = await start(t, { 'templates/a.yaml': template });
  await grant(site.client);
  await site.assign({}, 'Failed');
  const attempt = () => site.chart('kube-system/shop')?.status?.attempt;
  await site.until(() => attempt()?.phase === 'Failed');
  const body = { status: { attempt: { failures: 9 } } };
  const key = { namespace: 'kube-system', name: 'shop' };
  await site.client.patch(
    'helmcharts.helm.cattle.io',
    key,
    { type: 'merge', body },
    { subresource: 'status' },
  );
  await site.client.create('ConfigMap', { metadata: { namespace: 'web', name: 'go' } });
  const sinceMs = site.clock.monotonicMs();
  await site.assign({}, 'Progressing', 'shop-1');
  await site.until(() => site.status()?.report?.state !== 'Progressing');
  t.equal(site.status()?.report?.state, 'Ready');
  t.ok(site.clock.monotonicMs() - sinceMs < 300_000);
});
