/** The service of a witness in the Debian package, from its join to `apt purge`. */

import { copyFile, writeFile } from 'node:fs/promises';
import t from 'tap';
import type { NodeStatusReport } from '../../src/control/types.ts';
import { VERSION } from '../../src/lib/version.ts';
import { testdir } from '../support/testdir.ts';
import { builtPackage } from './support/built-package.ts';
import { waitFor } from './support/cluster.ts';
import { DebianHost } from './support/debian-hosts.ts';
import { NODE_FLAGS, SignedPackages } from './support/signed-packages.ts';
import { statusOf, upgradesOf } from './support/upgraded-cluster.ts';

const INSTALL = 'apt-get install -y --no-install-recommends /srv/package.deb';
const GUARD = 'skein-upgrade-guard';
const MAIN_PID = 'systemctl show --value --property=MainPID skein-witness';

t.setTimeout(0);
const [hosts, deb] = await Promise.all([
  DebianHost.start(t, 't-debwitness', ['trixie', 'bookworm']),
  builtPackage(),
]);
const [node, witness] = hosts as [DebianHost, DebianHost];
await Promise.all(
  hosts.map(async (host) => {
    await writeFile(`${host.root}/srv/package.deb`, deb);
    await host.run(INSTALL);
  }),
);
await node.run(`skein up ${NODE_FLAGS}`);

const connected = () =>
  waitFor('the witness to be connected', async () => {
    const { stdout } = await witness.tryRun('skein witness list');
    return / running .* 1\/1$/m.test(stdout) && stdout;
  });

await t.test(
  'witness service: it joins at a terminal, without privileges',
  { timeout: 0 },
  async (t) => {
    const token = await node.run('skein token create --role witness');
    t.match(await witness.type(`skein join --witness ${token}`), /runs as skein-witness.service/);
    await connected();
    const status = await witness.run(`cat /proc/$(${MAIN_PID})/status`);
    t.match(status, /^Uid:\t[1-9]/m);
    t.match(status, /^CapEff:\t0+$/m);
    const { witnesses } = JSON.parse(await node.run('skein status -o json')) as NodeStatusReport;
    t.match(witnesses, [{ node: witness.plan.name, connected: true }]);
  },
);

await t.test(
  'witness service: settings outlast an upgrade and a power cut',
  { timeout: 0 },
  async (t) => {
    await witness.run('skein up --witness --service --link metered');
    const before = await witness.run(MAIN_PID);
    await witness.run('touch /var/cache/skein-witness/former');
    await witness.run('dpkg --install /srv/package.deb');
    await connected();
    t.notMatch(await witness.run('ls /var/cache/skein-witness/'), 'former', 'its cache is new');
    t.not(await witness.run(MAIN_PID), before, 'the upgrade has restarted it');
    await witness.reboot();
    t.match(await connected(), / metered /);
  },
);

await t.test(
  'witness service: skein upgrade includes it, once its machine trusts the key',
  { timeout: 0 },
  async (t) => {
    const [built, next] = [`${testdir(t)}/skein.deb`, `${VERSION}+next`];
    await writeFile(built, deb);
    const packages = new SignedPackages(built);
    await copyFile((await packages.variant(next)).path, `${node.root}/srv/next.deb`);
    for (const { root } of hosts) await writeFile(`${root}/srv/key.pub`, packages.publicKey);
    await node.run('skein upgrade keys add /srv/key.pub');
    const version = async () =>
      JSON.parse((await witness.tryRun('skein witness list -o json')).stdout).version;
    t.match(await node.tryRun('skein upgrade --stable 1 /srv/next.deb'), {
      code: 1,
      stdout: /but not the witness .*skein witness trust/,
    });
    t.strictSame([(await statusOf(node)).version, await version()], [next, VERSION]);
    t.equal(await witness.run(`${MAIN_PID}-installer`), '0', 'nothing has run as root');

    await witness.run('skein witness trust /srv/key.pub');
    const told = async () => (await statusOf(node)).witnesses?.[0]?.version;
    const upgrade = node.run('skein upgrade --stable 20 /srv/next.deb');
    const isOnTrial = async () =>
      (await upgradesOf(node)).some(({ status }) => status?.nodes.at(-1)?.reason === 'OnTrial');
    await Promise.race([upgrade, waitFor('its trial', isOnTrial, 300_000)]);
    await witness.run(`systemctl kill --signal=KILL ${GUARD}`);
    const isDead = async () =>
      (await witness.run(`systemctl show --value --property=SubState ${GUARD}`)) === 'auto-restart';
    await waitFor('the end of its guard', isDead);
    t.has(await witness.tryRun(`test -d /run/${GUARD}`), { code: 0 }, 'it is still on trial');
    await witness.reboot();
    await connected();
    t.notOk(await told(), 'on trial it tells no cluster its version, even after a power cut');
    t.match(await upgrade, new RegExp(`^${witness.plan.name} +Upgraded`, 'm'));
    await waitFor('its version', async () => (await told()) === next);
    t.match(await witness.run(`cat /proc/$(${MAIN_PID})/status`), /^CapEff:\t0+$/m);
    t.equal(
      await witness.run('stat -c "%a %U %G" /run/skein-witness-installer.sock'),
      '660 root skein-witness-installer',
    );

    t.match(await node.run('skein upgrade --undo'), 'every change of this Upgrade is undone');
    t.equal(await version(), VERSION);
  },
);

await t.test('witness service: a purge leaves nothing', { timeout: 0 }, async (t) => {
  await witness.run('apt-get purge -y skein');
  t.equal(await witness.run(`find / /run -xdev -iname '*skein*' -prune`), '');
});
