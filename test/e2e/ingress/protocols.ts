/** Every protocol through an Ingress, what a node tells about it, and `--ingress off`. */

import { once } from 'node:events';
import { Readable } from 'node:stream';
import type { Test } from 'tap';
import { WebSocket } from 'ws';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { ask, connect } from './clients.ts';
import {
  AUTHORITY,
  applyAll,
  certificateFor,
  ingressAddresses,
  startBackends,
  tlsSecret,
} from './fixture.ts';

const namespace = 'protocols';
const ca = AUTHORITY.certificatePem;
const MIB = 2 ** 20;
const web = { namespace, name: 'web' };

function ingress(name: string, port: string, annotations: object) {
  const host = `${name}.test`;
  const backend = { service: { name: 'a', port: { name: port } } };
  return {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'Ingress',
    metadata: { namespace, name, annotations },
    spec: {
      tls: [{ hosts: [host], secretName: 'tls' }],
      rules: [{ host, http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }],
    },
  };
}

export async function protocolsSuite(t: Test, cluster: TestCluster): Promise<void> {
  await startBackends(t, cluster, { namespace, backends: ['a'] });
  await applyAll(cluster, [
    tlsSecret(namespace, 'tls', await certificateFor('web.test', 'rpc.test')),
    ingress('rpc', 'h2c', { 'nginx.ingress.kubernetes.io/backend-protocol': 'GRPC' }),
    ingress('web', 'http', { 'nginx.ingress.kubernetes.io/ssl-redirect': 'false' }),
  ]);
  const ips = await ingressAddresses(cluster, { ...web, count: cluster.hosts.length });
  t.same(ips.toSorted(), cluster.hosts.map((host) => cluster.address(host)).sort());
  for (const ip of ips)
    await waitFor(
      `an answer at ${ip}`,
      async () => (await ask(ip, 'https://web.test/', { ca })).echo,
    );
  for (const ip of ips) await t.test(`requests at ${ip}`, (t) => requests(t, ip));
  await t.test('streams', (t) => streams(t, ips[0]));
  await t.test('access log and metrics', (t) => observability(t, cluster));
  await t.test('--ingress off', (t) => switchedOff(t, cluster));
}

async function requests(t: Test, ip: string): Promise<void> {
  const [{ prefsrc: client }] = JSON.parse(await runCommand('ip', ['-json', 'route', 'get', ip]));
  const headers = { 'x-forwarded-for': '192.0.2.1' };
  for (const [scheme, port] of [
    ['http', '80'],
    ['https', '443'],
  ] as const) {
    for (const protocol of ['http1', 'h2'] as const) {
      const { echo } = await ask(ip, `${scheme}://web.test/a?b=c`, { ca, protocol, headers });
      t.has(echo, { host: 'web.test', url: '/a?b=c' }, `${protocol} over ${scheme}`);
      t.has(echo?.headers, {
        'x-forwarded-for': client,
        'x-forwarded-proto': scheme,
        'x-forwarded-port': port,
      });
      t.match(echo?.headers['x-request-id'], /^[\da-f-]{32,36}$/);
    }
  }
  t.has(await ask(ip, 'https://rpc.test/pkg.Echo/Call', { ca, protocol: 'grpc' }), {
    headers: { 'grpc-status': '0' },
    echo: { version: '2.0' },
  });
  t.equal((await ask(ip, 'http://other.test/')).status, 404);
}

async function streams(t: Test, ip: string): Promise<void> {
  const secure = await connect(ip, 'https://web.test', { ca });
  const socket = new WebSocket('wss://web.test/', { createConnection: () => secure });
  await once(socket, 'open');
  socket.send('ping');
  t.equal(String((await once(socket, 'message'))[0]), 'ping', 'WebSocket');
  socket.terminate();

  const events = await connect(ip, 'http://web.test');
  events.write('GET /events HTTP/1.1\r\nHost: web.test\r\n\r\n');
  let text = '';
  for await (const data of events) {
    text += data;
    if (text.includes('data: 3')) break;
  }
  t.match(text, /data: 1.*data: 3/s, 'events arrive while the response goes on');

  for (const protocol of ['http1', 'h2'] as const) {
    const body = Readable.from(Array.from({ length: 64 }).fill(Buffer.alloc(MIB)));
    const call = { ca, protocol, method: 'PUT', body, timeoutMs: 60_000 };
    const { echo } = await ask(ip, 'https://web.test/', call);
    t.equal(echo?.bodyBytes, 64 * MIB, `an upload over ${protocol}`);
  }
}

async function observability(t: Test, cluster: TestCluster): Promise<void> {
  const [host = ''] = cluster.hosts;
  const { echo } = await ask(cluster.address(host), 'http://web.test/logged"?status=418');
  const id = echo?.headers['x-request-id'] ?? 'none';
  const line = await waitFor('the line of the access log', async () => {
    const log = await cluster.onHost(host, ['cat', '/var/lib/skein/ingress-access.log']);
    return log.split('\n').find((one) => one.includes(id));
  });
  t.has(JSON.parse(line), { host: 'web.test', status: 418 });
  const page = await cluster.kubectl(['get', '--raw', '/metrics'], { host });
  t.match(page, /^skein_ingress_\w+\{namespace="protocols",service="a",.*4xx.*\} [1-9]/m);
}

async function switchedOff(t: Test, cluster: TestCluster): Promise<void> {
  const leader = await cluster.leader();
  const ip = cluster.address(leader);
  await cluster.stopHost(leader);
  await cluster.startHost(leader, ['--ingress=off']);
  await waitFor(
    'the address to be withdrawn',
    async () => !(await ingressAddresses(cluster, web)).includes(ip),
  );
  const isGone = async () => !(await cluster.onHost(leader, ['ps', '-e'])).includes('haproxy');
  t.ok(await waitFor('HAProxy to end', isGone));
  const [other] = await ingressAddresses(cluster, web);
  t.ok(await waitFor('an answer', async () => (await ask(other, 'http://web.test/')).echo));
  await cluster.stopHost(leader);
  await cluster.startHost(leader, ['--ingress=on']);
  await ingressAddresses(cluster, { ...web, count: cluster.hosts.length });
}
