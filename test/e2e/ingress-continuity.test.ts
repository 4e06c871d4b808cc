/**
 * An Ingress at a pool's address answers 500 requests a second from outside, while routes,
 * certificates, pods, Skein, HAProxy and hosts are replaced. `scripts/bench failover` measures the
 * gaps that the death of a proxy or of a host leaves.
 */

import { X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { hostCidr } from '../../src/lib/ip.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { ask, askUdp } from './ingress/clients.ts';
import {
  AUTHORITY,
  applyAll,
  certificateFor,
  echoContainer,
  echoServices,
  ingressAddresses,
  loadEchoImage,
  tlsSecret,
} from './ingress/fixture.ts';
import { Load, type Outcome, PER_SECOND } from './ingress/load.ts';
import { TestCluster, waitFor } from './support/cluster.ts';

const namespace = 'default';
const host = 'shop.test';
const labels = { app: 'echo' };
const POOL_DEFINITION = new URL(
  '../../agents/cluster/load-balancer/address-pool-definition.yaml',
  import.meta.url,
);
const GATEWAY_API = 'gateway.networking.k8s.io/v1';

const cluster = await TestCluster.start(t, {
  name: process.env.SKEIN_TEST_LAB ?? 'continuity',
  images: false,
});
const { hosts } = cluster;
const kubectl = (line: string) => cluster.kubectl(line.split(' '));

function ingress(name: string, paths: Readonly<Record<string, string>>) {
  const http = {
    paths: Object.entries(paths).map(([path, service]) => ({
      path,
      pathType: 'Prefix',
      backend: { service: { name: service, port: { number: 80 } } },
    })),
  };
  const annotations = { 'nginx.ingress.kubernetes.io/ssl-redirect': 'false' };
  const site = `${name}.test`;
  return {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'Ingress',
    metadata: { name, annotations },
    spec: { tls: [{ hosts: [site], secretName: name }], rules: [{ host: site, http }] },
  };
}

/** A pod on each node. Their own toleration prevents stand-ins, so only the routing reacts. */
async function deployment() {
  const spec = {
    containers: [await echoContainer(['a', 'b'])],
    terminationGracePeriodSeconds: 5,
    tolerations: [{ operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 300 }],
    topologySpreadConstraints: [
      {
        maxSkew: 1,
        topologyKey: 'kubernetes.io/hostname',
        whenUnsatisfiable: 'DoNotSchedule',
        labelSelector: { matchLabels: labels },
        matchLabelKeys: ['pod-template-hash'],
      },
    ],
  };
  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name: 'echo' },
    spec: {
      replicas: hosts.length,
      selector: { matchLabels: labels },
      strategy: { rollingUpdate: { maxSurge: '100%', maxUnavailable: 0 } },
      template: { metadata: { labels }, spec },
    },
  };
}

/** The documented rules for isolated pods: from the proxies, and to Ingresses. */
function isolation() {
  const controller = { 'kubernetes.io/metadata.name': 'ingress-nginx' };
  const nodes = hosts.map((one) => ({ ipBlock: { cidr: hostCidr(cluster.address(one)) } }));
  return {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    metadata: { name: 'only-ingress' },
    spec: {
      podSelector: {},
      ingress: [
        { from: [{ namespaceSelector: { matchLabels: controller } }] },
        { ports: [{ protocol: 'UDP' }] },
      ],
      egress: [{ to: nodes, ports: [{ port: 28_000, endPort: 29_999 }] }],
    },
  };
}

function pool() {
  const spec = { addresses: [`${cluster.spareAddress(0)}-${cluster.spareAddress(7)}`] };
  return { apiVersion: 'skein.io/v1', kind: 'AddressPool', metadata: { name: 'lab' }, spec };
}

function udpGateway(): object[] {
  const metadata = { name: 'udp' };
  const listeners = [{ name: 'udp', port: 9001, protocol: 'UDP' }];
  const rules = [{ backendRefs: [{ name: 'b', port: 9001 }] }];
  return [
    { kind: 'Gateway', spec: { gatewayClassName: 'skein', listeners } },
    { kind: 'UDPRoute', spec: { parentRefs: [metadata], rules } },
  ].map((object) => ({ apiVersion: GATEWAY_API, metadata, ...object }));
}

async function ownersOf(ip: string, among: readonly string[]): Promise<string[]> {
  const shown = await Promise.all(
    among.map((one) => cluster.onHost(one, ['ip', 'address', 'show', 'to', ip])),
  );
  return among.filter((_, index) => shown[index]?.trim());
}

const ownerOf = (ip: string, among = hosts): Promise<string> =>
  waitFor(`one owner of ${ip}`, async () => {
    const [owner, other] = await ownersOf(ip, among);
    return other === undefined && owner;
  });

