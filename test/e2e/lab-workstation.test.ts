/**
 * `scripts/up` on a workstation with settings of its own: the lab takes none of them, leaves nothing
 * there, and its hosts behave like real machines.
 */

import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { dirname } from 'node:path';
import type { V1NodeList, V1Pod } from '@kubernetes/client-node';
import t from 'tap';
import { labDown } from '../../src/lab/lifecycle.ts';
import { attemptCommand, runCommand } from '../../src/lib/linux/command.ts';
import { testdir } from '../support/testdir.ts';
import { claimLab } from './support/claim.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { endOnSignal } from './support/interruption.ts';
import { CHECKOUT, SKEIN } from './support/program.ts';

const LAB = 't-desk';
const DEADLINE_MS = 300_000;
const USER = 4242;
const CLOSED_PORT = 'http://127.0.0.1:1';
const POD_DIRECTORIES = ['', '/etc', '/mnt', '/opt/cni', '/var/lib'].map(
  (path) => `${path}/${LAB}`,
);

t.setTimeout(0);
await claimLab(LAB);
const end = () => labDown(LAB, () => {});
await end();
t.teardown(end);
endOnSignal(end);

const desk = testdir(t, {
  home: {},
  data: {},
  etc: {
    docker: {
      'daemon.json': JSON.stringify({ 'live-restore': true, 'data-root': `${t.testdirName}/data` }),
    },
    rancher: { k3s: { 'registries.yaml': 'mirrors: {}' } },
    hosts: '127.0.0.1 localhost intranet.test',
  },
});
const env = {
  ...process.env,
  HOME: `${desk}/home`,
  HTTPS_PROXY: CLOSED_PORT,
  http_proxy: CLOSED_PORT,
  DOCKER_CONTEXT: 'desktop',
  DOCKER_TLS_VERIFY: '1',
  SKEIN_NODE_NAME: 'desk',
  SKEIN_DATA_DIR: `${desk}/data`,
  SUDO_UID: `${USER}`,
  SUDO_GID: `${USER}`,
};
// Only this command sees the workstation's /etc. Its network namespaces must reach the test, so
// /run/netns is made a shared mount first, as `ip netns add` does.
await runCommand('sh', ['-ec', `ip netns add ${LAB}; ip netns del ${LAB}`]);
const AT_THE_DESK = `umask 077
mount --make-private "$(findmnt -no TARGET -T /etc)"
mount -t overlay -o "lowerdir=$0/etc:/etc" desk /etc
exec "$@" 2>&1`;
const up = [
  `${dirname(CHECKOUT)}/up`,
  `--name=${LAB}`,
  '--nodes=2',
  '--witness',
  `--program=${SKEIN}`,
];
const said = await runCommand(
  'unshare',
  ['--mount', '--propagation=unchanged', 'sh', '-ec', AT_THE_DESK, desk, ...up],
  { env, deadlineMs: DEADLINE_MS },
);
const cluster = await TestCluster.open(LAB);
const onHost = async (host: string, script: string) =>
  (await cluster.onHost(host, ['sh', '-ec', script])).trim();
const variablesOf = async (host: string) =>
  readFileSync(`/proc/${await cluster.pid(host)}/environ`, 'utf8');

t.test('up: the demo answers, and the printed commands work behind the proxy', async (t) => {
  t.match(said, 'The demo answers: a flock in flight');
  const pasted = said.match(/^ {2}(export|kubectl|curl) .*/gm)?.join('\n') ?? '';
  const output = await runCommand('sh', ['-ec', pasted], { env: { ...env, HOME: desk } });
  t.match(output, /demo-.* Running .*a flock in flight/s);
});

t.test("up: the demo survives its host's power cut, and has one pod again", async (t) => {
  const story =
    /the plug of (node\d), .*answers again after \d+\.\d s, from a stand-in on (node\d)/s;
  const [, dead, survivor] = story.exec(said) ?? [];
  t.strictSame([dead, survivor].sort(), cluster.hosts);
  t.equal(await cluster.kubectl(['get', 'pods', '-o=jsonpath={.items[*].spec.nodeName}']), dead);
});

t.test('up: the user of sudo can read the kubeconfig, and no other user can', async (t) => {
  const readAs = (id: number) =>
    runCommand('setpriv', [
      `--reuid=${id}`,
      `--regid=${USER}`,
      '--clear-groups',
      'cat',
      cluster.kubeconfig,
    ]);
  t.match(await readAs(USER), 'current-context');
  await t.rejects(readAs(USER + 1), /Permission denied/);
});

t.test("lab: the hosts take none of the workstation's settings", async (t) => {
  t.match(said, 'warning: the nodes of a lab ignore SKEIN_NODE_NAME');
  t.notMatch(await variablesOf('node1'), /proxy|DOCKER_|SKEIN_NODE_NAME|SUDO_/i);
  t.match(readFileSync(`/proc/${await cluster.pid('node1')}/status`, 'utf8'), 'Umask:\t0022');
  t.notMatch(
    await onHost('node1', 'cat /etc/hosts; ls /etc /etc/docker'),
    /intranet|rancher|daemon.json/,
  );
  const docker = [
    'lab',
    'exec',
    'node1',
    `--name=${LAB}`,
    '--',
    'docker',
    'info',
    '--format={{.Name}}',
  ];
  t.equal(await runCommand(SKEIN, docker, { env }), 'node1\n');
  t.strictSame([...readdirSync(`${desk}/data`), ...readdirSync(`${desk}/home`)], []);
});

