/** Rancher Fleet's fleet.yaml gives each site what Rancher would give it. */

// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Rancher's templates look like those of JavaScript.
import { readFile } from 'node:fs/promises';
import { Command } from 'commander';
import t from 'tap';
import { readSubmission } from '../../../../src/features/fleet/cli/apply-folder.ts';
import { completeSpec } from '../../../../src/features/fleet/folder/settings-file.ts';
import { lossesOf } from '../../../../src/features/fleet/submission/bundle-losses.ts';
import { testdir } from '../../../support/testdir.ts';
import { atSite, CHART, configMap, type Files, read } from './support.ts';

const WEB = `apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: 1
  template: { spec: { containers: [{ name: web, image: "web:1" }, { name: log, image: "log:1" }] } }
`;
const chart = (): Files => ({ 'Chart.yaml': CHART, templates: { 'a.yaml': configMap('a') } });
const plain = (settings: string): Files => ({ 'fleet.yaml': settings, 'a.yaml': configMap('a') });

t.test('rancher: the first customization that matches merges its values and files', async (t) => {
  const bundle = await read(t, {
    ...chart(),
    'all.yaml': 'db: { port: 2 }',
    'prod.yaml': 'db: { password: secret }',
    'fleet.yaml': `
defaultNamespace: till
helm: { chart: ., repo: "", force: false, releaseName: pos, valuesFiles: [all.yaml], values: { db: { host: a, port: 1 } } }
targetCustomizations:
- { clusterName: oslo, clusterSelector: { matchLabels: { gpu: true } }, namespace: lab }
- { name: prod, clusterSelector: { matchLabels: { env: prod } }, helm: { valuesFiles: [prod.yaml] } }
- { name: prod, clusterName: oslo, doNotDeploy: true }
`,
  });
  const prod = await atSite(bundle, 'oslo', { env: 'prod' });
  t.strictSame(prod?.chartValues, { db: { host: 'a', port: 2, password: 'secret' } });
  t.strictSame(prod?.chartFiles, ['Chart.yaml', 'templates/a.yaml']);
  t.equal(prod?.objects['HelmChart kube-system/pos'].spec.targetNamespace, 'till');
  const first = await atSite(bundle, 'oslo', { env: 'prod', gpu: 'true' });
  t.strictSame(first?.chartValues, { db: { host: 'a', port: 2 } });
  t.equal(first?.objects['HelmChart kube-system/pos'].spec.targetNamespace, 'lab');
  t.equal(await atSite(bundle, 'oslo'), undefined);
  t.ok(await atSite(bundle, 'rome'));
  t.strictSame(bundle.warnings, []);
});

t.test('rancher: yaml.overlays replace, add, remove and patch files, in order', async (t) => {
  const bundle = await read(t, {
    'a.yaml': configMap('a'),
    'notes.yaml': 'owner: nobody',
    'till.yaml': '{ apiVersion: x.io/v1, kind: Till, metadata: { name: t }, keys: [{ name: a }] }',
    app: { 'web.yaml': WEB },
    overlays: {
      all: { 'b.yaml': configMap('b') },
      one: {
        'a.yaml': '',
        'till_patch.yaml': 'keys: [{ name: b }]',
        app: {
          'web_patch.yaml': 'spec: {template: {spec: {containers: [{name: web, image: x}]}}}',
        },
      },
      two: { app: { 'web_patch.yaml': '[{ op: replace, path: /spec/replicas, value: 3 }]' } },
      unused: { 'c.yaml': configMap('c') },
    },
    'fleet.yaml': `
yaml: { overlays: [all] }
targetCustomizations: [{ clusterName: oslo, yaml: { overlays: [one, two] } }]`,
  });
  const common = ['ConfigMap default/b', 'Deployment default/web', 'Till default/t'];
  t.strictSame((await atSite(bundle, 'rome'))?.names, ['ConfigMap default/a', ...common]);
  const oslo = await atSite(bundle, 'oslo');
  t.strictSame(oslo?.names, common);
  t.strictSame(oslo?.objects['Till default/t'].keys, [{ name: 'b' }]);
  t.match(oslo?.objects['Deployment default/web'].spec, {
    replicas: 3,
    template: { spec: { containers: [{ image: 'x' }, { image: 'log:1' }] } },
  });
  t.strictSame(bundle.warnings, ['notes.yaml is left out, since it holds no object']);
});

