import t, { type Test } from 'tap';
import { POD_RANGE_KIND } from '../../../../agents/common/pod-ranges.ts';
import type { Conntrack, Flow, FlowEnd } from '../../../../agents/node/common/conntrack.ts';
import { observeTable } from '../../../../agents/node/common/nftables/observed.ts';
import type { NftListing } from '../../../../agents/node/common/nftables/port.ts';
import type { ProxyOptions } from '../../../../agents/node/proxy/proxy.ts';
import type { ClusterAddresses } from '../../../../src/contracts/cluster-addresses.ts';
import { hasCode, SkeinError } from '../../../../src/lib/errors.ts';
import { atOnce } from '../../../../src/lib/event-loop/time-budget.ts';
import { InvariantError } from '../../../../src/lib/invariant.ts';
import { type Logger, silentLogger } from '../../../../src/lib/logger.ts';
import type {
  EndpointSlice,
  Node,
  Pod,
  Service,
} from '../../../../src/resources/generated/kinds.ts';
import { FakeInformers } from '../../../support/fake-informers.ts';
import { podRange } from '../../../support/pod-range.ts';
import { VirtualClock } from '../../../support/virtual-clock.ts';
import { agentDeps, restartsOf, startBystander } from '../common/agent-deps.ts';
import { MemoryNftables } from '../common/nftables/memory-nftables.ts';
import { testProxy } from './test-proxy.ts';

/** The sandbox of a pod. */
const POD = { containerId: 'c1', namespace: 'default', name: 'web' };
const podOf = (metadata: Pod['metadata']): Pod => ({ metadata, spec: { containers: [] } });
const NODE = { metadata: { name: 'node1' }, spec: {} } as Node;

const service = (name: string, ip: string, protocol = 'TCP'): Service => ({
  metadata: { namespace: 'default', name },
  spec: { clusterIP: ip, clusterIPs: [ip], ports: [{ port: 80, protocol }] },
});

const slice = (name: string, ips: readonly string[], protocol = 'TCP'): EndpointSlice => ({
  metadata: {
    namespace: 'default',
    name: `${name}-1`,
    labels: { 'kubernetes.io/service-name': name },
  },
  addressType: 'IPv4',
  ports: [{ port: 8080, protocol }],
  endpoints: ips.map((ip) => ({ addresses: [ip] })),
});

/** An Nftables that can be told to refuse, and that counts. */
class FaultyNftables extends MemoryNftables {
  refusals = 0;
  refused = 0;
  /** How often the whole table was read back. */
  readBack = 0;

  override async list(what: string): Promise<NftListing> {
    if (what === 'table ip skein') this.readBack++;
    return super.list(what);
  }

  override async run(script: string): Promise<void> {
    if (this.refusals > 0) {
      this.refusals--;
      this.refused++;
      throw new SkeinError('network-failed', 'nftables refused a transaction: on purpose');
    }
    await super.run(script);
  }
}

/** Connection tracking: one sender with one flow to each destination. */
class FlowsInMemory implements Conntrack {
  sweeps = 0;
  tracked: readonly Flow[] = [];

  track(to: FlowEnd, replyFrom: FlowEnd): void {
    this.tracked = [...this.tracked, { from: { ip: '10.0.0.9', port: 5000 }, to, replyFrom }];
  }

  async deleteStaleUdp(isStale: (flow: Flow) => boolean): Promise<number> {
    this.sweeps++;
    const kept = this.tracked.filter((flow) => !isStale(flow));
    const forgotten = this.tracked.length - kept.length;
    this.tracked = kept;
    return forgotten;
  }
}

const MESH = { protocol: 'TCP', port: 7946, use: 'the mesh' } as const;
const THIS_NODE = { name: 'node1', addresses: ['10.0.0.1'], ports: [MESH] };

