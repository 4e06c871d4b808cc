/**
 * Stuck processes under the real systemd: the consensus thread of a replica, a witness, the main
 * thread of a worker, and Docker. The faults overlap, because each takes a minute to be noticed.
 */

import { spawn } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import t from 'tap';
import { busyboxImage, readBusybox } from '../../scripts/lib/images.ts';
import { buildImageArchive } from '../../src/lab/image-archive.ts';
import { builtPackage } from './support/built-package.ts';
import { waitFor } from './support/cluster.ts';
import { DebianHost } from './support/debian-hosts.ts';
import { NODE_FLAGS } from './support/signed-packages.ts';

const HOLDER = new URL('../../src/lab/thread-holder.ts', import.meta.url).pathname;
const RESTART_MS_MAX = 240_000;
const WITNESS = 'skein-witness';
/** The lines in which the units of release 0.5.0 differ. */
const AS_RELEASED = `
  mkdir -p /etc/systemd/system/{skein,${WITNESS}}.service.d; cd /etc/systemd/system
  printf '[Service]\\nNotifyAccess=all\\n' > skein.service.d/old.conf
  printf '[Service]\\nNotifyAccess=none\\n' > ${WITNESS}.service.d/old.conf; systemctl daemon-reload`;
const SHORT_LIMIT = `
  mkdir -p /etc/systemd/system/skein.service.d; cd $_
  printf '[Service]\\nWatchdogSec=20\\n' > limit.conf; systemctl daemon-reload`;
const LIVE_RESTORE = `
  mkdir -p /etc/docker; echo '{ "live-restore": true }' > /etc/docker/daemon.json`;

t.setTimeout(0);
const [hosts, deb] = await Promise.all([
  DebianHost.start(t, 't-stuck', ['bookworm', 'trixie']),
  builtPackage(),
]);
const [replica, worker] = hosts as [DebianHost, DebianHost];
await Promise.all(
  hosts.map(async (host) => {
    await writeFile(`${host.root}/srv/package.deb`, deb);
    await host.run('apt-get install -y --no-install-recommends /srv/package.deb');
  }),
);
await replica.run(`${AS_RELEASED}; skein up ${NODE_FLAGS}`);
const token = await replica.run('skein token create --role worker');
await worker.run(`${SHORT_LIMIT}; ${LIVE_RESTORE}; skein join ${token} ${NODE_FLAGS}`);

const property = (host: DebianHost, name: string, unit = 'skein') =>
  host.run(`systemctl show --value --property=${name} ${unit}`);
const journal = (host: DebianHost, unit = 'skein') => host.run(`journalctl -o cat -u ${unit}`);

/** Stops one thread of the host's node, and leaves the other threads running. */
async function holdThread(host: DebianHost, name: 'consensus' | 'MainThread'): Promise<void> {
  const pid = await property(host, 'MainPID');
  const comm = await host.run(`grep -lx ${name} /proc/${pid}/task/*/comm`);
  const args = [`--pid=${await host.pidNamespace()}`, process.execPath, HOLDER];
  // The holder ends with the thread, and at the latest with the host.
  spawn('nsenter', [...args, comm.split('/')[4] ?? ''], { stdio: 'ignore' }).unref();
}

async function untilRestarted(host: DebianHost, unit = 'skein'): Promise<string> {
  const isRestarted = async () => (await property(host, 'NRestarts', unit)) !== '0';
  await waitFor(`the restart of ${unit}`, isRestarted, RESTART_MS_MAX);
  return journal(host, unit);
}

await t.test(
  "watchdog: doctor names the line that a witness's old unit lacks",
  { timeout: 0 },
  async (t) => {
    const { stdout } = await replica.tryRun('skein doctor');
    t.match(stdout, /skein-witness.service is not restarted.*NotifyAccess=main/s);
    t.notMatch(stdout, 'skein.service is not restarted');
    await replica.run(`rm -r /etc/systemd/system/${WITNESS}.service.d; systemctl daemon-reload
    skein up --witness --service`);
  },
);

await t.test("watchdog: a node's programs do not inherit its socket", { timeout: 0 }, async (t) => {
  await waitFor('Unbound', () => replica.run('busybox pidof unbound'));
  const environments = await replica.run(
    'cat /proc/$(busybox pidof unbound | cut -d" " -f1)/environ',
  );
  t.match(environments, 'PATH=');
  t.notMatch(environments, 'NOTIFY_SOCKET');
});

await t.test('stuck: what hangs is restarted, and containers go on', { timeout: 0 }, async (t) => {
  const image = busyboxImage('web:1', await readBusybox());
  await writeFile(`${worker.root}/srv/image.tar`, await buildImageArchive([image]));
  await worker.run('skein image load /srv/image.tar');
  const overrides = `--overrides='{"spec":{"nodeName":"${worker.plan.name}"}}'`;
  await replica.runClient(`kubectl run web --image=web:1 ${overrides} --command -- httpd -f
    kubectl wait --for=condition=Ready pod/web --timeout=120s`);
  // Until the first ping after its start, a process has the long limit.
  const isArmed = async () => (await property(replica, 'WatchdogUSec', WITNESS)) === '1min';
  await waitFor("the witness's limit", isArmed);
  const server = await worker.run('busybox pidof httpd');
  const dockerd = await property(worker, 'MainPID', 'docker');

  await worker.run(`kill -STOP ${dockerd}`);
  await replica.run(`kill -STOP ${await property(replica, 'MainPID', WITNESS)}`);
  await holdThread(replica, 'consensus');
  // The limit that a process has set must outlast a reload, as at the upgrade of any package.
  await replica.run('systemctl daemon-reload');
  t.match(await untilRestarted(replica), /consensus thread is stuck.*Watchdog timeout/s);
  t.match(await untilRestarted(replica, WITNESS), 'Watchdog timeout (limit 1min)');
  const isNew = async () => ![dockerd, '0'].includes(await property(worker, 'MainPID', 'docker'));
  await waitFor('the restart of Docker', isNew, RESTART_MS_MAX);
  t.match(await journal(worker), 'restarting Docker, which hangs');
  t.equal(
    await property(worker, 'NRestarts'),
    '0',
    'a node without cluster and Docker is not stuck',
  );

  await holdThread(worker, 'MainThread');
  t.match(await untilRestarted(worker), 'Watchdog timeout');
  await waitFor('the nodes', () => replica.run('skein status --check'));
  t.match(await waitFor('exec', () => replica.runClient('kubectl exec web -- hostname')), 'web');
  t.equal(await worker.run('busybox pidof httpd'), server);
});

await t.test(
  'watchdog: a stop is orderly, and leaves no limit for the next start',
  { timeout: 0 },
  async (t) => {
    await replica.run('systemctl stop skein');
    t.equal(await property(replica, 'Result'), 'success');
    // A release that sends no pings, as after a rollback.
    await replica.run(`cd /etc/systemd/system/skein.service.d
    printf '[Service]\\nExecStart=\\nExecStart=sleep 600\\n' > rollback.conf
    systemctl daemon-reload; systemctl start skein`);
    t.equal(await property(replica, 'WatchdogUSec'), '0');
  },
);
