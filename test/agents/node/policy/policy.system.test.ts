/** Policies in the real kernel: two dual-stack hosts with VXLAN, CNI and the proxy, and nine pods. */

import { once } from 'node:events';
import { createInterface } from 'node:readline';
import fc from 'fast-check';
import t from 'tap';
import {
  RESOLVER_ADDRESSES,
  RESOLVER_PORT,
} from '../../../../agents/node/common/resolver-address.ts';
import { PROXY_DSCP } from '../../../../agents/node/policy/base.ts';
import type { NetworkPolicy } from '../../../../src/resources/generated/kinds.ts';
import { HOSTS, type HostName, TwoHosts } from '../../../support/two-hosts.ts';
import { service, slice } from '../proxy/cluster-of-hosts.ts';
import { bySpecification, byVerdict, type Evaluator } from './evaluators.ts';
import type { WorkerRequest } from './policy-worker.ts';
import { type Attempt, echo, Prober } from './prober.ts';
import { TRUTH_TABLE } from './truth-table.ts';
import {
  ipsOf,
  nodeOf,
  POD_NAMES,
  PORTS,
  PROBES,
  PROXY_UID,
  type Probe,
  policy,
  randomWorld,
  type World,
  worldOf,
} from './world.ts';

const WORKER = new URL('policy-worker.ts', import.meta.url).pathname;

t.setTimeout(300_000);
const hosts = new TwoHosts();
const { namespaces } = hosts;
const prober = new Prober(namespaces);
t.teardown(async () => {
  prober.close();
  await hosts.end();
});
await hosts.start('vxlan', ['IPv4', 'IPv6']);
await hosts.act('a', { do: 'proxy', nodeName: 'a' });

function startWorker(host: HostName, mode = 'on') {
  const child = namespaces.start(host, [
    process.execPath,
    WORKER,
    host,
    hosts.stateDir(host),
    mode,
  ]);
  const answers = createInterface({ input: child.stdout as NodeJS.ReadableStream })[
    Symbol.asyncIterator
  ]();
  return {
    async ask(request: WorkerRequest): Promise<unknown> {
      child.stdin?.write(`${JSON.stringify(request)}\n`);
      const { value, done } = await answers.next();
      if (done) throw new Error(`the policy agent of host ${host} failed`);
      return JSON.parse(value);
    },
    kill: () => child.kill('SIGKILL') && once(child, 'exit'),
  };
}

const workers = { a: startWorker('a'), b: startWorker('b') };
const load = (world: World) => Promise.all([workers.a.ask({ world }), workers.b.ask({ world })]);
const apply = (...policies: NetworkPolicy[]) => load(worldOf(...policies));
const target = (name: string) => ({
  podUid: `uid-${name}`,
  namespace: name.charAt(0),
  name,
  containerId: name,
  netnsPath: namespaces.path(name),
  hostPorts: [],
});

await apply();
for (const name of POD_NAMES) {
  await namespaces.add(name);
  await workers[nodeOf(name)].ask({ attach: target(name) });
  for (const port of [...PORTS, 8080]) prober.serve(name, port);
}
for (const port of [80, RESOLVER_PORT]) prober.serve('a', port);
const fence = prober.connect('b', HOSTS.a.address, 80).unref();

const surprises = (...attempts: Attempt[][]) => prober.surprises(attempts.flat(), fence);
const everyPair = (allows: Evaluator): Attempt[] =>
  PROBES.map((probe) => ({
    ...probe,
    ip: ipsOf(probe.to)[probe.family] ?? '',
    expected: allows(probe),
  }));
const attempts =
  (expected: boolean) =>
  (from: string, ips: readonly string[], more: Partial<Attempt> = {}): Attempt[] =>
    ips.flatMap((ip) =>
      (more.protocol ? [more.protocol] : (['TCP', 'UDP'] as const)).map((protocol) => ({
        from,
        ip,
        port: 80,
        protocol,
        expected,
        ...more,
      })),
    );
