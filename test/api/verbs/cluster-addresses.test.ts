import t from 'tap';
import type { ClusterAddresses, OwnPort } from '../../../src/contracts/cluster-addresses.ts';
import { failing, type Harness, type Loose, pod, service, setUp } from './harness.ts';

const MESH: OwnPort = { protocol: 'TCP', port: 7946, use: 'the mesh', flag: '--mesh-port' };
const API: OwnPort = { protocol: 'TCP', port: 30_443, use: 'the API' };
const CLUSTER: ClusterAddresses = {
  nodes: [{ name: 'node1', addresses: ['10.0.0.1'], ports: [MESH, API] }],
  ranges: [{ cidr: '10.244.0.0/16', of: 'pods' }],
};
const open = (cluster = CLUSTER): Promise<Harness> => setUp({ clusterAddresses: () => cluster });

const container = (...ports: Loose[]) => ({ name: 'c', image: 'i', ports });
const podWith = (name: string, port: Loose, more: Loose = {}) =>
  pod(name, { spec: { containers: [container({ containerPort: 80, ...port })], ...more } });

t.test('host ports: ports of the node are refused with field, reason and remedy', async (t) => {
  const { create } = await open();
  const refused = (port: Loose, more?: Loose) =>
    failing(create('pods', 'default', podWith('a', port, more)));
  t.match(await refused({ hostPort: 7946 }), {
    code: 422,
    reason: 'Invalid',
    message:
      'Pod "a" is invalid: spec.containers[0].ports[0].hostPort: Invalid value: 7946: TCP port 7946 of the nodes is taken by the mesh; choose another port, or give the nodes another one for it (--mesh-port)',
    details: { causes: [{ field: 'spec.containers[0].ports[0].hostPort' }] },
  });
  const onHost = await refused({ containerPort: 7946 }, { hostNetwork: true });
  t.match(onHost, { code: 422, message: /hostPort: Invalid value: 7946/ }, 'on the host network');
  await create('pods', 'default', podWith('b', { containerPort: 7946 }));
  await create('pods', 'default', podWith('c', { hostPort: 7946, protocol: 'UDP' }));
});

t.test('host ports: a workload gets a warning', async (t) => {
  const api = await open();
  const labels = { app: 'a' };
  const warnings: string[] = [];
  const template = {
    metadata: { labels },
    spec: { containers: [container({ containerPort: 80, hostPort: 7946 })] },
  };
  const target = api.target('apps/daemonsets', 'default');
  const body = { metadata: { name: 'd' }, spec: { selector: { matchLabels: labels }, template } };
  await api.verbs.create(api.context({ warnings }), target, body);
  t.match(warnings, [
    /^spec.template.spec.containers\[0\].ports\[0\].hostPort: pods with host port 7946 will be refused: TCP port 7946/,
  ]);
});

t.test('host ports: a workload on the host network is warned of its container port', async (t) => {
  const api = await open();
  const labels = { app: 'a' };
  const warningsOf = async (name: string, hostNetwork: boolean) => {
    const warnings: string[] = [];
    const containers = [container({ containerPort: 7946 })];
    const template = { metadata: { labels }, spec: { hostNetwork, containers } };
    const body = { metadata: { name }, spec: { selector: { matchLabels: labels }, template } };
    await api.verbs.create(
      api.context({ warnings }),
      api.target('apps/daemonsets', 'default'),
      body,
    );
    return warnings;
  };
  t.match(await warningsOf('speaker', true), [
    /^spec.template.spec.containers\[0\].ports\[0\].containerPort: pods with host port 7946 will be refused/,
  ]);
  t.same(await warningsOf('plain', false), []);
});

t.test('host ports: the first namespace to use a node port keeps it', async (t) => {
  const api = await open();
  const { create } = api;
  await create('namespaces', undefined, { metadata: { name: 'other' } });
  await create('serviceaccounts', 'other', { metadata: { name: 'default' } });
  const ports = [{ port: 80, nodePort: 30_080 }];
  await create('services', 'default', service('web', { type: 'NodePort', ports }));
  const thief = podWith('a', { hostPort: 30_080 });
  t.match(await failing(create('pods', 'other', thief)), {
    code: 422,
    message: /hostPort: Invalid value: 30080: is the node port of a Service in another namespace/,
  });
  await create('pods', 'default', thief);
  await create('pods', 'other', podWith('b', { hostPort: 30_080, protocol: 'UDP' }));
  await create('pods', 'other', podWith('c', { hostPort: 30_081 }));
});

t.test('node ports: ports on which nodes listen are neither allocated nor accepted', async (t) => {
  const ports = [{ port: 80, nodePort: 30_443 }];
  const { create } = await setUp({
    clusterAddresses: () => CLUSTER,
    nodePorts: { first: 30_442, last: 30_443 },
  });
  const asked = service('a', { type: 'NodePort', ports });
  t.match(await failing(create('services', 'default', asked)), {
    code: 422,
    message: /spec.ports\[0\].nodePort: Invalid value: 30443: TCP port 30443 of the nodes is taken/,
  });
  const any = (name: string) => service(name, { type: 'NodePort', ports: [{ port: 80 }] });
  const { spec } = await create('services', 'default', any('b'));
  t.equal(spec.ports[0].nodePort, 30_442);
  t.match(await failing(create('services', 'default', any('c'))), { message: /range is full/ });
});

