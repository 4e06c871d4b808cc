/** NetworkChaos on two nodes with both IP families, measured from the pods' networks and from outside. */

import { get } from 'node:http';
import t, { type Test } from 'tap';
import type { Pod, Service } from '../../src/resources/generated/kinds.ts';
import {
  connectMs,
  sendDatagrams,
  shortestInHundreds,
  udpIn,
} from '../features/chaos/faults/network/support/traffic.ts';
import { byApp, ChaosNamespace } from './support/chaos.ts';
import { TestCluster, waitFor } from './support/cluster.ts';

type Server = { readonly ips: readonly string[]; readonly netns: string };

const KIND = 'NetworkChaos';
const MACHINE = '/proc/self/ns/net';
const NODE_PORT = 30_080;
const DELAY = { action: 'delay', delay: { latency: '100ms' } };
const all = (app: string) => ({ mode: 'all', selector: byApp(app) });

const cluster = await TestCluster.start(t, { name: 'chaosnet', nodes: 2, ipFamilies: 'dual' });
const chaos = await ChaosNamespace.start(t, cluster, 'shop');
const { k } = chaos;

/** A pod with httpd. This process answers UDP in its network, with the name of the app. */
async function server(app: string, nodeName: string): Promise<Server> {
  const [pod] = await chaos.server(app, { nodeName });
  const { metadata, status } = pod as Pod;
  const pid = await cluster.runtimeOn(nodeName).pid(status?.containerStatuses?.[0]?.containerID);
  const netns = `/proc/${await cluster.pid(nodeName)}/root/proc/${pid}/ns/net`;
  const echo = udpIn(netns, '::', 7).unref();
  echo.on('message', (_text, { port, address }) => echo.send(app, port, address));
  await k.run(`label pod ${metadata.name} role=${app === 'client' ? 'client' : 'backend'}`);
  return { ips: (status?.podIPs ?? []).map(({ ip }) => ip), netns };
}

const [client, near, far] = await Promise.all([
  server('client', 'node1'),
  server('near', 'node1'),
  server('far', 'node2'),
]);
await k.apply(`
apiVersion: v1
kind: Service
metadata: { name: both }
spec: { selector: { role: backend }, ports: [{ port: 7, protocol: UDP }] }
---
apiVersion: v1
kind: Service
metadata: { name: public }
spec:
  type: NodePort
  ipFamilyPolicy: RequireDualStack
  selector: { app: far }
  ports: [{ name: web, port: 80, nodePort: ${NODE_PORT} }, { name: echo, port: 7, protocol: UDP }]
`);
await k.run('create ingress far --rule=/*=far:80');
const ipsOf = async (name: string) =>
  (await k.get<Service>(`service/${name}`)).spec.clusterIPs ?? [];
const [[both = ''], [toNear = ''], [toFar = '', toFar6 = '']] = await Promise.all([
  ipsOf('both'),
  ipsOf('near'),
  ipsOf('public'),
]);

const hundreds = (netns: string, address = '', port = 80): Promise<number> =>
  shortestInHundreds(() => connectMs(netns, { address, port }));

/** The time of a request through the Ingress on `host`. */
function ingressMs(host: string): Promise<number> {
  const start = performance.now();
  return new Promise((resolve, reject) => {
    get({ host: cluster.address(host), agent: false }, (response) => {
      if (response.statusCode !== 200) reject(new Error(`status ${response.statusCode}`));
      response.resume().once('end', () => resolve(performance.now() - start));
    }).once('error', reject);
  });
}

/** How many of `count` new flows to the Service `both` each backend answers. */
async function shares(count: number): Promise<Record<string, number>> {
  const options = { count, newFlows: true };
  const replies = await sendDatagrams(client.netns, { address: both, port: 7 }, options);
  const groups = Map.groupBy(replies, ({ text }) => text);
  return Object.fromEntries([...groups].map(([name, { length }]) => [name, length]));
}

async function leftovers(): Promise<string[]> {
  const show = 'nft list tables; ip -o link';
  const texts = await Promise.all(cluster.hosts.map((h) => cluster.onHost(h, ['sh', '-ec', show])));
  return texts.flatMap((text) => text.split('\n')).filter((line) => line.includes('chaos'));
}

async function inject(t: Test, name: string, spec: object): Promise<void> {
  t.teardown(async () => {
    await chaos.delete(KIND, name);
    await waitFor('the nodes to be as before', async () => (await leftovers()).length === 0);
  });
  await chaos.inject(KIND, name, spec);
}

await waitFor('both backends', async () => Object.keys(await shares(40)).length === 2);
await waitFor('the Ingress', () => Promise.all(cluster.hosts.map(ingressMs)));