const [allowed, denied] = [attempts(true), attempts(false)];

const DENY = policy('x/deny', { ingress: [], egress: [] });
const NODE_A = [HOSTS.a.address, HOSTS.a.address6];
const inNamespace = (ns: string) => [{ namespaceSelector: { matchLabels: { ns } } }];
const blocksOf = (host: HostName) =>
  [`${HOSTS[host].address}/32`, `${HOSTS[host].address6}/128`].map((cidr) => ({
    ipBlock: { cidr },
  }));

t.test(
  'policy: without a policy every pod reaches every other, and there is no table',
  async (t) => {
    t.strictSame(await surprises(everyPair(() => true)), []);
    t.notMatch(await namespaces.run('a', ['nft', 'list', 'tables']), 'skein-policy');
  },
);

t.test('policy: the truth table', async (t) => {
  for (const { policy, allows } of TRUTH_TABLE) {
    await apply(policy);
    if (!t.strictSame(await surprises(everyPair(allows)), [], policy.metadata.name)) return;
  }
});

t.test(
  'policy: the kernel agrees with specification and verdicts on random policies',
  async (t) => {
    const seed = Date.now();
    for (const world of fc.sample(randomWorld, { seed, numRuns: 15 })) {
      await load(world);
      const [specification, verdict] = [bySpecification(world), byVerdict(world)];
      t.ok(
        PROBES.every((probe) => specification(probe) === verdict(probe)),
        `seed ${seed}`,
      );
      if (!t.strictSame(await surprises(everyPair(specification)), [], `seed ${seed}`)) return;
    }
  },
);

t.test(
  'policy: only its own node reaches an isolated pod, also with empty neighbour caches',
  async (t) => {
    await apply(DENY);
    for (const label of ['a', 'xa']) await namespaces.ip(label, 'neigh flush all');
    t.strictSame(
      await surprises(allowed('a', ipsOf('xa')), denied('b', ipsOf('xa')), denied('xa', NODE_A)),
      [],
    );
  },
);

t.test("policy: an ipBlock with a node's address matches its host network", async (t) => {
  await apply(
    policy('x/p', { ingress: [{ from: blocksOf('b') }], egress: [{ to: blocksOf('a') }] }),
  );
  const tcp = { protocol: 'TCP' } as const;
  t.strictSame(
    await surprises(
      allowed('b', ipsOf('xa')),
      denied('ya', ipsOf('xa')),
      allowed('xa', NODE_A, tcp),
      allowed('xb', NODE_A, tcp),
    ),
    [],
  );
});

t.test('policy: a rule for DNS opens the resolver, and no other port of the node', async (t) => {
  const resolver = Object.values(RESOLVER_ADDRESSES);
  for (const ip of resolver) await namespaces.ip('a', `addr add ${ip} dev lo preferred_lft 0`);
  const port = RESOLVER_PORT;
  await apply(DENY);
  t.strictSame(
    await surprises(denied('xa', resolver, { port }), allowed('za', resolver, { port })),
    [],
  );
  await apply(DENY, policy('x/dns', { egress: [{ to: inNamespace('kube-system') }] }));
  t.strictSame(await surprises(allowed('xa', resolver, { port }), denied('xa', resolver)), []);
});

t.test('policy: a pod cannot use another source address, or its link-local one', async (t) => {
  await apply();
  const extra = ['10.244.1.200', 'fd00:10:244:1::200'];
  for (const ip of extra)
    await namespaces.ip('za', `addr add ${ip} dev eth0 nodad preferred_lft 0`);
  await namespaces.ip('xa', 'addr add fe80::200/64 dev eth0 nodad');
  const [{ dev }] = JSON.parse(await namespaces.ip('a', `-j route get ${ipsOf('xa')[0]}`));
  await namespaces.ip('a', `addr add fe80::1/64 dev ${dev} nodad`);
  const forged = [
    ...extra.flatMap((address, family) =>
      denied('za', [ipsOf('ya')[family] ?? ''], { protocol: 'UDP', source: { address } }),
    ),
    ...denied('xa', ['fe80::1%eth0'], { protocol: 'UDP' }),
  ];
  t.strictSame(await surprises(forged), forged, 'they arrive while there is no policy');
  await apply(DENY);
  t.strictSame(await surprises(forged), []);
});

