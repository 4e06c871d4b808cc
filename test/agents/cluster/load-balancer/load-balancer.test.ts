import t from 'tap';
import { claimsOf } from '../../../../agents/cluster/load-balancer/assignment.ts';
import { decideAssignment } from '../../../../agents/cluster/load-balancer/decide-load-balancer.ts';
import { POOL_KIND } from '../../../../agents/common/address-pools.ts';
import { writeDefaultPool } from '../../../../agents/common/default-pool.ts';
import { SKEIN_DOWN_MESSAGE } from '../../../../agents/common/host-state.ts';
import { INDEPENDENT_PORTS_ANNOTATION } from '../../../../agents/common/load-balancers.ts';
import { ROLE_LABEL } from '../../../../agents/common/node-role.ts';
import { deviceFor } from '../../../../agents/node/announcer/plan.ts';
import { until } from '../../../support/until.ts';
import { node, pod } from '../support.ts';
import { A, B, internal, key, RESERVED, start } from './two-nodes.ts';

t.test('load balancer: a port of the nodes has one user', async (t) => {
  const { cluster, client, add, ips, why, patch, settle, get } = await start(t);
  t.same(await add('web', 80, { allocateLoadBalancerNodePorts: false }), [A, B]);
  t.same(await add('second', 80), []);
  t.match(
    cluster.list('Event').find(({ type }) => type === 'Warning')?.message,
    /TCP\/80 .* another Service/,
  );
  t.same(await add('udp', 80, { ports: [{ port: 80, protocol: 'UDP' }] }), [A, B]);
  t.same(await add('ssh', 22), []);
  t.same(await add('mail', 25), [A]);
  t.match(why('mail'), 'TCP/25 on b is used by a program of the host');
  t.same(await add('api', 6443), [B]);
  await add('node-port', 1, { type: 'NodePort', ports: [{ port: 1, nodePort: 30_001 }] });
  t.same(await add('high', 30_001), []);
  await add('external', 90, { type: 'ClusterIP', externalIPs: [A] });
  t.same(await add('ninety', 90), [B]);
  const containers = [{ name: 'c', image: 'i', ports: [{ containerPort: 1, hostPort: 91 }] }];
  await client.create('Pod', pod('p', { nodeName: 'a', containers }));
  t.same(await add('host-port', 91), [B]);
  await patch('Pod', 'p', { status: { phase: 'Succeeded' } });
  t.same(ips('host-port'), [A, B]);
  await patch('Service', 'mail', { spec: { ports: [{ port: 91 }] } });
  t.same([ips('mail'), ips('host-port')], [[], [A, B]], 'an older Service takes no port away');
  await patch('Service', 'web', { spec: { type: 'ClusterIP' } });
  t.same(get('web').status, { loadBalancer: {} });
  t.same(ips('second'), [A, B]);
  await settle(client.delete('Service', key('node-port')));
  t.same(ips('high'), [A, B]);
});

t.test('load balancer: independent ports are granted one by one', async (t) => {
  const { client, add, patch, get, why, settle } = await start(t);
  const granted = () =>
    get('shared').status?.loadBalancer?.ingress?.map(
      ({ ip, ports }) => `${ip} ${ports?.map(({ port }) => port)}`,
    );
  await add('other', 81);
  await add('shared', 80);
  await patch('Service', 'shared', {
    metadata: { annotations: { [INDEPENDENT_PORTS_ANNOTATION]: 'true' } },
    spec: { ports: [80, 81, 25, 22].map((port) => ({ name: `p${port}`, port })) },
  });
  t.same(granted(), [`${A} 80,25`, `${B} 80`]);
  t.match(why('shared'), /TCP\/81 .* another Service.*SSH.*TCP\/25 on b/);
  await settle(client.delete('Service', key('other')));
  t.same(granted(), [`${A} 80,81,25`, `${B} 80,81`]);
});

