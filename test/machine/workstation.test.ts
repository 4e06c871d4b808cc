/**
 * `scripts/up` on a stock Debian with systemd, cgroup v2 and AppArmor, beside the user's running
 * Docker: the demo answers, and after `lab down` the workstation is as before.
 */

import { spawn } from 'node:child_process';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import t from 'tap';
import { buildImages } from '../../scripts/lib/images.ts';
import { runTool } from '../../scripts/lib/package/stage.ts';
import { startEmptyLab } from '../e2e/support/empty-lab.ts';
import { testdir } from '../support/testdir.ts';
import { Guest } from './support/guest.ts';

const LAB = 't-stock';
const ROOT = join(import.meta.dirname, '../..');
const CHECKOUT = '/home/ada/skein';
const SOURCES = [
  'agents',
  'raft',
  'scripts',
  'src',
  'package.json',
  'package-lock.json',
  'node_modules',
];

/** Everything of the workstation that a lab could change. */
const DESCRIBE = `docker ps --format '{{.ID}} {{.State}}'; docker images -q | sort; pidof dockerd
ip -brief address | sed 's/fe80.*//'; ip route; ip netns; iptables-save | grep '^-'; cat /etc/resolv.conf
findmnt -nlo TARGET | grep -v ^/run/
ls -A / /opt /mnt /root /home/ada /srv/docker/containers
find /sys/fs/cgroup /etc /var/log -maxdepth 2 -name '*skein*' -o -name pods`;

t.setTimeout(0);
await startEmptyLab(t, LAB, 1);
const guest = await Guest.open(LAB, 'node1');
await guest.powerOn(4096);
const asUser = (script: string) =>
  guest.run(`cd ${CHECKOUT}; runuser -u ada -- sh -e 2>&1`, script);

// The guest reaches no mirror. Its apt has all packages in its cache, except these.
const downloads = testdir(t);
const download = [downloads, 'amd64', 'wireguard-go', 'crun', 'libyajl2'];
await runTool(`${ROOT}/scripts/lib/download-debian.sh`, download);
for (const name of await readdir(downloads)) await guest.put(join(downloads, name), `/srv/${name}`);
await guest.run(`dpkg -i /srv/*.deb
  echo 'Acquire::http::Proxy "http://127.0.0.1:1"; Acquire::Retries 0;' > /etc/apt/apt.conf.d/offline
  useradd --create-home ada; echo 'ada ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/ada
  echo "127.0.1.1 $(hostname)" >> /etc/hosts
  echo '{"data-root": "/srv/docker", "live-restore": true}' > /etc/docker/daemon.json
  systemctl restart docker`);
await guest.run(
  'docker load; docker run --detach --publish 127.0.0.1:8080:80 nginx',
  await buildImages(),
);
const tar = spawn('tar', ['-c', '--format=posix', '--exclude=.cache', '-C', ROOT, ...SOURCES]);
await guest.run(`runuser -u ada -- sh -c 'mkdir ${CHECKOUT} && tar -xC ${CHECKOUT}'`, tar.stdout);
const before = await guest.run(DESCRIBE);

t.test('workstation: the demo answers, also to the commands that the user pastes', async (t) => {
  t.equal(await guest.run("docker info -f '{{.CgroupDriver}} {{.CgroupVersion}}'"), 'systemd 2');
  const said = await asUser('sudo scripts/up --nodes 2');
  t.match(said, 'The demo answers: a flock in flight');
  const pasted = said.match(/^ {2}(export|kubectl|curl) .*/gm)?.join('\n');
  t.match(await asUser(`HOME=/tmp\n${pasted}`), /demo-.* Running .*a flock in flight/s);
});

t.test('workstation: the services of the new packages have never run', async (t) => {
  for (const unit of ['unbound', 'haproxy']) {
    const state = await guest.run(`systemctl show -p UnitFileState,ExecMainPID ${unit} | sort`);
    t.equal(state, 'ExecMainPID=0\nUnitFileState=disabled', unit);
  }
});

t.test("workstation: the lab has the kernel's network settings, not those of Docker", async (t) => {
  const forwarding = 'sysctl -n net.ipv4.ip_forward';
  t.equal(await guest.run(forwarding), '1');
  t.equal(await guest.run(`ip netns exec skein-lab-switch ${forwarding}`), '0');
});

t.test('workstation: after lab down all is as before', async (t) => {
  await asUser('sudo scripts/skein lab down');
  t.equal(await guest.run(DESCRIBE), before);
  t.match(await guest.run('curl -s 127.0.0.1:8080'), 'I am nginx');
});

t.test('workstation: a container needs --privileged, and then runs a lab', async (t) => {
  await guest.run(
    'tar -cC / bin etc lib lib64 sbin --no-recursion run tmp var var/run | docker import - desk',
  );
  const up = (flag: string) =>
    guest.tryRun(
      `docker run --rm ${flag} -v /usr:/usr:ro -v /home:/home desk ${CHECKOUT}/scripts/up --nodes 1`,
    );
  t.match(await up(''), { code: 1, stderr: /CAP_SYS_ADMIN.*--privileged/s });
  const { stdout, stderr } = await up('--privileged');
  t.match(stdout + stderr, 'The demo answers');
});