function world(t: Test, options: { synced?: boolean } & Partial<ProxyOptions> = {}) {
  const { synced = true, ...proxyOptions } = options;
  const around = {
    cluster: { nodes: [THIS_NODE], ranges: [] } as ClusterAddresses,
    outOfReach: new Set<string>() as ReadonlySet<string>,
  };
  const informers = new FakeInformers({ synced });
  const nftables = new FaultyNftables();
  const clock = new VirtualClock();
  const flows = new FlowsInMemory();
  const log: Logger = { ...silentLogger, child: () => log };
  const deps = agentDeps(t, { client: informers.client, clock, log }, 'node1');
  const localAddresses = () => new Set(THIS_NODE.addresses);
  const proxy = testProxy(
    deps,
    {
      kernel: { nftables, flows, localAddresses, hasSctp: () => false },
      cluster: () => around.cluster,
      outOfReach: () => around.outOfReach,
    },
    { clusterCidrs: ['10.244.0.0/16'], serviceCidrs: ['10.96.0.0/16'], ...proxyOptions },
  );
  t.teardown(() => proxy.stop());
  const told = async () => {
    await settle();
    return informers.events.map(
      ({ involvedObject: { kind, name }, reason }) => `${kind} ${name} ${reason}`,
    );
  };
  /** Lets time pass and what it triggers come to its end. */
  const pass = async (ms: number) => {
    clock.advance(ms);
    await settle();
  };
  const elements = async () =>
    nftables.list('table ip skein').then(
      (listing) => [...atOnce(observeTable(listing)).elements.keys()],
      () => undefined,
    );
  return { deps, informers, nftables, clock, flows, told, around, proxy, pass, elements };
}

async function settle(): Promise<void> {
  for (let turn = 0; turn < 10; turn++) await new Promise((resolve) => setImmediate(resolve));
}

const WEB = 'service_ips 10.96.0.10 . tcp . 80';

t.test(
  'proxy: the first ruleset is whole; later changes are gathered into one transaction',
  async (t) => {
    const { informers, nftables, proxy, pass, elements } = world(t);
    informers.put('Service', service('web', '10.96.0.10'));
    informers.put('EndpointSlice', slice('web', ['10.244.1.2']));
    await proxy.start();
    t.ok((await elements())?.includes(WEB));
    const before = nftables.transactions;
    for (let count = 1; count <= 20; count++) {
      informers.put('Service', service(`s${count}`, `10.96.1.${count}`));
      informers.put('EndpointSlice', slice(`s${count}`, ['10.244.1.3']));
    }
    await pass(5);
    t.equal(nftables.transactions, before + 1);
    t.equal((await elements())?.filter((id) => id.startsWith('service_ips ')).length, 21);
    informers.remove(service('web', '10.96.0.10'));
    await pass(5);
    t.notOk((await elements())?.includes(WEB));
  },
);

t.test('proxy: the pods of an added range are no strangers, until it is removed', async (t) => {
  const { informers, nftables, proxy, pass } = world(t);
  await nftables.run('add table ip filter\nadd chain ip filter DOCKER-USER');
  await proxy.start();
  const rules = () => JSON.stringify(nftables.dump());
  const added = podRange('10.1.0.0/16');
  informers.put(POD_RANGE_KIND, added);
  for (const _ of [1, 2]) await pass(5);
  const pods = '{ 10.244.0.0/16, 10.1.0.0/16 }';
  t.match(rules(), `ip saddr ${pods} ip daddr != ${pods} `);
  t.match(rules(), 'ip saddr 10.1.0.0/16 accept');
  t.notMatch(rules(), '!= 10.244.0.0/16');
  informers.remove(added);
  for (const _ of [1, 2]) await pass(5);
  t.notMatch(rules(), pods);
});

