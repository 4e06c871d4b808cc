/** docs/start/fleet.md with a hub and two sites, with the commands and manifests read from the page. */

import { mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import t from 'tap';
import { busyboxImage, readBusybox } from '../../scripts/lib/images.ts';
import { DEFAULT_DATA_DIR } from '../../src/control/client.ts';
import { buildImageArchive } from '../../src/lab/image-archive.ts';
import { waitFor } from './support/cluster.ts';
import { LabFleet } from './support/fleet.ts';
import { httpGet } from './support/http.ts';
import { PageCommands } from './support/page-commands.ts';
import { SKEIN } from './support/program.ts';

const PAGE = 'start/fleet.md';
const DEADLINE_MS = 240_000;
const HUB_HOST = 'node1';
const SERVER = `#!/bin/sh
echo -n "$SITE $1" > /tmp/index.html
httpd -f -h /tmp &
trap exit TERM
wait`;
const MOTD = '{apiVersion: v1, kind: ConfigMap, metadata: {name: motd}, data: {text: Hello}}';

const fleet = await LabFleet.start(t, {
  name: 'fleet-start',
  sites: { 'shop-1': { join: false }, 'shop-2': { join: false, nat: true } },
});
const { hub } = fleet;
const { 'shop-1': first, 'shop-2': second } = fleet.sites;
const sites = [first, second];
/** The user's folder, which all hosts see, and which outlives the hub's data directory. */
const desk = `${hub.directory(HUB_HOST)}/desk`;
const [commands, manifests] = [new PageCommands(PAGE), new PageCommands(PAGE, 'yaml')];

/** Runs lines as root on a host, with the hub's kubeconfig; rejects with the output if one fails. */
async function run(lines: readonly string[], host = HUB_HOST): Promise<string> {
  const setup = `cd ${desk}; export PATH=${dirname(SKEIN)}:$PATH KUBECONFIG=${hub.kubeconfig}`;
  const shell = ['sh', '-ec', [setup, ...lines].join('\n')];
  const { code, stdout, stderr } = await hub.tryOnHost(host, shell, DEADLINE_MS);
  if (code !== 0) throw new Error(`exit ${code}: ${lines.join('; ')}\n${stdout}${stderr}`);
  return stdout;
}

function until(read: () => Promise<string>, pattern: RegExp): Promise<string> {
  const probe = async () => {
    const text = await read();
    if (!pattern.test(text)) throw new Error(text);
    return text;
  };
  return waitFor(String(pattern), probe, DEADLINE_MS);
}

const atBoth = async (read: (site: typeof first) => Promise<string>) =>
  (await Promise.all(sites.map(read))).join(', ');
const answers = () =>
  atBoth((site) => httpGet(site, undefined, `http://${site.address(site.hosts[0] ?? '')}:30080/`));
const bundles = () => hub.kubectl(['get', 'bundles', '-o=wide']);
/** Changes if an object is replaced, or if the Deployment's spec is written. */
const identities = () =>
  atBoth((site) =>
    site.kubectl([
      ...['get', '-n=shop', 'deployment/shop', 'service/shop', 'configmap/motd'],
      '-o=jsonpath={.items[*].metadata.uid} {.items[0].metadata.generation}',
    ]),
  );

t.beforeEach((t) => t.setTimeout(0));

await t.test('fleet: two sites join, and serve an image that only the hub had', async (t) => {
  await mkdir(`${desk}/shop`, { recursive: true });
  for (const file of ['shop.yaml', 'fleet.yaml'])
    await writeFile(`${desk}/shop/${file}`, manifests.next().join('\n'));
  for (const version of [1, 2]) {
    const options = { script: SERVER, command: ['/bin/serve', `v${version}`] };
    const image = busyboxImage(`shop:${version}`, await readBusybox(), options);
    await writeFile(`${desk}/shop-${version}.tar`, await buildImageArchive([image]));
  }
  await run(commands.next({ hub: hub.address(HUB_HOST) }));
  const join = commands.next({ site: '$site', ring: '$ring' });
  await run(['site=shop-1 ring=test', ...join], await first.leader());
  await run(['site=shop-2 ring=main', ...join], await second.leader());
  t.match(await run(commands.next()), '2/2 sites ready');
  await until(answers, /shop-1 v1, shop-2 v1/);
});

await t.test('fleet: the hub shows both sites, and reaches the one behind NAT', async (t) => {
  const [status, lookInside] = [commands.next(), commands.next()];
  await until(() => run(status), /^shop-1 +ok .*1\/1.*^shop-2 +ok .*1\/1/ms);
  await until(() => run(lookInside), /^shop-\S+ +1\/1 +Running/m);
  t.match(await run(commands.next()), 'hub.backup');
});

await t.test('fleet: a broken revision takes no shop down', async (t) => {
  await t.rejects(run(commands.next()), /failed at site shop-1/);
  t.equal(await answers(), 'shop-1 v1, shop-2 v1');
  const probes = ['get', 'replicasets', '-n=shop', '-o=jsonpath={..httpGet.path}'];
  t.equal(await second.kubectl(probes), '/', 'the second wave has never had it');
  await until(bundles, /Undone .*2\/2/);
});

await t.test('fleet: a new image and a new Bundle follow the backup', async (t) => {
  await writeFile(`${desk}/motd.yaml`, MOTD);
  await Promise.all([
    run(commands.next()),
    run(['skein fleet apply motd.yaml -n shop --to all --wave 100% --soak 0 --wait']),
  ]);
  await t.resolves(until(answers, /shop-1 v2, shop-2 v2/));
});

await t.test('fleet: the sites serve and repair drift after the hub is destroyed', async (t) => {
  await hub.kill(HUB_HOST);
  // The directory itself is mounted in the host.
  const data = `${hub.directory(HUB_HOST)}/root${DEFAULT_DATA_DIR}`;
  for (const name of await readdir(data)) await rm(`${data}/${name}`, { recursive: true });
  await run(['docker rmi --force $(docker images --quiet shop | sort -u)']);
  await first.kubectl(['delete', '-n=shop', 'service/shop', 'configmap/motd', '--wait=false']);
  const host = await second.leader();
  await second.kill(host, true);
  await second.startHost(host);
  await waitFor('the objects at both sites', identities, DEADLINE_MS);
  await second.kubectl(['delete', '-n=shop', 'deployment/shop', '--wait=false']);
  await waitFor('the deleted Deployment', identities, DEADLINE_MS);
  await second.kubectl(['rollout', 'status', '-n=shop', 'deployment/shop'], {
    deadlineMs: DEADLINE_MS,
  });
  await t.resolves(until(answers, /shop-1 v2, shop-2 v2/));
});

await t.test('fleet: an older backup deletes and downgrades nothing', async (t) => {
  const before = await identities();
  const [restore, up] = commands.next();
  await run([`${restore} --advertise-address=${hub.address(HUB_HOST)}`]);
  t.equal(up, 'skein up --service', 'the lab stands in for systemd');
  await hub.startHost(HUB_HOST);
  t.match(await run(commands.next()), 'Accepted 2 sites');
  await until(() => run(['skein fleet status bundle/shop']), /^shop-1 +Ahead.*\nshop-2 +Ahead/m);
  t.notMatch(await bundles(), 'motd');
  t.match(await run(commands.next()), '2/2 sites ready');
  t.equal(await identities(), before);
  t.equal(await answers(), 'shop-1 v2, shop-2 v2');
  t.strictSame([commands.remaining, manifests.remaining], [[], []], 'no block is left out');
});

await t.test('fleet: the restored hub changes the Bundle that its backup lacked', async (t) => {
  await writeFile(`${desk}/motd.yaml`, MOTD.replace('Hello', 'Again'));
  await run(['skein fleet apply motd.yaml -n shop --to all --wave 100%']);
  const get = ['get', '-n=shop', 'configmap/motd', '-o=jsonpath={.data.text}'];
  await t.resolves(until(() => atBoth((site) => site.kubectl(get)), /Again, Again/));
});
