/** What helm may delete, for the test files of each major version of helm. */

import { writeFile } from 'node:fs/promises';
import type { Test } from 'tap';
import { HELM_CHARTS } from '../../../../src/features/charts/kinds/helm-chart.ts';
import { PRUNED_ANNOTATION } from '../../../../src/resources/foreign/helm-releases.ts';
import { archiveOf, helmChart } from './objects.ts';
import { type Site, startSite } from './site.ts';

const SHOP = 'web/shop';
const chartContent = (await archiveOf()).toString('base64');
const PRUNED = { metadata: { annotations: { [PRUNED_ANNOTATION]: 'true' } } };
/** Helm takes it, though it is not YAML 1.2. */
const LOOSE_YAML =
  'apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: loose\ndata: {\nkey: one\n}\n';

const map = (name: string, annotations = {}) => ({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name, annotations },
});
const claim = (name: string, annotations = {}) => ({
  ...map(name, annotations),
  kind: 'PersistentVolumeClaim',
  spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } },
});
const listing = (...items: object[]) => ({
  values: { extra: { apiVersion: 'v1', kind: 'List', items } },
});

/** Undefined also for an object that is being deleted. */
async function uidOf(site: Site, name: string): Promise<string | undefined> {
  const { items: maps } = await site.client.list('ConfigMap');
  const { items: claims } = await site.client.list('PersistentVolumeClaim');
  return [...maps, ...claims].find(
    ({ metadata }) => metadata.name === name && !metadata.deletionTimestamp,
  )?.metadata.uid;
}

async function install(site: Site, spec: object): Promise<void> {
  await site.create(helmChart(SHOP, { chartContent, ...spec }));
  await site.reaches(SHOP, 'Deployed');
}

export const REMOVAL_CASES: Record<string, (t: Test, helm: string) => Promise<void>> = {
  async 'an upgrade and its rollback spare data, and an explicit deletion does not'(t, helm) {
    const site = await startSite(t, helm);
    const loose = await archiveOf({ 'templates/loose.yaml': LOOSE_YAML });
    await install(site, { chartContent: loose.toString('base64'), ...listing(claim('sales')) });
    const before = await uidOf(site, 'sales');
    await site.patch(SHOP, {
      spec: { timeout: '2s', set: { gate: 'gate' }, ...listing(claim('renamed'), map('new')) },
    });
    await site.until(() => site.chart(SHOP)?.status?.attempt?.phase === 'RolledBack', 50);
    t.strictSame([await uidOf(site, 'sales'), await uidOf(site, 'new')], [before, undefined]);
    t.ok(await uidOf(site, 'renamed'));
    await site.client.delete(HELM_CHARTS.name, { namespace: 'web', name: 'shop' });
    await t.resolves(site.until(async () => !(await uidOf(site, 'sales'))));
  },

  async 'pruning and a reinstallation spare data in Lists and hooks, and marked objects'(t, helm) {
    const site = await startSite(t, helm);
    const hook = { 'helm.sh/hook': 'pre-install,pre-upgrade,pre-delete' };
    const files = { 'templates/hook.yaml': JSON.stringify(claim('hook', hook), null, 1) };
    const spec = {
      chartContent: (await archiveOf(files)).toString('base64'),
      ...listing(claim('listed'), map('flux', { 'kustomize.toolkit.fluxcd.io/prune': 'disabled' })),
    };
    const uids = () => Promise.all(['hook', 'listed', 'flux'].map((name) => uidOf(site, name)));
    await install(site, spec);
    const before = (await uids()).filter(Boolean);
    await site.patch(SHOP, PRUNED);
    await site.remove(SHOP);
    t.equal(site.values(SHOP), null);
    await install(site, spec);
    t.strictSame(await uids(), before);
    await site.patch(SHOP, {
      spec: { values: { extra: { ...map('migration', hook), items: null } } },
    });
    t.match(
      await site.reaches(SHOP, 'UpgradeFailed'),
      'as a hook: persistentvolumeclaims web/hook',
    );
    t.strictSame(await uids(), before);
  },

  async 'the claim of a hook does not bar the next try of a first installation'(t, helm) {
    const site = await startSite(t, helm);
    const hook = { 'helm.sh/hook': 'pre-install' };
    const files = { 'templates/hook.yaml': JSON.stringify(claim('hook', hook), null, 1) };
    const archive = (await archiveOf(files)).toString('base64');
    const values = (name: string) => ({
      extra: map(name, { ...hook, 'helm.sh/hook-weight': '1' }),
    });
    await site.create(helmChart(SHOP, { chartContent: archive, values: values('Bad_Name') }));
    await site.reaches(SHOP, 'InstallFailed');
    // No controller here would release the claim.
    const unprotect = { type: 'merge', body: { metadata: { finalizers: null } } } as const;
    await site.client.patch('PersistentVolumeClaim', { namespace: 'web', name: 'hook' }, unprotect);
    await site.patch(SHOP, { spec: { values: values('seed') } });
    await site.reaches(SHOP, 'Deployed');
    t.ok(await uidOf(site, 'seed'));
  },

  async 'values that drop most objects are held until the command in the message is run'(t, helm) {
    const site = await startSite(t, helm);
    await install(site, listing(map('a'), map('b')));
    await site.patch(SHOP, { spec: { values: null } });
    const [problem, command = ''] = (await site.reaches(SHOP, 'RemovalHeld')).split(': kubectl ');
    t.match(problem, 'configmaps web/a, configmaps web/b');
    t.ok(await uidOf(site, 'a'));
    t.match(await site.server.kubectl(command.split(' ')), { code: 0 });
    await site.reaches(SHOP, 'Deployed');
    t.notOk(await uidOf(site, 'a'));
  },

  async 'exit code 0 without a record is a failure'(t) {
    const site = await startSite(t);
    await writeFile(site.program, '#!/bin/sh\necho v3.19.0\n', { mode: 0o755 });
    await site.create(helmChart(SHOP, { chartContent }));
    t.match(await site.reaches(SHOP, 'InstallFailed'), 'records of the release do not show');
  },
};