t.test('rancher: other sites get the plain files of a kustomize base, or nothing', async (t) => {
  const folder = (head: string): Files => ({
    base: { 'a.yaml': configMap('a'), 'kustomization.yaml': `${head}resources: [a.yaml]` },
    overlays: { x: { 'kustomization.yaml': 'resources: [../../base]\nnamePrefix: x-' } },
    'fleet.yaml': 'targetCustomizations: [{ clusterName: oslo, kustomize: { dir: overlays/x } }]',
  });
  const bundle = await read(t, folder(''));
  t.strictSame((await atSite(bundle, 'oslo'))?.names, ['ConfigMap default/x-a']);
  t.strictSame((await atSite(bundle, 'rome'))?.names, ['ConfigMap default/a']);
  const typed = await read(t, folder('kind: Kustomization\n'));
  t.strictSame((await atSite(typed, 'oslo'))?.names, ['ConfigMap default/x-a']);
  t.equal(await atSite(typed, 'rome'), undefined);
  t.match(typed.warnings, [/sites that no overlay matches are skipped/]);
});

t.test('rancher: templates give what Go and YAML would give', async (t) => {
  const values = [
    'name: shop-${ .ClusterName }',
    'count: ${ .ClusterLabels.count }',
    'quoted: ${ .ClusterLabels.count | quote }',
    'label: global.fleet.clusterLabels.count',
    'absent: global.fleet.clusterLabels.a.io/b',
    'nothing: ${ get .ClusterLabels "a.io/b" }',
    'zone: ${ index .ClusterLabels "zone" | default "north" }',
    'shell: ${`${PWD}`}/x',
    '${ .ClusterName }: key',
  ];
  const settings = `helm:\n  values:\n    ${values.join('\n    ')}`;
  const bundle = await read(t, { ...chart(), 'fleet.yaml': settings });
  t.strictSame((await atSite(bundle, 'oslo', { count: '3' }))?.chartValues, {
    name: 'shop-oslo',
    count: 3,
    quoted: '3',
    label: '3',
    absent: '',
    nothing: null,
    zone: 'north',
    shell: `\${PWD}/x`,
    oslo: 'key',
  });
  await t.rejects(atSite(bundle, 'rome'), /labels.count} is not set/);
  const off = `helm: { disablePreProcess: true, values: { a: "\${HOME}" } }`;
  t.strictSame((await read(t, { ...chart(), 'fleet.yaml': off })).settings.values, {
    a: `\${HOME}`,
  });
});

t.test(
  'rancher: a chart of a repository becomes a HelmChart with the values of its site',
  async (t) => {
    const settings = `
helm: { repo: "https://charts.example.com", chart: db, version: 1.0.0, values: { a: null }, timeoutSeconds: 90 }
targetCustomizations: [{ clusterName: oslo, helm: { version: 2.0.0, values: { b: 1 } } }]`;
    const bundle = await read(t, plain(settings), { namespace: 'till' });
    const oslo = await atSite(bundle, 'oslo');
    t.match(oslo?.names, ['HelmChart kube-system/shop', /^Secret kube-system\/shop-values/]);
    const { valuesSecrets, ...spec } = oslo?.objects['HelmChart kube-system/shop'].spec ?? {};
    t.strictSame(spec, {
      repo: 'https://charts.example.com',
      chart: 'db',
      version: '2.0.0',
      timeout: '90s',
      targetNamespace: 'till',
    });
    t.ok(oslo?.objects[`Secret kube-system/${valuesSecrets[0].name}`]);
    t.strictSame(oslo?.chartValues, { a: null, b: 1 });
    t.equal(bundle.settings.rollout?.deadlineSeconds, 90);
  },
);

const REMOTE = 'helm: { repo: "oci://registry.example.com/db", version: 1.0.0 }';

t.test('rancher: more labels than a Bundle can have cause a warning', async (t) => {
  const labels = Array.from({ length: 65 }, (_, index) => `l${index}: a`);
  const { settings, warnings } = await read(t, plain(`labels: { ${labels} }`));
  t.strictSame(settings, {});
  t.match(warnings, [/at most 64 labels/]);
});

t.test('rancher: a kustomization adds its resources to a chart', async (t) => {
  const base = {
    'kustomization.yaml': 'resources: [b.yaml]',
    'b.yaml': configMap('b', '  namespace: old'),
  };
  const settings = 'namespace: till\nkustomize: { dir: base }';
  for (const files of [plain(`${settings}\n${REMOTE}`), { ...chart(), 'fleet.yaml': settings }]) {
    const { names } = (await atSite(await read(t, { ...files, base }), 'oslo')) ?? {};
    t.strictSame(
      names?.filter((name) => !name.startsWith('Secret')),
      ['ConfigMap till/b', 'HelmChart kube-system/shop'],
    );
  }
  const specOf = async (files: Files) =>
    completeSpec({ selector: {}, content: (await read(t, files)).content });
  const old = await specOf({ ...plain(`${settings}\n${REMOTE}`), base });
  t.match(await lossesOf('shop', old, await specOf(plain(`namespace: till\n${REMOTE}`))), [
    { text: 'This drops ConfigMap till/b.' },
  ]);
});

