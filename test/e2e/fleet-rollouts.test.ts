/** Roll-outs from a real hub to two real sites, one of them behind NAT. */

import { mkdir, writeFile } from 'node:fs/promises';
import t from 'tap';
import { waitFor } from './support/cluster.ts';
import { LabFleet } from './support/fleet.ts';

const DEADLINE_MS = 180_000;
const HUB_HOST = 'node1';
const SETTINGS = `
selector: all
rollout: { waves: [{ selector: region=north }], soakSeconds: 1 }
`;
const MANIFEST = `
apiVersion: apps/v1
kind: Deployment
metadata: { name: shop }
spec:
  selector: { matchLabels: { app: shop } }
  template:
    metadata: { labels: { app: shop, version: "\${fleet.values.version}" } }
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - { name: shop, image: "\${fleet.values.image}", imagePullPolicy: Never, command: [sleep, "9999"] }
`;

t.setTimeout(0);
t.beforeEach((t) => t.setTimeout(0));
const fleet = await LabFleet.start(t, {
  name: 'fleet-waves',
  sites: {
    north: { images: true, join: ['--label', 'region=north'] },
    south: { images: true, nat: true },
  },
});
const {
  hub,
  sites: { north, south },
} = fleet;
const folder = `${hub.directory(HUB_HOST)}/shop`;
await mkdir(folder);
await writeFile(`${folder}/fleet.yaml`, SETTINGS);
await writeFile(`${folder}/shop.yaml`, MANIFEST);

const apply = (version: string, ...flags: string[]) =>
  hub.trySkein([
    'fleet',
    'apply',
    folder,
    '--no-images',
    '--deadline=2m',
    '--set=image=busybox',
    `--set=version=${version}`,
    ...flags,
  ]);
const versionsAt = (site: typeof north, kind = 'deployments') =>
  site.kubectl(['get', kind, '-o=jsonpath={.items[*].spec.template.metadata.labels.version}']);
const versions = async () => `${await versionsAt(north)},${await versionsAt(south)}`;
const sitesRun = (wanted: string) =>
  waitFor(`the versions ${wanted}`, async () => (await versions()) === wanted, DEADLINE_MS);
const hubShows = (pattern: RegExp) =>
  waitFor(
    `a Bundle like ${pattern}`,
    async () => pattern.test(await hub.kubectl(['get', 'bundles', '-o=wide'])),
    DEADLINE_MS,
  );

await t.test('fleet: a folder reaches both sites', async (t) => {
  t.match(await apply('v1', '--wait'), { code: 0, stdout: /created.*2\/2 sites ready/s });
  t.equal(await versions(), 'v1,v1');
});

await t.test('fleet: a broken revision stops at the first wave, and is undone', async (t) => {
  const result = await apply('bad', '--set=image=absent', '--deadline=5s', '--wait');
  t.match(result, { code: 1, stderr: /failed at site north.*return to shop-/ });
  await hubShows(/Undone .*2\/2 .*False/);
  t.same([await versions(), await versionsAt(south, 'replicasets')], ['v1,v1', 'v1']);
  t.match(await hub.skein(['fleet', 'undo', 'shop', '--wait']), '2/2 sites ready');
});

const backup = [`${folder}.backup`, `--passphrase-file=${folder}.passphrase`];

await t.test('fleet: a site that is cut off is pending, and catches up', async (t) => {
  await writeFile(`${folder}.passphrase`, 'a long passphrase for a test\n');
  await hub.skein(['backup', ...backup]);
  await fleet.cut('south');
  await apply('v2');
  await hubShows(/Complete .*1\/2 +1 +0 .*True/);
  t.equal(await versions(), 'v2,v1');
  await fleet.heal();
  await hubShows(/Complete .*2\/2/);
});

await t.test('fleet: a restored hub downgrades nothing, and its next apply works', async (t) => {
  await hub.stopHost(HUB_HOST);
  await hub.skein(['reset', '--yes'], HUB_HOST);
  await hub.skein(['restore', ...backup, `--advertise-address=${hub.address(HUB_HOST)}`], HUB_HOST);
  await hub.startHost(HUB_HOST);
  await hub.skein(['fleet', 'accept', '--all']);
  await hubShows(/2 of the sites got this Bundle from a later state/);
  t.equal(await versions(), 'v2,v2');
  await apply('v3', '--wave=100%');
  await sitesRun('v3,v3');
  await hub.kubectl(['delete', 'bundle', 'shop']);
  await sitesRun(',');
});
