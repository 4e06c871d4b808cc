import t, { type Test } from 'tap';
import {
  PROXY_ANNOTATION,
  type ProxyReport,
} from '../../../../agents/common/routing/ingress-services.ts';
import { untilProxyNeeded } from '../../../../agents/common/routing/needed.ts';
import { PORTS_RECORD } from '../../../../agents/common/routing/proxy-ports.ts';
import { nodeAgent } from '../../../../agents/node/common/node-agent.ts';
import { createIngressAgent } from '../../../../agents/node/ingress/ingress-agent.ts';
import type { NameAnswer } from '../../../../agents/node/ingress/name-cache.ts';
import type {
  IngressProxy,
  ProxyState,
  SyncResult,
} from '../../../../agents/node/ingress/proxy-state.ts';
import { REFUSAL_REPEAT_MS } from '../../../../agents/node/ingress/proxy-state.ts';
import { SkeinError } from '../../../../src/lib/errors.ts';
import { InvariantError } from '../../../../src/lib/invariant.ts';
import { POD_RANGE } from '../../../../src/resources/networking/pod-range-kind.ts';
import { testdir } from '../../../support/testdir.ts';
import { node, TestCluster } from '../../cluster/support.ts';
import { agentDeps, restartsOf } from '../common/agent-deps.ts';
// Loaded ahead: virtual time does not wait for an import.
import '../../../../agents/node/ingress/proxy-syncer.ts';
import { POD_RANGE_KIND } from '../../../../agents/common/pod-ranges.ts';
import { podRange } from '../../../support/pod-range.ts';

const web = { namespace: 'default', name: 'web' };
const INGRESS = {
  metadata: web,
  spec: {
    ingressClassName: 'skein',
    defaultBackend: { service: { name: 'web', port: { name: 'http' } } },
    tls: [{ hosts: ['web.test'], secretName: 'web' }],
  },
};

class MemoryProxy implements IngressProxy {
  state: ProxyState | undefined;
  readonly uid = 99;
  /** The endpoints of the first rule at the last sync. */
  endpoints = '';
  failure: Error | undefined;
  refused: SyncResult['refused'] = [];

  get isRunning(): boolean {
    return this.state !== undefined;
  }

  async sync(state: ProxyState): Promise<SyncResult> {
    if (this.failure !== undefined) throw this.failure;
    this.state = state;
    const socket = state.listeners[0]?.socket;
    const action = socket?.protocol === 'HTTP' ? socket.hosts[0]?.rules[0]?.action : undefined;
    const backend = action?.type === 'forward' ? action.targets[0]?.backend : undefined;
    this.endpoints = ((backend && state.endpointsOf(backend)) ?? [])
      .map(({ ip, port }) => `${ip}:${port}`)
      .join();
    return { ports: state.listeners.map(({ port }) => port), refused: this.refused };
  }

  async metrics(): Promise<string> {
    return 'the metrics';
  }

  async remove(): Promise<void> {
    this.state = undefined;
  }
}

const slice = (...readiness: boolean[]) => ({
  metadata: { ...web, labels: { 'kubernetes.io/service-name': 'web' } },
  addressType: 'IPv4',
  ports: [{ name: 'http', port: 8080 }],
  endpoints: readiness.map((ready, n) => ({
    addresses: [`10.244.${n + 1}.5`],
    nodeName: `node${n + 1}`,
    conditions: { ready },
  })),
});

