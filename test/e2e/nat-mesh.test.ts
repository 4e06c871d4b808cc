/**
 * The mesh on real hosts behind NAT. Only node1 can be dialled. The replicas node2 and node3 and the worker
 * node4 have a router each, and all three the same private address.
 */

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import t from 'tap';
import { busyboxImage, readBusybox } from '../../scripts/lib/images.ts';
import type { PathsReport } from '../../src/contracts/paths.ts';
import { buildImageArchive } from '../../src/lab/image-archive.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';

const HIDDEN = ['node2', 'node3', 'node4'];
const cluster = await TestCluster.start(t, {
  name: 'nat-mesh',
  workers: 1,
  images: false,
  nats: HIDDEN.map((host) => ({ hosts: [host] })),
});

const skein = (host: string, line: string) => cluster.onHost(host, [SKEIN, ...line.split(' ')]);
const kubectl = (host: string, line: string) => cluster.kubectl(line.split(' '), { host });

async function meshPath(from: string, to: string) {
  const text = await kubectl('node1', `get --raw /skein/v1/paths?node=${from}`);
  return (JSON.parse(text) as PathsReport).paths.find((path) => path.to === to)?.mesh;
}

/** What must not change: the term, the roles, and since when each of `nodes` is Ready. */
async function standing(nodes = ['node1', ...HIDDEN]) {
  const { term, members } = await cluster.report('node1');
  const since = '{..conditions[?(@.type=="Ready")].lastTransitionTime}';
  const readySince = await kubectl('node1', `get nodes ${nodes.join(' ')} -o jsonpath=${since}`);
  return { term, readySince, roles: members.map(({ role }) => role) };
}

const allReady = () =>
  waitFor('all nodes to be Ready', async () => {
    const { members } = await cluster.report('node1');
    return members.every(({ ready, connected }) => connected && ready === 'True');
  });

const podOn = (node: string) => `
apiVersion: v1
kind: Pod
metadata: {name: ${node}}
spec:
  nodeName: ${node}
  terminationGracePeriodSeconds: 0
  containers:
  - name: main
    image: own:1
    command: [sh, -c, 'echo log of ${node} | tee /tmp/index.html; exec httpd -f -p 80 -h /tmp']
`;

t.test('nodes behind NAT join, and their paths are shown with the reason', async (t) => {
  t.setTimeout(0);
  await allReady();
  await waitFor('the reason of the relay', async () => (await meshPath('node2', 'node3'))?.reason);
  const table = await skein('node3', 'status --paths');
  t.comment(table);
  t.match(table, /^node2 +node3 +via node1 +[\d.]+ ms .*mesh: TCP 192.168.77.10:7946: another/m);
  t.match(
    table,
    new RegExp(`^node4 +node1 +direct \\(NAT as ${cluster.outerAddresses('node4')}`, 'm'),
  );
  const { stdout } = await cluster.tryOnHost('node1', [SKEIN, 'why', 'node', 'node2']);
  t.match(stdout, /path to node3: mesh via node1/);
});

t.test('images, exec, logs and proxies pass from one router to another', async (t) => {
  t.setTimeout(0);
  const directory = await mkdtemp(`${tmpdir()}/skein-e2e-nat-`);
  t.teardown(() => rm(directory, { recursive: true }));
  const image = busyboxImage('own:1', await readBusybox());
  await writeFile(`${directory}/own.tar`, await buildImageArchive([image]));
  await skein('node3', `image load ${directory}/own.tar`);
  // The worker first, while only a replica that it cannot dial has the image.
  for (const [node, from] of [
    ['node4', 'node2'],
    ['node2', 'node3'],
  ] as const) {
    await cluster.apply(podOn(node));
    await kubectl('node1', `wait --for=condition=Ready pod/${node} --timeout=50s`);
    for (const host of [from, 'node4']) {
      const raw = (path: string) => kubectl(host, `get --raw /api/v1/${path}`);
      t.equal(await kubectl(host, `exec ${node} -- hostname`), `${node}\n`);
      t.equal(await kubectl(host, `logs ${node}`), `log of ${node}\n`);
      t.equal(await raw(`namespaces/default/pods/${node}/proxy/`), `log of ${node}\n`);
      t.match(await raw(`nodes/${node}/proxy/stats/summary`), `"nodeName":"${node}"`);
    }
  }
});

t.test('new outer addresses change neither a Node, the term nor a vote', async (t) => {
  t.setTimeout(0);
  const before = await standing();
  for (const [at, host] of [...HIDDEN, 'node2'].entries()) {
    const address = cluster.spareAddress(at);
    await cluster.readdress(host, address);
    await waitFor(
      `${host} at ${address}`,
      async () => (await meshPath(host, 'node1'))?.seenAs === address,
    );
    await waitFor('the relay', async () => (await meshPath('node2', 'node3'))?.roundTripMs);
  }
  t.strictSame(await standing(), before);
});

t.test('neither does a round trip of 150 ms with 2 % loss', async (t) => {
  t.setTimeout(0);
  const before = await standing();
  for (const host of HIDDEN) await cluster.delay('node1', host, 75, 2);
  for (let write = 0; write < 40; write++) await kubectl('node1', `create configmap far-${write}`);
  t.comment(await skein('node1', 'status --paths'));
  t.strictSame(await standing(), before);
  await cluster.heal();
});

t.test('a node that was cut off returns without an election', async (t) => {
  t.setTimeout(0);
  const others = ['node1', 'node2', 'node4'];
  const before = await standing(others);
  await cluster.isolate('node3');
  await kubectl('node1', 'wait --for=condition=Ready=Unknown node/node3 --timeout=50s');
  await cluster.readdress('node3', cluster.spareAddress(9));
  await cluster.heal();
  await allReady();
  await waitFor('the relay', async () => (await meshPath('node3', 'node2'))?.via);
  t.strictSame(await standing(others), before);
});

t.test('leadership returns to the node that all reach', async (t) => {
  t.setTimeout(0);
  // It hands over as it stops. The others have a quorum again when it is back.
  await cluster.stopHost('node1');
  await cluster.startHost('node1');
  await waitFor('node1 to lead', async () => (await cluster.leaderNow()) === 'node1');
  await allReady();
  const { members } = await cluster.report('node1');
  t.equal(members.filter(({ role }) => role === 'voter').length, 3);
});