t.test('rancher: a chart of a repository needs rights only in its namespace', async (t) => {
  const bundle = await read(t, plain(REMOTE), { namespace: 'till' });
  const { names } = (await atSite(bundle, 'oslo', {}, false)) ?? {};
  t.match(names?.join(), /^HelmChart till\/shop,Secret till\/[\w-]+$/);
});

t.test('rancher: it stays in the namespace that an earlier apply gave', async (t) => {
  const bundle = await read(t, plain(REMOTE));
  const kept = { ...bundle, content: { ...bundle.content, namespace: 'till' } };
  const { objects } = (await atSite(kept, 'oslo')) ?? {};
  t.equal(objects?.['HelmChart kube-system/shop'].spec.targetNamespace, 'till');
});

t.test('rancher: another namespace, or the loss of its values, needs consent', async (t) => {
  const specOf = async (namespace: string, values = {}) => {
    const { content } = await read(t, plain(REMOTE), { namespace });
    return completeSpec({ selector: {}, content, values });
  };
  const old = await specOf('till', { a: 1 });
  for (const next of [await specOf('lab', { a: 1 }), await specOf('till')])
    t.match(await lossesOf('shop', old, next), [{ needsConsent: true }]);
  t.strictSame(await lossesOf('shop', old, await specOf('till', { a: 2 })), []);
});

t.test('rancher: an oci:// repo is the chart itself', async (t) => {
  const bundle = await read(t, plain(REMOTE.replace('version', 'chart: db, version')));
  const { spec } = (await atSite(bundle, 'oslo'))?.objects['HelmChart kube-system/shop'] ?? {};
  t.strictSame([spec.repo, spec.chart], [undefined, 'oci://registry.example.com/db']);
  t.match(bundle.warnings, [/helm.chart has no effect/]);
});

t.test("rancher: a path with a leading slash begins at the Bundle's folder", async (t) => {
  const bundle = await read(t, { app: chart(), 'fleet.yaml': 'helm: { chart: /app }' });
  t.strictSame((await atSite(bundle, 'oslo'))?.chartFiles, ['Chart.yaml', 'templates/a.yaml']);
});

t.test('rancher: a stray field does not drop overlays/ without a word', async (t) => {
  const folder = (settings: string) => ({
    ...plain(settings),
    overlays: { 'b.yaml': configMap('b') },
  });
  t.equal((await read(t, folder('selector: all'))).content.files?.length, 2);
  t.match((await read(t, folder('selector: all\nlabels: {}'))).warnings, [/^overlays is left out/]);
});

t.test("rancher: namespace moves objects only in Rancher's dialect", async (t) => {
  const stray = (settings: string) =>
    read(t, { 'fleet.yaml': settings, 'a.yaml': configMap('a', '  namespace: old') });
  for (const [settings, namespace, warnings] of [
    ['namespace: new\nselector: all', 'old', 0],
    ['namespace: new', 'old', 1],
    ['defaultNamespace: new', 'old', 0],
    ['namespace: new\ndefaultNamespace: other', 'new', 0],
  ] as const) {
    const bundle = await stray(settings);
    t.strictSame((await atSite(bundle, 'oslo'))?.names, [`ConfigMap ${namespace}/a`], settings);
    t.equal(bundle.warnings.length, warnings);
  }
  await t.rejects(stray('namespace: new\nselector: all\nhelm: {}'), /write defaultNamespace/);
  const labelled = await read(t, plain('namespace: new\nnamespaceLabels: { tier: 1 }'));
  t.match((await atSite(labelled, 'oslo'))?.objects, {
    'Namespace new/new': { metadata: { labels: { tier: '1' } } },
  });
});

t.test('rancher: .fleetignore and a fleet.yaml of its own keep files out', async (t) => {
  const bundle = await read(t, {
    '.fleetignore': '# drafts\n*.draft.yaml  \nold/*\napp/b.yaml\n',
    'c.yaml': configMap('c'),
    old: { 'x.yaml': configMap('x') },
    app: {
      '.fleetignore': 'c.yaml',
      'b.yaml': configMap('b'),
      'c.yaml': '{',
      'd.draft.yaml': '{',
      'fleet.yaml': configMap('fleet'),
    },
    db: plain('{}'),
  });
  t.strictSame(
    bundle.content.files?.map(({ name }) => name),
    ['app/b.yaml', 'app/fleet.yaml', 'c.yaml'],
  );
  t.match(bundle.warnings, [/line 4 matches nothing/, /^db is left out/]);
});

