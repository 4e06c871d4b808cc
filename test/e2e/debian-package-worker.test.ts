/** An Upgrade from a URL, in a cluster of a replica and a worker. */

import { copyFile, writeFile } from 'node:fs/promises';
import t from 'tap';
import { THIS_MACHINE } from '../../src/features/maintenance/node/upgrades/machine.ts';
import { waitFor } from './support/cluster.ts';
import type { DebianHost } from './support/debian-hosts.ts';
import { NODE_FLAGS, startPackagedHosts } from './support/signed-packages.ts';
import { statusOf, upgradesOf } from './support/upgraded-cluster.ts';

const UPGRADE_MS_MAX = 400_000;
const KEPT =
  'find /var/lib/skein-upgrade /var/lib/skein/packages -size +100k; find /etc -name "skein-upgrade*"';

t.setTimeout(0);
const { hosts, packages } = await startPackagedHosts(t, 't-upworker', 2);
const [replica, worker] = hosts as [DebianHost, DebianHost];
const [next] = await Promise.all([
  packages.variant('9.0.0'),
  replica.run(`skein up ${NODE_FLAGS}`),
]);
await waitFor('the kinds', () => upgradesOf(replica));
await worker.run(
  `skein join ${await replica.run('skein token create --role worker')} ${NODE_FLAGS}`,
);

await t.test('upgrade: one download serves replica and worker', { timeout: 0 }, async (t) => {
  await copyFile(next.path, `${replica.root}/srv/next.deb`);
  await writeFile(`${replica.root}/srv/key.pub`, packages.publicKey);
  await replica.run(`skein upgrade keys add /srv/key.pub
    systemd-run -p StandardError=file:/srv/requests busybox httpd -f -vv -p 127.0.0.1:8099 -h /srv`);
  const url = 'http://127.0.0.1:8099/next.deb';
  const source = { architecture: THIS_MACHINE.architecture, digest: next.digest, url };
  const spec = { packages: [source], stableSeconds: 1, soakSeconds: 0 };
  const upgrade = { apiVersion: 'skein.io/v1', kind: 'Upgrade', metadata: { name: 'next' }, spec };
  await replica.runClient(`echo '${JSON.stringify(upgrade)}' | kubectl create -f -`);
  const isCompleted = async (): Promise<true> => {
    const status = (await upgradesOf(replica))[0]?.status;
    if (status?.phase === 'Completed') return true;
    throw new Error(JSON.stringify(status));
  };
  await waitFor('the upgrade', isCompleted, UPGRADE_MS_MAX);
  t.equal(await replica.run('grep -c url: /srv/requests'), '1');
  for (const host of hosts) {
    t.equal((await statusOf(host)).version, '9.0.0');
    await waitFor('packages and guard to go', async () => (await host.run(KEPT)) === '');
  }
});

await t.test("upgrade: skein uninstall removes the guard's record", { timeout: 0 }, async (t) => {
  t.equal(await worker.run('cat /var/lib/skein-upgrade/state'), 'Confirmed');
  await worker.run('skein uninstall --yes');
  t.notMatch(await worker.run('ls /var/lib'), 'skein');
});
