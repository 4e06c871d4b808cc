import t, { type Test } from 'tap';
import { decideSlices } from '../../../../agents/cluster/endpoint-slices/decide-endpoint-slices.ts';
import { decideEndpoints } from '../../../../agents/cluster/endpoints/decide-endpoints.ts';
import { apiAddresses } from '../../../../agents/cluster/kubernetes-service/decide-kubernetes-service.ts';
import type { EndpointSlice, Pod, Service } from '../../../../agents/common/kinds.ts';
import { UNDIALABLE_ANNOTATION } from '../../../../agents/common/undialable.ts';
import { atOnce } from '../../../../src/lib/event-loop/time-budget.ts';
import { deployment, service } from '../objects.ts';
import { FakeNodes, node, pod, TestCluster } from '../support.ts';

function backend(
  name: string,
  ip: string,
  options: { ready?: boolean; leaving?: boolean; port?: number } = {},
): Pod {
  const { ready = true, leaving = false, port = 8080 } = options;
  const containers = [{ name: 'c', ports: [{ name: 'http', containerPort: port }] }];
  const made = pod(name, { containers, nodeName: 'a' }, { app: 'web' });
  const deletionTimestamp = leaving ? { deletionTimestamp: '2020-01-01T00:00:00Z' } : {};
  return {
    ...made,
    metadata: { ...made.metadata, ...deletionTimestamp },
    status: {
      phase: 'Running',
      podIP: ip,
      podIPs: [{ ip }],
      conditions: [{ type: 'Ready', status: ready ? 'True' : 'False' }],
    },
  };
}

const PODS = [
  backend('ready', '10.0.0.2'),
  backend('starting', '10.0.0.1', { ready: false }),
  backend('leaving', '10.0.0.3', { leaving: true }),
  backend('elsewhere', '10.0.0.4', { port: 9090 }),
];

const endpointsOf = (wanted: Service, pods: readonly Pod[]) =>
  atOnce(decideEndpoints(wanted, pods));
const ips = (addresses: readonly { ip: string }[] | undefined) => addresses?.map(({ ip }) => ip);

t.test('endpoints: ready and not ready addresses, grouped by ports', async (t) => {
  const { subsets = [] } = endpointsOf(service('web', 'web'), PODS);
  t.equal(subsets.length, 2);
  t.same(ips(subsets[0]?.addresses), ['10.0.0.2']);
  t.same(ips(subsets[0]?.notReadyAddresses), ['10.0.0.1']);
  t.match(subsets[0]?.ports, [{ name: 'http', port: 8080, protocol: 'TCP' }]);
  t.same(ips(subsets[1]?.addresses), ['10.0.0.4']);
  t.match(subsets[1]?.ports, [{ port: 9090 }]);
  t.match(subsets[0]?.addresses, [{ nodeName: 'a', targetRef: { kind: 'Pod', name: 'ready' } }]);
});

t.test('endpoints: each port of a Service leads to the pods that have its target', async (t) => {
  const ports = [
    { name: 'web', port: 80, targetPort: 'http', protocol: 'TCP' },
    { name: 'admin', port: 81, targetPort: 'console', protocol: 'TCP' },
  ] as const;
  const wanted = service('web', 'web', { ports: [...ports] });
  const first = backend('first', '10.0.0.1');
  const containers = [{ name: 'c', ports: [{ name: 'console', containerPort: 9090 }] }];
  const second = { ...backend('second', '10.0.0.2'), spec: { containers, nodeName: 'a' } };
  const served = (pods: Pod[]) =>
    (endpointsOf(wanted, pods).subsets ?? [])
      .flatMap(({ addresses, ports = [] }) =>
        ports.map(({ name, port }) => `${name} ${ips(addresses)}:${port}`),
      )
      .sort();
  t.strictSame(served([first]), ['web 10.0.0.1:8080']);
  t.strictSame(served([first, second]), ['admin 10.0.0.2:9090', 'web 10.0.0.1:8080']);
  t.strictSame(served([second]), ['admin 10.0.0.2:9090']);
  t.strictSame(served([]), []);
});

t.test('endpoints: publishNotReadyAddresses publishes all', async (t) => {
  const published = service('web', 'web', { publishNotReadyAddresses: true });
  const { subsets = [] } = endpointsOf(published, PODS.slice(0, 3));
  t.same(ips(subsets[0]?.addresses), ['10.0.0.1', '10.0.0.2', '10.0.0.3']);
});

t.test('endpoints: a headless Service needs no ports', async (t) => {
  const headless = service('web', 'web', { clusterIP: 'None', ports: [] });
  const made = endpointsOf(headless, PODS.slice(0, 1));
  t.same(ips(made.subsets?.[0]?.addresses), ['10.0.0.2']);
  t.equal(made.subsets?.[0]?.ports, undefined);
  t.match(made.metadata.labels, { 'service.kubernetes.io/headless': '' });
});

