/** LoadBalancer Services as a client outside the cluster sees them: the test's own machine. */

import type { V1ServiceSpec } from '@kubernetes/client-node';
import type { Test } from 'tap';
import { hostCidr, joinHostPort, unmappedIp } from '../../../src/lib/ip.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { httpGet } from '../support/http.ts';
import { script, TestPods } from '../support/pods.ts';

const namespace = 'load-balancer';
const name = 'helloworld-lb';
const pathOf = (file: string): string => new URL(`../../../${file}`, import.meta.url).pathname;
const SERVICE = pathOf('test/fixtures/manifests/service-helloworld-loadbalancer.yaml');
const DEFINITION = pathOf('agents/cluster/load-balancer/address-pool-definition.yaml');
/** Answers with the client's address. */
const SERVER = `mkdir -p /w/cgi-bin && cd /w &&
printf '#!/bin/sh\\necho "Content-Type: text/plain\\r\\n\\r"; echo "$REMOTE_ADDR"' > cgi-bin/ip && chmod +x cgi-bin/ip && exec httpd -f -p 3000`;

type Tools = ReturnType<typeof toolsOf>;

function toolsOf(cluster: TestCluster, pods: TestPods) {
  const kubectl = (...args: string[]) => cluster.kubectl(['-n', namespace, ...args]);
  const ask = async (ip: string, { port = 80, from }: { port?: number; from?: string } = {}) => {
    const text = await httpGet(cluster, from, `http://${joinHostPort(ip, port)}/cgi-bin/ip`);
    return unmappedIp(text.replace(/[[\]\s]/g, ''));
  };
  const status = async () => (await pods.core.readNamespacedService({ namespace, name })).status;
  const owners = async (ip: string, hosts = cluster.hosts) => {
    const shown = await Promise.all(
      hosts.map((host) => cluster.onHost(host, ['ip', 'address', 'show', 'to', ip])),
    );
    return hosts.filter((_, index) => shown[index]?.trim());
  };
  return {
    cluster,
    kubectl,
    ask,
    status,
    owners,
    answer: (ip: string) => waitFor(`an answer at ${ip}`, () => ask(ip)),
    change: (spec: V1ServiceSpec) =>
      kubectl('patch', 'service', name, '--type=merge', '-p', JSON.stringify({ spec })),
    untilAddresses: (ips: readonly string[]) =>
      waitFor(
        `the addresses ${ips}`,
        async () =>
          ((await status())?.loadBalancer?.ingress ?? []).map(({ ip }) => ip).join() === ips.join(),
      ),
    untilOwners: (ip: string, hosts: readonly string[]) =>
      waitFor(`${ip} on [${hosts}]`, async () => (await owners(ip)).join() === hosts.join()),
  };
}

/** The backend runs on a follower; the leader's host loses power. */
export async function loadBalancerSuite(t: Test, cluster: TestCluster): Promise<void> {
  const pods = await TestPods.start(t, cluster, namespace);
  const tools = toolsOf(cluster, pods);
  const leader = await cluster.leader();
  const backend = cluster.hosts.findLast((host) => host !== leader) ?? '';
  const server = script(SERVER, { ports: [{ name: 'nodejs-port', containerPort: 3000 }] });
  const pod = await pods.create(t, server, {
    nodeName: backend,
    labels: { app: 'helloworld' },
    tolerations: [{ operator: 'Exists' }],
  });
  await pod.ready();
  await tools.kubectl('apply', '-f', SERVICE);
  await t.test('without a pool: the addresses of nodes', (t) => nodeAddresses(t, tools, backend));
  await t.test('with a pool: one address that moves', (t) => poolAddress(t, tools, leader));
  await t.test('two Services share the address', (t) => sharedAddress(t, tools));
  await t.test('Local and source ranges', (t) => localTraffic(t, tools, backend));
  await tools.kubectl('delete', '-f', SERVICE, '-f', DEFINITION);
  await tools.untilOwners(cluster.spareAddress(0, cluster.families[0]), []);
}

