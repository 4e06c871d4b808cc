/** A real site joins a real hub, both are restored from backups, and it is revoked and joins again. */

import { mkdir, readFile, writeFile } from 'node:fs/promises';
import t from 'tap';
import { waitFor } from './support/cluster.ts';
import { LabFleet } from './support/fleet.ts';
import { SKEIN } from './support/program.ts';

const DEADLINE_MS = 120_000;
const GUIDE = new URL('../../docs/guides/fleet/sites.md', import.meta.url);
const HEALTH =
  '-o=jsonpath={range .status.conditions[?(@.type=="Healthy")]}{.status} {.reason}{end}';

const fleet = await LabFleet.start(t, { name: 'fleet-sites', sites: { north: { join: false } } });
const { hub } = fleet;
const { north } = fleet.sites;
const [HUB_HOST, SITE_HOST] = ['node1', 'node2'];
const tokenFile = `${north.directory(SITE_HOST)}/fleet-token`;
const join = ['fleet', 'join', '--token-file', tokenFile];

function shows(cluster: typeof hub, get: readonly string[], pattern: RegExp): Promise<string> {
  const probe = async () => {
    const text = await cluster.kubectl(['get', ...get]);
    if (!pattern.test(text)) throw new Error(text);
    return text;
  };
  return waitFor(`${get[0]} like ${pattern}`, probe, DEADLINE_MS);
}

/** Resolves with the count of the site's ratchet at the hub, once it is at least `least`. */
function ratchetReaches(least: number): Promise<number> {
  const probe = async () => {
    const count = Number(
      await hub.kubectl(['get', 'site/north', '-o=jsonpath={.status.ratchet.count}']),
    );
    if (count < least) throw new Error(`it is at ${count}`);
    return count;
  };
  return waitFor(`the ratchet to reach ${least}`, probe, DEADLINE_MS);
}

const hubMay = (...action: string[]): Promise<boolean> =>
  north.kubectl(['auth', 'can-i', '--as=system:serviceaccount:skein-fleet:hub', ...action]).then(
    () => true,
    () => false,
  );

/** Returns a function that wipes the cluster and restores this backup. */
async function backUp(cluster: typeof hub, host: string): Promise<() => Promise<void>> {
  const path = `${cluster.directory(host)}/backup`;
  await writeFile(`${path}.passphrase`, 'a long passphrase for a test\n');
  const backup = [path, `--passphrase-file=${path}.passphrase`];
  await cluster.skein(['backup', ...backup], host);
  return async () => {
    await cluster.stopHost(host);
    await cluster.skein(['reset', '--yes'], host);
    await cluster.skein(
      ['restore', ...backup, `--advertise-address=${cluster.address(host)}`],
      host,
    );
    await cluster.startHost(host);
  };
}

t.beforeEach((t) => t.setTimeout(0));

await t.test('a site joins with a token, and can narrow the rights of its hub', async (t) => {
  await writeFile(tokenFile, await hub.skein(['fleet', 'token', '--name=north']));
  t.match(await north.trySkein(['fleet', 'join', 'nonsense']), {
    code: 1,
    stderr: /token is incomplete/,
  });
  t.match(await north.skein([...join, '--label', 'region=north']), /the hub is root/);
  await shows(hub, ['sites', '-l', 'region=north'], /^north +True/m);
  t.match(await hub.skein(['fleet', 'token', 'list']), /1\/1 +north/);
  for (const resource of [
    'backupschedules',
    'alertreceivers',
    'rebootpolicies',
    'certificateissuers',
  ])
    t.ok(await hubMay('create', resource), resource);
  await north.onHost(SITE_HOST, ['sh', '-c', `${SKEIN} fleet join - -n shop < ${tokenFile}`]);
  t.match(await north.skein(['fleet', 'join']), 'rights here are unchanged');
  t.ok(await hubMay('create', 'deployments', '-n', 'shop'));
  t.notOk(await hubMay('create', 'deployments'));
  t.notOk(await hubMay('patch', 'namespace/shop', '-n', 'shop'));
});