const nodesWith = async (selector: string) =>
  (await kubectl(`get nodes -l ${selector} -o jsonpath={.items[*].metadata.name}`)).split(' ');

/** Waits until the proxies of exactly these nodes are endpoints. */
const untilProxies = (nodes: readonly string[]) =>
  waitFor(`the proxies of ${nodes}`, async () => {
    const names = await kubectl(
      'get endpointslices -n kube-system -l kubernetes.io/service-name=skein-ingress -o jsonpath={..nodeName}',
    );
    return names === [...nodes, ...nodes].join(' ');
  });

const untilPodsAnswer = (ip: string) => {
  const pods = new Set<string | undefined>();
  return waitFor('an answer of each pod', async () => {
    const answers = await Promise.all(hosts.map(() => ask(ip, `http://${host}/`)));
    for (const { echo } of answers) if (echo) pods.add(echo.pod);
    return pods.size >= hosts.length;
  });
};

await loadEchoImage(cluster);
await cluster.apply(await readFile(POOL_DEFINITION, 'utf8'));
await waitFor('the GatewayClass', () => kubectl('get gatewayclass skein'));
await applyAll(cluster, [
  pool(),
  await deployment(),
  ...echoServices(namespace, ['a', 'b']),
  tlsSecret(namespace, 'shop', await certificateFor(host)),
  ingress('shop', { '/': 'a' }),
  isolation(),
  ...udpGateway(),
]);
await kubectl('rollout status deployment/echo');
await untilProxies(hosts);
const [ip] = await ingressAddresses(cluster, { namespace, name: 'shop' });
const udpIp = await waitFor(
  "the Gateway's address",
  async () => (await kubectl('get gateway udp -o jsonpath={.status.addresses[0].value}')) || false,
);
await ownerOf(ip);
await untilPodsAnswer(ip);
const load = new Load(ip, { host, ca: AUTHORITY.certificatePem });
t.teardown(() => load.stop());

/** After another second of answers: no request since the last check has failed, unless excused. */
async function noneFails(t: Test, isExcused: (one: Outcome) => boolean = () => false) {
  const sinceMs = performance.now();
  await waitFor('a second of answers', async () => {
    const answered = load.outcomes.filter((one) => one.startedMs > sinceMs && !one.failure);
    return answered.length >= PER_SECOND;
  });
  const outcomes = await load.take();
  const failed = outcomes.filter(({ failure }) => failure !== undefined);
  const unexcused = failed.filter((one) => !isExcused(one));
  const slowestMs = outcomes.reduce((ms, one) => Math.max(ms, one.endedMs - one.startedMs), 0);
  const counts = `${outcomes.length} requests, ${failed.length} failed, the slowest in ${Math.round(slowestMs)} ms`;
  t.strictSame(unexcused.slice(0, 5), [], counts);
}

await t.test("backends see the client's address, and pods reach the Ingress", async (t) => {
  const [{ prefsrc }] = JSON.parse(await runCommand('ip', ['-json', 'route', 'get', ip]));
  for (const scheme of ['http', 'https']) {
    const { echo } = await ask(ip, `${scheme}://${host}/`);
    t.equal(echo?.headers['x-forwarded-for'], prefsrc, scheme);
  }
  // Enough connections to meet the proxy of every node.
  const get = `new Promise((done) => http.get('http://${ip}', { agent: false, headers: { host: '${host}' } }, (r) => done(r.resume().statusCode)))`;
  const program = `Promise.all(Array.from({ length: 30 }, () => ${get})).then((all) => console.log([...new Set(all)].join()))`;
  const statuses = await cluster.kubectl([
    'exec',
    'deployment/echo',
    '--',
    '/bin/node',
    '-e',
    program,
  ]);
  t.equal(statuses.trim(), '200');
  await noneFails(t);
});

await t.test('certificates and routes change', async (t) => {
  const renewed = await certificateFor(host);
  const { fingerprint256 } = new X509Certificate(renewed.certificatePem);
  await applyAll(cluster, [
    tlsSecret(namespace, 'shop', renewed),
    ingress('shop', { '/': 'b', '/old': 'a' }),
    tlsSecret(namespace, 'blog', await certificateFor('blog.test')),
    ingress('blog', { '/': 'a' }),
    // A new port takes a reload.
    {
      apiVersion: GATEWAY_API,
      kind: 'Gateway',
      metadata: { name: 'more' },
      spec: { gatewayClassName: 'skein', listeners: [{ name: 'web', port: 80, protocol: 'HTTP' }] },
    },
  ]);
  await waitFor('the new certificates and routes', async () => {
    const shop = await ask(ip, `https://${host}/`);
    const blog = await ask(ip, 'https://blog.test/', { ca: AUTHORITY.certificatePem });
    const isRenewed = shop.certificate?.fingerprint256 === fingerprint256;
    return isRenewed && shop.echo?.backend === 'b' && blog.status === 200;
  });
  await kubectl('wait --for=condition=Programmed gateway/more');
  await kubectl('delete ingress/blog gateway/more');
  await noneFails(t);
});