async function setUp(t: Test, proxy = new MemoryProxy(), enforcesPolicies = true) {
  const cluster = await TestCluster.start({ namespaces: ['default', 'kube-system'] });
  const { client } = cluster;
  await client.create('Node', { ...node('node1'), spec: { podCIDRs: ['10.244.1.0/24'] } });
  await client.create('IngressClass', {
    metadata: { name: 'skein' },
    spec: { controller: 'skein.io/ingress' },
  });
  await client.create('Service', { metadata: web, spec: { ports: [{ name: 'http', port: 80 }] } });
  await client.create('EndpointSlice', slice(true, true));
  await client.create('Ingress', INGRESS);
  await client.create('ConfigMap', {
    metadata: PORTS_RECORD,
    data: { 'kube-system.skein-ingress.80': '28000' },
  });
  const seen = {
    /** A repeated event each time. */
    get events(): string[] {
      return cluster
        .list('Event')
        .flatMap(({ involvedObject, reason, message, count }) =>
          Array(count).fill(`${involvedObject.kind} ${reason} ${message}`),
        );
    },
    get report(): ProxyReport | undefined {
      const text = client.informer('Node').get({ name: 'node1' })?.metadata.annotations?.[
        PROXY_ANNOTATION
      ];
      return text && JSON.parse(text);
    },
    metricsSources: [] as (() => Promise<unknown>)[],
    reach: (_: Set<string>) => {},
    answer: { kind: 'failed', reason: 'ETIMEOUT' } as NameAnswer,
    lookups: 0,
  };
  const clusterRanges = ['10.244.0.0/16', '10.96.0.0/12'];
  const host = {
    async lookUp() {
      seen.lookups++;
      return seen.answer;
    },
    addresses: async () => ['172.17.0.1'],
    clusterRanges,
  };
  const followOutOfReach = (listener: typeof seen.reach) => {
    seen.reach = listener;
    return () => {};
  };
  t.teardown(() => cluster.stop());
  const deps = agentDeps(t, cluster, 'node1');
  const agent = createIngressAgent(
    {
      ...deps,
      members: { followOutOfReach },
      metrics: { include: (source) => void seen.metricsSources.push(source) },
    },
    { enabled: true, accessLog: undefined, clusterRanges, enforcesPolicies },
    {
      daemon: { directory: testdir(t), stop: () => proxy.remove() },
      open: async () => ({ proxy, host }),
    },
  );
  await agent.start();
  // Far below the period of the resync, which would hide a missing watch.
  const until = (what: string, condition: () => boolean) => cluster.until(what, condition, 1000);
  await until('the first sync', () => seen.report !== undefined);
  return { cluster, client, deps, proxy, agent, seen, until };
}

t.test(
  'ingress agent: listens at the recorded ports, and stops with the last Ingress',
  async (t) => {
    const { client, proxy, seen, until } = await setUp(t);
    t.same(seen.report, { addresses: ['10.244.1.0'], ports: [28_000], uid: 99 });
    const body = { data: { 'kube-system.skein-ingress.443': '28001' } };
    await client.patch('ConfigMap', PORTS_RECORD, { type: 'merge', body });
    await until('the second port', () => seen.report?.ports.length === 2);
    await client.delete('Ingress', web);
    await until('the proxy to stop', () => proxy.state === undefined);
    await until('the report', () => seen.report?.ports.length !== 2);
    t.same(seen.report, { addresses: [], ports: [] });
  },
);

t.test('ingress agent: a node that enforces no policies vouches for no mark', async (t) => {
  const { seen } = await setUp(t, new MemoryProxy(), false);
  t.same(seen.report, { addresses: ['10.244.1.0'], ports: [28_000] });
});

t.test('ingress agent: endpoints follow readiness and reach, without a translation', async (t) => {
  const { cluster, client, proxy, seen, until } = await setUp(t);
  const listeners = proxy.state?.listeners;
  t.equal(proxy.endpoints, '10.244.1.5:8080,10.244.2.5:8080');
  seen.reach(new Set(['node2']));
  await until('the unreachable endpoint to go', () => proxy.endpoints === '10.244.1.5:8080');
  await client.update('EndpointSlice', slice(false, true));
  await until('the last resort', () => proxy.endpoints === '10.244.2.5:8080');
  await client.create('Secret', { metadata: { ...web, name: 'unrelated' } });
  await cluster.pass(100);
  t.equal(proxy.state?.listeners, listeners);
  await client.create('Secret', { metadata: web });
  await until('a translation for the missing Secret', () => proxy.state?.listeners !== listeners);
});