t.test("policy: a pod cannot send to a node's VXLAN port", async (t) => {
  const counter =
    'table inet seen { chain input { type filter hook input priority 10; udp dport 4789 udp length < 20 counter; }; }';
  for (const host of ['a', 'b']) await namespaces.run(host, ['nft', counter]);
  const arrived = async (): Promise<string[]> => {
    const ips = [HOSTS.a.address, HOSTS.b.address, '10.244.1.1', '10.244.2.0'];
    await surprises(denied('za', ips, { protocol: 'UDP', port: 4789 }));
    const listings = await Promise.all(
      ['a', 'b'].map((host) => namespaces.run(host, ['nft', 'list table inet seen'])),
    );
    return listings.join().match(/packets \d+/g) ?? [];
  };
  await apply(DENY);
  t.strictSame(await arrived(), ['packets 0', 'packets 0']);
  await apply();
  t.strictSame(await arrived(), ['packets 2', 'packets 2']);
});

t.test('policy: rules act on the pod behind a cluster IP and a node port', async (t) => {
  await hosts.act('a', {
    do: 'cluster',
    services: [service('web', '10.96.0.20', { port: 80, nodePort: 30_080 })],
    slices: [slice('web', [{ ip: ipsOf('xa')[0] ?? '', node: 'a' }])],
  });
  const ports = [{ port: 8080 }];
  const egress = policy('y/p', { egress: [{ to: inNamespace('x'), ports }] });
  await apply(DENY, egress, policy('x/p', { ingress: [{ from: inNamespace('y'), ports }] }));
  const clusterIp = [['10.96.0.20'], { protocol: 'TCP' }] as const;
  const nodePort = [[HOSTS.a.address], { protocol: 'TCP', port: 30_080 }] as const;
  for (const [ips, more] of [clusterIp, nodePort]) {
    t.strictSame(
      await surprises(allowed('yb', ips, more), allowed('xa', ips, more), denied('za', ips, more)),
      [],
    );
  }
  t.strictSame(
    await surprises(denied('b', ...nodePort)),
    [],
    "masquerading does not make a client the pod's node",
  );
  await apply(policy('x/p', { ingress: [{ from: blocksOf('b') }] }));
  t.strictSame(await surprises(allowed('b', ...nodePort)), []);
});

t.test(
  "policy: a rule for the ingress controller admits another node's proxy, and nobody else",
  async (t) => {
    const nodePort = 30_081;
    await hosts.act('b', { do: 'proxy', nodeName: 'b' });
    await hosts.act('b', {
      do: 'cluster',
      services: [service('far', '10.96.0.21', { port: 80, nodePort })],
      slices: [slice('far', [{ ip: ipsOf('xa')[0] ?? '', node: 'a' }])],
    });
    const asProxy = { protocol: 'TCP', uid: PROXY_UID } as const;
    const marked = { protocol: 'TCP', dscp: Number(PROXY_DSCP) } as const;
    const others = (expected: boolean) => [
      ...attempts(expected)('b', ipsOf('xa'), { ...asProxy, port: 81 }),
      ...attempts(expected)('b', ipsOf('xa'), marked),
      ...attempts(expected)('ya', ipsOf('xa'), { ...asProxy, ...marked }),
      ...attempts(expected)('zb', ipsOf('xa'), { ...asProxy, ...marked }),
      ...attempts(expected)('za', [HOSTS.b.address], { ...asProxy, ...marked, port: nodePort }),
    ];
    await apply();
    t.strictSame(await surprises(others(true)), []);
    const from = [{ namespaceSelector: { matchLabels: { name: 'ingress-nginx' } } }];
    await apply(policy('x/p', { ingress: [{ from, ports: [{ port: 'web' }, { port: 8080 }] }] }));
    t.strictSame(await surprises(allowed('b', ipsOf('xa'), asProxy), others(false)), []);
    await apply(policy('x/p', { ingress: [{ from: inNamespace('z') }] }));
    t.strictSame(await surprises(denied('b', ipsOf('xa'), asProxy)), []);
    await apply(policy('x/p', { ingress: [{ from: inNamespace('kube-system') }] }));
    t.strictSame(
      await surprises(allowed('b', ipsOf('xa'), asProxy)),
      [],
      'by a label of kube-system',
    );
  },
);

