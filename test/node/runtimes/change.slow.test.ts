/** A node changes from Docker to containerd and back, with real daemons, and is then reset. */

import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { removeControlGroups } from '../../../agents/node/pods/cgroups/groups.ts';
import { nodeFilter } from '../../../agents/node/pods/common/labels.ts';
import { openRuntime } from '../../../agents/node/pods/runtime/open-runtime.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { SANDBOX_IMAGE } from '../../../src/resources/core/pod/image-name.ts';
import { startContainerd } from '../../support/containerd.ts';
import { startDockerd, until } from '../../support/dockerd.ts';
import { DEADLINE_MS, enterOwnMachine, lastLine, TestNode } from './machine.ts';

enterOwnMachine(import.meta.filename);
t.setTimeout(0);

const { signal } = new AbortController();
const dockerd = await startDockerd({ sharesNetwork: true });
const containerd = await startContainerd({
  sharesNetwork: true,
  configure: (text) => text.replace('bin_dir = "/usr/lib/cni"', 'bin_dir = "/run/cni-bin"'),
});
const { confDir } = containerd.network;
await rm(`${confDir}/10-skein.conflist`);
const node = new TestNode(dockerd.directory, [
  `--docker-socket=${dockerd.socketPath}`,
  `--cni-conf-dir=${confDir}`,
]);
t.teardown(async () => {
  await node.stop();
  await containerd.stop();
  await dockerd.stop();
  await removeControlGroups(`/skein-test-${process.pid}`, 'cgroupfs');
  await runCommand('sh', ['-c', `rmdir /sys/fs/cgroup/*/skein-test-${process.pid} || true`]);
});

const TO_CONTAINERD = `--container-runtime-endpoint=unix://${containerd.socketPath}`;
const TO_DOCKER = '--container-runtime-endpoint=docker';
/** Prints what earlier runs have written to the volume. */
const SCRIPT = 'cat /data/runs; echo kept > /data/runs; exec sleep 9999';
const IMAGE = 'sideloaded.invalid/app:1';
const opened = {
  docker: await openRuntime({ name: 'docker', socketPath: dockerd.socketPath }),
  containerd: await openRuntime({ name: 'containerd', socketPath: containerd.socketPath }),
};
type Name = keyof typeof opened;

const containersIn = (name: Name) => opened[name].runtime.list(nodeFilter('node1'), signal);
const podSpec = (more: object = {}, mounts: object[] = []) => ({
  automountServiceAccountToken: false,
  terminationGracePeriodSeconds: 1,
  containers: [{ name: 'c', image: IMAGE, command: ['sh', '-c', SCRIPT], volumeMounts: mounts }],
  ...more,
});
const pod = (name: string, spec: object) => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name },
  spec,
});
const WRITER = pod(
  'writer',
  podSpec({ volumes: [{ name: 'v', persistentVolumeClaim: { claimName: 'data' } }] }, [
    { name: 'v', mountPath: '/data' },
  ]),
);

async function untilRunning(count: number, name: Name): Promise<void> {
  const ids = '{.items[*].status.containerStatuses[?(@.ready==true)].containerID}';
  await until(`${count} pods on ${name}`, DEADLINE_MS, async () => {
    const shown = await node.kubectl(`get pods --output=jsonpath=${ids}`);
    return shown.split(' ').filter((id) => id.startsWith(`${name}://`)).length === count;
  });
}

async function drainAndStop(): Promise<void> {
  await node.kubectl('drain node1 --ignore-daemonsets --force');
  await node.stop();
}