t.test(
  "endpoints: the headless label follows the cluster IP, not the Service's labels",
  async (t) => {
    const plain = service('web', 'web');
    const labels = { 'service.kubernetes.io/headless': '', tier: 'a' };
    const labelled = { ...plain, metadata: { ...plain.metadata, labels } };
    const made = [endpointsOf(labelled, PODS), ...slicesOf(labelled, PODS).create];
    t.ok(made.length > 1);
    for (const { metadata } of made) {
      t.equal(metadata.labels?.['tier'], 'a');
      t.equal(metadata.labels?.['service.kubernetes.io/headless'], undefined);
    }
  },
);

function slicesOf(wanted: Service, pods: readonly Pod[], present: readonly EndpointSlice[] = []) {
  return atOnce(
    decideSlices({
      service: wanted,
      pods,
      present,
      hasNode: () => true,
      zoneOf: () => 'z1',
      nodes: () => [],
    }),
  );
}

t.test('endpoint slices: the conditions ready, serving and terminating', async (t) => {
  const { create } = slicesOf(service('web', 'web'), PODS.slice(0, 3));
  t.equal(create.length, 1);
  const byName = new Map(create[0]?.endpoints?.map((one) => [one.targetRef?.name, one]));
  t.same(byName.get('ready')?.conditions, { ready: true, serving: true, terminating: false });
  t.same(byName.get('starting')?.conditions, { ready: false, serving: false, terminating: false });
  t.same(byName.get('leaving')?.conditions, { ready: false, serving: true, terminating: true });
  t.match(byName.get('ready'), { nodeName: 'a', zone: 'z1', addresses: ['10.0.0.2'] });
  t.match(create[0]?.metadata.labels, {
    'kubernetes.io/service-name': 'web',
    'endpointslice.kubernetes.io/managed-by': 'endpointslice-controller.k8s.io',
  });
});

t.test('endpoint slices: at most a hundred endpoints each, with few writes', async (t) => {
  const many = Array.from({ length: 250 }, (_, index) => backend(`p${index}`, `10.0.1.${index}`));
  const web = service('web', 'web');
  const { create } = slicesOf(web, many);
  t.same(
    create.map(({ endpoints }) => endpoints?.length),
    [100, 100, 50],
  );
  const named = create.map((slice, index) => {
    return { ...slice, metadata: { ...slice.metadata, name: `web-${index}` } };
  });
  t.same(
    slicesOf(web, many, named),
    { create: [], update: [], delete: [], hintProblems: [] },
    'nothing to do',
  );
  const oneMore = slicesOf(web, [...many, backend('new', '10.0.2.1')], named);
  t.same(
    oneMore.update.map(({ metadata }) => metadata.name),
    ['web-2'],
  );
  const exchanged = slicesOf(web, [...many.slice(1), backend('new', '10.0.2.1')], named);
  t.same(
    exchanged.update.map(({ metadata }) => metadata.name),
    ['web-0'],
    'the newcomer takes the place',
  );
  const none = slicesOf(web, [], named);
  t.equal(none.create.length, 1, 'an empty slice remains');
  t.equal(none.delete.length, 3);
});

async function start(t: Test) {
  const cluster = await TestCluster.start();
  const nodes = new FakeNodes(cluster);
  t.teardown(async () => {
    nodes.stop();
    await cluster.stop();
  });
  await nodes.register(node('n1'), node('n2'));
  await cluster.lead(
    'scheduler',
    'replicaset',
    'deployment',
    'endpoints',
    'endpoint-slices',
    'kubernetes-service',
  );
  return { cluster, nodes };
}

const KEY = { namespace: 'default', name: 'web' };
const serving = (cluster: TestCluster) =>
  cluster.client.informer('Endpoints').get(KEY)?.subsets?.[0]?.addresses?.length ?? 0;
const slicesServing = (cluster: TestCluster) =>
  cluster
    .list('EndpointSlice')
    .filter(({ metadata }) => metadata.labels?.['kubernetes.io/service-name'] === 'web')
    .flatMap(({ endpoints }) => endpoints ?? [])
    .filter(({ conditions }) => conditions?.ready === true).length;

