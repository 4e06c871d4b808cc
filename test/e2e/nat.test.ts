/** The demo's pods on one node that can be dialled, and two behind separate NATs with one address. */

import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import t from 'tap';
import { isHostUp, isNodeReady } from '../../agents/common/host-state.ts';
import { isUndialable } from '../../agents/common/undialable.ts';
import { busyboxImage, readBusybox } from '../../scripts/lib/images.ts';
import { buildImageArchive } from '../../src/lab/image-archive.ts';
import type { Endpoints, Node } from '../../src/resources/generated/kinds.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { container, script, type TestPod, TestPods } from './support/pods.ts';
import { SKEIN } from './support/program.ts';

const NO_LIMIT = { timeout: 0 };
const NODE_PORT = 30710;
const TRANSIT = /^10\.\d+\.\d+\.255:/;

const cluster = await TestCluster.start(t, {
  name: 'nat',
  nats: [{ hosts: ['node2'] }, { hosts: ['node3'] }],
});
const pods = await TestPods.start(t, cluster, 'shop');
const demos: TestPod[] = [];
const ipOf = async (pod: TestPod) => (await pod.running()).status?.podIP ?? '';
const shell = (host: string, text: string) => cluster.onHost(host, ['sh', '-c', text]);
const nodeOf = (name: string) => cluster.get<Node>('node', name);
const demoOn = (host: string) => demos[cluster.hosts.indexOf(host)] as TestPod;

/** Runs a script in the demo's pod on `host`, through the API of node1. Undefined if it fails. */
async function inPod(host: string, text: string): Promise<string | undefined> {
  const { output, exitCode } = await demoOn(host).exec(['sh', '-c', text]);
  return exitCode === 0 ? output : undefined;
}

const fetchFrom = (host: string, url: string) => inPod(host, `timeout 5 wget -qO- ${url}`);

/** Waits until the device of node2 sends the packets of node3's pods to such an endpoint. */
async function hasEndpoint(holds: (endpoint: string) => boolean): Promise<boolean> {
  const cidr = (await nodeOf('node3')).spec?.podCIDR ?? '';
  return waitFor('the path from node2 to node3', async () => {
    const rows = (await shell('node2', 'wg show skein.wg0 dump')).split('\n');
    return holds(rows.find((row) => row.includes(cidr))?.split('\t')[2] ?? '');
  });
}

const isDirect = (endpoint: string) =>
  endpoint.startsWith(`${cluster.outerAddresses('node3')[0]}:`);

/** Enters at node2, and ends in a pod on node3. */
let connection: ReturnType<typeof connect> | undefined;

/** Sends more than fits into one packet over that connection, and waits until all is back. */
async function echoes(): Promise<boolean> {
  connection ??= connect(NODE_PORT, cluster.address('node2'));
  const text = 'Z'.repeat(20_000);
  const signal = AbortSignal.timeout(60_000);
  connection.write(text);
  let answer = '';
  while (answer.length < text.length) {
    const chunk = connection.read() as Buffer | null;
    if (chunk) answer += chunk;
    else await once(connection, 'readable', { signal });
  }
  return answer === text;
}

await t.test('nat: the demo runs everywhere, with an image from a peer', NO_LIMIT, async (sub) => {
  const directory = await mkdtemp(`${tmpdir()}/skein-e2e-nat-`);
  sub.teardown(() => rm(directory, { recursive: true }));
  const archive = await buildImageArchive([busyboxImage('only-here:1', await readBusybox())]);
  await writeFile(`${directory}/image.tar`, archive);
  await cluster.onHost('node2', [SKEIN, 'image', 'load', `${directory}/image.tar`]);
  for (const nodeName of cluster.hosts) {
    const labels = { app: nodeName };
    demos.push(await pods.create(t, container({ image: 'k8s-demo:latest' }), { nodeName, labels }));
    const create = ['-n', 'shop', 'create', 'service', 'clusterip', nodeName, '--tcp=80:3000'];
    await cluster.kubectl(create);
  }
  const server = script('nc -ll -p 7000 -e cat & echo listening; wait', { image: 'only-here:1' });
  const echo = await pods.create(t, server, { nodeName: 'node3', labels: { app: 'echo' } });
  const expose = ['create', 'service', 'nodeport', 'echo', '--tcp=7000'];
  await cluster.kubectl(['-n', 'shop', ...expose, `--node-port=${NODE_PORT}`]);
  sub.match(await echo.says(/listening/), 'listening', 'its log arrives');
  await Promise.all(demos.map((pod) => pod.ready()));
  await waitFor('the marks', async () =>
    (await Promise.all(['node2', 'node3'].map(nodeOf))).every(isUndialable),
  );
  sub.notOk(isUndialable(await nodeOf('node1')));
});

