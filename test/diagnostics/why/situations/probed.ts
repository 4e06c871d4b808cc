/** Verdicts that rest on probes. Node a has the address and the proxy; the pods run on node b. */

import t, { type Test } from 'tap';
import { POOL_KIND } from '../../../../agents/common/address-pools.ts';
import { writeDefaultPool } from '../../../../agents/common/default-pool.ts';
import { UNDIALABLE_ANNOTATION } from '../../../../agents/common/undialable.ts';
import type { Hop } from '../../../../src/diagnostics/traffic/observations.ts';
import type { Outcome } from '../../../../src/diagnostics/traffic/protocol.ts';
import { refTo } from '../../../../src/diagnostics/why/common/refs.ts';
import { DNS_SERVICE } from '../../../../src/resources/core/dns-service.ts';
import { replica } from './fake-traffic.ts';
import { inDefault, Scene } from './harness.ts';
import { addIngress, addRoute, openIngressService } from './routing.ts';
import { create, key, numberNetwork, patch, serveWeb } from './steps.ts';

type Step = (scene: Scene) => unknown;

const DNS = refTo('Service', DNS_SERVICE.namespace, DNS_SERVICE.name);
const SERVICE = inDefault('Service', 'web');
const ROUTE = { apiVersion: 'gateway.networking.k8s.io/v1', kind: 'HTTPRoute', ...key('web') };
const OUTSIDE = '198.51.100.7';

const isEntry = ({ kind }: Hop) => kind === 'entry';
const isPod = ({ kind, address }: Hop) => kind === 'port' && !address.endsWith('.0');
const isTunnelled = ({ kind, from, to }: Hop) => kind === 'port' && from !== to;
const isRemotePod = (hop: Hop) => isPod(hop) && isTunnelled(hop);

const HOPS: readonly (readonly [(hop: Hop) => boolean, Outcome, reason: string, RegExp])[] = [
  [isEntry, 'timeout', 'EntryUnreachable', /from node b to 192.0.2.1:80 gets no answer/],
  [({ kind }) => kind === 'input', 'refused', 'BlockedByFirewall', /sees as 10.244.9.0:28000/],
  [
    ({ kind, port }) => kind === 'port' && port === 28_000,
    'refused',
    'ProxyNotAnswering',
    /node a/,
  ],
  [isTunnelled, 'timeout', 'PodUnreachable', /pod network carries nothing to node b/],
  [isRemotePod, 'timeout', 'PodUnreachable', /node b, which does not forward/],
  [isPod, 'refused', 'NotListening', /is ready, but does not listen/],
  [isPod, 'timeout', 'PodNotAnswering', /even from its own node/],
];

const edit =
  (spec: object): Step =>
  (scene) =>
    patch(scene, 'Service', 'web', { spec });
const giveAddress = (scene: Scene, ip: string) =>
  patch(scene, 'Service', 'web', { status: { loadBalancer: { ingress: [{ ip }] } } });
const forgePodIp =
  (ip: string): Step =>
  (scene) => {
    const { name = '' } = scene.cluster.list('Pod')[0]?.metadata ?? {};
    return patch(scene, 'Pod', name, { status: { podIP: ip, podIPs: [{ ip }] } });
  };
const isTo =
  (ip: string) =>
  ({ address, port }: Hop) =>
    address === ip && port !== 6443;

