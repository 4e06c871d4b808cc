import t from 'tap';
import { readPath } from '../../../../src/features/fleet/cli/local-disk.ts';
import { testdir } from '../../../support/testdir.ts';
import { atSite, CHART, configMap, read } from './support.ts';

t.test('fleet apply: a manifest with a misspelt extension is named', async (t) => {
  const text = '# The till\n---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n';
  const root = testdir(t, {
    'a.yaml': text,
    'a.yaml.bak': text,
    'b.yam': text,
    'c.jsno': '{\n  "kind": "ConfigMap" }',
    'README.md': `An example:\n${text}`,
  });
  t.strictSame(
    (await readPath(root)).warnings.map((one) => one.split(' is left out')[0]),
    ['b.yam', 'c.jsno'],
  );
});

t.test('folder: an overlay builds its kustomization, or changes the plain files', async (t) => {
  const bundle = await read(t, {
    'a.yaml': configMap('a'),
    overlays: {
      oslo: { 'b.yaml': configMap('b', `data: { b: "\${fleet.values.b}" }`) },
      north: { 'c.yaml': configMap('c'), 'kustomization.yaml': 'resources: [c.yaml]' },
      former: { 'd.yaml': configMap('d') },
    },
    'fleet.yaml': `
overlays:
- { sites: [oslo], folder: overlays/oslo, namespace: till, values: { b: x } }
- { selector: region=north, folder: overlays/north }
- { sites: [lab], skip: true }`,
  });
  const north = { region: 'north' };
  const oslo = await atSite(bundle, 'oslo', north);
  t.strictSame(oslo?.names, ['ConfigMap till/a', 'ConfigMap till/b']);
  t.strictSame(oslo?.objects['ConfigMap till/b'].data, { b: 'x' });
  t.strictSame((await atSite(bundle, 'bergen', north))?.names, ['ConfigMap default/c']);
  t.strictSame((await atSite(bundle, 'rome'))?.names, ['ConfigMap default/a']);
  t.equal(await atSite(bundle, 'lab'), undefined);
});

t.test('folder: a mistake in the base skips no site, but refuses the folder', async (t) => {
  const folder = {
    'a.yaml': configMap('a', 'dta: {}'),
    north: { 'c.yaml': configMap('c'), 'kustomization.yaml': 'resources: [c.yaml]' },
    'fleet.yaml': 'overlays: [{ sites: [oslo], folder: north }]',
  };
  await t.rejects(read(t, folder), /a.yaml: .*unknown field "dta"/);
});

t.test('folder: a chart is refused if helm would ignore the order of its objects', async (t) => {
  const chartWith = (annotations: string) =>
    read(t, {
      'Chart.yaml': CHART,
      templates: { 'a.yaml': configMap('a', `  annotations: { ${annotations} }`) },
    });
  await t.rejects(chartWith('argocd.argoproj.io/hook: PreSync'), /a.yaml: helm ignores argocd/);
  await t.rejects(chartWith('argocd.argoproj.io/sync-wave: "1"'), /a.yaml: helm ignores argocd/);
  await t.resolves(chartWith('argocd.argoproj.io/hook: Sync, argocd.argoproj.io/sync-wave: "0"'));
  await t.resolves(chartWith('argocd.argoproj.io/hook: PreSync, helm.sh/hook: pre-install'));
});
