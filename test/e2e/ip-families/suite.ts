/** IPv6 through everything: one suite for a dual-stack and an IPv6-only cluster. */

import { PassThrough } from 'node:stream';
import { PortForward, type V1Node } from '@kubernetes/client-node';
import type { Test } from 'tap';
import { type LabFamilies, labKubeconfig } from '../../../src/lab/index.ts';
import { familyOf, joinHostPort } from '../../../src/lib/ip.ts';
import { SERVER_PORT } from '../conformance/clients.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import {
  answersAt,
  ask,
  expectAnswers,
  type Fixture,
  ipsOf,
  NAMESPACE,
  startFixture,
} from './fixture.ts';
import {
  clusterIps,
  egress,
  gateway,
  names,
  podToPod,
  policy,
  poolAddresses,
  portsOfNodes,
} from './traffic.ts';

/** In this order: later steps ask again what earlier ones have seen. */
const STEPS: Record<string, (t: Test, fixture: Fixture) => Promise<void>> = {
  'nodes and pods have an address in each family': addresses,
  'logs, port-forward and the proxy reach a pod on another node': streams,
  'pods reach each other across nodes': podToPod,
  'Services get the families of their ipFamilyPolicy': clusterIps,
  "host ports, node ports and load balancers answer at the nodes' addresses": portsOfNodes,
  'addresses of a pool are announced on the link': poolAddresses,
  "a Gateway answers at the nodes' addresses": gateway,
  'traffic that leaves the cluster is masqueraded': egress,
  'names resolve in both directions': names,
  'a pod reaches the API and trusts its certificate': apiFromPod,
  'a policy tells addresses and families apart': policy,
  'all of it holds while every Skein process is dead': withoutProcesses,
  'nodes that all have new addresses find each other by local discovery': newAddresses,
};

/** Runs the suite in a lab of its own. */
export async function testIpFamilies(t: Test, ipFamilies: LabFamilies): Promise<void> {
  const fixture = await startFixture(t, ipFamilies);
  for (const [name, step] of Object.entries(STEPS)) {
    await t.test(`${ipFamilies}: ${name}`, { timeout: 0 }, (t) => step(t, fixture));
  }
}

async function internalIps(cluster: TestCluster, host: string): Promise<string[]> {
  const { addresses = [] } = (await cluster.get<V1Node>('node', host)).status ?? {};
  return addresses.filter(({ type }) => type === 'InternalIP').map(({ address }) => address);
}

async function addresses(t: Test, { cluster, client }: Fixture): Promise<void> {
  const own = cluster.addresses('node1');
  t.strictSame(await internalIps(cluster, 'node1'), own);
  t.strictSame(ipsOf(client).map(familyOf), cluster.families);
  t.strictSame(
    client.history.at(-1)?.status?.hostIPs?.map(({ ip }) => ip),
    own,
  );
  const script = 'JSON.stringify({ ...process.env, hosts: fs.readFileSync("/etc/hosts", "utf8") })';
  const inside = JSON.parse((await client.exec(['/bin/node', '-p', script])).output);
  const api = cluster.families[0] === 'IPv4' ? '10.96.0.1' : '[fd00:10:96::1]';
  t.has(inside, {
    podIPs: ipsOf(client).join(','),
    hostIPs: own.join(','),
    KUBERNETES_PORT: `tcp://${api}:443`,
  });
  for (const ip of ipsOf(client)) t.match(inside.hosts, `\n${ip}\t${client.name}\n`);
}

async function streams(t: Test, { cluster, pods, server }: Fixture): Promise<void> {
  t.match(await server.log(), 'call of /grpc.health.v1.Health/Check');
  const path = `/api/v1/namespaces/${NAMESPACE}/pods/${server.name}:${SERVER_PORT.http}/proxy/`;
  t.equal(await cluster.kubectl(['get', '--raw', path]), server.name);
  const [request, response] = [new PassThrough(), new PassThrough()];
  await new PortForward(pods.config).portForward(
    NAMESPACE,
    server.name,
    [SERVER_PORT.http],
    response,
    null,
    request,
  );
  request.write('GET / HTTP/1.0\r\n\r\n');
  let page = '';
  await waitFor('the forwarded page', async () => {
    page += response.read() ?? '';
    return page.endsWith(server.name);
  });
}

async function apiFromPod(t: Test, fixture: Fixture): Promise<void> {
  const { cluster, pods } = fixture;
  const { spec } = await pods.core.readNamespacedService({
    namespace: 'default',
    name: 'kubernetes',
  });
  const urls = [
    joinHostPort(spec?.clusterIP ?? '', 443),
    'kubernetes.default.svc',
    ...cluster.addresses('node2').map((address) => joinHostPort(address, 6443)),
  ].map((host) => `https://${host}/api`);
  t.strictSame(
    await ask(fixture, 'pod', urls),
    Object.fromEntries(urls.map((url) => [url, '200'])),
  );
}

async function withoutProcesses(t: Test, fixture: Fixture): Promise<void> {
  const { cluster, seen } = fixture;
  for (const host of cluster.hosts) await cluster.kill(host);
  // Asking again only outlasts a busy machine: no process is left that could repair anything.
  await expectAnswers(t, fixture, seen);
}

/** Node2 is given only its primary address: in a dual-stack cluster it detects the other. */
async function newAddresses(t: Test, fixture: Fixture): Promise<void> {
  const { cluster, server } = fixture;
  await cluster.readdress('node1', cluster.spareAddress(30, 'IPv6'));
  await cluster.readdress('node2', cluster.spareAddress(31, 'IPv6'));
  await cluster.startHost('node2', [`--advertise-address=${cluster.address('node2')}`]);
  await cluster.startHost('node1');
  await expectAnswers(t, fixture, {
    pod: answersAt(ipsOf(server), { http: SERVER_PORT.http }, server.name),
  });
  await labKubeconfig(cluster.name);
  t.strictSame(await internalIps(cluster, 'node2'), cluster.addresses('node2'));
}