const RING = { matchLabels: { ring: 'a' } };
for (const [written, settings, warning = /^$/] of [
  [
    'paused: true\ndependsOn: [{ name: db, acceptedStates: [Ready] }]',
    { paused: true, dependsOn: ['db'] },
  ],
  ['overrideTargets: [{ clusterSelector: { matchLabels: { ring: a } } }]', { selector: RING }],
  [
    'overrideTargets: [{ clusterSelector: { matchLabels: { ring: a }, matchExpressions: } }]',
    { selector: RING },
  ],
  [
    'labels: { tier: 1 }\ndependsOn: [db, { selector: { matchLabels: { ring: a } } }]',
    { labels: { tier: '1' }, dependsOn: ['db'], dependsOnSelectors: [{ selector: RING }] },
  ],
  [
    'dependsOn: [{ name: db, selector: ring=a, acceptedStates: [Ready, NotReady] }]',
    {
      dependsOnSelectors: [
        {
          selector: { matchLabels: { ring: 'a', 'fleet.cattle.io/bundle-name': 'db' } },
          acceptedStates: ['Ready', 'NotReady'],
        },
      ],
    },
  ],
  [
    'dependsOn: [{ selector: "ring=a,fleet.cattle.io/bundle-namespace=x" }]',
    { dependsOnSelectors: [{ selector: RING }] },
    /has no workspaces/,
  ],
  // Release 0.5.0 accepted the next five.
  [
    'labels: { "a b": c, team: Web Shop, version: 1.5, empty: , tier: app }',
    { labels: { empty: '', tier: 'app' } },
    /labels.a b has no effect.*\n.*labels.team has no effect.*\n.*labels.version has no effect/,
  ],
  ['labels: [a]', {}, /labels has no effect: write a map/],
  ['dependsOn: [{ name: db, selector: {}, acceptedStates: Ready }]', { dependsOn: ['db'] }],
  ['diff: []\nignore: []', {}],
  ['targetCustomizations: [{ name: a, labels: { a: b } }]', {}, /\[0].labels has no effect/],
  ['dependsOn: [{ selector: , matchLabels: { a: b } }]', {}, /indent it below/],
  ['ignore: { conditions: [{ type: Active, status: "False" }] }', {}],
  ['rolloutStrategy: { maxUnavailable: 100% }', { rollout: { waves: [] } }],
  [
    'rolloutStrategy: { autoPartitionSize: 40% }',
    { rollout: { waves: [{ sites: '40%' }, { sites: '80%' }] } },
  ],
  [
    'rolloutStrategy: { partitions: [{ clusterSelector: { matchLabels: { ring: a } }, maxUnavailable: 50% }] }',
    { rollout: { waves: [{ selector: RING, sites: '50%' }, { selector: RING }] } },
    /sites in no partition follow/,
  ],
  [
    'rolloutStrategy: { maxUnavailable: 2 }',
    { rollout: { waves: Array.from({ length: 16 }, (_, wave) => ({ sites: 2 * wave + 2 })) } },
    /after 32 of its sites/,
  ],
  ['correctDrift: { enabled: true }\nhelm: { atomic: true }\nkeepResources: false', {}],
  ['correctDrift: { enabled: false }', {}, /correctDrift has no effect/],
  ['helm: { valuesFiles: [gone.yaml] }', {}, /add "chart: ."/],
  ['targetCustomizations: [{ name: a }]', {}, /\[0] matches no site/],
] as const) {
  t.test(`rancher: obeys ${written.replaceAll('\n', ', ')}`, async (t) => {
    const bundle = await read(t, plain(written));
    t.strictSame(bundle.settings, settings);
    t.match(bundle.warnings.join('\n'), warning);
  });
}

