/** The folders of a chart and of a kustomization, from `skein fleet apply` to a real site. */

import { symlink } from 'node:fs/promises';
import t from 'tap';
import { stockProgram } from '../support/stock-program.ts';
import { testdir } from '../support/testdir.ts';
import { waitFor } from './support/cluster.ts';
import { LabFleet } from './support/fleet.ts';

const DEADLINE_MS = 180_000;
const map = (name: string, text: string) =>
  `apiVersion: v1\nkind: ConfigMap\nmetadata: { name: ${name} }\ndata: { text: "${text}" }\n`;

t.setTimeout(0);
t.beforeEach((t) => t.setTimeout(0));
const root = testdir(t, {
  shop: {
    'Chart.yaml': 'apiVersion: v2\nname: shop\nversion: 1.0.0\n',
    'values.yaml': '{ a: chart, b: chart, c: chart }',
    templates: { 'map.yaml': map('shop', '{{ .Values.a }} {{ .Values.b }} {{ .Values.c }}') },
  },
  base: {
    'kustomization.yaml': 'resources: [map.yaml]',
    'map.yaml': map('motd', `\${fleet.values.b} at \${fleet.site.name}`),
  },
  motd: { 'kustomization.yaml': 'resources: [../base]\nnamePrefix: my-' },
  'values.yaml': '{ b: file, c: file }',
});
await symlink(stockProgram('helm'), `${root}/helm`);
const { PATH } = process.env;
process.env['PATH'] = `${root}:${PATH}`;
t.teardown(() => Object.assign(process.env, { PATH }));
const {
  hub,
  sites: { north },
} = await LabFleet.start(t, {
  name: 'fleet-folder',
  sites: { north: { join: ['--label', 'region=north'] } },
});

const FLAGS = ['--to=all', '--namespace=shop', '--soak=0', `--values=${root}/values.yaml`];
const apply = (folder: string, ...flags: string[]) =>
  hub.skein(['fleet', 'apply', `${root}/${folder}`, ...FLAGS, ...flags]);
const texts = () => north.kubectl(['get', '-n=shop', 'configmaps', '-o=jsonpath={..data.text}']);
const phases = () => hub.kubectl(['get', 'bundles', '-o=jsonpath={.items[*].status.phase}']);
const until = (read: () => Promise<string>, wanted: string) =>
  waitFor(`${read.name} "${wanted}"`, async () => (await read()) === wanted, DEADLINE_MS);

await t.test('fleet: a chart and a kustomization reach a site with their values', async (t) => {
  await apply('shop', '--set=region=north:c=label');
  await apply('motd');
  await until(phases, 'Complete Complete');
  t.equal(await texts(), 'file at north chart file label');
  t.match(await apply('shop', '--set=region=north:c=label'), 'unchanged');
  await apply('shop');
  await until(texts, 'file at north chart file file');
});

await t.test('fleet: a renamed Bundle keeps the release of its chart', async (t) => {
  const uid = () => north.kubectl(['get', '-n=shop', 'configmap/shop', '-o=jsonpath={..uid}']);
  const before = await uid();
  const slip = ['fleet', 'apply', `${root}/shop`, ...FLAGS, '--name=store', '--dry-run'];
  t.match((await hub.trySkein(slip)).stderr, 'give --release-name shop');
  await apply('shop', '--name=store', '--release-name=shop');
  await hub.kubectl(['delete', 'bundle', 'shop']);
  await until(phases, 'Complete Complete');
  t.equal(await uid(), before);
  await hub.kubectl(['delete', 'bundles', '--all']);
  await until(texts, '');
});
