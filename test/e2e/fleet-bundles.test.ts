/** A Bundle at a site of three real nodes: its secrets on disk, a hold, and a return without the hub. */

import { mkdir, writeFile } from 'node:fs/promises';
import t from 'tap';
import { DEFAULT_DATA_DIR } from '../../src/control/client.ts';
import type { SiteBundle } from '../../src/features/fleet/kinds/site-bundle.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { waitFor } from './support/cluster.ts';
import { LabFleet } from './support/fleet.ts';

const DEADLINE_MS = 180_000;
const GOOD = `
{apiVersion: v1, kind: ConfigMap, metadata: {name: shop}, data: {key: "plain-\${fleet.site.name}"}}
---
{apiVersion: v1, kind: Secret, metadata: {name: shop}, stringData: {a: sesame-file, b: "\${fleet.values.word}"}}
`;
/** No node takes its pod. */
const BROKEN = `${GOOD.replace('plain', 'broken')}---
{apiVersion: v1, kind: Pod, metadata: {name: web},
  spec: {nodeSelector: {absent: label}, containers: [{name: main, image: none}]}}
`;

t.setTimeout(0);

t.test('fleet: a site keeps, holds and undoes a Bundle by itself', async (t) => {
  const fleet = await LabFleet.start(t, { name: 'fleetbundle', sites: { north: { nodes: 3 } } });
  const { hub } = fleet;
  const { north } = fleet.sites;
  const folder = `${hub.directory('node1')}/shop`;
  await mkdir(folder);
  const apply = async (text: string, deadline: string) => {
    await writeFile(`${folder}/all.yaml`, text);
    const flags = ['--to=all', '--soak=0', '--set=word=sesame-value', `--deadline=${deadline}`];
    await hub.skein(['fleet', 'apply', folder, '-n', 'shop', ...flags]);
  };
  const kubectl = async (...args: string[]) =>
    north.kubectl([...args, '-n', 'shop'], { host: await north.leader() });
  const value = () => kubectl('get', 'configmap/shop', '-o=jsonpath={.data.key}');
  const until = (probe: () => Promise<boolean>) => waitFor(String(probe), probe, DEADLINE_MS);
  const status = async () =>
    (JSON.parse(await kubectl('get', 'sitebundle/shop', '-o=json')) as SiteBundle).status;

  await apply(GOOD, '5m');
  await until(async () => (await status())?.report?.state === 'Ready');
  t.equal(await kubectl('get', 'secret/shop', '-o=jsonpath={.data.b}'), btoa('sesame-value'));
  for (const cluster of [hub, north]) {
    const data = `${cluster.directory(await cluster.leader())}/root${DEFAULT_DATA_DIR}`;
    const words = `sesame-|${btoa('sesame-value')}|kube-public`;
    const found = await runCommand('grep', ['-rahoE', '--devices=skip', words, data]);
    t.same(
      new Set(found.trim().split('\n')),
      new Set(['kube-public']),
      'no secret is readable on disk',
    );
  }

  t.match(await north.trySkein(['fleet', 'hold', 'shpo']), {
    stderr: /no SiteBundle shpo; it has shop/,
  });
  await north.skein(['fleet', 'hold', 'shop']);
  await apply(BROKEN, '40s');
  await until(async () => (await status())?.report?.state === 'Held');
  t.equal(await value(), 'plain-north');
  await north.skein(['fleet', 'release', 'shop']);
  await until(async () => (await value()) === 'broken-north');
  await fleet.cut('north');
  await north.kill(await north.leader());
  await until(
    async () => (await value()) === 'plain-north' && (await kubectl('get', 'pods')) === '',
  );
  await until(async () => (await status())?.report?.state === 'Failed');
  t.match((await north.trySkein(['why', 'sitebundle/shop'])).stdout, /Pod web/);
  await kubectl('delete', 'configmap/shop', '--wait=false');
  await t.resolves(
    until(async () => (await value()) === 'plain-north'),
    'drift is repaired',
  );
});