for (const [files, problem] of [
  [plain('imageScans: [{ image: a }]\nserviceAccount: a'), /imageScans: .*\. serviceAccount: /],
  [plain('targetCustomizations: [{ clusterGroup: a }]'), /\[0].clusterGroup: .*clusterSelector/],
  [plain('targetCustomizations: [{ keepResources: true }]'), /\[0].keepResources: /],
  [plain('dependsOn: [{ selector: fleet.cattle.io/commit=a }]'), /no Bundle has the label/],
  [plain('dependsOn: [{ name: a, acceptedStates: [Redy] }]'), /acceptedStates\[0]: .*"Ready"/],
  [plain('dependsOn: [{ selector: { matchLabel: { a: b } } }]'), /did you mean matchLabels/],
  [plain('ignore: { conditions: [{ type: Ready }] }'), /ignore.conditions: /],
  [plain('targetCustomizations: [{ clusterSelector: { matchLabels: } }]'), /it is empty/],
  [plain('helm: { releasename: a }'), /helm.releasename: .*did you mean releaseName/],
  [plain('helm: { chart: "git::https://example.com/a" }'), /helm.chart: give a folder/],
  [
    plain('helm: { chart: db, repo: "https://example.com", version: 1.10 }'),
    /helm.version: .*string/,
  ],
  [
    plain(`helm: { values: { a: ["\${ .ClusterValues.b }"] } }`),
    /helm.values.a\[0]: .*valuesBySite/,
  ],
  [
    plain(`helm: { values: { a: "\${ .ClusterName | upper }" } }`),
    /helm.values.a: this template is not supported/,
  ],
  [plain('namespaceLabels: { a: b }'), /name it in defaultNamespace/],
  [{ ...plain('helm: {}'), 'b.yaml': configMap('b').replace('kind', 'knd') }, /b.yaml: .*kind/],
  [plain('kustomize: { dir: gone }'), /gone: no such file/],
  [plain('rolloutStrategy: { maxUnavailable: 1 }\nrollout: { waves: [] }'), /keep one/],
  [{ ...plain('yaml: { overlays: [x] }'), overlays: { x: { 'b_patch.yaml': '{}' } } }, /no b.yaml/],
  [
    { ...chart(), 'fleet.yaml': 'helm: {}', 'kustomization.yaml': 'namePrefix: a' },
    /no kustomize on a chart.* not namePrefix/,
  ],
  [
    {
      ...plain(REMOTE),
      'kustomization.yaml': 'resources: [x]',
      x: { 'kustomization.yaml': 'configMapGenerator: [{ name: a }]' },
    },
    /would not find the generated a-/,
  ],
  [
    {
      ...plain('namespace: a\nhelm: {}'),
      'b.yaml': '{apiVersion: v1, kind: Namespace, metadata: {name: a}}',
    },
    /Namespace a has no namespace/,
  ],
] as const) {
  t.test(`rancher: says ${problem.source}`, (t) => t.rejects(read(t, files), problem));
}

t.test("rancher: the manual's example gives a site its values", async (t) => {
  const guide = await readFile(
    new URL('../../../../docs/guides/fleet/rancher.md', import.meta.url),
  );
  const [settings = ''] = /(?<=```yaml\n).*?(?=```)/s.exec(String(guide)) ?? [];
  const bundle = await read(t, { ...chart(), 'fleet.yaml': settings });
  const { chartValues } = (await atSite(bundle, 'oslo', { env: 'prod' })) ?? {};
  t.strictSame(chartValues, { title: 'Shop oslo', replicas: 3 });
});

t.test('rancher: --to cannot reach the sites that overrideTargets leaves out', async (t) => {
  const root = testdir(t, plain('overrideTargets: [{ clusterSelector: {} }]'));
  const command = new Command().setOptionValue('to', ['all']);
  await t.rejects(
    readSubmission(command, root, () => {}),
    /overrideTargets would override/,
  );
});

t.test("rancher: overrideTargets cannot replace a repository's choice of sites", (t) =>
  t.rejects(
    read(t, plain('overrideTargets: [{ clusterSelector: {} }]'), { choosesSites: true }),
    /overrideTargets would override/,
  ),
);

t.test('folder: a file that is no manifest is refused with a way to leave it out', async (t) => {
  const files = { 'a.yaml': configMap('a'), 'renovate.json': '{"extends": []}' };
  await t.rejects(read(t, files), /renovate\.json: line 1: .*name it in \.fleetignore$/);
  t.strictSame((await read(t, { ...files, '.fleetignore': 'renovate.json' })).warnings, []);
});

t.test(
  "folder: a manifest with Notepad's extension causes a warning, unlike a backup",
  async (t) => {
    const files = { 'a.yaml': configMap('a'), 'a.yaml.bak': configMap('a') };
    const { warnings } = await read(t, { ...files, 'b.yaml.txt': configMap('b') });
    t.match(warnings, { length: 1, 0: /b\.yaml\.txt is left out/ });
  },
);