/** After the step no such hop may be tried, and the Service has that severity. */
const UNTRIED: Record<string, readonly [Step, (hop: Hop) => boolean, severity: string]> = {
  'a forged address': [(scene) => giveAddress(scene, OUTSIDE), isEntry, 'unknown'],
  'an external IP': [edit({ externalIPs: [OUTSIDE] }), isTo(OUTSIDE), 'unknown'],
  'a forged pod IP': [forgePodIp(OUTSIDE), isTo(OUTSIDE), 'unknown'],
  "a node's IP as a pod's": [forgePodIp('10.244.8.1'), isTo('10.244.8.1'), 'unknown'],
  "another pod's IP": [forgePodIp('10.244.8.3'), isTo('10.244.8.3'), 'unknown'],
  'an entry with a hand-written endpoint': [
    (scene) =>
      create(scene, 'EndpointSlice', 'own', {
        metadata: { ...key('own'), labels: { 'kubernetes.io/service-name': 'web' } },
        addressType: 'IPv4',
        ports: [{ name: scene.cluster.list('Service')[0]?.spec.ports?.[0]?.name ?? '', port: 22 }],
        endpoints: [{ addresses: [OUTSIDE] }],
      }),
    isEntry,
    'unknown',
  ],
  'an entry whose source ranges admit no node': [
    edit({ loadBalancerSourceRanges: [`${OUTSIDE}/32`] }),
    isEntry,
    'unknown',
  ],
  'what a NetworkPolicy closes': [
    (scene) =>
      create(scene, 'NetworkPolicy', 'own', {
        spec: { podSelector: {}, ingress: [{ from: [{ podSelector: {} }] }] },
      }),
    (hop) => isEntry(hop) || isRemotePod(hop),
    'unknown',
  ],
  UDP: [edit({ ports: [{ port: 53, targetPort: 8080, protocol: 'UDP' }] }), () => true, 'unknown'],
  'an entry from an untrusted worker': [
    ({ traffic }) => traffic.nodes.set('b', { ...replica('b'), role: 'untrusted-worker' }),
    isEntry,
    'ok',
  ],
  'a pod from a hollow worker': [
    async (scene) => {
      await edit({ type: 'ClusterIP' })(scene);
      await patch(scene, 'Node', 'a', { metadata: { labels: { 'skein.io/hollow': 'true' } } });
    },
    ({ from }) => from === 'a',
    'ok',
  ],
  'an entry from behind NAT': [
    (scene) =>
      patch(scene, 'Node', 'b', { metadata: { annotations: { [UNDIALABLE_ANNOTATION]: 'a' } } }),
    isEntry,
    'ok',
  ],
};

async function start(test: Test, setUp: Step): Promise<Scene> {
  const scene = await Scene.start(test, { controllers: ['ingress'] });
  await patch(scene, 'Node', 'a', { spec: { unschedulable: true } });
  await setUp(scene);
  await patch(scene, 'Node', 'a', { spec: { unschedulable: false } });
  scene.laterMs = 60_000;
  return scene;
}

async function balanceWeb(scene: Scene): Promise<void> {
  await serveWeb(scene, { type: 'LoadBalancer' });
  await giveAddress(scene, '192.0.2.1');
}

function fail(
  { traffic }: Scene,
  isHit: (hop: Hop) => boolean,
  outcome: Outcome | undefined,
): void {
  traffic.answer = (hop) => (isHit(hop) ? outcome : 'open');
}

