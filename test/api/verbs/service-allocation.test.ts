import t from 'tap';
import { failing, type Harness, type Loose, parse, service, setUp } from './harness.ts';

const RANGE = { serviceCidrs: ['10.96.0.0/24'], nodePorts: { first: 30_000, last: 30_009 } };

function taken(harness: Harness): string[] {
  const listed = harness.store.list('/skein/allocations//');
  return listed.kind === 'listed' ? listed.items.map(({ key }) => key.split('/').at(-1) ?? '') : [];
}

function remove(harness: Harness, name: string) {
  const { verbs, context, target } = harness;
  return verbs.delete(context(), target('services', 'default', name));
}

t.test('services: get a cluster IP, ipFamilies and ipFamilyPolicy', async (t) => {
  const harness = await setUp(RANGE);
  const { spec } = await harness.create('services', 'default', service('web'));
  t.match(spec.clusterIP, /^10\.96\.0\.\d+$/);
  t.strictSame(spec.clusterIPs, [spec.clusterIP]);
  t.strictSame(spec.ipFamilies, ['IPv4']);
  t.equal(spec.ipFamilyPolicy, 'SingleStack');
  t.equal(spec.type, 'ClusterIP');
  t.strictSame(taken(harness), [`cluster-ip-${spec.clusterIP}`]);
});

t.test('services: concurrent creates never share an address or port', async (t) => {
  const harness = await setUp(RANGE);
  const made = await Promise.all(
    Array.from({ length: 10 }, (_, n) =>
      harness.create('services', 'default', service(`s${n}`, { type: 'NodePort' })),
    ),
  );
  t.equal(new Set(made.map(({ spec }) => spec.clusterIP)).size, 10);
  t.equal(new Set(made.map(({ spec }) => spec.ports[0].nodePort)).size, 10);
  const more = harness.create('services', 'default', service('more', { type: 'NodePort' }));
  t.match(await failing(more), {
    code: 500,
    message: /failed to allocate a nodePort: range is full/,
  });
});

t.test('services: a requested address or port is allocated once', async (t) => {
  const harness = await setUp(RANGE);
  const wanted = {
    clusterIP: '10.96.0.10',
    type: 'NodePort',
    ports: [{ port: 80, nodePort: 30_005 }],
  };
  const { spec } = await harness.create('services', 'default', service('dns', wanted));
  t.equal(spec.clusterIP, '10.96.0.10');
  t.equal(spec.ports[0].nodePort, 30_005);
  const address = service('a', { clusterIP: '10.96.0.10' });
  t.match(await failing(harness.create('services', 'default', address)), {
    code: 422,
    message:
      'Service "a" is invalid: spec.clusterIPs: Invalid value: ["10.96.0.10"]: failed to allocate IP 10.96.0.10: provided IP is already allocated',
  });
  const port = service('b', { type: 'NodePort', ports: [{ port: 80, nodePort: 30_005 }] });
  t.match(await failing(harness.create('services', 'default', port)), {
    code: 422,
    message:
      'Service "b" is invalid: spec.ports[0].nodePort: Invalid value: 30005: provided port is already allocated',
  });
  t.equal(taken(harness).length, 2, 'a refused service holds nothing');
});

t.test('services: a value outside of the range is Invalid, with the range', async (t) => {
  const harness = await setUp(RANGE);
  const port = service('a', { type: 'NodePort', ports: [{ port: 80, nodePort: 8080 }] });
  t.match(await failing(harness.create('services', 'default', port)), {
    message: /provided port is not in the valid range\. The range of valid ports is 30000-30009/,
  });
  const address = service('b', { clusterIP: '10.97.0.1' });
  t.match(await failing(harness.create('services', 'default', address)), {
    message:
      /the provided IP \(10\.97\.0\.1\) is not in the valid range\. The range of valid IPs is 10\.96\.0\.0\/24/,
  });
});

t.test('services: deletion releases allocations', async (t) => {
  const harness = await setUp(RANGE);
  const first = await harness.create('services', 'default', service('a', { type: 'NodePort' }));
  await remove(harness, 'a');
  t.strictSame(taken(harness), []);
  const { clusterIP, ports } = first.spec;
  const again = service('b', {
    type: 'NodePort',
    clusterIP,
    ports: [{ port: 80, nodePort: ports[0].nodePort }],
  });
  t.equal((await harness.create('services', 'default', again)).spec.clusterIP, clusterIP);
});

