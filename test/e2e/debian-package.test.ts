/**
 * The Debian package on fresh systems of Debian 12 and 13, from `apt install` to `apt purge`. The
 * first tests follow docs/start/quick-start.md, and read their commands from it.
 */

import { hash } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import type { V1Pod } from '@kubernetes/client-node';
import t, { type Test } from 'tap';
import { busyboxImage, readBusybox } from '../../scripts/lib/images.ts';
import { buildImageArchive, type ImageSpec } from '../../src/lab/image-archive.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { deadLinks } from '../support/markdown.ts';
import { ARCHITECTURE, buildPackage, builtPackage } from './support/built-package.ts';
import { waitFor } from './support/cluster.ts';
import { DebianHost } from './support/debian-hosts.ts';
import { PageCommands } from './support/page-commands.ts';

/** The hosts have no mirror, nobody to answer apt, and no sudo, which root does not need. */
const PREPARE = `
  echo 'APT::Get::Assume-Yes "true"; APT::Install-Recommends "false";' > /etc/apt/apt.conf.d/test
  ln -s /usr/bin/env /usr/bin/sudo`;
/** The package has its usual name only meanwhile: TRACES would find that. */
const besidePackage = (command: string): string =>
  `cd /srv; ln package.deb skein_1_${ARCHITECTURE}.deb; ${command}; rm skein_*.deb`;
/** The disk is this machine's: its usage must not evict pods or delete images. */
const FLAGS = '--eviction-hard="memory.available<100Mi" --image-gc-high-threshold-percent=100';
/** As process 1, httpd would ignore SIGTERM. */
const SERVER = ['--command', '--', 'sh', '-c', 'trap exit TERM; httpd -f -h /etc & wait'];
const LOGIND = 'org.freedesktop.login1 /org/freedesktop/login1 org.freedesktop.login1.Manager';
/** Docker's systemd driver, which these hosts lack, gives each container such a scope. */
const SCOPE_ORDER = 'systemd-run --scope --unit=docker-$$ systemctl show -p Before docker-$$.scope';
const CONFIG = '/etc/skein/config.yaml';
const MAIN_PID = 'systemctl show --value --property=MainPID skein';
const STATE = 'systemctl is-enabled skein || :; systemctl is-active skein || :';
/** Debian 13 has Docker's command in a package that Skein does not need. */
const SERVERS = 'busybox pidof httpd || :';
const TRACES = `
  find / /run /sys/fs/cgroup/* -xdev \\( -iname '*skein*' -o -name 'kubepods*' \\) -prune
  { ip link; nft list ruleset; cut -d' ' -f2 /proc/mounts; cat /root/.kube/config; } | grep -i skein || :
  busybox pidof httpd unbound || :`;

t.setTimeout(0);
const [hosts, deb] = await Promise.all([
  DebianHost.start(t, 't-debian', ['bookworm', 'trixie']),
  builtPackage(),
]);
const [first, second] = hosts as [DebianHost, DebianHost];
const quickStart = new PageCommands('start/quick-start.md');
for (const host of hosts) {
  await writeFile(`${host.root}/srv/package.deb`, deb);
  await host.run(PREPARE);
}
// As the package unattended-upgrades has it.
await first.run(`mkdir -p /usr/lib/systemd/logind.conf.d; cd $_
  printf '[Login]\\nInhibitDelayMaxSec=30\\n' > unattended-upgrades-logind-maxdelay.conf`);

/** With the kubeconfig that `skein up` has written. */
function kubectl(...args: string[]): Promise<string> {
  const home = `${first.root}/root/.kube`;
  const own = [`--kubeconfig=${home}/config`, `--cache-dir=${first.plan.dir}/kubectl`];
  return runCommand('kubectl', [...own, `--server=https://${first.plan.address}:6443`, ...args]);
}

async function loadImage(host: DebianHost, image: ImageSpec): Promise<void> {
  await writeFile(`${host.root}/srv/image.tar`, await buildImageArchive([image]));
  await host.run('skein image load /srv/image.tar');
}

const answers = (from: string, service: string): Promise<string> =>
  waitFor(`${service} to answer ${from}`, () =>
    kubectl('exec', from, '--', 'timeout', '3', 'wget', '-qO-', `http://${service}/hostname`),
  );

await t.test(
  'install: skein up returns when the first node is Ready',
  { timeout: 0 },
  async (t) => {
    const install = besidePackage(quickStart.next().join('\n'));
    const [start, ...looks] = quickStart.next();
    const up = async (): Promise<void> => {
      await first.run(install);
      t.match(
        await first.type(`${start} ${FLAGS}`),
        /node1 is Ready.*skein join \S{20}.*journalctl/s,
      );
      t.match(await first.runClient(looks.join('\n')), /^node1 +Ready/m);
    };
    await Promise.all([up(), second.run(install)]);
    t.equal(await first.run(STATE), 'enabled\nactive', 'the node outlives the terminal');
    t.equal(await second.run(STATE), 'disabled\ninactive', 'the installation starts no node');
    for (const host of hosts) {
      for (const service of ['haproxy', 'unbound'])
        t.equal(await host.run(STATE.replaceAll('skein', service)), 'disabled\ninactive');
      t.equal(await host.run('dpkg --verify skein'), '');
    }
    const documents = `${first.root}/usr/share/doc/skein`;
    t.strictSame(deadLinks(documents, 'README.md'), [], 'the manual is beside the README');
  },
);