t.test('service addresses: addresses of the cluster are refused, others accepted', async (t) => {
  const { create } = await open();
  const refused = async (spec: Loose) =>
    (await failing(create('services', 'default', service('a', spec)))).message;
  const ports = [{ port: 7946 }];
  const table: readonly (readonly [Loose, RegExp])[] = [
    [{ externalIPs: ['203.0.113.1', '10.244.0.7'] }, /externalIPs\[1\]: .*cluster's pods/],
    [
      { externalIPs: ['10.0.0.1'], ports },
      /externalIPs\[0\]: .* is node node1, where TCP port 7946/,
    ],
    [{ type: 'LoadBalancer', loadBalancerIP: '10.0.0.1', ports }, /spec.loadBalancerIP: .*node1/],
    [{ externalIPs: ['239.1.1.1'] }, /is a multicast address/],
  ];
  for (const [spec, message] of table) t.match(await refused(spec), message);
  const free = { externalIPs: ['10.0.0.1', '203.0.113.1'], ports: [{ port: 80 }] };
  await create('services', 'default', service('b', free));
});

t.test('service addresses: the same holds for load balancer status', async (t) => {
  const { create, update } = await open();
  const ports = [{ port: 7946 }];
  const made = await create('services', 'default', service('a', { type: 'LoadBalancer', ports }));
  const announcing = (ip: string) => {
    const status = { loadBalancer: { ingress: [{ ip, ipMode: 'VIP' }] } };
    return update(
      'services',
      { ...made, metadata: { ...made.metadata, resourceVersion: undefined }, status },
      'status',
    );
  };
  for (const ip of ['10.0.0.1', '127.0.0.1', '169.254.169.254']) {
    t.match(await failing(announcing(ip)), {
      code: 422,
      message: /status.loadBalancer.ingress\[0\]/,
    });
  }
  t.match((await announcing('203.0.113.1')).status.loadBalancer.ingress, [{ ip: '203.0.113.1' }]);
});

t.test('service addresses: stored ones do not block other updates', async (t) => {
  let cluster: ClusterAddresses = { nodes: [], ranges: [] };
  const { create, update } = await setUp({ clusterAddresses: () => cluster });
  const spec = { externalIPs: ['10.0.0.1'], ports: [{ port: 7946 }] };
  const made = await create('services', 'default', service('a', spec));
  cluster = CLUSTER;
  const labelled = { ...made, metadata: { ...made.metadata, labels: { a: 'b' } } };
  const changed = await update('services', labelled);
  const externalIPs = ['10.0.0.1', '10.244.0.1'];
  const worse = { ...changed, spec: { ...changed.spec, externalIPs } };
  const { message } = await failing(update('services', worse));
  t.match(message, /externalIPs\[1\]/);
  t.notMatch(message, /externalIPs\[0\]/);
});

t.test('service addresses: externalIPs take nothing that another namespace serves', async (t) => {
  const { create, update } = await open();
  await create('namespaces', undefined, { metadata: { name: 'other' } });
  const at = (address: string, port: number) => ({ externalIPs: [address], ports: [{ port }] });
  let old = await create('services', 'other', service('old', { ports: [{ port: 1 }] }));
  const edit = async (spec: Loose) => {
    old = await update('services', { ...old, spec: { ...old.spec, ...spec } });
  };
  const ports = [{ port: 80, nodePort: 30_080 }];
  const made = await create('services', 'default', service('a', { type: 'LoadBalancer', ports }));
  const status = { loadBalancer: { ingress: [{ ip: '203.0.113.1' }, { ip: '10.0.0.1' }] } };
  const balancer = await update('services', { ...made, status }, 'status');
  await create('services', 'default', service('b', at('203.0.113.2', 80)));
  await create('pods', 'default', podWith('c', { hostPort: 8080 }, { nodeName: 'node1' }));
  const table = [
    ['203.0.113.1', 81, /belongs to a load balancer of another namespace/],
    ['203.0.113.2', 80, /externalIPs\[0\]: .*another namespace serves its port TCP\/80;/],
    ['10.0.0.1', 80, /port TCP\/80;/],
    ['10.0.0.1', 30_080, /port TCP\/30080/],
    ['10.0.0.1', 8080, /port TCP\/8080/],
  ] as const;
  for (const [address, port, message] of table)
    t.match(await failing(edit(at(address, port))), { code: 422, message });
  await edit(at('10.0.0.1', 81));
  t.match(await failing(edit(at('10.0.0.1', 80))), { code: 422 }, 'nor by a new port');

  const beside = () => create('services', 'other', service('new', at('203.0.113.1', 81)));
  t.match(await failing(beside()), { message: /skein.io\/share-with/ });
  const annotations = { 'skein.io/share-with': 'other' };
  await update('services', { ...balancer, metadata: { ...balancer.metadata, annotations } });
  await beside();
  t.match(await failing(edit(at('203.0.113.1', 80))), { code: 422 }, 'consent gives no used port');
  await create('services', 'other', service('younger', at('203.0.113.2', 80)));
});

t.test(
  "service addresses: an untrusted worker cannot open a load balancer's address",
  async (t) => {
    const nodes = [{ name: 'w', addresses: ['203.0.113.1'], ports: [], isUntrusted: true }];
    const { create, update } = await open({ ...CLUSTER, nodes });
    await create('namespaces', undefined, { metadata: { name: 'other' } });
    const made = await create('services', 'default', service('a', { type: 'LoadBalancer' }));
    const status = { loadBalancer: { ingress: [{ ip: '203.0.113.1' }] } };
    await update('services', { ...made, status }, 'status');
    const thief = service('b', { externalIPs: ['203.0.113.1'] });
    await t.rejects(create('services', 'other', thief), /load balancer of another namespace/);
  },
);
