/** The guard of upgrades with systemd and the real package. The test gives the orders. */

import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { busyboxImage, readBusybox } from '../../scripts/lib/images.ts';
import { Guard } from '../../src/features/maintenance/node/upgrades/guard.ts';
import { THIS_MACHINE } from '../../src/features/maintenance/node/upgrades/machine.ts';
import { buildImageArchive } from '../../src/lab/image-archive.ts';
import { VERSION } from '../../src/lib/version.ts';
import { waitFor } from './support/cluster.ts';
import type { DebianHost } from './support/debian-hosts.ts';
import { NODE_FLAGS, startPackagedHosts } from './support/signed-packages.ts';

const STEP_MS_MAX = 180_000;
const SERVERS =
  'for name in httpd haproxy unbound; do busybox pidof $name | xargs -n1 | sort -n | head -1; done';

t.setTimeout(0);
const { hosts, packages } = await startPackagedHosts(t, 't-guard', 1);
const [host] = hosts as [DebianHost];
const guard = new Guard('/var/lib/skein', {
  ...THIS_MACHINE,
  root: host.root,
  run: (...command) => host.run(command.join(' ')),
});
const [next] = await Promise.all([
  packages.variant('9.0.0', {
    'DEBIAN/postinst': (text) => text.replace('set -e', '$&\n. /srv/in-postinst'),
  }),
  host.run(`skein up ${NODE_FLAGS}`),
]);

const test = (name: string, body: (t: Test) => Promise<void>) =>
  t.test(`guard: ${name}`, { timeout: 0 }, (t) =>
    body(t).catch(async (error: unknown) => {
      t.comment(await host.run('journalctl --lines=60 --unit="skein*"'));
      throw error;
    }),
  );

async function begin(id: string, inPostinst: string): Promise<void> {
  await writeFile(`${host.root}/srv/in-postinst`, inPostinst);
  await guard.begin({ id, path: next.path, version: '9.0.0', confirmSeconds: 600 });
}

/** Waits for the phase, and then for a healthy node. Returns its version. */
async function versionAt(phase: string): Promise<string> {
  await waitFor(phase, async () => (await guard.read())?.phase === phase, STEP_MS_MAX);
  await waitFor('a healthy node', () => host.run('skein status --check'), STEP_MS_MAX);
  return JSON.parse(await host.run('skein status -o json')).version;
}

await test('a failing postinst is rolled back while the Ingress answers', async (t) => {
  const script = '#!/bin/sh\ntrap exit TERM; httpd -f -h /etc & wait';
  const image = busyboxImage('web:1', await readBusybox(), { script });
  await writeFile(`${host.root}/srv/image.tar`, await buildImageArchive([image]));
  await host.run('skein image load /srv/image.tar');
  await host.runClient(`kubectl run web --image=web:1 --port=80 --expose
    kubectl create ingress web --default-backend=web:80`);
  const request = `busybox wget -qO- http://${host.plan.address}/hostname`;
  await waitFor('the Ingress', () => host.run(request));
  const before = await host.run(SERVERS);
  t.match(before, /^\d+\n\d+\n\d+$/);
  await begin('a', `echo "node $(systemctl is-active skein), answer $(${request})"; exit 1`);
  t.equal(await versionAt('RolledBack'), VERSION);
  t.match((await guard.read())?.message, 'node inactive, answer web');
  t.equal(await host.run(SERVERS), before, 'pod and daemons are the same processes');
  t.equal(await host.run('dpkg --verify skein; dpkg --audit'), '');
});

await test('it goes on after power cuts in dpkg and in the trial', async (t) => {
  const inPostinst = '[ -e /srv/cut ] || { touch /srv/cut; sleep 600; }';
  await begin('b', inPostinst);
  await waitFor('postinst', async () => existsSync(`${host.root}/srv/cut`), STEP_MS_MAX);
  await host.run(
    `echo 'systemctl show --value -p ExecMainPID skein >/srv/early' >/srv/in-postinst`,
  );
  await host.reboot();
  t.equal(await versionAt('Trial'), '9.0.0');
  t.equal(await host.run('cat /srv/early'), '0', 'the half-installed node was not started');
  await host.reboot();
  t.equal(await versionAt('Trial'), '9.0.0');
  await guard.request('confirm');
  t.equal(await versionAt('Confirmed'), '9.0.0');
});

await test('a purge removes it, and the way back', async (t) => {
  await host.run('apt-get purge --yes skein');
  t.equal(await host.run('find /etc /usr /var/lib -xdev -iname "*skein*" -prune'), '');
});