/** Declares the tests of each hop of Ingresses and routes, and of what is never probed. */
export function testHops(): void {
  for (const [subject, add] of [
    [inDefault('Ingress', 'web'), addIngress({})],
    [ROUTE, addRoute({}, {})],
  ] as const) {
    t.test(`why: the hop at which an ${subject.kind} fails`, async (t) => {
      const scene = await start(t, (scene) => add(scene).then(() => openIngressService(scene)));
      await scene.settle(() => scene.problems().length === 0);
      t.match(scene.explain(subject), { severity: 'ok', cause: /served/ });
      t.equal(scene.unobserved(), undefined);
      for (const [isHit, outcome, reason, cause] of HOPS) {
        fail(scene, isHit, outcome);
        t.match(scene.explain(subject), { severity: 'error', reason, cause }, reason);
        t.match(scene.problems(), { length: 1, 0: { reason, outage: Object } }, 'it is one outage');
        fail(scene, isHit, undefined);
        t.match(scene.explain(subject), { severity: 'unknown', cause: /has made no probe/ });
        t.ok(scene.unobserved()?.missedCount);
      }
      fail(scene, isTunnelled, 'timeout');
      scene.mayRead = ({ kind }) => kind !== 'Node';
      t.notMatch(
        JSON.stringify(scene.explain(subject)),
        /node [ab]\b/,
        'hidden nodes are not named',
      );
    });
  }
  for (const [name, [step, isForbidden, severity]] of Object.entries(UNTRIED)) {
    t.test(`why: no probe of ${name}`, async (t) => {
      const scene = await start(t, balanceWeb);
      t.equal(scene.explain(SERVICE)?.severity, 'ok');
      t.ok(scene.traffic.asked.splice(0).some(isEntry));
      await step(scene);
      t.equal(scene.explain(SERVICE)?.severity, severity);
      t.strictSame(scene.traffic.asked.filter(isForbidden), []);
      const { count = 0, missedCount = 0 } = scene.unobserved() ?? {};
      t.strictSame([count, missedCount], [severity === 'ok' ? 0 : 1, 0], 'it is only named');
    });
  }
}