await t.test(
  'quick start: its application answers through the Ingress',
  { timeout: 0 },
  async (t) => {
    const commands = quickStart.next({ address: first.plan.address });
    const [deploy, request = ''] = [commands.slice(0, -1).join('\n'), commands.at(-1)];
    // There is no registry, so a stand-in has the name of the page's image.
    const [, name = ''] = /--image=(\S+)/.exec(deploy) ?? [];
    const script = `#!/bin/sh\necho Welcome > /tmp/index.html; trap exit TERM; httpd -f -h /tmp & wait`;
    await loadImage(first, busyboxImage(name, await readBusybox(), { script }));
    t.match(await first.runClient(deploy), 'successfully rolled out');
    await waitFor('the page', async () => (await first.runClient(request)) === 'Welcome\n');
    t.match(await first.run(quickStart.next().join('\n')), /https:\S+\/ui\/#code=/);
    await first.runClient(quickStart.next().join('\n'));
    await waitFor(
      'the pod to end',
      async () => (await kubectl('get', 'pods', '-o', 'name')) === '',
    );
  },
);

await t.test('join: a refused token changes nothing', { timeout: 0 }, async (t) => {
  await t.rejects(second.type('skein join nonsense --zone=a'), /did not start.*token/);
  t.match(await second.run(STATE), /^disabled\n(inactive|failed)$/);
  await second.run('cmp /etc/skein/config.yaml /usr/share/skein/config.yaml');
});

await t.test('join: it returns when the second machine is Ready', { timeout: 0 }, async (t) => {
  const token = await first.run(quickStart.next().join('\n'));
  const command = quickStart.next({ token }).join('\n');
  await second.run('rm -r /var/cache/skein/*');
  // Nothing listens at the proxy's port, and the cluster's own traffic must not need the proxy.
  const shell = 'export HTTPS_PROXY=http://shop:hunter2@127.0.0.1:1 SSL_CERT_DIR=/srv';
  t.match(await second.run(`${shell}; ${command} --service ${FLAGS}`), 'node2 is Ready');
  t.equal(await second.run('grep -rl hunter2 /etc | xargs stat -c "%a %n"'), `600 ${CONFIG}`);
  t.match(await second.run(`cat /proc/$(${MAIN_PID})/environ`), 'SSL_CERT_DIR=/srv');
  t.match((await second.tryRun('skein doctor')).stdout, 'the proxy 127.0.0.1:1 cannot be reached');
  t.equal(await kubectl('get', 'nodes', '-o', 'name'), 'node/node1\nnode/node2\n');
  t.equal(await second.run(`grep -rlsF -D skip ${token} /etc /run/skein* /var/log || :`), '');
  t.match(await second.run(quickStart.next().join('\n')), /^node1 +voter/m);
  t.strictSame(quickStart.remaining, [], 'every command of the quick start has run');
});

await t.test(
  'pods: each reaches the other by the name of its Service',
  { timeout: 0 },
  async (t) => {
    const image = busyboxImage('web:1', await readBusybox());
    for (const host of hosts) {
      const { name } = host.plan;
      await loadImage(host, image);
      const overrides = `--overrides={"spec":{"nodeName":"${name}"}}`;
      await kubectl('run', `on-${name}`, '--image=web:1', overrides, ...SERVER);
      await kubectl('expose', 'pod', `on-${name}`, '--port=80');
    }
    t.match(await answers('on-node1', 'on-node2'), 'on-node2');
    t.match(await answers('on-node2', 'on-node1'), 'on-node1');
  },
);

await t.test(
  'upgrade: the node restarts; containers and settings stay',
  { timeout: 0 },
  async (t) => {
    const look = `${SERVERS}; cat /etc/skein/config.yaml`;
    const [pid, before] = [await second.run(MAIN_PID), await second.run(look)];
    // dpkg runs the scripts of an upgrade also for the same version.
    await second.run('dpkg --install /srv/package.deb');
    t.match(await answers('on-node2', 'on-node1'), 'on-node1');
    t.not(await second.run(MAIN_PID), pid);
    t.match(before, /^\d+\n.*^imageGcHighThresholdPercent/ms);
    t.equal(await second.run(look), before);
  },
);

await t.test('reboot: node and pod come back by themselves', { timeout: 0 }, async (t) => {
  await first.reboot();
  t.match(await answers('on-node1', 'on-node2'), 'on-node2');
});

/** Resolves with the log of the host's pod `db-<host>`, once it has these lines. */
const logWith = (host: DebianHost, lines: RegExp): Promise<string> =>
  waitFor(`${lines} on ${host.plan.name}`, async () => {
    const log = await readFile(`${host.root}/srv/log`, 'utf8');
    return lines.test(log) && log;
  });

const hasLock = (host: DebianHost): Promise<string> =>
  waitFor('the lock', () => host.run('systemd-inhibit --list | grep "^Skein.*delay"'));

/**
 * Runs a pod that ends only when told to, powers its host off and boots it again. Returns systemd's
 * state at the pod's SIGTERM.
 */
async function powerOffAndOn(t: Test, host: DebianHost): Promise<string> {
  const name = `db-${host.plan.name}`;
  const main = `trap 'echo TERM >> log; until [ -e go ]; do sleep 1; done; echo done >> log; exit' TERM
    echo started >> log; while :; do sleep 3600 & wait; done`;
  const container = {
    name,
    image: 'web:1',
    workingDir: '/out',
    command: ['sh', '-c', main],
    volumeMounts: [{ name: 'out', mountPath: '/out' }],
    lifecycle: { preStop: { exec: { command: ['sh', '-c', 'echo preStop >> /out/log'] } } },
  };
  const spec = {
    nodeName: host.plan.name,
    terminationGracePeriodSeconds: 100,
    containers: [container],
    volumes: [{ name: 'out', hostPath: { path: '/srv' } }],
  };
  await kubectl('run', name, '--image=web:1', `--overrides=${JSON.stringify({ spec })}`);
  await logWith(host, /started/);
  await host.run('systemctl poweroff --no-block');
  await logWith(host, /TERM/);
  const state = await host.run('systemctl show --value --property=SystemState');
  const pod = JSON.parse(await kubectl('get', 'pod', name, '--output=json')) as V1Pod;
  t.has(
    pod.status?.conditions?.find(({ type }) => type === 'DisruptionTarget'),
    { status: 'True', reason: 'TerminationByKubelet' },
  );
  t.match(await kubectl('get', 'node', host.plan.name), /NotReady/);
  await host.run('touch /srv/go');
  await host.whenOff();
  await host.reboot();
  t.equal(await logWith(host, /started.*started/s), 'started\npreStop\nTERM\ndone\nstarted\n');
  return state;
}

await t.test('power-off: logind waits until the pods have stopped', { timeout: 0 }, async (t) => {
  await hasLock(first);
  t.match(await first.run(`busctl get-property ${LOGIND} InhibitDelayMaxUSec`), 't 125000000');
  t.not(await powerOffAndOn(t, first), 'stopping');
});

await t.test('power-off: after one that fails, the pods run again', { timeout: 0 }, async (t) => {
  await hasLock(first);
  await first.run('rm /srv/go; : > /srv/log; systemctl poweroff --no-block');
  await logWith(first, /TERM/);
  await first.run('systemctl mask --runtime poweroff.target; touch /srv/go');
  t.equal(await logWith(first, /started/), 'preStop\nTERM\ndone\nstarted\n');
  await kubectl('wait', '--for=condition=Ready', 'node/node1', 'pod/db-node1');
  await hasLock(first);
});

await t.test('power-off: without D-Bus, the service stops the pods', { timeout: 0 }, async (t) => {
  await second.run('systemctl mask --runtime --now dbus.socket dbus.service');
  t.equal(await powerOffAndOn(t, second), 'stopping');
  for (const host of hosts) t.match(await host.run(SCOPE_ORDER), 'skein.service');
  t.match(await answers('on-node1', 'on-node2'), 'on-node2');
});

await t.test('purge: a running node goes without a trace', { timeout: 0 }, async (t) => {
  t.not(await second.run(TRACES), '');
  await second.run('apt-get purge -y skein');
  t.equal(await second.run(TRACES), '');
  t.equal(await kubectl('get', 'nodes', '-o', 'name'), 'node/node1\n', 'it has left the cluster');
});

await t.test('remove: the node and its pods end, and its data stays', { timeout: 0 }, async (t) => {
  await first.run('apt-get remove -y skein');
  t.equal(await first.run(`${MAIN_PID}; ${SERVERS}; command -v skein || :`), '0');
  await first.run('systemctl enable unbound; dpkg --install /srv/package.deb');
  t.equal(await first.run('systemctl is-enabled unbound'), 'enabled', 'it was there before');
  const foreground = first.run('skein up');
  t.match(await waitFor('the API', () => kubectl('get', 'services')), 'on-node1');
  t.equal(await first.run(MAIN_PID), '0', 'without a terminal, the node runs in the foreground');
  await t.rejects(first.type('skein up'), /runs outside the service/);
  await first.run('dpkg --remove skein');
  await foreground;
  await first.run('/usr/lib/skein-removed/scripts/skein up --service');
  t.equal(await first.run(STATE), 'enabled\nactive', 'a program without a unit writes one');
  t.match(await first.run(SCOPE_ORDER), 'skein.service');
  await first.run('dpkg --purge skein');
  t.equal(await first.run(TRACES), '', 'a later purge deletes the data');
});

await t.test(
  'build: later, and with another umask, the bytes are the same',
  { timeout: 0 },
  async (t) => {
    process.umask(0o077);
    t.equal(hash('sha256', await buildPackage()), hash('sha256', deb));
  },
);