t.test('proxy: a slice that moves to another service changes both', async (t) => {
  const { informers, proxy, pass, elements } = world(t);
  informers.put('Service', service('web', '10.96.0.10'));
  informers.put('Service', service('api', '10.96.0.11'));
  const moving = slice('web', ['10.244.1.2']);
  informers.put('EndpointSlice', moving);
  await proxy.start();
  const { metadata } = moving;
  const labels = { 'kubernetes.io/service-name': 'api' };
  informers.put('EndpointSlice', { ...moving, metadata: { ...metadata, labels } });
  await pass(5);
  const found = (await elements())?.filter((id) => id.startsWith('service_ips '));
  t.strictSame(found, ['service_ips 10.96.0.11 . tcp . 80']);
});

t.test('proxy: until the view is complete, the rules of an earlier process go on', async (t) => {
  const { informers, nftables, proxy, pass, elements } = world(t, { synced: false });
  await nftables.run('add table ip skein\nadd chain ip skein earlier');
  const started = proxy.start();
  await pass(2999);
  const { chains } = atOnce(observeTable(await nftables.list('table ip skein')));
  t.strictSame([...chains.keys()], ['earlier']);
  informers.put('Service', service('web', '10.96.0.10'));
  informers.put('EndpointSlice', slice('web', ['10.244.1.2']));
  informers.sync();
  await started;
  t.ok((await elements())?.includes(WEB));
});

t.test('proxy: a node that is cut off serves by what it knew', async (t) => {
  const { informers, proxy, pass, elements } = world(t, { synced: false });
  informers.put('Node', NODE);
  informers.put('Service', service('web', '10.96.0.10'));
  informers.put('EndpointSlice', slice('web', ['10.244.1.2']));
  void proxy.start();
  await proxy.setHostPorts(
    POD,
    ['10.244.1.9'],
    [{ protocol: 'TCP', hostPort: 8080, containerPort: 80 }],
  );
  await pass(3000);
  t.ok((await elements())?.includes(WEB), 'services');
  t.ok((await elements())?.includes('host_ports_any tcp . 8080'), 'host ports');
  informers.put('Service', service('api', '10.96.0.11'));
  informers.put('EndpointSlice', slice('api', ['10.244.1.3']));
  informers.sync();
  await pass(5);
  t.ok(
    (await elements())?.includes('service_ips 10.96.0.11 . tcp . 80'),
    'and goes on when healed',
  );
});

t.test('proxy: a machine that never knew the cluster makes no rules of nothing', async (t) => {
  const { informers, proxy, pass, elements } = world(t, { synced: false });
  const started = proxy.start();
  await pass(60_000);
  t.equal(await elements(), undefined);
  informers.sync();
  await started;
  t.ok(await elements());
});

t.test('proxy: stopped before the cluster was found, it ends quietly', async (t) => {
  const { proxy, pass, elements } = world(t, { synced: false });
  const ended = proxy.start().then(
    () => 'started',
    (error: unknown) => (hasCode(error, 'aborted') ? 'aborted' : error),
  );
  await pass(3000);
  await proxy.stop();
  t.equal(await ended, 'aborted');
  t.equal(await elements(), undefined);
});

t.test('proxy: a refused transaction is followed by a rebuild, later and later', async (t) => {
  const { informers, nftables, proxy, pass, elements } = world(t);
  await proxy.start();
  nftables.refusals = 3;
  informers.put('Service', service('web', '10.96.0.10'));
  informers.put('EndpointSlice', slice('web', ['10.244.1.2']));
  await pass(5);
  t.equal(nftables.refused, 1);
  await pass(1000);
  t.equal(nftables.refused, 2);
  await pass(1000);
  t.equal(nftables.refused, 2, 'the second wait is longer');
  await pass(60_000);
  t.equal(nftables.refused, 3);
  t.ok((await elements())?.includes(WEB), 'nothing that was refused is lost');
});