t.test('services: a change of type allocates and releases node ports', async (t) => {
  const harness = await setUp(RANGE);
  let made = await harness.create('services', 'default', service('a'));
  made.spec.type = 'NodePort';
  made = await harness.update('services', made);
  const { nodePort } = made.spec.ports[0];
  t.ok(nodePort >= 30_000);
  t.equal(taken(harness).length, 2);
  made.spec.type = 'ClusterIP';
  made = await harness.update('services', made);
  t.notOk('nodePort' in made.spec.ports[0]);
  t.strictSame(taken(harness), [`cluster-ip-${made.spec.clusterIP}`]);
});

t.test('services: an update that omits allocated fields keeps them', async (t) => {
  const harness = await setUp(RANGE);
  const given = service('a', { type: 'NodePort', ports: [{ port: 80, name: 'http' }] });
  const made = await harness.create('services', 'default', given);
  const bare = service('a', {
    type: 'NodePort',
    ports: [
      { port: 8080, name: 'http' },
      { port: 443, name: 'tls' },
    ],
  });
  bare.metadata.namespace = 'default';
  const updated = await harness.update('services', bare);
  t.equal(updated.spec.clusterIP, made.spec.clusterIP);
  t.equal(updated.spec.ports[0].nodePort, made.spec.ports[0].nodePort);
  t.ok(updated.spec.ports[1].nodePort);
  t.equal(taken(harness).length, 3);
});

t.test('services: headless and ExternalName ones allocate nothing', async (t) => {
  const harness = await setUp(RANGE);
  const headless = service('h', { clusterIP: 'None' });
  const { spec } = await harness.create('services', 'default', headless);
  t.strictSame([spec.clusterIP, spec.clusterIPs], ['None', ['None']]);
  const external = service('e', { type: 'ExternalName', externalName: 'x.example' });
  const made = await harness.create('services', 'default', external);
  t.notOk(made.spec.clusterIP);
  t.strictSame(taken(harness), []);
});

t.test(
  'services: a change to ExternalName releases everything, and back allocates it again',
  async (t) => {
    const harness = await setUp(RANGE);
    const external = service('a', { type: 'ExternalName', externalName: 'x.example' });
    let made = await harness.create('services', 'default', external);
    for (const type of ['ClusterIP', 'ExternalName', 'NodePort', 'ExternalName']) {
      const { externalName: _none, clusterIP: _ip, clusterIPs: _ips, ...spec } = made.spec;
      const name = type === 'ExternalName' ? { externalName: 'y.example' } : {};
      made = await harness.update('services', { ...made, spec: { ...spec, type, ...name } });
      t.equal(made.spec.clusterIP !== undefined, type !== 'ExternalName', type);
      t.equal(made.spec.ports[0].nodePort !== undefined, type === 'NodePort', type);
      t.equal(taken(harness).length, { ClusterIP: 1, NodePort: 2 }[type] ?? 0);
    }
  },
);

t.test('services: one node port may serve two protocols of one service', async (t) => {
  const harness = await setUp(RANGE);
  const ports = [
    { name: 'u', port: 53, protocol: 'UDP' },
    { name: 't', port: 53, protocol: 'TCP' },
  ];
  const { spec } = await harness.create(
    'services',
    'default',
    service('dns', { type: 'NodePort', ports }),
  );
  t.equal(spec.ports[0].nodePort, spec.ports[1].nodePort);
});

t.test('services: a dry run allocates nothing', async (t) => {
  const harness = await setUp(RANGE);
  const { verbs, context, target } = harness;
  const dry = context({ dryRun: true });
  const made = parse(await verbs.create(dry, target('services', 'default'), service('a')));
  t.ok(made.spec.clusterIP);
  t.strictSame(taken(harness), []);
});

t.test('services: inconsistent families and addresses are refused', async (t) => {
  const harness = await setUp(RANGE);
  const cases: readonly (readonly [object, string])[] = [
    [
      { ipFamilies: ['IPv6'] },
      'spec.ipFamilies[0]: Invalid value: "IPv6": not configured on this cluster',
    ],
    [
      { clusterIP: 'fd00::1' },
      'spec.clusterIPs[0]: Invalid value: ["fd00::1"]: IPv6 is not configured on this cluster',
    ],
    [
      { clusterIP: '10.96.0.9', ipFamilies: ['IPv6'] },
      'spec.clusterIPs[0]: Invalid value: "10.96.0.9": expected an IPv6 value as indicated by `ipFamilies[0]`',
    ],
    [
      { ipFamilies: ['IPv4', 'IPv6'] },
      "spec.ipFamilyPolicy: Invalid value: \"SingleStack\": must be 'RequireDualStack' or 'PreferDualStack' when multiple IP families are specified",
    ],
    [
      { ipFamilyPolicy: 'RequireDualStack' },
      'spec.ipFamilyPolicy: Invalid value: "RequireDualStack": this cluster is not configured for dual-stack services',
    ],
  ];
  for (const [spec, why] of cases) {
    const { message } = await failing(harness.create('services', 'default', service('a', spec)));
    t.equal(message, `Service "a" is invalid: ${why}`);
  }
  t.strictSame(taken(harness), []);
});