await t.test('nat: two cone NATs meet, and Services and DNS work', NO_LIMIT, async (t) => {
  t.ok(await hasEndpoint(isDirect));
  for (const from of cluster.hosts) {
    for (const to of cluster.hosts) {
      t.ok(await waitFor(`${from} to reach ${to}`, () => fetchFrom(from, `http://${to}.shop`)));
    }
  }
  t.ok(await echoes());
});

await t.test('nat: pods reach each endpoint of the Service kubernetes', NO_LIMIT, async (t) => {
  const [subset] = (await cluster.get<Endpoints>('endpoints', 'kubernetes')).subsets ?? [];
  const port = subset?.ports?.[0]?.port;
  const connections = (subset?.addresses ?? []).map(({ ip }) => `nc -w 5 ${ip} ${port} </dev/null`);
  t.equal(connections.length, 3);
  for (const host of cluster.hosts) t.not(await inPod(host, connections.join(' && ')), undefined);
});

await t.test('nat: an open connection moves to the relay with the NAT', NO_LIMIT, async (t) => {
  await cluster.setNatKind('node3', 'symmetric');
  t.ok(await hasEndpoint((endpoint) => TRANSIT.test(endpoint)));
  t.ok(await echoes());
  t.ok(await waitFor('the Service', () => fetchFrom('node3', 'http://node2.shop')));
  const url = `http://${await ipOf(demoOn('node3'))}:3000`;
  t.ok(await shell('node2', `busybox wget -qO- ${url}`), 'from the host, as for a webhook');
});

await t.test('nat: a policy tells the sources apart through the relay', NO_LIMIT, async (t) => {
  const only = async (app: string) => {
    const spec = {
      podSelector: { matchLabels: { app: 'node3' } },
      ingress: [{ from: [{ podSelector: { matchLabels: { app } } }] }],
    };
    const metadata = { name: 'only', namespace: 'shop' };
    const apiVersion = 'networking.k8s.io/v1';
    await cluster.apply(JSON.stringify({ apiVersion, kind: 'NetworkPolicy', metadata, spec }));
  };
  for (const [allowed, denied] of [
    ['node1', 'node2'],
    ['node2', 'node1'],
  ] as const) {
    await only(allowed);
    await waitFor(`${denied} to be denied`, async () => !(await fetchFrom(denied, 'http://node3')));
    t.ok(await fetchFrom(allowed, 'http://node3'), `${allowed} is allowed`);
  }
});

await t.test('nat: it returns to a direct path, and follows a new address', NO_LIMIT, async (t) => {
  await cluster.setNatKind('node3', 'cone');
  t.ok(await hasEndpoint(isDirect));
  t.ok(await echoes());
  const address = cluster.spareAddress(0);
  await cluster.readdress('node3', address);
  t.ok(await hasEndpoint((endpoint) => endpoint.startsWith(`${address}:`)));
  t.ok(await echoes());
  connection?.destroy();
  for (const host of cluster.hosts) {
    const types = (await nodeOf(host)).status?.conditions?.map(({ type }) => type);
    t.notOk(types?.includes('NetworkUnavailable'), `${host} never had a fault`);
  }
});

await t.test('nat: a node whose tunnels are blocked says so', NO_LIMIT, async (t) => {
  const chain = 'chain out { type filter hook output priority 0; udp sport 61820 drop; }';
  await shell('node3', `nft 'table inet site { ${chain}; }'`);
  const fault = async () =>
    (await nodeOf('node3')).status?.conditions?.find(
      ({ type, status }) => type === 'NetworkUnavailable' && status === 'True',
    );
  t.match(await waitFor('the condition', fault, 90_000), {
    reason: 'TunnelBlocked',
    message: /no path through NAT; .* UDP 61820/,
  });
  await shell('node3', 'nft delete table inet site');
  t.ok(await waitFor('its end', async () => !(await fault())));
});

await t.test(
  'nat: a Service outlives the Skein process of a node behind NAT',
  NO_LIMIT,
  async (t) => {
    const options = {
      nodeName: 'node2',
      labels: { app: 'node2' },
      tolerations: [{ operator: 'Exists' }],
    };
    await (await pods.create(t, container({ image: 'k8s-demo:latest' }), options)).ready();
    await cluster.kill('node2');
    await waitFor('node2 to be lost', async () => !isNodeReady(await nodeOf('node2')));
    t.ok(isHostUp(await nodeOf('node2')), 'its host answers');
    t.ok(await fetchFrom('node1', 'http://node2.shop'));
    await cluster.kill('node2', true);
    t.ok(await waitFor('its host to be lost', async () => !isHostUp(await nodeOf('node2'))));
  },
);