t.test('proxy: whatever others do to the table is put right', async (t) => {
  const { informers, nftables, proxy, pass } = world(t);
  informers.put('Service', service('web', '10.96.0.10'));
  informers.put('EndpointSlice', slice('web', ['10.244.1.2', '10.244.1.3']));
  await proxy.start();
  const good = JSON.stringify(nftables.dump());
  const deeds = [
    'delete table ip skein',
    'flush chain ip skein prerouting',
    'flush chain ip skein service_ips/internal/2',
    'delete element ip skein service_ips { 10.96.0.10 . tcp . 80 }',
    'delete element ip skein hairpin { 10.244.1.2 . 10.244.1.2 }',
    'add element ip skein service_ips { 10.96.0.99 . tcp . 80 : goto service_ips/internal/2 }',
    'add chain ip skein stranger',
    'add rule ip skein services accept',
  ];
  for (const deed of deeds) {
    await nftables.run(deed);
    await pass(30_000);
    t.equal(JSON.stringify(nftables.dump()), good, deed);
  }
  const before = nftables.transactions;
  await pass(30_000);
  t.equal(nftables.transactions, before, 'what is right is left alone');
  const { readBack } = nftables;
  await pass(30_000);
  informers.put('Service', service('api', '10.96.0.11'));
  informers.put('EndpointSlice', slice('api', ['10.244.1.4']));
  await pass(30_000);
  t.equal(nftables.transactions, before + 1);
  t.equal(nftables.readBack, readBack, 'and not even read while nobody else changes anything');
  await nftables.run('add table ip others');
  await pass(30_000);
  t.equal(nftables.readBack, readBack + 1);
});

t.test('proxy: stale UDP flows are forgotten once the new rules are in place', async (t) => {
  const { informers, nftables, flows, proxy, pass } = world(t);
  const to = { ip: '10.96.0.10', port: 80 };
  const [first, second] = ['10.244.1.2', '10.244.1.3'].map((ip) => ({ ip, port: 8080 }));
  const answering = () => flows.tracked.map(({ replyFrom }) => replyFrom.ip);
  for (const backend of [first, second]) if (backend) flows.track(to, backend);
  informers.put('Service', service('dns', '10.96.0.10', 'UDP'));
  informers.put('EndpointSlice', slice('dns', ['10.244.1.3'], 'UDP'));
  informers.put('Service', service('web', '10.96.0.11'));
  informers.put('EndpointSlice', slice('web', ['10.244.1.2', '10.244.1.4']));
  await proxy.start();
  t.strictSame(answering(), ['10.244.1.3'], 'at the start: those of a process before');

  const { sweeps } = flows;
  informers.put('EndpointSlice', slice('web', ['10.244.1.2']));
  await pass(5);
  t.equal(flows.sweeps, sweeps, 'TCP ends by itself');

  nftables.refusals = 1;
  informers.put('EndpointSlice', slice('dns', ['10.244.1.2'], 'UDP'));
  await pass(5);
  t.strictSame(answering(), ['10.244.1.3'], 'not while the old rules hold');
  await pass(60_000);
  t.strictSame(answering(), [], 'and not forgotten');

  // Nobody serves at a node port, and the sender goes on.
  const nodePort = service('log', '10.96.0.12', 'UDP');
  nodePort.spec.ports = [{ port: 514, protocol: 'UDP', nodePort: 30514 }];
  informers.put('Service', nodePort);
  await pass(5);
  const at = { ip: '10.0.0.1', port: 30514 };
  flows.track(at, at);
  informers.put('EndpointSlice', slice('log', ['10.244.1.2'], 'UDP'));
  await pass(5);
  t.strictSame(answering(), []);

  flows.track(at, { ip: '10.0.0.1', port: 30514 });
  await nftables.run('delete table ip skein');
  await pass(60_000);
  t.strictSame(answering(), [], 'what passed while others had taken the rules away');
});