t.test('lab: each host has its own identity, interfaces and shared memory', async (t) => {
  const { items } = JSON.parse(await cluster.kubectl(['get', 'nodes', '-ojson'])) as V1NodeList;
  t.equal(new Set(items.map(({ status }) => status?.nodeInfo?.machineID)).size, 2);
  const address = await onHost('node1', 'cat /sys/class/net/eth0/address');
  t.match(await onHost('node1', 'ip link show eth0'), address);
  const memory = 'ls /dev/shm; ipcs -m';
  const before = await onHost('node2', memory);
  await onHost('node1', `touch /dev/shm/${LAB}; ipcmk --shmem 1`);
  t.equal(await onHost('node2', memory), before);
});

t.test(
  "lab: a pod sees its host's new mounts, and what it writes stays on that host",
  async (t) => {
    const script = `mkdir ${POD_DIRECTORIES.map((path) => `/host${path}`).join(' ')} -p
    until test -e /host/${LAB}/mounted; do sleep 1; done
    ! mkdir /host/usr/${LAB}`;
    const volumeMounts = [
      { name: 'root', mountPath: '/host', mountPropagation: 'HostToContainer' },
    ];
    const container = {
      name: 'main',
      image: 'busybox',
      imagePullPolicy: 'Never',
      command: ['sh', '-ec', script],
      volumeMounts,
    };
    const volumes = [{ name: 'root', hostPath: { path: '/' } }];
    const spec = { nodeName: 'node2', restartPolicy: 'Never', containers: [container], volumes };
    await cluster.apply(
      JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'exporter' }, spec }),
    );
    const listDirectories = (host: string) => onHost(host, `ls -d ${POD_DIRECTORIES.join(' ')}`);
    await waitFor("the pod's directories", () => listDirectories('node2'));
    await onHost('node2', `mount -t tmpfs disk /${LAB}; touch /${LAB}/mounted`);
    const phase = await waitFor("the pod's end", async () => {
      const { status } = await cluster.get<V1Pod>('pod', 'exporter');
      return /Succeeded|Failed/.exec(status?.phase ?? '')?.[0];
    });
    t.equal(phase, 'Succeeded');
    t.strictSame(POD_DIRECTORIES.filter(existsSync), []);
    await t.rejects(listDirectories('node1'));
    await cluster.kill('node2', true);
    await cluster.startHost('node2');
    await t.resolves(listDirectories('node2'), 'the files outlast a power cut');
  },
);

t.test('status: a proxy that hides the lab is named', async (t) => {
  const status = runCommand(SKEIN, ['status', `--kubeconfig=${cluster.kubeconfig}`], { env });
  await t.rejects(status, /HTTPS_PROXY is set.*NO_PROXY/);
});

t.test(
  'lab: under another SKEIN_LAB_DIR a running lab is neither "gone" nor started again',
  async (t) => {
    // The lab is recognized by any host, not only by its first.
    await cluster.kill('node1', true);
    t.teardown(() => cluster.startHost('node1'));
    for (const verb of ['down', 'up']) {
      const options = { env: { ...env, SKEIN_LAB_DIR: `${desk}/labs` } };
      await t.rejects(
        runCommand(SKEIN, ['lab', verb, `--name=${LAB}`], options),
        /set SKEIN_LAB_DIR/,
      );
    }
  },
);

t.test('lab start: a --program that the host cannot see is refused, and not kept', async (t) => {
  const hidden = mkdtempSync(`/run/${LAB}-`);
  t.teardown(() => rmSync(hidden, { recursive: true }));
  symlinkSync(SKEIN, `${hidden}/skein`);
  await cluster.stopHost('node2');
  const start = (...flags: string[]) =>
    runCommand(SKEIN, ['lab', 'start', `--name=${LAB}`, ...flags, 'node2'], {
      deadlineMs: DEADLINE_MS,
    });
  await t.rejects(start(`--program=${hidden}/skein`), /--program: the host cannot see/);
  await t.resolves(start());
});

for (const host of ['node2', 'witness']) {
  t.test(`lab start: ${host} gets a proxy only if the proxy is in the lab`, async (t) => {
    const HTTPS_PROXY = `http://${cluster.address('node1')}:6443`;
    await cluster.stopHost(host);
    const options = { env: { ...env, HTTPS_PROXY }, deadlineMs: DEADLINE_MS };
    const { stderr } = await attemptCommand(
      SKEIN,
      ['lab', 'start', `--name=${LAB}`, host],
      options,
    );
    t.strictSame((await variablesOf(host)).match(/https?_proxy=[^\0]*/gi), [
      `HTTPS_PROXY=${HTTPS_PROXY}`,
    ]);
    t.strictSame(stderr.match(/\w+ does not get \w+/g), [`${host} does not get http_proxy`]);
  });
}