await t.test('a delay of 100 ms is 100 ms on every way to the pod', async (t) => {
  await inject(t, 'slow', { ...DELAY, ...all('far') });
  t.equal(await hundreds(client.netns, far.ips[0]), 1, 'at its address');
  t.equal(await hundreds(client.netns, toFar), 1, 'through a Service');
  t.equal(await hundreds(client.netns, toFar6), 1, 'with IPv6');
  for (const host of cluster.hosts) {
    t.equal(await hundreds(MACHINE, cluster.address(host), NODE_PORT), 1, `node port of ${host}`);
    t.equal(await shortestInHundreds(() => ingressMs(host)), 2, `Ingress on ${host}: two trips`);
  }
  t.equal(await hundreds(client.netns, toNear), 0, 'another pod');
  t.equal(await hundreds(MACHINE, cluster.address('node2'), 6443), 0, 'its node');
  const { effect, counters } = await chaos.pause(KIND, 'slow');
  t.equal(effect, 'Proven');
  t.ok((counters?.['packetsDelayed'] ?? 0) >= 35, JSON.stringify(counters));
  t.equal(await hundreds(client.netns, toFar), 0, 'after the pause');
});

await t.test(
  'a delay in both directions holds between its pods, on one node and across',
  async (t) => {
    const target = { mode: 'all', selector: { labelSelectors: { role: 'backend' } } };
    await inject(t, 'between', { ...DELAY, ...all('client'), direction: 'both', target });
    t.equal(await hundreds(client.netns, toNear), 2);
    t.equal(await hundreds(client.netns, toFar), 2);
    t.equal(await hundreds(client.netns, toFar6), 2);
    t.equal(await hundreds(near.netns, toFar), 0, 'between the targets');
  },
);

await t.test(
  'a delay from all sides holds for Ingress, and NetworkPolicies stay in force',
  async (t) => {
    await inject(t, 'inbound', { ...DELAY, ...all('far'), direction: 'from' });
    t.equal(await shortestInHundreds(() => ingressMs('node2')), 2);
    await k.apply(`
    apiVersion: networking.k8s.io/v1
    kind: NetworkPolicy
    metadata: { name: only-client }
    spec:
      podSelector: { matchLabels: { app: far } }
      ingress: [{ from: [{ podSelector: { matchLabels: { app: client } } }] }]`);
    const options = { count: 1, patienceMs: 1000 };
    const ask = () => sendDatagrams(near.netns, { address: toFar, port: 7 }, options);
    await waitFor('the policy to hold', async () => (await ask()).length === 0);
    t.equal(await hundreds(client.netns, toFar), 1);
    await k.run('delete networkpolicy only-client');
    await waitFor('the policy to end', async () => (await ask()).length === 1);
  },
);

await t.test('a loss of 20 % is 20 % through a Service', async (t) => {
  await inject(t, 'lossy', {
    action: 'loss',
    loss: { loss: '20' },
    ...all('client'),
    target: all('far'),
  });
  // Three points are 5.8 standard deviations.
  const count = 6000;
  const replies = await sendDatagrams(client.netns, { address: toFar, port: 7 }, { count });
  const lost = count - replies.length;
  t.ok(Math.abs((100 * lost) / count - 20) <= 3, `${lost} of ${count} are lost`);
  t.same((await chaos.pause(KIND, 'lossy')).counters, { packetsDropped: lost });
});

for (const [app, other] of [
  ['near', 'far'],
  ['far', 'near'],
] as const) {
  await t.test(`a partition from the ${app} backend of a Service spares the other`, async (t) => {
    await inject(t, `cut-${app}`, { action: 'partition', ...all('client'), target: all(app) });
    const answered = await shares(200);
    t.same(Object.keys(answered), [other]);
    const packetsDropped = 200 - (answered[other] ?? 0);
    t.ok(packetsDropped > 50, `${packetsDropped} of 200 flows fail`);
    t.same((await chaos.pause(KIND, `cut-${app}`)).counters, { packetsDropped });
  });
}

await t.test(
  'external targets are names and addresses, and the duration ends a fault',
  async (t) => {
    const externalTargets = ['near.shop.svc.cluster.local', `${cluster.address('node2')}:6443`];
    await inject(t, 'external', { ...DELAY, ...all('client'), externalTargets, duration: '15s' });
    t.equal(await hundreds(client.netns, toNear), 1);
    t.equal(await hundreds(client.netns, cluster.address('node2'), 6443), 1);
    t.equal(await hundreds(client.netns, toFar), 0);
    await chaos.until(KIND, 'external', 'Finished');
    t.same(await leftovers(), []);
  },
);

await t.test('a field that is not carried out is refused', async (t) => {
  const spec = { ...DELAY, ...all('client'), device: 'net1' };
  await t.rejects(chaos.create(KIND, 'other', spec), /spec\.device.*eth0/);
});