t.test('load balancer: addresses follow hosts, labels and endpoints, not processes', async (t) => {
  const { add, addEndpoint, ips, patch, kill, get } = await start(t);
  t.same(await add('local', 81, { externalTrafficPolicy: 'Local' }), []);
  t.same(await add('later', 81), [], 'a Service without endpoints keeps its port');
  await addEndpoint('local', 'b');
  t.same(ips('local'), [B]);
  await add('web', 80);
  const label = (labels: object) => patch('Node', 'a', { metadata: { labels } });
  await label({ 'skein.io/load-balancer': 'true' });
  t.same(ips('web'), [A]);
  await label({ [ROLE_LABEL]: 'untrusted-worker' });
  t.ok(ips('web').includes(B), 'the label of an untrusted worker excludes nobody');
  await label({
    [ROLE_LABEL]: null,
    'skein.io/load-balancer': null,
    'node.kubernetes.io/exclude-from-external-load-balancers': '',
  });
  t.same(ips('web'), [B]);
  const silent = (message: string) =>
    patch('Node', 'b', { status: { conditions: [{ type: 'Ready', status: 'Unknown', message }] } });
  kill('b');
  await silent(SKEIN_DOWN_MESSAGE);
  await patch('Service', 'web', {
    spec: { ports: [80, 25].map((port) => ({ name: `p${port}`, port })) },
  });
  t.same(
    get('web').status?.loadBalancer?.ingress,
    [{ ip: B, ipMode: 'VIP', ports: [{ port: 80, protocol: 'TCP' }] }],
    'the unchecked port is not granted',
  );
  await silent('gone');
  t.same(ips('web'), []);
});

t.test('load balancer: Services of other controllers are left alone', async (t) => {
  const { add, get, patch, run, settle } = await start(t);
  await add('classy', 80, { loadBalancerClass: 'example.com/other' });
  await add('taken', 80);
  const status = { loadBalancer: { ingress: [{ ip: '198.51.100.1', ipMode: 'VIP' }] } };
  await patch('Service', 'taken', { status });
  t.same(await add('web', 80), [A, B]);
  t.same(get('classy').status, { loadBalancer: {} });
  for (const name of ['a', 'b']) run(name, false);
  await settle();
  t.same(get('web').status, { loadBalancer: {} }, 'switched off');
  t.same(get('taken').status, status);
});

t.test('load balancer: pool addresses are unique and stable, and exhaustion is told', async (t) => {
  const { cluster, client, add, ips, why, settle, patch } = await start(t);
  const pool = (...addresses: string[]) => settle(writeDefaultPool(client, addresses));
  await add('one', 80);
  await pool('192.0.2.0-192.0.2.4');
  await add('two', 80);
  const [one, two] = [ips('one'), ips('two')];
  t.same([...one, ...two].sort(), ['192.0.2.3', '192.0.2.4'], "neither a node's nor the network's");
  t.same(await add('three', 22), []);
  t.match(why('three'), 'No IPv4 address is free in AddressPool default');
  await settle(client.delete('Service', key('two')));
  t.same(ips('three'), two);
  await settle(cluster.lead('load-balancer'));
  await pool('10.0.0.0/8', '192.0.2.9-192.0.2.8', '192.0.2.0/24');
  t.same([ips('one'), ips('three')], [one, two]);
  t.equal(cluster.list('Event').filter(({ reason }) => reason === 'AddressesIgnored').length, 2);
  await t.rejects(pool('192.0.2.300'), /spec.addresses\[0\].*must be an address/);
  t.same(await add('wish', 80, { loadBalancerIP: '192.0.2.77' }), ['192.0.2.77']);
  for (const [wanted, expected] of [
    [one[0], 'is not available'],
    ['198.51.100.1', 'is in no AddressPool'],
    ['192.0.2.7\n}', 'at most one IP address per family'],
    [B, `Assigned [${B}]`],
  ]) {
    await patch('Service', 'wish', {
      metadata: { annotations: { 'skein.io/load-balancer-ips': wanted } },
    });
    t.match(why('wish'), expected);
  }
  await patch(POOL_KIND, 'default', { spec: { autoAssign: false } });
  t.same(await add('named', 81), [A, B]);
  await patch('Service', 'named', {
    metadata: { annotations: { 'skein.io/address-pool': 'default' } },
  });
  t.equal(ips('named').length, 1);
  await patch(POOL_KIND, 'default', { spec: { namespaces: ['other'] } });
  t.match(why('named'), 'names no AddressPool for this namespace');
});