/** Declares the tests of Services' ports and addresses. */
export function testProbedServices(): void {
  t.test('why: a pod that has just started, or an unused port, is no outage', async (t) => {
    const ports = [
      { name: 'web', port: 80, targetPort: 8080 },
      { name: 'metrics', port: 9090 },
    ];
    const scene = await start(t, (scene) => serveWeb(scene, { ports }));
    fail(scene, ({ port }) => port === 9090, 'refused');
    t.match(scene.explain(SERVICE), { severity: 'warning', reason: 'NotListening' });
    fail(scene, isPod, 'refused');
    t.match(scene.explain(SERVICE), { severity: 'error' });
    scene.laterMs = 30_000;
    t.match(scene.explain(SERVICE), { severity: 'unknown', cause: /has just started/ });
    scene.traffic.answer = (hop) =>
      hop.from === 'b' ? undefined : isPod(hop) ? 'refused' : 'open';
    t.match(scene.explain(SERVICE), { severity: 'unknown' }, 'nor on a node without probes');
    scene.laterMs = 0;
    fail(scene, isTunnelled, 'timeout');
    t.match(scene.explain(SERVICE), { reason: 'PodUnreachable' }, 'a tunnel gets no such time');
    scene.traffic.nodes.set('b', { ...replica('b'), isConnected: false });
    t.match(scene.explain(SERVICE), { severity: 'unknown' }, 'but its other end may be off');
  });

  t.test('why: neither a UDP port nor a warning hides a missed probe', async (t) => {
    const ports = [
      { name: 'dns', port: 53, targetPort: 8080, protocol: 'UDP' as const },
      { name: 'web', port: 80, targetPort: 8080 },
    ];
    const scene = await start(t, (scene) => serveWeb(scene, { ports }));
    const missed = { count: 1, missedCount: 1, objects: [{ subject: SERVICE, cause: /node b/ }] };
    fail(scene, isPod, undefined);
    t.match(scene.unobserved(), missed);
    scene.laterMs = 0;
    t.match(scene.unobserved(), { missedCount: 0, objects: [{ reason: 'Pending' }] }, 'new pods');
    scene.laterMs = 60_000;
    await edit({ internalTrafficPolicy: 'Local' })(scene);
    t.match(scene.problems(), [{ severity: 'warning' }]);
    t.match(scene.unobserved(), missed);
    await edit({ internalTrafficPolicy: 'Cluster' })(scene);
    for (const name of ['a', 'b'])
      scene.traffic.nodes.set(name, { ...replica(name), version: '0.4.0' });
    t.match(scene.unobserved(), { count: 1, missedCount: 0 }, 'nodes of an older release');
    for (const version of ['0.5.0', '0.40.0', '1.0.0']) {
      scene.traffic.nodes.set('b', { ...replica('b'), version });
      t.match(scene.unobserved(), missed, version);
    }
  });

  t.test("why: a node's input rules do not apply to another node's hostNetwork pod", async (t) => {
    const scene = await start(t, balanceWeb);
    const spec = {
      nodeName: 'b',
      hostNetwork: true,
      containers: [{ name: 'main', image: 'web', ports: [{ name: 'http', containerPort: 8080 }] }],
    };
    await create(scene, 'Pod', 'host', {
      metadata: { ...key('host'), labels: { app: 'host' } },
      spec,
    });
    await scene.cluster.pass(500);
    await patch(scene, 'Pod', 'host', {
      status: { podIP: '192.0.2.2', podIPs: [{ ip: '192.0.2.2' }] },
    });
    await edit({ selector: { app: 'host' } })(scene);
    fail(scene, ({ kind }) => kind === 'input', 'refused');
    t.equal(scene.explain(SERVICE)?.severity, 'ok');
    await giveAddress(scene, '192.0.2.2');
    t.match(scene.explain(SERVICE)?.remedies, [
      { text: 'incoming TCP connections to 192.0.2.2:8080' },
    ]);
  });

  t.test('why: a pool address needs an owner, and a network of the nodes', async (t) => {
    const scene = await start(t, balanceWeb);
    const { traffic } = scene;
    await writeDefaultPool(scene.client, ['192.0.2.240/32']);
    await giveAddress(scene, '192.0.2.240');
    fail(scene, isEntry, 'unreachable');
    await scene.settle(() => scene.problems().length > 0);
    t.equal(scene.explain(SERVICE)?.reason, 'AddressNotAnnounced');
    traffic.cidrs = { a: ['192.0.2.1/25', '192.0.2.240/32'] };
    traffic.nodes.set('b', { ...replica('b'), isConnected: false });
    t.strictSame(scene.problems(), [], 'the networks of b are not known');
    traffic.nodes.set('b', replica('b'));
    traffic.cidrs['b'] = ['192.0.2.2/25'];
    const cause = /192.0.2.240 lies in no network of the nodes, which are in 192.0.2.0\/25$/;
    t.match(scene.problems(), [{ subject: { kind: 'AddressPool' }, cause, outage: SERVICE }]);
    await patch(scene, POOL_KIND, 'default', {
      metadata: { annotations: { 'skein.io/routed': 'true' } },
    });
    t.strictSame(scene.problems(), []);
  });

  t.test("why: the API's address needs a network of the replicas", async (t) => {
    const scene = await Scene.start(t);
    await create(scene, 'Service', 'kubernetes', { spec: { ports: [{ port: 443 }] } });
    scene.traffic.apiAddress = '192.0.2.239';
    t.strictSame(scene.problems(), []);
    scene.traffic.apiAddress = OUTSIDE;
    t.match(scene.problems(), [{ cause: `The API address ${OUTSIDE} lies in no network` }]);
  });
}