t.test('proxy: rules stay when it stops', async (t) => {
  const { informers, proxy, pass, elements } = world(t);
  informers.put('Service', service('web', '10.96.0.10'));
  informers.put('EndpointSlice', slice('web', ['10.244.1.2']));
  await proxy.start();
  await proxy.stop();
  informers.remove(service('web', '10.96.0.10'));
  await pass(60_000);
  t.ok((await elements())?.includes(WEB));
});

t.test(
  "proxy: an earlier table gives the nodes' ports back before anything is known",
  async (t) => {
    const { nftables, proxy, pass } = world(t, { synced: false });
    const hooks = ['prerouting', 'output'];
    await nftables.run(
      [
        'add table ip skein',
        'add chain ip skein services',
        ...hooks.flatMap((hook) => [
          `add chain ip skein ${hook}`,
          `add rule ip skein ${hook} jump services`,
        ]),
      ].join('\n'),
    );
    proxy.start().catch(() => {}); // Ends with the test.
    await pass(0);
    const rulesOf = async (chain: string) =>
      (await nftables.list(`chain ip skein ${chain}`)).nftables.flatMap(
        ({ rule }) => rule?.['expr'] ?? [],
      );
    for (const hook of hooks) t.strictSame(await rulesOf(hook), ['jump nodes', 'jump services']);
    const guard = ['meta l4proto . th dport { tcp . 7946 } fib daddr type local accept'];
    t.strictSame(await rulesOf('nodes'), guard);
    const second = world(t, { synced: false });
    await second.nftables.run('add table ip skein');
    second.proxy.start().catch(() => {});
    await second.pass(0);
    t.equal(
      (await second.nftables.list('chains')).nftables.length,
      0,
      'a table without hooks stays',
    );
  },
);

t.test(
  'proxy: a node that gets out of reach changes the Services with endpoints there',
  async (t) => {
    const { informers, nftables, around, proxy, pass, elements } = world(t);
    const at = (name: string, places: Readonly<Record<string, string>>): EndpointSlice => ({
      ...slice(name, []),
      endpoints: Object.entries(places).map(([ip, nodeName]) => ({ addresses: [ip], nodeName })),
    });
    informers.put('Service', service('web', '10.96.0.10'));
    informers.put('EndpointSlice', at('web', { '10.244.1.2': 'node1', '10.244.2.2': 'node2' }));
    informers.put('Service', service('api', '10.96.0.11'));
    informers.put('EndpointSlice', at('api', { '10.244.1.3': 'node1' }));
    await proxy.start();
    const backends = async () =>
      (await elements())?.filter((id) => id.startsWith('service_ips/')).length;
    t.equal(await backends(), 3);
    const before = nftables.transactions;
    const look = async (lost: readonly string[]) => {
      around.outOfReach = new Set(lost);
      proxy.nodesChanged();
      await pass(5);
    };
    await look(['node3']);
    t.equal(nftables.transactions, before, 'nobody has endpoints there');
    await look(['node2']);
    t.equal(await backends(), 2, 'the one over there is passed over');
    await look([]);
    t.equal(await backends(), 3);
  },
);

t.test('proxy: what is not to be had is left out, and told once', async (t) => {
  const { informers, told, around, proxy, pass, elements } = world(t);
  const greedy = service('greedy', '10.96.0.10');
  greedy.spec.externalIPs = ['10.0.0.2', '127.0.0.1'];
  informers.put('Service', greedy);
  informers.put('EndpointSlice', slice('greedy', ['10.244.1.2']));
  informers.put('Pod', podOf(POD));
  await proxy.start();
  const port = (hostPort: number) => ({ protocol: 'TCP', hostPort, containerPort: 80 }) as const;
  await proxy.setHostPorts(POD, ['10.244.1.9'], [port(7946), port(8080)]);
  const found = async () =>
    (await elements())?.filter((id) => /^(service_ips |host_ports)/.test(id));
  const external = 'service_ips 10.0.0.2 . tcp . 80';
  t.strictSame(await found(), [WEB, external, 'host_ports_any tcp . 8080']);
  const first = ['Service greedy AddressIgnored', 'Pod web HostPortIgnored'];
  t.strictSame(await told(), first);
  informers.put('Service', { ...greedy });
  await pass(5);
  t.strictSame(await told(), first, 'not again');

  // A node joins that listens where the Service is.
  const ports = [{ ...MESH, port: 80 }];
  const joined = { name: 'node2', addresses: ['10.0.0.2'], ports };
  around.cluster = { nodes: [THIS_NODE, joined], ranges: [] };
  proxy.nodesChanged();
  await pass(5);
  t.strictSame(await found(), [WEB, 'host_ports_any tcp . 8080']);
  t.equal((await told()).at(-1), 'Service greedy AddressIgnored');
});