t.test(
  'load balancer: candidates are the selected nodes, with Local those with an endpoint',
  async (t) => {
    const { client, add, addEndpoint, announced, patch, settle } = await start(t);
    await writeDefaultPool(client, ['192.0.2.9']);
    const ips = await add('web', 80);
    t.same(announced, { a: ['192.0.2.9'], b: ips });
    await patch('Service', 'web', { spec: { externalTrafficPolicy: 'Local' } });
    await addEndpoint('web', 'b');
    t.same(announced, { a: [], b: ips });
    await patch('Service', 'web', { spec: { externalTrafficPolicy: 'Cluster' } });
    await patch(POOL_KIND, 'default', {
      spec: { nodeSelector: { 'kubernetes.io/hostname': 'a' } },
    });
    t.same(announced, { a: ips, b: [] });
    await settle(client.delete('Service', key('web')));
    t.same(announced, { a: [], b: [] });
  },
);

/** The patch that leaves a slice with one pod, which terminates and still serves. */
function terminating(nodeName: string) {
  const conditions = { ready: false, serving: true, terminating: true };
  return { endpoints: [{ addresses: ['10.244.0.5'], nodeName, conditions }] };
}

t.test('load balancer: with Local, a pool address leaves a terminating pod', async (t) => {
  const { client, add, addEndpoint, announced, patch } = await start(t);
  await writeDefaultPool(client, ['192.0.2.9']);
  const ips = await add('web', 80, { externalTrafficPolicy: 'Local' });
  await addEndpoint('web', 'a');
  await patch('EndpointSlice', 'web', terminating('a'));
  t.same(announced, { a: ips, b: [] }, 'not while no pod is ready');
  await addEndpoint('web', 'b', 'web-new');
  t.same(announced, { a: [], b: ips });
  const labels = { 'node.kubernetes.io/exclude-from-external-load-balancers': '' };
  await patch('Node', 'b', { metadata: { labels } });
  t.same(announced, { a: ips, b: [] }, 'not for a node that may not own it');
});

t.test('load balancer: two nodes never leave a pool address to each other', async (t) => {
  const { client, add, addEndpoint, announced, patch } = await start(t);
  await writeDefaultPool(client, ['192.0.2.9']);
  const ips = await add('web', 80, { externalTrafficPolicy: 'Local' });
  await addEndpoint('web', 'a');
  await addEndpoint('web', 'b', 'web-new');
  await patch('EndpointSlice', 'web', terminating('a'));
  const cutOff = { type: 'NetworkUnavailable', status: 'True' };
  const conditions = [...(node('b').status?.conditions ?? []), cutOff];
  await patch('Node', 'b', { status: { conditions } });
  t.same(announced, { a: ips, b: [] });
});

t.test('load balancer: with Local, the nodes with ready pods are listed', async (t) => {
  const { add, addEndpoint, ips, patch } = await start(t);
  const services = {
    web: { port: 80 },
    // A program of b's host has this port.
    mail: { port: 25 },
    pinned: { port: 81, loadBalancerIP: A },
  };
  for (const [name, { port, ...more }] of Object.entries(services)) {
    await add(name, port, { externalTrafficPolicy: 'Local', ...more });
    await addEndpoint(name, 'a');
    await patch('EndpointSlice', name, terminating('a'));
    t.same(ips(name), [A], `${name} keeps its address while no pod is ready`);
    await addEndpoint(name, 'b', `${name}-new`);
  }
  t.same(Object.keys(services).map(ips), [[B], [A], [A]]);
});