await t.test('both keys are replaced, and a Bundle from before still arrives', async (t) => {
  const keys = async () =>
    (
      await north.kubectl(['get', 'hub/hub', '-o=jsonpath={.status.hubKey} {.status.siteKey}'])
    ).split(' ');
  const before = await keys();
  const file = `${hub.directory(HUB_HOST)}/prices.yaml`;
  await writeFile(file, '{ apiVersion: v1, kind: ConfigMap, metadata: { name: prices } }');
  await north.stopHost(SITE_HOST);
  await hub.skein(['fleet', 'apply', file, '-n', 'shop', '--to', 'region=north', '--no-images']);
  await shows(hub, ['bundlerevisions'], /prices/);
  await hub.skein(['fleet', 'rotate', 'hub']);
  await shows(hub, ['sites'], /^north +False/m);
  t.match(await hub.trySkein(['fleet', 'rotate', 'hub', '--finish']), {
    code: 1,
    stdout: /until they connect: north/,
  });
  await north.startHost(SITE_HOST);
  await shows(north, ['configmaps', '-n', 'shop'], /prices/);
  t.match(await hub.skein(['fleet', 'rotate', 'hub', '--finish']), 'No site trusts a former key');
  t.match(await north.skein(['fleet', 'rotate', 'site']), 'the hub refuses the old one');
  const after = await keys();
  t.equal(new Set([...before, ...after]).size, 4);
  t.equal(await hub.kubectl(['get', 'site/north', '-o=jsonpath={.spec.key}']), after[1]);
});

await t.test('a restored hub refuses its site until that is accepted', async (t) => {
  const count = await ratchetReaches(1);
  const restore = await backUp(hub, HUB_HOST);
  await north.kill(SITE_HOST);
  await north.startHost(SITE_HOST);
  await ratchetReaches(count + 1);
  await north.stopHost(SITE_HOST);
  await restore();
  await shows(hub, ['site/north', HEALTH], /False HubRestored/);
  await north.startHost(SITE_HOST);
  await shows(north, ['hub/hub', HEALTH], /False HubRestored/);
  t.match((await hub.trySkein(['why'])).stdout, /fleet\s+accept\s+--all/);
  t.match(await hub.skein(['fleet', 'accept', '--all']), 'Accepted one site');
  await shows(north, ['hub/hub', HEALTH], /True Connected/);
  await ratchetReaches(count + 1);
  t.notMatch(await hub.kubectl(['get', 'events']), 'CopyDetected');
});

await t.test('a restored site is refused until it is accepted', async (t) => {
  await (await backUp(north, SITE_HOST))();
  await shows(hub, ['site/north', HEALTH], /False CopyDetected/);
  await shows(north, ['hub/hub', HEALTH], /False CopyDetected/);
  t.match((await hub.trySkein(['why', 'site/north'])).stdout, /fleet\s+accept\s+north/);
  await hub.skein(['fleet', 'accept', 'north']);
  await shows(north, ['hub/hub', HEALTH], /True Connected/);
});

await t.test('a revoked site stays out, and leaves with its objects', async (t) => {
  await north.kubectl(['create', 'configmap', 'till', '-n', 'shop']);
  await hub.skein(['fleet', 'revoke', 'north']);
  await shows(north, ['hub/hub', HEALTH], /False UnknownSite/);
  t.match(await north.trySkein(join), { code: 1, stderr: /before this site was revoked/ });
  await shows(hub, ['events', '--field-selector', 'reason=UnknownSite'], /accept north --key/);
  await north.skein(['fleet', 'leave']);
  t.notOk(await hubMay('create', 'deployments', '-n', 'shop'));
  t.match(await north.kubectl(['get', 'configmaps', '-n', 'shop']), 'till');
});

await t.test("the guide's manifest joins a site without a command", async (t) => {
  const [, example = ''] = /```yaml\n(.*?)```/s.exec(await readFile(GUIDE, 'utf8')) ?? [];
  const token = (await hub.skein(['fleet', 'token'])).trim();
  const manifest = example
    .replace('<token>', token)
    .replace('hub.example.com', hub.address(HUB_HOST));
  const folder = `${north.directory(SITE_HOST)}/root/etc/skein/manifests`;
  await mkdir(folder, { recursive: true });
  await writeFile(`${folder}/hub.yaml`, manifest);
  await shows(hub, ['sites', '-l', 'region=north'], /^shop-12 +True/m);
  t.match(await north.trySkein(['fleet', 'leave']), { code: 1, stderr: /manifests folder/ });
});