t.test('proxy: a port goes to the next when whoever had it first is gone', async (t) => {
  const { informers, told, proxy, pass, elements } = world(t);
  const web = service('web', '10.96.0.10');
  web.metadata.creationTimestamp = '2026-01-01T00:00:00Z';
  web.spec.ports = [{ port: 80, nodePort: 30080 }];
  const pod = { ...POD, namespace: 'other' };
  const creationTimestamp = '2026-01-02T00:00:00Z';
  informers.put('Pod', podOf({ ...pod, creationTimestamp }));
  informers.put('Service', web);
  informers.put('EndpointSlice', slice('web', ['10.244.1.2']));
  await proxy.start();
  await proxy.setHostPorts(
    pod,
    ['10.244.1.9'],
    [{ protocol: 'TCP', hostPort: 30080, containerPort: 80 }],
  );
  const hostPort = 'host_ports_any tcp . 30080';
  t.notOk((await elements())?.includes(hostPort));
  t.strictSame(await told(), ['Pod web HostPortIgnored']);
  informers.remove(web);
  await pass(5);
  t.ok((await elements())?.includes(hostPort));
  await proxy.setHostPorts(pod, [], []);
  t.notOk((await elements())?.includes(hostPort));
});

t.test("proxy: an older Service's externalIPs yield to a load balancer", async (t) => {
  const { informers, told, proxy } = world(t);
  const older = service('older', '10.96.0.11');
  Object.assign(older.metadata, { namespace: 'other', creationTimestamp: '2026-01-01T00:00:00Z' });
  older.spec.externalIPs = ['203.0.113.1'];
  const web = service('web', '10.96.0.10');
  web.metadata.creationTimestamp = '2026-01-02T00:00:00Z';
  informers.put('Service', older);
  informers.put('Service', {
    ...web,
    status: { loadBalancer: { ingress: [{ ip: '203.0.113.1' }] } },
  });
  await proxy.start();
  t.strictSame(await told(), ['Service older AddressIgnored']);
});

t.test('proxy: a pod that is written down later is told then', async (t) => {
  const { informers, told, proxy, pass } = world(t);
  await proxy.start();
  await proxy.setHostPorts(
    POD,
    ['10.244.1.9'],
    [{ protocol: 'TCP', hostPort: 7946, containerPort: 80 }],
  );
  t.strictSame(await told(), []);
  informers.put('Pod', podOf(POD));
  await pass(30_000);
  t.strictSame(await told(), ['Pod web HostPortIgnored']);
});