/** Checks the node after a change to `name`, and leaves it with all three pods. */
async function expectOnly(t: Test, name: Name, former: Name) {
  t.strictSame(await containersIn(former), [], `nothing is left in ${former}`);
  t.notOk(await opened[former].imageStore.find(SANDBOX_IMAGE, signal), 'nor its sandbox image');
  if (former === 'containerd') {
    t.strictSame(await readdir('/run/cni-bin'), [], 'nor the links to plugins');
    t.notMatch(await containerd.ctr(['images', 'list', '--quiet']), /pause/, 'nor the stand-in');
  }
  await untilRunning(2, name);
  await node.kubectl('uncordon node1');
  await node.kubectl('apply --filename=-', WRITER);
  await untilRunning(3, name);
  const logs = () => node.kubectl('logs writer');
  await until('its output', DEADLINE_MS, async () => (await logs()) !== '');
  t.equal(await logs(), 'kept\n', 'the volume stays');
  const attached = await readdir(`${node.dataDir}/network/attachments`);
  t.equal(attached.length, 3, 'the addresses of the former sandboxes are released');
  t.ok(await opened[former].imageStore.find(IMAGE, signal), `${former} keeps its image`);
  const foreign = { docker: /dockerode|runtime\/docker\//, containerd: /runtime\/containerd\// };
  t.match(await node.loaded(), foreign[name]);
  t.notMatch(await node.loaded(), foreign[former], `no code for ${former} is loaded`);
}

await t.test('runtime change: it is refused while the node runs an ordinary pod', async (t) => {
  await dockerd.importBusybox(IMAGE);
  await mkdir(`${node.dataDir}/manifests`, { recursive: true });
  await writeFile(
    `${node.dataDir}/manifests/static.json`,
    JSON.stringify(pod('static', podSpec())),
  );
  await node.up();
  const labels = { app: 'agent' };
  const items = [
    {
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: { name: 'data' },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '16Mi' } } },
    },
    {
      apiVersion: 'apps/v1',
      kind: 'DaemonSet',
      metadata: { name: 'agent' },
      spec: {
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec: podSpec() },
      },
    },
    WRITER,
  ];
  await until('the default account', DEADLINE_MS, () =>
    node.kubectl('get serviceaccount default').then(Boolean, () => false),
  );
  await node.kubectl('apply --filename=-', { apiVersion: 'v1', kind: 'List', items });
  await untilRunning(3, 'docker');
  await node.stop();
  const before = await containersIn('docker');
  const { code, err } = await node.run('up', TO_CONTAINERD);
  t.equal(code, 1);
  t.match(lastLine(err), /still runs default\/writer; .*endpoint=docker, run "kubectl drain node1/);
  t.strictSame(await containersIn('docker'), before, 'no container was touched');
});

await t.test('runtime change: it is refused while the former runtime is away', async (t) => {
  await node.up();
  await drainAndStop();
  await rename(dockerd.socketPath, `${dockerd.socketPath}.away`);
  const { err } = await node.run('up', TO_CONTAINERD);
  await rename(`${dockerd.socketPath}.away`, dockerd.socketPath);
  t.match(lastLine(err), /former runtime does not answer .*gone for good.*container-runtime$/);
  t.strictSame(await containersIn('containerd'), []);
});

await t.test('runtime change: a drained node moves to containerd', async (t) => {
  await node.up(TO_CONTAINERD);
  await expectOnly(t, 'containerd', 'docker');
});

await t.test('runtime change: without the flag the node stays on containerd', async (t) => {
  await node.stop();
  const ids = async () => (await containersIn('containerd')).map(({ id }) => id).sort();
  const before = await ids();
  await node.up();
  await untilRunning(3, 'containerd');
  t.strictSame([await ids(), await containersIn('docker')], [before, []]);
});

await t.test(
  'runtime change: a drained node moves back, with an image from containerd',
  async (t) => {
    const added = 'sideloaded.invalid/added:1';
    await containerd.importBusybox(added);
    const displaced = await opened.docker.imageStore.find(IMAGE, signal);
    await opened.docker.imageStore.rename(displaced?.id ?? '', [added], signal);
    await drainAndStop();
    await node.up(TO_DOCKER);
    await expectOnly(t, 'docker', 'containerd');
    const idIn = async (name: Name) =>
      (await opened[name].imageStore.find(added, signal))?.configId;
    t.equal(await idIn('docker'), await idIn('containerd'));
    t.not(await idIn('docker'), displaced?.configId, 'the name has moved to the copy');
    t.match((await opened.docker.imageStore.find(IMAGE, signal))?.tags.join(), /added:replaced-/);
  },
);

await t.test('runtime change: after a downgrade, nothing stays in containerd', async (t) => {
  await drainAndStop();
  await node.up(TO_CONTAINERD);
  await untilRunning(2, 'containerd');
  await node.stop();
  const path = `${node.dataDir}/host-changes.json`;
  const record = JSON.parse(await readFile(path, 'utf8'));
  delete record.settings.containerRuntimeEndpoint;
  await writeFile(path, JSON.stringify(record));
  await node.up();
  await expectOnly(t, 'docker', 'containerd');
});

await t.test('reset: it removes what the node has put into containerd', async (t) => {
  await drainAndStop();
  await node.up(TO_CONTAINERD);
  await untilRunning(2, 'containerd');
  await node.stop();
  t.ok((await readdir('/run/cni-bin')).includes('ptp'));
  const { code, err } = await node.run('reset', '--yes');
  t.strictSame([code, err], [0, '']);
  t.strictSame(await containersIn('containerd'), []);
  t.strictSame(await readdir('/run/cni-bin'), [], 'the links to plugins');
  t.notOk(existsSync('/var/log/pods'), 'the logs');
  t.notMatch(await containerd.ctr(['images', 'list', '--quiet']), /skein\/pause/);
});