async function nodeAddresses(t: Test, tools: Tools, host: string): Promise<void> {
  const { cluster, change, untilAddresses } = tools;
  const all = cluster.hosts.map((one) => cluster.address(one));
  await untilAddresses(all);
  for (const ip of all) t.ok(await tools.answer(ip));
  // It ends after its second answer.
  const serve = `let n = 0; const s = http.createServer((_, r) => r.end('host', () => ++n > 1 && s.close())).listen(8025)`;
  await cluster.spawnOnHost(host, [process.execPath, '-e', serve]);
  const askHost = () => tools.ask(cluster.address(host), { port: 8025 });
  await waitFor("the host's listener", askHost);
  await change({ ports: [{ port: 8025, targetPort: 3000 }] });
  await untilAddresses(all.filter((ip) => ip !== cluster.address(host)));
  t.equal(await askHost(), 'host', 'a program of the host keeps its port');
  await change({
    ports: [80, 6443].map((port) => ({ name: `p${port}`, port, targetPort: 3000 })),
    allocateLoadBalancerNodePorts: false,
  });
  await untilAddresses([]);
  t.match((await tools.status())?.conditions?.[0]?.message, /TCP\/6443 on \S+ is used by Skein/);
}

async function poolAddress(t: Test, tools: Tools, leader: string): Promise<void> {
  const { cluster, ask, answer, owners } = tools;
  const ip = cluster.spareAddress(0, cluster.families[0]);
  const others = cluster.hosts.filter((host) => host !== leader);
  const applyPool = (nodeSelector: object) =>
    cluster.apply(
      JSON.stringify({
        apiVersion: 'skein.io/v1',
        kind: 'AddressPool',
        metadata: { name: 'lab' },
        spec: { addresses: [ip], nodeSelector },
      }),
    );
  await tools.kubectl('apply', '-f', DEFINITION);
  await applyPool({ 'kubernetes.io/hostname': leader });
  await tools.untilAddresses([ip]);
  await answer(ip);
  for (const from of cluster.hosts) t.ok(await ask(ip, { from }), `from ${from}`);
  await t.resolves(ask(ip, { port: 6443 }), "a port that is reserved at the nodes' addresses");
  await applyPool({});
  for (const host of others) {
    await waitFor(`keepalived on ${host}`, () =>
      cluster.onHost(host, ['grep', 'BACKUP', '/run/skein-daemons/keepalived/log']),
    );
  }
  await Promise.all(cluster.hosts.map((host) => cluster.kill(host)));
  t.ok(await ask(ip), 'with every Skein process killed');
  t.same(await owners(ip), [leader]);
  await cluster.kill(leader, true);
  t.ok(await answer(ip), "and after the owner's power cut");
  const next = await owners(ip, others);
  t.equal(next.length, 1);
  await Promise.all(cluster.hosts.map((host) => cluster.startHost(host)));
  await cluster.settled();
  t.same(await owners(ip), next, 'restarts move nothing');
}

async function sharedAddress(t: Test, tools: Tools): Promise<void> {
  const { cluster, ask, kubectl } = tools;
  const ip = cluster.spareAddress(0, cluster.families[0]);
  const guest = ['--name=guest', '--type=LoadBalancer', '--port=81', '--target-port=3000'];
  await kubectl('expose', 'service', name, ...guest);
  await kubectl('annotate', 'service', name, 'guest', 'metallb.io/allow-shared-ip=web');
  t.ok(await waitFor("an answer at the guest's port", () => ask(ip, { port: 81 })));
  t.ok(await ask(ip), "and at the owner's");
  await kubectl('delete', 'service', 'guest');
}

async function localTraffic(t: Test, tools: Tools, backend: string): Promise<void> {
  const { cluster, ask, answer, change } = tools;
  const ip = cluster.spareAddress(0, cluster.families[0]);
  const [{ prefsrc: client }] = JSON.parse(await runCommand('ip', ['-json', 'route', 'get', ip]));
  t.not(await answer(ip), client);
  await change({ externalTrafficPolicy: 'Local', loadBalancerSourceRanges: [hostCidr(client)] });
  await tools.untilOwners(ip, [backend]);
  await waitFor("the pod to see the client's address", async () => (await ask(ip)) === client);
  await change({
    loadBalancerSourceRanges: [hostCidr(cluster.spareAddress(1, cluster.families[0]))],
  });
  t.ok(
    await waitFor('the client to be dropped', () =>
      ask(ip).then(
        () => false,
        () => true,
      ),
    ),
  );
}