t.test('proxy: the cost of one more Service does not depend on their number', async (t) => {
  const costWith = async (count: number) => {
    const { informers, nftables, proxy, pass } = world(t);
    let reads = 0;
    const counted = <T extends object>(object: T): T =>
      new Proxy(object, {
        get: (target, field) => {
          // The fake informer scans metadata for its indexes.
          if (field !== 'metadata') reads += 1;
          return Reflect.get(target, field);
        },
      });
    const add = (name: string, ip: string) => {
      informers.put('Service', counted(service(name, ip)));
      informers.put('EndpointSlice', counted(slice(name, ['10.244.1.2'])));
    };
    for (let n = 1; n <= count; n++) add(`s${n}`, `10.96.1.${n}`);
    await proxy.start();
    await pass(5);
    const scripts = t.capture(nftables, 'run', nftables.run);
    reads = 0;
    nftables.readBack = 0;
    add('web', '10.96.0.10');
    await pass(5);
    return {
      reads,
      readBack: nftables.readBack,
      lines: scripts.args().map(([script]) => String(script).split('\n').length),
    };
  };
  const few = await costWith(20);
  t.ok(
    few.reads > 0 && few.lines.length === 1,
    'the Service is read, and written in one transaction',
  );
  t.strictSame(await costWith(200), few);
});

t.test('proxy: SCTP is routed, with an event on a kernel without SCTP sockets', async (t) => {
  const { informers, told, proxy, elements } = world(t);
  informers.put('Service', service('web', '10.96.0.10', 'SCTP'));
  informers.put('EndpointSlice', slice('web', ['10.244.1.2'], 'SCTP'));
  await proxy.start();
  t.ok((await elements())?.includes('service_ips 10.96.0.10 . sctp . 80'));
  t.strictSame(await told(), ['Service web SCTPUnsupported']);
});

t.test("proxy: the backends follow a change of the node's zone", async (t) => {
  const { informers, nftables, proxy, pass } = world(t);
  const endpoints = ['1', '2'].map((name) => ({
    addresses: [`10.244.1.${name}`],
    hints: { forZones: [{ name }] },
  }));
  informers.put('Service', service('web', '10.96.0.10'));
  informers.put('EndpointSlice', { ...slice('web', []), endpoints });
  await proxy.start();
  for (const zone of ['1', '2']) {
    informers.put('Node', {
      metadata: { name: 'node1', labels: { 'topology.kubernetes.io/zone': zone } },
    });
    await pass(5);
    t.strictSame(JSON.stringify(nftables.dump()).match(/[\d.]+(?= \. 8080)/g), [
      `10.244.1.${zone}`,
    ]);
  }
});

t.test('proxy: changes during refusals add no retries', async (t) => {
  const { informers, nftables, proxy, pass } = world(t, { verifyMs: 600_000 });
  await proxy.start();
  nftables.refusals = 100;
  for (let count = 1; count <= 10; count++) {
    informers.put('Service', service(`s${count}`, `10.96.1.${count}`));
    informers.put('EndpointSlice', slice(`s${count}`, ['10.244.1.3']));
    await pass(5);
  }
  await pass(60_000);
  t.equal(nftables.refused, 11);
});

t.test(
  'proxy: after a crash it restarts alone, with the host ports that it was told',
  async (t) => {
    const { deps, informers, nftables, flows, proxy, pass, elements } = world(t);
    const publish = (containerId: string, hostPort?: number) =>
      proxy.setHostPorts(
        { ...POD, containerId },
        ['10.244.1.9'],
        hostPort ? [{ protocol: 'UDP', hostPort, containerPort: 80 }] : [],
      );
    const ours = async () =>
      (await elements())?.filter((id) => /^(service_ips |host_ports)/.test(id)).sort();
    await Promise.all([startBystander(deps), proxy.start()]);
    await Promise.all([publish('stays', 1), publish('goes', 2)]);
    const { deleteStaleUdp } = flows;
    flows.deleteStaleUdp = () => {
      flows.deleteStaleUdp = deleteStaleUdp;
      throw new InvariantError('on purpose', {});
    };
    const crashing = publish('crashes', 3);
    await pass(0);
    const before = nftables.transactions;
    informers.put('Service', service('web', '10.96.0.10'));
    informers.put('EndpointSlice', slice('web', ['10.244.1.2']));
    const answered = Promise.all([crashing, publish('goes'), publish('comes', 4)]).then(ours);
    await pass(5);
    t.equal(nftables.transactions, before, 'the rules stay meanwhile');
    await pass(1000);
    t.strictSame(await answered, [...[1, 3, 4].map((port) => `host_ports_any udp . ${port}`), WEB]);
    t.strictSame(restartsOf(deps), { bystander: 0, proxy: 1 });
  },
);

