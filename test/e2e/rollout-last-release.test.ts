/** The last release's package judges and installs this version: at a site by its hub, then at the hub. */

import { copyFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import t from 'tap';
import { runCommand } from '../../src/lib/linux/command.ts';
import { VERSION } from '../../src/lib/version.ts';
import { scratch } from '../support/data-dir.ts';
import { ARCHITECTURE, builtPackage } from './support/built-package.ts';
import { waitFor } from './support/cluster.ts';
import { DebianHost } from './support/debian-hosts.ts';
import { LAST_RELEASE, packageLastRelease } from './support/releases.ts';
import { installPackage, NODE_FLAGS, SignedPackages } from './support/signed-packages.ts';
import { statusOf, upgradesOf } from './support/upgraded-cluster.ts';

t.setTimeout(0);
const [released, deb] = await Promise.all([
  packageLastRelease(await scratch(t), ARCHITECTURE),
  builtPackage(),
]);
const built = join(await scratch(t), 'skein.deb');
await writeFile(built, deb);
const packages = new SignedPackages(built);
await packages.sign(built);
const hosts = await DebianHost.start(t, 't-roll-last', ['bookworm', 'bookworm']);
const [hub, site] = hosts as [DebianHost, DebianHost];
const versions = () => Promise.all(hosts.map(async (host) => (await statusOf(host)).version));

async function startCluster(host: DebianHost): Promise<void> {
  await installPackage(host, released);
  await host.run(`skein up ${NODE_FLAGS}`);
  await writeFile(`${host.root}/srv/key.pub`, packages.publicKey);
  await waitFor('the kinds', () => upgradesOf(host));
  await host.run('skein upgrade keys add /srv/key.pub');
}

await t.test(`rollout: a hub of ${LAST_RELEASE} upgrades its site`, { timeout: 0 }, async (t) => {
  await Promise.all(hosts.map(startCluster));
  await copyFile(built, `${hub.root}/srv/new.deb`);
  await copyFile((await runCommand('which', ['kubectl'])).trim(), `${hub.root}/usr/bin/kubectl`);
  for (const host of hosts)
    await waitFor("the fleet's kinds", () => host.runClient('kubectl get sites,bundles,hubs'));
  await site.run(`skein fleet join ${await hub.run('skein fleet token')} --name north`);
  t.strictSame(await versions(), [LAST_RELEASE, LAST_RELEASE]);
  await hub.run('skein fleet upgrade /srv/new.deb --to all --soak 0s --stable 2s --wait');
  t.strictSame(await versions(), [LAST_RELEASE, VERSION]);
});

await t.test(`rollout: ${LAST_RELEASE} upgrades itself, and returns`, { timeout: 0 }, async (t) => {
  await hub.run('skein upgrade --stable 2s /srv/new.deb');
  t.strictSame(await versions(), [VERSION, VERSION]);
  await hub.run('skein upgrade --undo');
  t.strictSame(await versions(), [LAST_RELEASE, VERSION]);
});
