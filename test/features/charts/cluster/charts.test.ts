/** What the controller does on a leader without helm. */

import { hash } from 'node:crypto';
import t from 'tap';
import { canonicalJson } from '../../../../agents/common/writes.ts';
import { definitionsOf } from '../../../../scripts/lib/definitions.ts';
import { parseKey } from '../../../../src/client/keys.ts';
import { REVISION } from '../../../../src/features/charts/cluster/charts-controller.ts';
import { desiredOf } from '../../../../src/features/charts/cluster/desired.ts';
import { DIGEST_LABEL } from '../../../../src/features/charts/cluster/history.ts';
import {
  HELM_CHART_CONFIGS,
  HELM_CHARTS,
  type HelmChart,
} from '../../../../src/features/charts/kinds/helm-chart.ts';
import { CHART_KINDS } from '../../../../src/features/charts/kinds/index.ts';
import { findCondition } from '../../../../src/resources/common/conditions.ts';
import { TestCluster } from '../../../agents/cluster/support.ts';
import { helmChart, ofRelease, recordOf } from './objects.ts';
import { type Site, startSite } from './site.ts';

const CHART_DEFINITIONS = await definitionsOf(CHART_KINDS);

const SPEC = { repo: 'https://charts.invalid', chart: 'shop', targetNamespace: 'web' };
const CRD = 'CustomResourceDefinition';

/** Creates helm's record of the chart's release. */
async function deployed(site: Site, chart: HelmChart): Promise<void> {
  const { name, digest } = desiredOf(chart, {}, () => undefined);
  const labels = { owner: 'helm', name, version: '7', status: 'deployed', [DIGEST_LABEL]: digest };
  await site.client.create('ConfigMap', ofRelease(name, { metadata: { namespace: 'web', name } }));
  await site.client.create('Secret', {
    metadata: { namespace: 'web', name: `sh.helm.release.v1.${name}.v7`, labels },
    data: recordOf({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name } }),
  });
}

/** As after a restore that has brought back the release, and the HelmChart without its status. */
async function restored(site: Site, key: string): Promise<void> {
  await deployed(site, helmChart(key, SPEC));
  await site.create(helmChart(key, SPEC));
  await site.reaches(key, 'Deployed');
}

/** Deletes the HelmChart; true if it then waits for helm. */
async function wouldUninstall(site: Site, key: string): Promise<boolean> {
  const needsHelm = () => findCondition(site.chart(key) ?? {}, 'Healthy')?.reason === 'HelmMissing';
  await site.client.delete(HELM_CHARTS.name, parseKey(key));
  await site.until(() => site.chart(key) === undefined || needsHelm());
  return needsHelm();
}

t.setTimeout(0);

t.test('charts: the definitions are valid, and a change needs a new revision', async (t) => {
  const cluster = await TestCluster.start({ namespaces: [] });
  t.teardown(() => cluster.stop());
  for (const one of Object.values(CHART_DEFINITIONS))
    await t.resolves(cluster.client.create(CRD, structuredClone(one)));
  t.same(
    [REVISION, hash('sha256', canonicalJson(CHART_DEFINITIONS)).slice(0, 12)],
    [4, '9992cc7435ee'],
  );
});