t.test('proxy: an error in a sync is logged, though a retry may succeed', async (t) => {
  const { deps, informers, flows, proxy, pass } = world(t);
  await proxy.start();
  const errors = t.capture(deps.log, 'error');
  flows.deleteStaleUdp = () => Promise.reject(new TypeError('on purpose'));
  informers.put('Service', service('web', '10.96.0.10', 'UDP'));
  informers.put('EndpointSlice', slice('web', ['10.244.1.2'], 'UDP'));
  await pass(5);
  t.match(errors.args(), [[{ error: { message: 'on purpose' } }, 'syncing service rules failed']]);
});

t.test('proxy: turned off, it removes the rules of Services and keeps host ports', async (t) => {
  const { deps, informers, nftables, flows, proxy, elements } = world(t);
  informers.put('Service', service('web', '10.96.0.10'));
  informers.put('EndpointSlice', slice('web', ['10.244.1.2']));
  await proxy.start();
  const table = async () => JSON.stringify(await nftables.list('table ip skein'));
  t.ok((await elements())?.includes(WEB));
  t.match(await table(), /refuse_forward/);
  await proxy.stop();
  flows.track({ ip: '10.96.0.53', port: 53 }, { ip: '10.244.1.3', port: 53 });
  const off = testProxy(
    agentDeps(t, { client: informers.client, clock: deps.clock }, 'node1'),
    { kernel: { nftables, flows } },
    { clusterCidrs: ['10.244.0.0/16'], serviceCidrs: ['10.96.0.0/16'], routesServices: false },
  );
  t.teardown(() => off.stop());
  await off.start();
  informers.put('Service', service('later', '10.96.0.11'));
  const port = { protocol: 'UDP', hostPort: 8080, containerPort: 80 } as const;
  await off.setHostPorts(POD, ['10.244.1.9'], [port]);
  t.strictSame((await elements())?.sort(), [
    'hairpin 10.244.1.9 . 10.244.1.9',
    'host_ports_any udp . 8080',
  ]);
  t.notMatch(await table(), /refuse_forward/, "another proxy's cluster IPs are not refused");
  t.equal(flows.tracked.length, 1, "and that proxy's flows stay");
});

t.test('proxy: a slice with the headless label gives no backends', async (t) => {
  const { informers, nftables, proxy, pass } = world(t);
  const plain = slice('web', ['10.244.1.2']);
  informers.put('Service', service('web', '10.96.0.10'));
  informers.put('EndpointSlice', plain);
  await proxy.start();
  const table = async () => JSON.stringify(await nftables.list('table ip skein'));
  t.match(await table(), '10.244.1.2');
  const labels = { ...plain.metadata.labels, 'service.kubernetes.io/headless': '' };
  informers.put('EndpointSlice', { ...plain, metadata: { ...plain.metadata, labels } });
  await pass(5);
  t.notMatch(await table(), '10.244.1.2');
});

t.test('proxy: a headless label that a leader of 0.5.0 has copied is ignored', async (t) => {
  const { informers, nftables, proxy } = world(t);
  const plain = slice('web', ['10.244.1.2']);
  const labels = {
    ...plain.metadata.labels,
    'service.kubernetes.io/headless': '',
    'endpointslice.kubernetes.io/managed-by': 'endpointslice-controller.k8s.io',
  };
  informers.put('Service', service('web', '10.96.0.10'));
  informers.put('EndpointSlice', { ...plain, metadata: { ...plain.metadata, labels } });
  await proxy.start();
  t.match(JSON.stringify(await nftables.list('table ip skein')), '10.244.1.2');
});