/** Declares the tests of the nodes at which an entry is tried. */
export function testEntries(): void {
  t.test(
    'why: entries: a node port is tried at nodes without a pod, and not at untrusted ones',
    async (t) => {
      const scene = await start(t, (scene) => serveWeb(scene, { type: 'NodePort' }));
      fail(scene, isTo('192.0.2.1'), 'timeout');
      t.match(scene.explain(SERVICE), { reason: 'EntryUnreachable', severity: 'warning' });
      const exclude = async (value: string) => {
        const labels = { 'node.kubernetes.io/exclude-from-external-load-balancers': value };
        await patch(scene, 'Node', 'a', { metadata: { labels } });
        await scene.cluster.pass(200);
      };
      await exclude('true');
      t.equal(scene.explain(SERVICE)?.severity, 'ok', 'closed on purpose');
      await exclude('false');
      fail(scene, isEntry, 'timeout');
      t.equal(scene.explain(SERVICE)?.severity, 'error', 'no node serves');
      fail(scene, isTo('192.0.2.1'), 'timeout');
      scene.traffic.nodes.set('b', { ...replica('b'), role: 'untrusted-worker' });
      scene.traffic.asked = [];
      t.equal(scene.explain(SERVICE)?.severity, 'ok');
      await edit({ externalTrafficPolicy: 'Local' })(scene);
      t.match(scene.explain(SERVICE), { reason: 'NotProbed', cause: /on an untrusted worker/ });
      fail(scene, ({ kind, from }) => kind === 'forward' && from === 'b', 'refused');
      t.equal(scene.explain(SERVICE)?.reason, 'BlockedByFirewall');
      t.strictSame(scene.traffic.asked.filter(isEntry), []);
    },
  );

  t.test(
    "why: entries: a pool address has one holder, and is tried from outside the pool's nodes",
    async (t) => {
      const scene = await start(t, balanceWeb);
      const { cidrs } = scene.traffic;
      await writeDefaultPool(scene.client, ['192.0.2.240/32']);
      await giveAddress(scene, '192.0.2.240');
      for (const own of Object.values(cidrs)) own.push('192.0.2.240/32');
      await scene.cluster.pass(200);
      t.match(scene.explain(SERVICE), { severity: 'warning', reason: 'AddressAnnouncedTwice' });
      cidrs['b']?.pop();
      await patch(scene, 'Node', 'a', { metadata: { labels: { door: 'front' } } });
      await patch(scene, POOL_KIND, 'default', { spec: { nodeSelector: { door: 'front' } } });
      fail(scene, isEntry, 'timeout');
      t.match(scene.explain(SERVICE), { reason: 'EntryUnreachable', cause: /from node b/ });
      cidrs['b'] = [`${OUTSIDE}/24`];
      t.equal(scene.explain(SERVICE)?.severity, 'ok');
      await edit({ loadBalancerSourceRanges: ['203.0.113.0/24'] })(scene);
      t.equal(
        scene.explain(SERVICE)?.reason,
        'NotProbed',
        'source ranges count without a neighbour',
      );
    },
  );

  t.test(
    'why: entries: kube-dns is quiet until a firewall keeps pods from their resolver',
    async (t) => {
      const scene = await start(t, serveWeb);
      await addDnsService(scene);
      fail(scene, ({ kind, from }) => kind === 'resolver' && from === 'a', 'refused');
      t.strictSame([scene.problems(), scene.unobserved()], [[], undefined], 'node a has no pod');
      fail(scene, ({ kind }) => kind === 'resolver', 'refused');
      t.match(scene.problems(), [{ subject: refTo('Node', undefined, 'b'), outage: DNS_SERVICE }]);
      scene.traffic.nodes.set('b', { ...replica('b'), isMetered: true });
      t.equal(scene.explain(DNS)?.reason, 'NotProbed', 'no node was checked');
    },
  );

  t.test('why: entries: a cluster without pods does not list kube-dns as unobserved', async (t) => {
    const scene = await start(t, addDnsService);
    t.strictSame([scene.problems(), scene.unobserved()], [[], undefined]);
    t.match(scene.explain(DNS), { severity: 'unknown', reason: 'NoClients' });
  });
}