t.test('charts without helm', async (t) => {
  const site = await startSite(t);

  await t.test('bad input is refused at the write', async (t) => {
    for (const [spec, message] of [
      [{}, /set chartContent/],
      [{ chart: '/srv/shop' }, /set chartContent/],
      [{ ...SPEC, chart: '--debug' }, /set chartContent/],
      [{ ...SPEC, repo: 'file:///srv' }, /spec.repo.*must begin/],
      [{ ...SPEC, timeout: '300' }, /spec.timeout/],
      [{ ...SPEC, timeout: '0s' }, /from 1s/],
      [{ ...SPEC, targetNamespace: '-A' }, /spec.targetNamespace/],
      [{ ...SPEC, helmVersion: 'v2' }, /spec.helmVersion/],
    ] as const)
      await t.rejects(site.create(helmChart('web/bad', spec as never)), message);
    await t.rejects(site.create(helmChart(`web/${'a'.repeat(54)}`, SPEC)), /53 characters/);
  });

  await t.test('what is missing is named, and holds up no deletion', async (t) => {
    const key = 'kube-system/new';
    await site.create(helmChart(key, { ...SPEC, targetNamespace: 'typo' }));
    await site.reaches(key, 'NamespaceMissing');
    await site.patch(key, { spec: SPEC });
    t.match(await site.reaches(key, 'HelmMissing'), /node1, is not installed; put/);
    await site.remove(key);
    await site.create({ ...helmChart('kube-system/traefik', {}), kind: 'HelmChartConfig' });
    await site.until(() => site.event('HelmChartMissing'), 2_000);
  });

  await t.test(
    'an unchanged chart is healthy, and only its uninstall waits for helm',
    async (t) => {
      const key = 'kube-system/kept';
      await restored(site, key);
      t.equal(site.chart(key)?.status?.revision, 7);
      await t.rejects(
        site.patch(key, { spec: { targetNamespace: 'team' } }),
        /cannot move a release; undo the change, or .* deletes the claims/,
      );
      await site.client.delete(HELM_CHARTS.name, parseKey(key));
      await site.reaches(key, 'HelmMissing');
      await site.patch(key, {
        metadata: { annotations: { 'helmcharts.helm.cattle.io/unmanaged': '' } },
      });
      await site.until(() => site.chart(key) === undefined);
    },
  );

  await t.test("a namespace learns nothing of another's release", async (t) => {
    await site.create(helmChart('team/kept', SPEC));
    t.match(await site.reaches('team/kept', 'Forbidden'), 'move it to kube-system');
    t.equal(site.chart('team/kept')?.status?.revision, undefined);
    await site.remove('team/kept');
  });

  await t.test('a chart that moves to kube-system keeps its release', async (t) => {
    await restored(site, 'web/moved');
    await site.create(helmChart('kube-system/moved', SPEC));
    await site.reaches('kube-system/moved', 'Deployed');
    await t.resolves(site.remove('web/moved'));
  });

  await t.test('a chart that moves out of kube-system keeps its release', async (t) => {
    await site.create(helmChart('web/moved', SPEC));
    await site.reaches('web/moved', 'ReleaseTaken');
    t.equal(await wouldUninstall(site, 'kube-system/moved'), false);
  });

  await t.test('a release that was left to a failing chart ends with that chart', async (t) => {
    await restored(site, 'kube-system/left');
    await site.create(
      helmChart('web/left', { ...SPEC, valuesSecrets: [{ name: 'a', keys: ['a'] }] }),
    );
    await site.reaches('web/left', 'ReleaseTaken');
    t.equal(await wouldUninstall(site, 'kube-system/left'), false);
    await site.reaches('web/left', 'ReferenceMissing', 500);
    t.equal(await wouldUninstall(site, 'web/left'), true);
  });

  await t.test('only a chart with rights to a release can keep it', async (t) => {
    await restored(site, 'web/alone');
    await site.create(helmChart('team/alone', SPEC));
    t.equal(await wouldUninstall(site, 'web/alone'), true);

    await site.client.create('RoleBinding', {
      metadata: { namespace: 'web', name: 'twin' },
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'admin' },
      subjects: [{ kind: 'ServiceAccount', namespace: 'skein-charts', name: 'team.twin' }],
    });
    await restored(site, 'team/twin');
    await site.create(helmChart('web/twin', SPEC));
    t.equal(await wouldUninstall(site, 'team/twin'), false);
    await site.client.delete('RoleBinding', parseKey('web/twin'));
  });

  await t.test('a new chart waits for a HelmChartConfig that follows it', async (t) => {
    const key = 'kube-system/late';
    const config = { valuesContent: 'persistence: true' };
    await deployed(site, helmChart(key, { ...SPEC, ...config }));
    await site.create(helmChart(key, SPEC));
    // These have their config, and overtake it while the clock stands.
    for (const later of ['kube-system/second', 'kube-system/third']) {
      await site.create({ ...helmChart(later, {}), kind: 'HelmChartConfig' });
      await site.create(helmChart(later, SPEC));
      await site.reaches(later, 'HelmMissing', 0);
    }
    t.equal(site.chart(key)?.status, undefined);
    await site.create({ ...helmChart(key, config), kind: 'HelmChartConfig' });
    await site.reaches(key, 'Deployed');
  });

  await t.test('no upgrade starts while HelmChartConfigs have no definition', async (t) => {
    const reason = () => findCondition(site.chart('kube-system/late') ?? {}, 'Healthy')?.reason;
    await site.client.delete(CRD, { name: HELM_CHART_CONFIGS.name });
    await site.until(() => reason() !== 'Deployed', 0);
    t.equal(reason(), 'DefinitionMissing');
    await site.reaches('kube-system/late', 'HelmMissing', 500);
  });

  await t.test('a namespace that is being deleted does not wait for lost rights', async (t) => {
    const chart = helmChart('team/ending', { ...SPEC, targetNamespace: '' });
    chart.metadata.finalizers = ['skein.io/uninstall-chart'];
    await site.create(chart);
    await site.reaches('team/ending', 'HelmMissing');
    await site.client.delete('Namespace', { name: 'team' });
    await site.client.delete('RoleBinding', parseKey('team/skein-charts:team.ending'));
    await t.resolves(site.remove('team/ending'));
  });

  await t.test('the loss of the definition uninstalls nothing', async (t) => {
    await restored(site, 'kube-system/orphan');
    const definition = () =>
      site.client.definitionOutlines().get({ name: HELM_CHARTS.name })?.metadata;
    const before = definition()?.uid;
    await site.client.delete(CRD, { name: HELM_CHARTS.name });
    await site.until(() => (definition()?.uid ?? before) !== before, 500);
    await site.create(helmChart('kube-system/orphan', SPEC));
    t.match(await site.reaches('kube-system/orphan', 'Deployed'), 'revision 7');
  });

  await t.test("another controller's definition takes all charts", async (t) => {
    await restored(site, 'web/theirs');
    const body = [{ op: 'remove', path: '/spec/versions/0/additionalPrinterColumns' }];
    await site.client.patch(CRD, { name: HELM_CHARTS.name }, { type: 'json', body });
    await site.until(() => site.chart('web/theirs')?.status?.conditions === undefined);
    const bindings = () => site.client.list('RoleBinding', { namespace: 'web' });
    await t.resolves(
      site.until(async () => (await bindings()).items.length === 0),
      'no rights stay',
    );
    await t.resolves(
      site.until(() => !site.chart('web/theirs')?.metadata.finalizers?.length),
      'no finalizer stays',
    );
  });
});