t.test('services: a headless one without selector may have both families', async (t) => {
  const harness = await setUp(RANGE);
  const bare = service('a', { clusterIP: 'None', selector: {} });
  const { spec } = await harness.create('services', 'default', bare);
  t.strictSame(spec.ipFamilies, ['IPv4', 'IPv6']);
  t.equal(spec.ipFamilyPolicy, 'RequireDualStack');
});

t.test('services: allocateLoadBalancerNodePorts false keeps explicit node ports', async (t) => {
  const harness = await setUp(RANGE);
  const ports = [
    { port: 80, name: 'http', nodePort: 30_001 },
    { port: 443, name: 'tls' },
  ];
  const given = { type: 'LoadBalancer', allocateLoadBalancerNodePorts: false, ports };
  const made = await harness.create('services', 'default', service('a', given));
  t.equal(made.spec.ports[0].nodePort, 30_001);
  t.notOk('nodePort' in made.spec.ports[1]);
  t.ok(taken(harness).includes('node-port-30001'));
  await remove(harness, 'a');
  t.strictSame(taken(harness), []);
});

t.test('services: healthCheckNodePort is immutable', async (t) => {
  const harness = await setUp(RANGE);
  const given = { type: 'LoadBalancer', externalTrafficPolicy: 'Local' };
  const made = await harness.create('services', 'default', service('a', given));
  const { healthCheckNodePort: port } = made.spec;
  t.match(await failing(harness.update('services', withHealthPort(made, port - 1))), {
    message: 'Service "a" is invalid: spec.healthCheckNodePort: Forbidden: field is immutable',
  });
  const updated = await harness.update('services', withHealthPort(made, 0));
  t.equal(updated.spec.healthCheckNodePort, port);
});

// biome-ignore lint/suspicious/noExplicitAny: an answer of the server
const withHealthPort = (made: any, healthCheckNodePort: number) => ({
  ...made,
  spec: { ...made.spec, healthCheckNodePort },
});

t.test('services: a full range leaves the addresses of kubernetes and kube-dns', async (t) => {
  const harness = await setUp({ serviceCidrs: ['fd00::/123'] });
  const create = (name: string, spec = {}) =>
    harness.create('services', 'default', service(name, spec));
  for (let n = 0; n < 15; n++) t.match((await create(`high${n}`)).spec.clusterIP, /^fd00::1[^0]$/);
  for (let n = 0; n < 14; n++) await create(`low${n}`);
  t.match(await failing(create('more')), { message: /range is full/ });
  await create('api', { clusterIP: 'fd00::1' });
  await create('dns', { clusterIP: 'fd00:0::A' });
  t.match(await failing(create('twin', { clusterIP: 'fd00::a' })), {
    message: /already allocated/,
  });
  await remove(harness, 'dns');
  t.notOk(taken(harness).includes('cluster-ip-fd00::a'));
});

t.test(
  "cluster IPs: the site's networks and the nodes' addresses are allocated last",
  async (t) => {
    const nodes = [{ name: 'node1', addresses: ['10.96.0.30'], ports: [] }];
    const cluster = { nodes, ranges: [], site: ['10.0.0.0/8', '10.96.0.0/28', '10.96.0.16/29'] };
    const { create } = await setUp({
      serviceCidrs: ['10.96.0.0/27'],
      clusterAddresses: () => cluster,
    });
    const hosts: number[] = [];
    for (let index = 0; index < 7; index++) {
      const { spec } = (await create('services', 'default', service(`s${index}`))) as Loose;
      hosts.push(Number(spec.clusterIP.split('.')[3]));
    }
    t.strictSame(hosts.slice(0, 6).sort(), [24, 25, 26, 27, 28, 29]);
    t.ok(hosts[6], 'then any free address');
  },
);