t.test('endpoints: follow pods within milliseconds', async (t) => {
  const { cluster, nodes } = await start(t);
  await cluster.client.create('Service', service('web', 'web'));
  await cluster.client.create('Deployment', deployment('web', { replicas: 3 }));
  await cluster.until('three serve', () => serving(cluster) === 3 && slicesServing(cluster) === 3);
  const [first, second] = cluster.list('Pod');
  if (!first || !second) return t.fail('there are pods');
  await nodes.setReady(first, false);
  await cluster.until('unready', () => serving(cluster) === 2 && slicesServing(cluster) === 2, 20);
  await nodes.setReady(first, true);
  await cluster.until('ready', () => serving(cluster) === 3 && slicesServing(cluster) === 3, 20);
  nodes.stopMs = 5000;
  await cluster.client.delete('Pod', { namespace: 'default', name: second.metadata.name });
  await cluster.until('left', () => serving(cluster) === 2 && slicesServing(cluster) === 2, 20);
  await cluster.client.delete('Service', KEY);
  await cluster.until('gone with the Service', () => {
    return cluster.list('EndpointSlice').length === 1 && cluster.list('Endpoints').length === 1;
  });
  t.equal(cluster.list('Endpoints')[0]?.metadata.name, 'kubernetes', 'others stay');
});

t.test('endpoints: the trigger time is that of the change which caused the write', async (t) => {
  const { cluster, nodes } = await start(t);
  const { metadata } = await cluster.client.create('Service', service('web', 'web'));
  const times = () =>
    [...cluster.list('Endpoints'), ...cluster.list('EndpointSlice')]
      .filter((one) => one.metadata.name.startsWith('web'))
      .map((one) => one.metadata.annotations?.['endpoints.kubernetes.io/last-change-trigger-time']);
  await cluster.pass(2000);
  t.strictSame(times(), [metadata.creationTimestamp, metadata.creationTimestamp]);
  await cluster.client.create('Deployment', deployment('web', { replicas: 2 }));
  await cluster.until('two serve', () => serving(cluster) === 2 && slicesServing(cluster) === 2);
  await cluster.pass(2000);
  const [first] = cluster.list('Pod');
  if (!first) return t.fail('there are pods');
  const now = `${new Date(cluster.clock.nowMs()).toISOString().slice(0, 19)}Z`;
  await nodes.setReady(first, false);
  await cluster.pass(100);
  t.strictSame(times(), [now, now]);
  await cluster.client.patch('Service', KEY, {
    type: 'merge',
    body: { metadata: { labels: { a: 'b' } } },
  });
  await cluster.pass(100);
  t.strictSame(times(), [undefined, undefined]);
});

t.test('endpoint slices: the pods of a missing Node are left out', async (t) => {
  const { cluster, nodes } = await start(t);
  await cluster.client.create('Service', service('web', 'web'));
  await cluster.client.create('Deployment', deployment('web', { replicas: 1 }));
  await cluster.until('it serves', () => slicesServing(cluster) === 1);
  const name = cluster.list('Pod')[0]?.spec.nodeName ?? '';
  await cluster.client.delete('Node', { name });
  await cluster.pass(100);
  t.equal(slicesServing(cluster), 0);
  await nodes.register(node(name));
  await cluster.pass(100);
  t.equal(slicesServing(cluster), 1);
});

t.test('endpoints: manual changes are reverted', async (t) => {
  const { cluster } = await start(t);
  await cluster.client.create('Service', service('web', 'web'));
  await cluster.client.create('Deployment', deployment('web', { replicas: 1 }));
  await cluster.until('it serves', () => serving(cluster) === 1 && slicesServing(cluster) === 1);
  await cluster.client.patch('Endpoints', KEY, { type: 'merge', body: { subsets: null } });
  await cluster.until('restored', () => serving(cluster) === 1, 50);
  const [slice] = cluster.list('EndpointSlice').filter(({ metadata }) => metadata.generateName);
  await cluster.client.delete('EndpointSlice', {
    namespace: 'default',
    name: slice?.metadata.name ?? '',
  });
  await cluster.until('restored', () => slicesServing(cluster) === 1, 50);
  t.pass();
});

t.test('endpoints: those of a Service without a selector belong to the user', async (t) => {
  const { cluster } = await start(t);
  const { selector: _none, ...spec } = service('web', 'web').spec;
  await cluster.client.create('Service', { ...service('web', 'web'), spec });
  const subsets = [{ addresses: [{ ip: '192.0.2.1' }], ports: [{ name: 'http', port: 80 }] }];
  await cluster.client.create('Endpoints', { metadata: KEY, subsets });
  await cluster.pass(200);
  t.match(cluster.client.informer('Endpoints').get(KEY)?.subsets, subsets);
});

