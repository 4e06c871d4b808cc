/**
 * Paths of clients that break while no object changes, on two replicas and a worker behind NAT.
 * `skein why`, `skein status --check` and alerts name the hop.
 */

import { readFile } from 'node:fs/promises';
import t from 'tap';
import type { Explanation } from '../../src/contracts/diagnostics.ts';
import { loadLab } from '../../src/lab/state.ts';
import { AlertHook } from '../support/alert-hook.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';

const POOLS = new URL(
  '../../agents/cluster/load-balancer/address-pool-definition.yaml',
  import.meta.url,
);
const cluster = await TestCluster.start(t, {
  name: 'traffic',
  nodes: 2,
  workers: 1,
  nats: [{ hosts: ['node3'], kind: 'cone' }],
});
const [subnet] = (await loadLab(cluster.name)).plan.subnets;
const hook = await AlertHook.start(t, { host: subnet?.uplinkAddress ?? '127.0.0.1' });
const REPLICAS = ['node1', 'node2'];
const ADDRESS = cluster.address('node1').replace(/\d+$/, '240');

/** The server ends with its first connection, and is not restarted. */
const application = (name: string, node: string) => `
apiVersion: v1
kind: Pod
metadata: {name: ${name}, labels: {app: ${name}}}
spec:
  nodeName: ${node}
  tolerations: [{operator: Exists}]
  restartPolicy: Never
  containers: [{name: main, image: "busybox:latest", imagePullPolicy: Never, command: [nc, -l, -p, "8080", -e, "true"]}]
---
apiVersion: v1
kind: Service
metadata: {name: ${name}}
spec: {selector: {app: ${name}}, ports: [{port: 8080}]}
---`;
const pool = (address: string) => `
apiVersion: skein.io/v1
kind: AddressPool
metadata: {name: lan}
spec: {addresses: [${address}/32]}`;
const SHOP = `${application('web', 'node2')}${application('till', 'node3')}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: only-the-proxy}
spec:
  podSelector: {matchLabels: {app: web}}
  ingress: [{from: [{namespaceSelector: {}, podSelector: {matchLabels: {app.kubernetes.io/name: skein-ingress}}}]}]
---
apiVersion: skein.io/v1
kind: AlertReceiver
metadata: {name: office}
spec: {site: shop-7, url: "${hook.url}", holdSeconds: 3}`;

const skein = (...args: string[]) => cluster.tryOnHost('node1', [SKEIN, ...args]);
const why = async (object: string): Promise<Explanation> =>
  JSON.parse((await skein('why', object, '-o', 'json')).stdout);
const becomes = (object: string, reason: string) =>
  waitFor(`${object} to be ${reason}`, async () => {
    const answer = await why(object);
    if (answer.reason !== reason) throw new Error(answer.cause);
    return answer;
  });
const nft = (hosts: string[], script: string) =>
  Promise.all(hosts.map((host) => cluster.onHost(host, ['nft', script])));
const block = (hosts: string[], at: string, rules: string) =>
  nft(hosts, `table inet wall { chain wall { type filter hook ${at} priority 0; ${rules}; }; }`);

t.beforeEach((t) => t.setTimeout(0));
t.afterEach(() => nft([...cluster.hosts], 'add table inet wall; delete table inet wall'));

await t.test('traffic: probes confirm an Ingress, and a Service behind NAT', async (t) => {
  await cluster.apply(await readFile(POOLS, 'utf8'));
  await waitFor('the kinds to be served', () => cluster.apply(`${SHOP}\n---${pool(ADDRESS)}`));
  await cluster.kubectl(['create', 'ingress', 'web', '--rule=web.test/*=web:8080']);
  t.match(JSON.stringify(await becomes('ingress/web', 'Serving')), `reaches ${ADDRESS}:80`);
  for (const name of ['web', 'till'])
    t.match(
      JSON.stringify(await becomes(`service/${name}`, 'Serving')),
      `node1 reaches Pod default/${name}`,
    );
  const spec = { type: 'LoadBalancer', loadBalancerIP: cluster.address('node2') };
  await cluster.kubectl(['patch', 'service', 'till', '-p', JSON.stringify({ spec })]);
  const entry = `node1 reaches ${spec.loadBalancerIP}:8080`;
  t.match(JSON.stringify(await becomes('service/till', 'Serving')), entry);
  t.match(await skein('status', '--check'), { code: 0 });
});