t.test(
  'policy: established flows outlive a new policy, but not the sandbox that had the IP',
  async (t) => {
    await apply(
      policy('x/p', {
        ingress: [{ from: inNamespace('y'), ports: [{ port: 'web' }, { protocol: 'UDP' }] }],
      }),
    );
    const connection = prober.connect('ya', ipsOf('xa')[0] ?? '', 80);
    await echo(connection);
    const flow = [
      'ya',
      ipsOf('xa').slice(0, 1),
      { protocol: 'UDP', source: { port: 9000 } },
    ] as const;
    t.strictSame(await surprises(allowed(...flow)), []);
    await apply(policy('x/p', { ingress: [{ from: inNamespace('z'), ports: [{ port: 'web' }] }] }));
    await echo(connection);
    connection.destroy();
    t.strictSame(await surprises(allowed(...flow)), []);
    await workers.a.ask({ detach: target('xa') });
    // After a foreign transaction the table is read back, and must be found as it was written.
    await namespaces.run('a', ['nft', 'add table inet other']);
    t.match(await workers.a.ask({ attach: { ...target('xa'), containerId: 'second' } }), {
      ips: ipsOf('xa'),
    });
    t.strictSame(
      await surprises(denied(...flow), denied('ya', ipsOf('xa')), allowed('a', ipsOf('xa'))),
      [],
    );
  },
);

t.test(
  'policy: rules hold without the process and over its restart, until it is told to leave them',
  async (t) => {
    const world = worldOf(policy('x/p', { ingress: [{ from: inNamespace('y') }] }));
    await load(world);
    const expected = everyPair(bySpecification(world));
    await workers.a.kill();
    t.strictSame(await surprises(expected), []);
    workers.a = startWorker('a');
    let isLoaded = false;
    const loading = load(world).finally(() => {
      isLoaded = true;
    });
    const leaks: Attempt[] = [];
    while (!isLoaded)
      leaks.push(...(await surprises(denied('za', ipsOf('xa'), { protocol: 'TCP' }))));
    await loading;
    t.strictSame([...leaks, ...(await surprises(expected))], []);
    await workers.a.kill();
    workers.a = startWorker('a', 'off');
    await load(world);
    t.strictSame(await surprises(allowed('za', ipsOf('xa'))), []);
  },
);

t.test(
  'policy: a kernel that refuses the table cuts off isolated pods, until it is mended',
  async (t) => {
    const open = { podSelector: { matchLabels: { pod: 'a' } } };
    const world = worldOf(
      policy('x/in', { ...open, ingress: [{}] }),
      policy('z/out', { ...open, egress: [{}] }),
    );
    await workers.a.kill();
    workers.a = startWorker('a', 'no-fib');
    for (let refusal = 0; refusal < 3; refusal++) await load(world);
    const isSpared = ({ from, to }: Probe) => from === to || (to !== 'xa' && from !== 'za');
    t.strictSame(
      await surprises(everyPair(isSpared), allowed('a', ipsOf('xa')), denied('za', NODE_A)),
      [],
    );
    await workers.a.kill();
    workers.a = startWorker('a');
    await load(world);
    t.strictSame(await surprises(everyPair(() => true)), []);
  },
);