t.test('kubernetes service: has every ready node as an endpoint', async (t) => {
  const { cluster } = await start(t);
  const key = { namespace: 'default', name: 'kubernetes' };
  await cluster.until(
    'it is there',
    () => cluster.client.informer('EndpointSlice').get(key) !== undefined,
  );
  t.match(cluster.client.informer('Service').get(key)?.spec, {
    clusterIP: '10.96.0.1',
    ports: [{ name: 'https', port: 443, targetPort: 6443 }],
  });
  t.equal(cluster.client.informer('Endpoints').get(key)?.subsets?.[0]?.addresses?.length, 2);
  const status = { conditions: [{ type: 'Ready', status: 'Unknown' }] };
  await cluster.client.patch(
    'Node',
    { name: 'n2' },
    { type: 'strategic', body: { status } },
    { subresource: 'status' },
  );
  await cluster.until('one is left', () => {
    return cluster.client.informer('EndpointSlice').get(key)?.endpoints?.length === 1;
  });
});

t.test(
  'kubernetes Service: without a ready replica, one that reports a fault serves',
  async (t) => {
    const addressesFor = (...states: string[]) => {
      const nodes = states.map((status, at) => ({
        metadata: { name: `n${at}` },
        spec: {},
        status: {
          addresses: [{ type: 'InternalIP', address: `10.0.0.${at}` }],
          conditions: [{ type: 'Ready', status }],
        },
      }));
      return apiAddresses(nodes, 6443, 'IPv4').addresses;
    };
    t.strictSame(addressesFor('Unknown', 'False', 'True'), ['10.0.0.2']);
    t.strictSame(addressesFor('Unknown', 'False', 'Unknown'), ['10.0.0.1']);
  },
);

t.test('endpoint slices: one per family; Endpoints have the primary one', async (t) => {
  const both = backend('both', '10.0.0.1');
  both.status?.podIPs?.push({ ip: 'fd00:0::1' });
  const pods = [both, backend('older', '10.0.0.2')];
  const dual = service('web', 'web', { ipFamilies: ['IPv6', 'IPv4'] });
  const { create } = slicesOf(dual, pods);
  t.same(
    create.map((slice) => `${slice.addressType} ${slice.endpoints?.map((one) => one.addresses)}`),
    ['IPv6 fd00::1', 'IPv4 10.0.0.1,10.0.0.2'],
  );
  t.same(ips(endpointsOf(dual, pods).subsets?.[0]?.addresses), ['fd00::1']);
  const single = service('web', 'web', { ipFamilies: ['IPv6'] });
  t.same(slicesOf(single, pods, create).delete, [create[1]]);
});

t.test('endpoint slices: a headless Service without ports names its unready pods', async (t) => {
  const member = backend('db-0', '10.0.0.1', { ready: false });
  Object.assign(member.spec, { hostname: 'db-0', subdomain: 'web' });
  const spec = { clusterIP: 'None', ports: [], publishNotReadyAddresses: true };
  const [slice] = slicesOf(service('web', 'web', spec), [member]).create;
  t.same(slice?.ports, []);
  t.match(slice?.endpoints, [{ hostname: 'db-0', conditions: { ready: true, serving: false } }]);
});

t.test('kubernetes Service: a node without its pod network is no endpoint', async (t) => {
  const { cluster } = await start(t);
  const count = () =>
    cluster.client.informer('Endpoints').get({ ...KEY, name: 'kubernetes' })?.subsets?.[0]
      ?.addresses?.length;
  const names = cluster.list('Node').map(({ metadata }) => metadata.name);
  await cluster.until('all nodes serve', () => count() === names.length);
  const body = { status: { conditions: [{ type: 'NetworkUnavailable', status: 'True' }] } };
  await cluster.client.patch(
    'Node',
    { name: names[0] ?? '' },
    { type: 'strategic', body },
    { subresource: 'status' },
  );
  await cluster.pass(200);
  t.equal(count(), names.length - 1);
});

t.test(
  'kubernetes Service: a node behind NAT serves at its address in the pod network',
  async (t) => {
    const { cluster } = await start(t);
    const name = cluster.list('Node')[0]?.metadata.name ?? '';
    const metadata = { annotations: { [UNDIALABLE_ANNOTATION]: 'other' } };
    const body = { metadata, spec: { podCIDR: '10.244.7.0/24', podCIDRs: ['10.244.7.0/24'] } };
    await cluster.client.patch('Node', { name }, { type: 'merge', body });
    await cluster.pass(200);
    const [subset] =
      cluster.client.informer('Endpoints').get({ ...KEY, name: 'kubernetes' })?.subsets ?? [];
    const ips = subset?.addresses?.map(({ ip }) => ip) ?? [];
    const { status } = cluster.client.informer('Node').get({ name }) ?? {};
    t.ok(ips.includes('10.244.7.0'), `${ips}`);
    t.notOk(ips.includes(status?.addresses?.[0]?.address ?? ''));
  },
);