await t.test('traffic: a blocked entry is alerted although nobody asks', async (t) => {
  await block(REPLICAS, 'prerouting', 'iifname eth0 tcp dport 28000-29999 drop');
  await waitFor('the alert', async () => hook.told('EntryUnreachable') === 'firing');
  t.match((await why('ingress/web')).cause, `to ${ADDRESS}:80 gets no answer`);
  t.match(await skein('status', '--check'), { code: 1, stdout: /web fails \(EntryUnreachable/ });
  await nft(REPLICAS, 'delete table inet wall');
  await waitFor('its end', async () => hook.told('EntryUnreachable') === 'firing resolved');
});

await t.test(
  "traffic: a firewall that trusts only nodes is found, and doctor's commands open it",
  async (t) => {
    // The proxy answers for an unknown host itself, so no server ends.
    const askAsClient = () =>
      fetch(`http://${ADDRESS}/`, { method: 'HEAD', signal: AbortSignal.timeout(5000) });
    const trusted = [...REPLICAS.map((host) => cluster.address(host)), '10.244.0.0/16'];
    await block(REPLICAS, 'input', `ip saddr { ${trusted} } accept; tcp dport 28000-29999 drop`);
    await becomes('ingress/web', 'BlockedByFirewall');
    await t.rejects(askAsClient(), { name: 'TimeoutError' });
    for (const host of REPLICAS) {
      const { stdout } = await cluster.tryOnHost(host, [SKEIN, 'doctor']);
      await cluster.onHost(host, [
        'sh',
        '-ec',
        stdout.match(/nft insert .*/g)?.join('\n') ?? 'false',
      ]);
    }
    await t.resolves(becomes('ingress/web', 'Serving'));
    t.equal((await askAsClient()).status, 404);
  },
);

await t.test('traffic: a worker that forwards nothing is named', async (t) => {
  await block(['node3'], 'forward', 'drop');
  t.match((await becomes('service/till', 'PodUnreachable')).cause, /node3, which does not forward/);
  t.match(await skein('status', '--check'), { code: 1, stdout: /till fails/ });
});

await t.test('traffic: blocked UDP is named for a Service and an Ingress', async (t) => {
  const patchRules = (change: object) =>
    cluster.kubectl(['patch', 'ingress/web', '--type=json', '-p', JSON.stringify([change])]);
  const backend = { service: { name: 'stock', port: { number: 8080 } } };
  const path = '/spec/rules/0/http/paths/1';
  // With a backend on each replica, the proxy needs the tunnel wherever the address is.
  await cluster.apply(application('stock', 'node1'));
  await becomes('service/stock', 'Serving');
  await patchRules({ op: 'add', path, value: { path: '/stock', pathType: 'Prefix', backend } });
  await becomes('ingress/web', 'Serving');
  await block(['node2'], 'input', 'iifname eth0 meta l4proto udp drop');
  const [service, ingress] = await Promise.all([
    becomes('service/web', 'PodUnreachable'),
    becomes('ingress/web', 'PodUnreachable'),
  ]);
  t.match(service.cause, /carries nothing to node node2/);
  t.match(ingress.cause, /carries nothing to node node[12]/);
  await patchRules({ op: 'remove', path });
  await cluster.kubectl(['delete', 'service/stock', 'pod/stock', '--now']);
});

await t.test('traffic: a firewall before the resolver is named', async (t) => {
  await block(['node2', 'node3'], 'input', 'udp dport 10253 drop');
  await waitFor('the outage', async () =>
    (await skein('status', '--check')).stdout.includes('kube-dns fails (BlockedByFirewall'),
  );
  t.match((await cluster.tryOnHost('node3', [SKEIN, 'doctor'])).stdout, /inet wall refuses pods/);
});

await t.test('traffic: a pool outside the network is named', async (t) => {
  await cluster.apply(pool('192.0.2.240'));
  t.match((await becomes('ingress/web', 'AddressOutsideNetwork')).cause, /192.0.2.240 lies in no/);
  await cluster.apply(pool(ADDRESS));
  await waitFor('no problem', async () => (await skein('why')).code === 0);
});

await t.test('traffic: what is never probed is named, and fails no command', async (t) => {
  await cluster.kubectl(['expose', 'pod', 'till', '--name=door', '--port=8080', '--type=NodePort']);
  t.match(
    JSON.stringify(await becomes('service/door', 'Serving')),
    `node2 reaches ${cluster.address('node1')}:3`,
  );
  await waitFor('a quiet answer', async () => {
    const { stdout } = await skein('why');
    if (stdout !== 'No problems found.\n') throw new Error(stdout);
    return true;
  });
  await cluster.kubectl(['expose', 'pod', 'web', '--name=syslog', '--port=514', '--protocol=UDP']);
  await waitFor('its name', async () => (await skein('why')).stdout.includes('UDP port 514'));
  for (const words of [['why'], ['why', 'service/syslog'], ['status', '--check']])
    t.match(await skein(...words), { code: 0, stdout: /Service default\/syslog/ });
});

await t.test('traffic: no probe has reached a server', async (t) => {
  const phases = await cluster.kubectl(['get', 'pods', '-o', 'jsonpath={..status.phase}']);
  t.equal(phases, 'Running Running');
});

await t.test('traffic: a node without its process leaves the verdict open', async (t) => {
  await cluster.kill('node2');
  t.match(await becomes('service/web', 'ProbeMissed'), { severity: 'unknown' });
  await waitFor('the overview to name it', async () =>
    /could not be observed:.*Service default\/web/s.test((await skein('why')).stdout),
  );
});