t.test(
  'load balancer: a dual-stack Service gets both families, its primary one first',
  async (t) => {
    const metadata = {
      name: 'a',
      annotations: { 'skein.io/load-balancer-ports': '{"TCP/80":true}' },
    };
    const nodes = [
      {
        metadata,
        spec: {},
        status: { ...node('a').status, addresses: internal(A, '2001:db8::1') },
      },
    ];
    const spec = { type: 'LoadBalancer', ports: [{ port: 80 }], ipFamilies: ['IPv6', 'IPv4'] };
    const assigned = (...addresses: string[]) => {
      const pools = [{ metadata, spec: { addresses } }];
      const view = {
        nodes,
        pools,
        slices: [],
        cluster: RESERVED,
        isClaimed: () => false,
        claimantsOf: () => [],
        namespace: () => undefined,
        podsWithHostPort: () => [],
      };
      return decideAssignment({ metadata, spec }, view)?.ingress.map(({ ip }) => ip);
    };
    t.same(assigned(), ['2001:db8::1', A]);
    t.match(assigned('192.0.2.9', '2001:db8:1::/64'), [/^2001:db8:1::\w+$/, '192.0.2.9']);
    t.same(assigned('192.0.2.9'), ['192.0.2.9']);
  },
);

t.test("announcer: the device is that of the subnet, or else the node's", async (t) => {
  const host = [
    { device: 'eth1', address: '198.51.100.1', cidr: '198.51.100.1/24' },
    { device: 'eth0', address: A, cidr: `${A}/24` },
  ];
  t.equal(deviceFor('198.51.100.9', host, [A]), 'eth1');
  t.equal(deviceFor('203.0.113.9', host, [A]), 'eth0');
});

const manyPorts = (length: number) =>
  Array.from({ length }, (_, at) => ({ name: `p${at}`, protocol: 'TCP', port: 10_000 + at }));

t.test('load balancer: a Service with too many ports keeps no other pending', async (t) => {
  const { add, ips, settle } = await start(t);
  await add('huge', 1, { ports: manyPorts(4097), allocateLoadBalancerNodePorts: false });
  await add('web', 80);
  // The work on so large an object is divided by real time, for which virtual time does not wait.
  await until(() => settle().then(() => ips('web').length > 0), 'web has addresses');
  t.same(ips('web'), [A, B]);
});

t.test('load balancer: the status is not read again for each port', async (t) => {
  const metadata = { name: 'a', annotations: { 'skein.io/load-balancer-ports': '{}' } };
  const nodes = [{ metadata, spec: {}, status: { ...node('a').status, addresses: internal(A) } }];
  const readsFor = (count: number) => {
    let reads = 0;
    const service = {
      metadata,
      spec: { type: 'LoadBalancer', ports: manyPorts(count) },
      get status() {
        reads++;
        return {};
      },
    };
    const unclaimed = {
      isClaimed: (claim: string) => claimsOf(service).includes(claim),
      claimantsOf: () => [],
      namespace: () => undefined,
      podsWithHostPort: () => [],
    };
    decideAssignment(service, { nodes, pools: [], slices: [], cluster: RESERVED, ...unclaimed });
    return reads;
  };
  t.equal(readsFor(100), readsFor(1));
});

t.test(
  'load balancer: a node without its pod network has addresses only if no other can',
  async (t) => {
    const { client, add, addEndpoint, announced, ips, patch, settle } = await start(t);
    const report = (name: string, status: string) => {
      const conditions = [
        ...(node(name).status?.conditions ?? []),
        { type: 'NetworkUnavailable', status },
      ];
      return patch('Node', name, { status: { conditions } });
    };
    await add('web', 80);
    await add('local', 81, { externalTrafficPolicy: 'Local' });
    await addEndpoint('local', 'b');
    await report('b', 'Unknown');
    t.same(ips('web'), [A, B], 'nobody is blamed');
    await report('b', 'True');
    t.same([ips('web'), ips('local')], [[A], [B]]);
    await report('a', 'True');
    t.same(ips('web'), [A, B]);

    await settle(writeDefaultPool(client, ['192.0.2.9']));
    for (const name of ['web', 'local']) await settle(client.delete('Service', key(name)));
    const pooled = await add('pooled', 82);
    t.same(announced, { a: ['192.0.2.9'], b: pooled });
    await report('a', 'False');
    t.same(announced, { a: pooled, b: [] });
    await patch(POOL_KIND, 'default', {
      spec: { nodeSelector: { 'kubernetes.io/hostname': 'b' } },
    });
    t.same(announced, { a: [], b: pooled });
  },
);