t.test('ingress agent: failures and refusals are told once, and retried', async (t) => {
  const failing = new MemoryProxy();
  failing.failure = new SkeinError('prerequisite-missing', 'no haproxy');
  failing.refused = [{ source: 'Ingress/default/web', message: 'too weak' }];
  const { cluster, agent, seen } = await setUp(t, failing);
  await cluster.pass(1000);
  t.same(
    [agent.current?.problem(), seen.report],
    ['no haproxy', { addresses: [], ports: [], failure: 'not-installed' }],
  );
  failing.failure = undefined;
  await cluster.until('the retry', () => agent.current?.problem() === undefined);
  seen.reach(new Set());
  await cluster.pass(100);
  t.same(seen.events, [
    'Node IngressProxyFailed On node node1: no haproxy',
    'Ingress NotServed On node node1: too weak',
  ]);
});

t.test('ingress agent: a refusal that lasts is repeated, also after a change', async (t) => {
  const proxy = new MemoryProxy();
  proxy.refused = [{ source: 'Ingress/default/web', message: 'too weak' }];
  const { cluster, seen } = await setUp(t, proxy);
  await cluster.until('the refusal', () => seen.events.length === 1);
  const body = { metadata: { labels: { edited: 'yes' } } };
  await cluster.client.patch('Ingress', web, { type: 'merge', body });
  await cluster.pass(1000);
  t.equal(seen.events.length, 2);
  cluster.clock.advance(REFUSAL_REPEAT_MS);
  await cluster.pass(1000);
  t.equal(seen.events.length, 3);
});

t.test('ingress agent: reports a proxy that fails to start, until it runs', async (t) => {
  const failing = new MemoryProxy();
  failing.failure = new SkeinError('command-failed', 'HAProxy exited');
  const { cluster, agent, seen } = await setUp(t, failing);
  t.strictSame(seen.report, { addresses: [], ports: [], failure: 'start-failed' });
  failing.failure = undefined;
  await cluster.until('the retry', () => agent.current?.problem() === undefined);
  await cluster.pass(100);
  t.strictSame(Object.keys(seen.report ?? {}), ['addresses', 'ports', 'uid']);
});

t.test('ingress agent: a crash restarts it alone, and the proxy serves throughout', async (t) => {
  const { cluster, client, deps, proxy, agent, seen, until } = await setUp(t);
  await nodeAgent(deps, { name: 'bystander' }, () => {}).start();
  const { report } = seen;
  proxy.failure = new InvariantError('a bug', {});
  await client.update('EndpointSlice', slice(true, false));
  await until('the crash', () => agent.failure !== undefined);
  proxy.failure = undefined;
  let hadGap = false;
  await cluster.until('the change', () => {
    hadGap ||= !proxy.isRunning || seen.report?.ports.length !== 1;
    return proxy.endpoints === '10.244.1.5:8080';
  });
  t.notOk(hadGap);
  t.strictSame(restartsOf(deps), { ingress: 1, bystander: 0 });
  t.strictSame([seen.report, seen.events, agent.failure], [report, [], undefined]);
  t.strictSame(await Promise.all(seen.metricsSources.map((source) => source())), ['the metrics']);
});

t.test('ingress agent: a deleted record of ports stops no proxy', async (t) => {
  const { cluster, client, proxy } = await setUp(t);
  await client.delete('ConfigMap', PORTS_RECORD);
  await cluster.pass(100);
  t.equal(proxy.state?.listeners.length, 1);
});

t.test('ingress agent: is not needed before the first Ingress', async (t) => {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  let isNeeded = false;
  void untilProxyNeeded(cluster.client, new AbortController().signal).then(() => {
    isNeeded = true;
  });
  await cluster.client.create('Service', { metadata: web, spec: { ports: [{ port: 80 }] } });
  await cluster.pass(100);
  t.notOk(isNeeded);
  await cluster.client.create('Ingress', INGRESS);
  await cluster.until('the need', () => isNeeded);
});