await t.test('a rolling update', async (t) => {
  await kubectl('rollout restart deployment/echo');
  await kubectl('rollout status deployment/echo');
  const count = async () => (await kubectl('get pods -o name')).trim().split('\n').length;
  await waitFor('the old pods to be gone', async () => (await count()) === hosts.length);
  await noneFails(t);
});

await t.test('every Skein process is killed, and returns', async (t) => {
  const owner = await ownerOf(ip);
  await Promise.all(hosts.map((one) => cluster.kill(one)));
  await noneFails(t);
  t.equal(await askUdp(udpIp, 9001), 'b:hello', 'UDP is routed without Skein');
  await Promise.all(hosts.map((one) => cluster.startHost(one)));
  await cluster.settled();
  await applyAll(cluster, [ingress('shop', { '/': 'a' })]);
  await waitFor('a route', async () => (await ask(ip, `http://${host}/`)).echo?.backend === 'a');
  await noneFails(t);
  t.equal(await ownerOf(ip), owner);
});

await t.test('a killed HAProxy comes back', async (t) => {
  const owner = await ownerOf(ip);
  const listeners = async () => {
    const text = await cluster.onHost(owner, ['ss', '-Hltnp', 'sport', '=', ':28000']);
    return [...text.matchAll(/pid=(\d+)/g)].map(([, pid = '']) => pid);
  };
  const workers = await listeners();
  const status = await cluster.onHost(owner, ['cat', `/proc/${workers[0]}/status`]);
  const master = /^PPid:\s+(\d+)/m.exec(status)?.[1];
  const killingMs = performance.now();
  // Master and workers end with each other, and kill fails for one that is gone.
  const kill = `kill -STOP ${master} && kill -9 ${workers.join(' ')} ${master}`;
  await cluster.onHost(owner, ['sh', '-c', kill]);
  await waitFor('an answer', () => ask(ip, `http://${host}/`));
  const backMs = performance.now();
  const isInGap = ({ startedMs, endedMs }: Outcome) => endedMs > killingMs && startedMs < backMs;
  await noneFails(t, isInGap);
  const successors = (await listeners()).filter((pid) => !workers.includes(pid));
  t.not(successors.length, 0, 'a new process listens on that node');
});

await t.test('a label selects the nodes', async (t) => {
  const formerOwner = await ownerOf(ip);
  const edges = hosts.filter((one) => one !== formerOwner);
  const parameters = { kind: 'ConfigMap', scope: 'Namespace', namespace, name: 'edge' };
  await kubectl(`label nodes ${edges.join(' ')} edge=true`);
  await kubectl('create configmap edge --from-literal=node-selector=edge=true');
  await kubectl(
    `patch ingressclass skein --type=merge -p ${JSON.stringify({ spec: { parameters } })}`,
  );
  await untilProxies(edges);
  await waitFor('the address to move', async () => (await ownerOf(ip)) !== formerOwner);
  const movedMs = performance.now();
  // TCP connections cannot move with the address, and one that opens just then may be refused.
  await noneFails(t, ({ startedMs, connectedMs = startedMs }) => connectedMs < movedMs);
});

await t.test("a backend's host loses power", async (t) => {
  const [victim = ''] = await nodesWith('!edge');
  await kubectl(`config use-context ${await ownerOf(ip)}`);
  // The host falls silent at a known time: killing it takes a while.
  await cluster.isolate(victim);
  const silentMs = performance.now();
  await cluster.kill(victim, true);
  await waitFor('its pod to be unready', async () => {
    const ready = await kubectl(
      'get endpointslices -l kubernetes.io/service-name=a -o jsonpath={..ready}',
    );
    return ready.includes('false');
  });
  await noneFails(t, ({ startedMs }) => startedMs < silentMs);
});

await t.test("the address's owner loses power, and the cluster its quorum", async (t) => {
  const edges = await nodesWith('edge');
  const owner = await ownerOf(ip, edges);
  await cluster.kill(owner, true);
  const deadMs = performance.now();
  await noneFails(t, ({ connectedMs = Infinity }) => connectedMs < deadMs);
  const others = edges.filter((one) => one !== owner);
  t.strictSame(await ownersOf(ip, others), others, 'the last node has the address');
  t.equal(await waitFor('an answer by UDP', () => askUdp(udpIp, 9001)), 'b:hello');
});
