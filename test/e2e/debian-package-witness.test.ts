/** The service of a witness in the Debian package, from its join to `apt purge`. */

import { writeFile } from 'node:fs/promises';
import t from 'tap';
import type { NodeStatusReport } from '../../src/control/types.ts';
import { builtPackage } from './support/built-package.ts';
import { waitFor } from './support/cluster.ts';
import { DebianHost } from './support/debian-hosts.ts';

const INSTALL = 'apt-get install -y --no-install-recommends /srv/package.deb';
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
await node.run('skein up --service');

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
    await witness.run('dpkg --install /srv/package.deb');
    await connected();
    t.not(await witness.run(MAIN_PID), before, 'the upgrade has restarted it');
    await witness.reboot();
    t.match(await connected(), / metered /);
  },
);

await t.test('witness service: a purge leaves nothing', { timeout: 0 }, async (t) => {
  await witness.run('apt-get purge -y skein');
  t.equal(await witness.run(`find / /run -xdev -iname '*skein*' -prune`), '');
});