/** Makes `web` an ExternalName, whose addresses are those of `seen.answer`. */
async function setUpExternalName(t: Test, addresses: string[]) {
  const world = await setUp(t);
  const { client, seen, until } = world;
  seen.answer = { kind: 'answered', addresses, ttlMs: 20_000 };
  await client.delete('Service', web);
  const spec = {
    type: 'ExternalName',
    externalName: 'far.test',
    ports: [{ name: 'http', port: 80 }],
  };
  await client.create('Service', { metadata: web, spec });
  await until('the lookup', () => seen.lookups === 1);
  await world.cluster.pass(100);
  return world;
}

t.test(
  'ingress agent: follows an ExternalName by its TTL, and only while it is used',
  async (t) => {
    const { cluster, client, proxy, seen } = await setUpExternalName(t, [
      '2001:db8::1',
      '192.0.2.1',
    ]);
    t.equal(proxy.endpoints, '192.0.2.1:80');
    seen.answer = { kind: 'answered', addresses: ['2001:db8::2'], ttlMs: 0 };
    await cluster.pass(19_000);
    t.equal(seen.lookups, 1);
    await cluster.pass(1500);
    t.equal(proxy.endpoints, '2001:db8::2:80');
    seen.answer = { kind: 'failed', reason: 'ETIMEOUT' };
    await cluster.pass(20_000);
    t.same([proxy.endpoints, seen.events], ['2001:db8::2:80', []], 'a failure keeps the addresses');
    await client.patch('Service', web, {
      type: 'merge',
      body: { spec: { externalName: '192.0.2.9' } },
    });
    await cluster.pass(100);
    const { lookups } = seen;
    await cluster.pass(60_000);
    t.same([proxy.endpoints, seen.lookups], ['192.0.2.9:80', lookups]);
  },
);

t.test('ingress agent: an ExternalName leads to no pod, Service or node', async (t) => {
  const inside = ['10.244.2.5', '10.96.0.7', '::ffff:10.244.2.5', '172.17.0.1'];
  const local = ['127.0.0.2', '::1', '::ffff:127.0.0.1', '0.0.0.0', '::', '169.254.7.7', 'fe80::7'];
  const later = ['192.0.2.1', '192.0.2.2', '192.0.2.3'];
  const { client, proxy, seen, until } = await setUpExternalName(t, [
    ...inside,
    ...local,
    ...later,
  ]);
  t.equal(proxy.endpoints, '192.0.2.1:80,192.0.2.2:80,192.0.2.3:80');
  t.match(seen.events, [/^Service NotServed .* the host far.test leads to .* no request/]);

  const status = { addresses: [{ type: 'ExternalIP', address: '192.0.2.1' }] };
  await client.create('Node', { ...node('node2'), status });
  await until("a node's address", () => proxy.endpoints === '192.0.2.2:80,192.0.2.3:80');
  for (const [name, ip, port] of [
    ['same', '192.0.2.2', 80],
    ['other', '192.0.2.3', 81],
  ] as const) {
    const spec = { externalIPs: [ip], ports: [{ port }] };
    await client.create('Service', { metadata: { namespace: 'kube-system', name }, spec });
  }
  await until("a Service's address", () => proxy.endpoints === '192.0.2.3:80');
});

t.test('ingress agent: an ExternalName leads to no pod of an added range', async (t) => {
  const { client, proxy, until } = await setUpExternalName(t, ['10.1.0.2', '192.0.2.1']);
  t.equal(proxy.endpoints, '10.1.0.2:80,192.0.2.1:80');
  await client.create('CustomResourceDefinition', POD_RANGE.definition());
  await client.create(POD_RANGE_KIND, podRange('10.1.0.0/16'));
  await until('the address to go', () => proxy.endpoints === '192.0.2.1:80');
});
