/** A node on containerd beside one on Docker, and the lab's faults on such a host. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, rm, writeFile } from 'node:fs/promises';
import t from 'tap';
import { busyboxImage, readBusybox } from '../../scripts/lib/images.ts';
import { buildImageArchive } from '../../src/lab/image-archive.ts';
import { labDown, labStatus } from '../../src/lab/index.ts';
import { leftoversOf } from '../../src/lab/leftovers.ts';
import type { Pod } from '../../src/resources/generated/kinds.ts';
import { ChaosNamespace } from './support/chaos.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { httpGet } from './support/http.ts';

const [DOCKER, CONTAINERD] = ['node1', 'node2'];
const SERVER = `#!/bin/sh
echo "serving $(hostname)"; mkdir /tmp/www; hostname > /tmp/www/index.html
exec httpd -f -p 8080 -h /tmp/www
`;

const cluster = await TestCluster.start(t, {
  name: 'mixed',
  nodes: 2,
  images: false,
  runtimes: { [CONTAINERD]: 'containerd' },
  ociRuntime: 'auto',
});
const kubectl = (line: string) => cluster.kubectl(line.split(' '));
const podOn = (host: string) => cluster.get<Pod>('pod', `on-${host}`);
const mainOn = async (host: string) => (await podOn(host)).status?.containerStatuses?.[0];
const pageOf = async (host: string, from: string) =>
  httpGet(cluster, from, `http://${(await podOn(host)).status?.podIP}:8080/`);

await t.test('mixed: an image of either runtime runs on the other', async (t) => {
  for (const [from, to, load] of [
    [DOCKER, CONTAINERD, 'docker load --input'],
    [CONTAINERD, DOCKER, 'ctr --namespace=k8s.io images import'],
  ] as const) {
    const image = `from-${from}:1`;
    const spec = busyboxImage(image, await readBusybox(), { script: `${SERVER}# ${image}\n` });
    const archive = `${cluster.directory(from)}/image.tar`;
    await writeFile(archive, await buildImageArchive([spec]));
    await cluster.onHost(from, [...load.split(' '), archive]);
    const overrides = { spec: { nodeName: to, tolerations: [{ operator: 'Exists' }] } };
    await kubectl(`run on-${to} --image=${image} --overrides=${JSON.stringify(overrides)}`);
  }
  for (const host of cluster.hosts)
    await waitFor(`the pod on ${host}`, async () => (await mainOn(host))?.ready);
  t.match((await mainOn(DOCKER))?.containerID, /^docker:\/\//);
  t.match((await mainOn(CONTAINERD))?.containerID, /^containerd:\/\//);
  t.match(await waitFor('its page', () => pageOf(CONTAINERD, DOCKER)), `on-${CONTAINERD}`);
  t.match(await waitFor('its page', () => pageOf(DOCKER, CONTAINERD)), `on-${DOCKER}`);
});

await t.test("mixed: the host runs no Docker, and its pods are in the host's cgroup", async (t) => {
  const { hosts, ociRuntimes } = await labStatus(cluster.name);
  t.has(hosts[1], { runtime: 'containerd', containerd: true, dockerd: false });
  t.has(ociRuntimes?.[CONTAINERD], { name: 'crun', why: undefined });
  t.equal((await cluster.tryOnHost(CONTAINERD, ['pgrep', '-x', 'dockerd'])).code, 1);
  const pid = await cluster.runtimeOn(CONTAINERD).pid((await mainOn(CONTAINERD))?.containerID);
  const cgroups = await cluster.onHost(CONTAINERD, ['cat', `/proc/${pid}/cgroup`]);
  t.match(cgroups, `:/skein-lab-${cluster.name}-${CONTAINERD}/`);
});

await t.test('mixed: logs, exec and port-forward reach the pod on containerd', async (t) => {
  const pod = `on-${CONTAINERD}`;
  t.equal(await kubectl(`logs ${pod}`), `serving ${pod}\n`);
  const command = ['exec', '-i', pod, '--', 'sh', '-c', 'cat; echo no >&2; exit 3'];
  const answer = await cluster.tryKubectl(command, { input: 'yes' });
  t.match(answer, { code: 3, stdout: /^yes$/, stderr: /^no\n/ });
  const forward = spawn('kubectl', [
    `--kubeconfig=${cluster.kubeconfig}`,
    'port-forward',
    pod,
    ':8080',
  ]);
  t.teardown(() => void forward.kill());
  const [address] = /127\.0\.0\.1:\d+/.exec(String(await once(forward.stdout, 'data'))) ?? [];
  t.match(await httpGet(cluster, undefined, `http://${address}/`), pod);
});

await t.test('mixed: a pod outlives Skein, and a killed or paused containerd', async (t) => {
  const before = await cluster.containers(CONTAINERD);
  t.equal(before.length, 2, 'a sandbox and a container');
  await cluster.kill(CONTAINERD);
  await cluster.startHost(CONTAINERD);

  const daemon = () => cluster.onHost(CONTAINERD, ['pgrep', '-x', 'containerd']);
  const first = await daemon();
  const chaos = await ChaosNamespace.start(t, cluster, 'faults');
  const target = { nodes: [CONTAINERD] };
  await chaos.create('NodeChaos', 'kill', { action: 'kill', process: 'docker', target });
  t.match(await chaos.until('NodeChaos', 'kill', 'Finished'), { counters: { processesKilled: 1 } });
  await waitFor('another containerd', async () => (await daemon()) !== first);

  await cluster.hangRuntime(CONTAINERD);
  await t.rejects(cluster.runningContainers(CONTAINERD, 500), 'the lab pauses the successor');
  t.match(await pageOf(CONTAINERD, CONTAINERD), `on-${CONTAINERD}`);
  await cluster.heal();

  t.equal(await waitFor('exec', () => kubectl(`exec on-${CONTAINERD} -- echo back`)), 'back\n');
  t.strictSame(await cluster.containers(CONTAINERD), before);
  t.equal((await mainOn(CONTAINERD))?.restartCount, 0);
});

await t.test('mixed: the pod returns after a power cut, and the lab leaves nothing', async (t) => {
  await cluster.kill(CONTAINERD, true);
  const config = `${cluster.directory(CONTAINERD)}/root/etc/containerd/config.toml`;
  const settings = await readFile(config, 'utf8');
  await rm(config);
  await cluster.startHost(CONTAINERD);
  t.equal(await readFile(config, 'utf8'), settings, 'the lab replaces a lost configuration');
  await waitFor('the restart', async () => (await mainOn(CONTAINERD))?.restartCount === 1);
  t.match(await waitFor('its page', () => pageOf(CONTAINERD, DOCKER)), `on-${CONTAINERD}`);
  await labDown(cluster.name, () => {});
  await waitFor(
    'the last of the lab to go',
    async () => (await leftoversOf(cluster.name)).length === 0,
  );
});