/** Declares the tests of Services that have more pods or addresses than are tried. */
export function testSamples(): void {
  t.test('why: samples: an address that is left out is no success', async (t) => {
    const scene = await start(t, (scene) => serveWeb(scene, { type: 'NodePort' }));
    scene.traffic.addressesMax = 2;
    t.equal(scene.explain(SERVICE)?.severity, 'ok');
    scene.traffic.addressesMax = 1;
    t.match(scene.explain(SERVICE), { reason: 'NotProbed', cause: /only 1 of its 2 addresses/ });
  });

  t.test(
    'why: samples: a closed node port beside a pod that is left out is an error',
    async (t) => {
      const scene = await Scene.start(t, { nodes: [...'abcdef'] });
      for (const [at, name] of [...'abcdef'].entries()) {
        const [address, podCIDR, ip] = [`192.0.2.${at + 1}`, `10.244.${at}.0/24`, `10.244.${at}.2`];
        scene.traffic.nodes.set(name, replica(name));
        scene.traffic.cidrs[name] = [`${address}/24`];
        await patch(scene, 'Node', name, { spec: { podCIDR, podCIDRs: [podCIDR] } });
        await patch(scene, 'Node', name, {
          status: { addresses: [{ type: 'InternalIP', address }] },
        });
        await create(scene, 'Pod', name, {
          metadata: { ...key(name), labels: { app: 'web' } },
          spec: { nodeName: name, containers: [{ name: 'main', image: 'web' }] },
        });
        await scene.cluster.pass(200);
        await patch(scene, 'Pod', name, { status: { podIP: ip, podIPs: [{ ip }] } });
      }
      const spec = { type: 'NodePort', selector: { app: 'web' }, ports: [{ port: 80 }] };
      await create(scene, 'Service', 'web', { spec });
      scene.laterMs = 60_000;
      fail(scene, isTo('192.0.2.6'), 'timeout');
      t.match(scene.explain(SERVICE), { reason: 'EntryUnreachable', severity: 'error' });
      t.notOk(scene.traffic.asked.some(isTo('10.244.5.2')), 'its pod is not in the sample');
      await patch(scene, 'Service', 'web', { spec: { externalTrafficPolicy: 'Local' } });
      t.match(scene.explain(SERVICE), { reason: 'EntryUnreachable', severity: 'error' }, 'Local');
    },
  );
}

/** Declares the tests of ports whose protocol is not that of the pods. */
export function testProtocols(): void {
  t.test(
    'why: protocols: TLS to a backend is not verified, and doubted for a port that speaks plain HTTP',
    async (t) => {
      const add = addIngress({}, { 'nginx.ingress.kubernetes.io/backend-protocol': 'HTTPS' });
      const scene = await start(t, (scene) => add(scene).then(() => openIngressService(scene)));
      await scene.settle(() => scene.problems().length === 0);
      const ask = () => scene.explain(inDefault('Ingress', 'web'));
      t.match(ask(), { reason: 'NotProbed', cause: /TLS handshake/ });
      const ports = [{ name: 'http', containerPort: 8080 }];
      const main = {
        name: 'main',
        image: 'web',
        ports,
        readinessProbe: { httpGet: { port: 'http' } },
      };
      const metadata = { ...key('plain'), labels: { app: 'web' } };
      await create(scene, 'Pod', 'plain', {
        metadata,
        spec: { nodeName: 'b', containers: [main] },
      });
      await scene.cluster.pass(500);
      await numberNetwork(scene);
      t.match(JSON.stringify(ask()), /plain HTTP, so check that it also speaks TLS/);
      t.strictSame(scene.problems(), [], 'the port may speak both');
    },
  );

  t.test(
    'why: protocols: UDP is not sent to a TCP port, and a headless port may be unused',
    async (t) => {
      const ports = [{ port: 53, protocol: 'UDP' as const }];
      const scene = await start(t, (scene) => serveWeb(scene, { ports }));
      await create(scene, 'Service', 'names', {
        spec: { clusterIP: 'None', selector: { app: 'web' }, ports },
      });
      t.match(scene.problems(), { length: 1, 0: { remedies: [{ text: /declare no UDP port/ }] } });
    },
  );
}

async function addDnsService({ client }: Scene): Promise<void> {
  await client.create('Namespace', { metadata: { name: DNS_SERVICE.namespace } });
  await client.create('Service', {
    metadata: { ...DNS_SERVICE, labels: { 'skein.io/node-resolver': 'true' } },
    spec: { ports: [{ port: 53, protocol: 'UDP' }] },
  });
}
