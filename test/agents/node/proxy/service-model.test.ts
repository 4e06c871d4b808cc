import t from 'tap';
import { WEIGHT_ANNOTATION } from '../../../../agents/common/load-balancers.ts';
import { modelService, whyTooLarge } from '../../../../agents/node/proxy/service-model.ts';
import type { EndpointSlice, Service } from '../../../../src/resources/generated/kinds.ts';
import { portModel } from './fragments.ts';

type Spec = NonNullable<Service['spec']>;
type Endpoint = NonNullable<EndpointSlice['endpoints']>[number];

const modelsOf = (...args: Parameters<typeof modelService>) => [...modelService(...args)];

const service = (spec: Partial<Spec> = {}, status: Service['status'] = {}): Service => ({
  metadata: { namespace: 'default', name: 'web' },
  spec: {
    clusterIP: '10.96.0.10',
    clusterIPs: ['10.96.0.10'],
    ports: [{ port: 80, protocol: 'TCP' }],
    ...spec,
  },
  status,
});

const endpoint = (ip: string, nodeName: string, conditions: Endpoint['conditions'] = {}) => ({
  addresses: [ip],
  nodeName,
  conditions: { ready: true, ...conditions },
});

const slice = (endpoints: Endpoint[], more: Partial<EndpointSlice> = {}): EndpointSlice => ({
  metadata: { namespace: 'default', name: 'web-1' },
  addressType: 'IPv4',
  ports: [{ port: 8080, protocol: 'TCP' }],
  endpoints,
  ...more,
});

const balancerAt = (ip: string) => ({ loadBalancer: { ingress: [{ ip }] } });
const HERE = { nodeName: 'node1' };
const LOCAL = endpoint('10.244.1.2', 'node1');
const REMOTE = endpoint('10.244.2.2', 'node2');
const ipsOf = (backends: readonly { ip: string }[] | undefined) => backends?.map(({ ip }) => ip);

t.test(
  'service-model: one entry per port, with sorted backends that know where they are',
  async (t) => {
    const [model, ...others] = modelsOf(service(), [slice([REMOTE, LOCAL])], HERE);
    t.strictSame(others, []);
    t.strictSame(model, portModel());
  },
);

t.test('service-model: headless and external-name services are not routed', async (t) => {
  const none: readonly Partial<Spec>[] = [
    { clusterIP: 'None', clusterIPs: ['None'] },
    { type: 'ExternalName', externalName: 'example.com' },
    { clusterIP: '', clusterIPs: [] },
    { ports: [] },
  ];
  for (const spec of none) {
    t.strictSame(modelsOf(service(spec), [slice([LOCAL])], HERE), [], JSON.stringify(spec));
  }
  const bare = { metadata: { namespace: 'default', name: 'web' } } as Service;
  t.strictSame(modelsOf(bare, [slice([LOCAL])], HERE), []);
});

t.test('service-model: each family has its own addresses and backends', async (t) => {
  const dual = service({ clusterIPs: ['10.96.0.10', 'fd00::1'], externalIPs: ['2001:DB8:0::1'] });
  const slices = [slice([LOCAL]), slice([endpoint('fd01:0::2', 'n')], { addressType: 'IPv6' })];
  t.strictSame(
    modelsOf(dual, slices, HERE).map((one) => [
      one.family,
      one.clusterIps,
      one.externalIps,
      ipsOf(one.backends),
    ]),
    [
      ['IPv4', ['10.96.0.10'], [], ['10.244.1.2']],
      ['IPv6', ['fd00::1'], ['2001:db8::1'], ['fd01::2']],
    ],
  );
});

t.test('service-model: hints for an unreachable node fall back to other zones', async (t) => {
  const near = { ...REMOTE, hints: { forZones: [{ name: 'a' }] } };
  const far = { ...endpoint('10.244.3.2', 'node3'), hints: { forZones: [{ name: 'b' }] } };
  const chosen = (lost: string[]) => {
    const from = { ...HERE, zone: 'a', outOfReach: new Set(lost) };
    return ipsOf(modelsOf(service(), [slice([near, far])], from)[0]?.backends);
  };
  t.strictSame(chosen([]), ['10.244.2.2']);
  t.strictSame(chosen(['node2']), ['10.244.3.2']);
});

t.test(
  'service-model: an ingress IP of our load balancer has only the granted ports',
  async (t) => {
    const loadBalancer = { ingress: [{ ip: '10.0.0.1', ports: [{ port: 80, protocol: 'TCP' }] }] };
    const routed = (type: string) => {
      const conditions = [
        { type, status: 'True', reason: '', message: '', lastTransitionTime: '' },
      ];
      const given = service({ ports: [{ port: 80 }, { port: 22 }] }, { loadBalancer, conditions });
      return modelsOf(given, [], HERE).map(({ externalIps }) => externalIps);
    };
    t.strictSame(routed('skein.io/LoadBalancer'), [['10.0.0.1'], []]);
    t.strictSame(routed('Other'), [['10.0.0.1'], ['10.0.0.1']]);
  },
);

t.test('service-model: named ports find the slice’s port of that name and protocol', async (t) => {
  const spec = {
    ports: [
      { name: 'http', port: 80, targetPort: 'web', nodePort: 30080 },
      { name: 'dns', port: 53, protocol: 'UDP' },
      { name: 'dns-tcp', port: 53, protocol: 'TCP' },
    ],
  };
  const ports = [
    { name: 'http', port: 8080, protocol: 'TCP' },
    { name: 'dns', port: 5353, protocol: 'UDP' },
    { name: 'dns-tcp', port: 5354, protocol: 'TCP' },
  ];
  const models = modelsOf(service(spec), [slice([LOCAL], { ports })], HERE);
  t.strictSame(
    models.map(({ id, nodePort, backends }) => [id, nodePort, backends[0]?.port]),
    [
      ['default/web/tcp/http', 30080, 8080],
      ['default/web/udp/dns', undefined, 5353],
      ['default/web/tcp/dns-tcp', undefined, 5354],
    ],
  );
});

t.test('service-model: pods may differ in what a port’s name means', async (t) => {
  const spec = { ports: [{ name: 'http', port: 80 }] };
  const models = modelsOf(
    service(spec),
    [
      slice([LOCAL], { ports: [{ name: 'http', port: 8080 }] }),
      slice([REMOTE], { ports: [{ name: 'http', port: 9090 }] }),
    ],
    HERE,
  );
  t.strictSame(
    models[0]?.backends.map(({ ip, port }) => `${ip}:${port}`),
    ['10.244.1.2:8080', '10.244.2.2:9090'],
  );
});

t.test(
  'service-model: the ready serve; without one, those that are leaving but still serve',
  async (t) => {
    const leaving = { ready: false, serving: true, terminating: true };
    const cases: [string, Endpoint[], string[]][] = [
      ['ready only', [endpoint('10.0.0.1', 'n', leaving), LOCAL], ['10.244.1.2']],
      ['leaving', [endpoint('10.0.0.1', 'n', leaving)], ['10.0.0.1']],
      ['leaving and not serving', [endpoint('10.0.0.1', 'n', { ...leaving, serving: false })], []],
      ['not ready', [endpoint('10.0.0.1', 'n', { ready: false })], []],
      [
        'not ready, serving, but not leaving',
        [endpoint('10.0.0.1', 'n', { ready: false, serving: true })],
        [],
      ],
    ];
    for (const [name, endpoints, ips] of cases) {
      const [model] = modelsOf(service(), [slice(endpoints)], HERE);
      t.strictSame(ipsOf(model?.backends), ips, name);
    }
    const unsaid = { addresses: ['10.0.0.1'] };
    t.strictSame(
      ipsOf(modelsOf(service(), [slice([unsaid])], HERE)[0]?.backends),
      ['10.0.0.1'],
      'what says nothing is ready',
    );
  },
);

t.test('service-model: a pod in two slices is one backend', async (t) => {
  const [model] = modelsOf(service(), [slice([LOCAL]), slice([LOCAL, REMOTE])], HERE);
  t.equal(model?.backends.length, 2);
});

t.test('service-model: policies keep traffic on this node, each for its side', async (t) => {
  const both = [slice([LOCAL, REMOTE])];
  const [internal] = modelsOf(service({ internalTrafficPolicy: 'Local' }), both, HERE);
  t.strictSame(ipsOf(internal?.backends), ['10.244.1.2']);
  t.strictSame(ipsOf(internal?.externalBackends), ['10.244.1.2', '10.244.2.2']);
  t.notOk(internal?.externalLocal);
  const [external] = modelsOf(service({ externalTrafficPolicy: 'Local' }), both, HERE);
  t.strictSame(ipsOf(external?.backends), ['10.244.1.2', '10.244.2.2']);
  t.strictSame(ipsOf(external?.externalBackends), ['10.244.1.2']);
  t.ok(external?.externalLocal);
  const [elsewhere] = modelsOf(service({ externalTrafficPolicy: 'Local' }), both, {
    nodeName: 'node3',
  });
  t.strictSame(ipsOf(elsewhere?.externalBackends), [], 'none here: dropped, not forwarded');
});

t.test(
  'service-model: outside addresses are the external ones and the load balancer’s',
  async (t) => {
    const given = service(
      { externalIPs: ['192.0.2.1', '2001:db8::1'] },
      { loadBalancer: { ingress: [{ ip: '198.51.100.1' }, { hostname: 'lb.example' }] } },
    );
    const [model] = modelsOf(given, [slice([LOCAL])], HERE);
    t.strictSame(model?.externalIps, ['192.0.2.1', '198.51.100.1']);
  },
);

t.test(
  'service-model: malformed addresses are left out: one would cost the whole transaction',
  async (t) => {
    const ips = ['999.1.1.1', '1.2.3', '10.0.0.1 }', '', '::1', '01.2.3.4'];
    const endpoints = [...ips.map((ip) => endpoint(ip, 'n')), { addresses: [] }, LOCAL];
    const [model] = modelsOf(service({ externalIPs: ips }), [slice(endpoints)], HERE);
    t.strictSame(ipsOf(model?.backends), ['10.244.1.2']);
    t.strictSame(model?.externalIps, []);
    const ipv6 = slice([LOCAL], { addressType: 'IPv6' });
    t.strictSame(modelsOf(service(), [ipv6], HERE)[0]?.backends, []);
  },
);

t.test('service-model: affinity has the time asked for, or three hours', async (t) => {
  const seconds = (spec: Partial<Spec>) => modelsOf(service(spec), [], HERE)[0]?.affinitySeconds;
  t.equal(seconds({ sessionAffinity: 'ClientIP' }), 10_800);
  const sessionAffinityConfig = { clientIP: { timeoutSeconds: 60 } };
  t.equal(seconds({ sessionAffinity: 'ClientIP', sessionAffinityConfig }), 60);
  t.equal(seconds({ sessionAffinity: 'None', sessionAffinityConfig }), undefined);
});

t.test(
  'service-model: endpoints out of reach are passed over while there are others',
  async (t) => {
    const FAR = endpoint('10.244.3.2', 'node3');
    const LEAVING = endpoint('10.244.2.3', 'node2', {
      ready: false,
      serving: true,
      terminating: true,
    });
    const API = { addresses: ['10.0.0.1'] };
    const OTHER_API = { addresses: ['10.0.0.3'] };
    const cases: readonly [string, readonly Endpoint[], readonly string[], readonly string[]][] = [
      ['all are in reach', [LOCAL, REMOTE], [], ['10.244.1.2', '10.244.2.2']],
      ['one node is not', [LOCAL, REMOTE, FAR], ['node2'], ['10.244.1.2', '10.244.3.2']],
      ['only this node is', [LOCAL, REMOTE, FAR], ['node2', 'node3'], ['10.244.1.2']],
      ['one that leaves still serves', [LEAVING, FAR], ['node3'], ['10.244.2.3']],
      [
        'nothing is: better tried than refused',
        [REMOTE, FAR],
        ['node2', 'node3'],
        ['10.244.2.2', '10.244.3.2'],
      ],
      [
        'endpoints that name no node go by its address',
        [API, OTHER_API],
        ['10.0.0.3'],
        ['10.0.0.1'],
      ],
    ];
    for (const [name, endpoints, lost, expected] of cases) {
      const from = { ...HERE, outOfReach: new Set(lost) };
      const [model] = modelsOf(service(), [slice([...endpoints])], from);
      t.strictSame(ipsOf(model?.backends), expected, name);
      t.strictSame(ipsOf(model?.externalBackends), expected, `${name}, from outside`);
    }
  },
);

t.test(
  'service-model: loadBalancerSourceRanges guard the addresses of the load balancer',
  async (t) => {
    const of = (
      loadBalancerSourceRanges: string[],
      ip = '203.0.113.8',
      addresses: string[] = [],
    ) => {
      const given = service(
        { externalIPs: ['203.0.113.7'], loadBalancerSourceRanges },
        balancerAt(ip),
      );
      return modelsOf(given, [slice([LOCAL])], { ...HERE, addresses })[0];
    };
    const ips = ['203.0.113.8'];
    t.strictSame(of(['198.51.100.7/24', ' 192.0.2.1/32 '])?.guard, {
      ips,
      sources: ['198.51.100.0/24', '192.0.2.1/32'],
    });
    t.strictSame(
      of(['10.0.0.0/8', '2001:db8::/32'], ips[0], ['10.0.0.1'])?.guard,
      {
        ips,
        sources: ['10.0.0.0/8', '203.0.113.8/32'],
      },
      'a node in a range reaches the address where it is its own',
    );
    t.equal(of([])?.guard, undefined);
    t.equal(
      of(['2001:db8::/32'])?.guard,
      undefined,
      'ranges of another family say nothing of this one',
    );
    t.equal(of(['10.0.0.0/8'], '2001:db8::8')?.guard, undefined);
  },
);

t.test('service-model: traffic to a load balancer that is a proxy passes through it', async (t) => {
  for (const [ipMode, expected] of [
    ['VIP', ['203.0.113.8']],
    ['Proxy', []],
  ] as const) {
    const status = { loadBalancer: { ingress: [{ ip: '203.0.113.8', ipMode }] } };
    const [model] = modelsOf(service({}, status), [slice([LOCAL])], HERE);
    t.strictSame(model?.externalIps, expected, ipMode);
  }
});

t.test('service-model: the annotation of source ranges counts without the field', async (t) => {
  const sourcesOf = (text: string, loadBalancerSourceRanges: string[] = []) => {
    const given = service({ loadBalancerSourceRanges }, balancerAt('203.0.113.8'));
    given.metadata.annotations = { 'service.beta.kubernetes.io/load-balancer-source-ranges': text };
    return modelsOf(given, [slice([LOCAL])], HERE)[0]?.guard?.sources;
  };
  t.strictSame(sourcesOf('192.0.2.0/24, 10.0.0.0/8'), ['192.0.2.0/24', '10.0.0.0/8']);
  t.strictSame(sourcesOf('192.0.2.0/24', ['10.0.0.0/8']), ['10.0.0.0/8']);
  t.equal(sourcesOf(' '), undefined);
});

t.test('service-model: a slice whose port is out of range has no backends', async (t) => {
  const slices = [-1, 0, 65_535, 65_536].map((port) => slice([LOCAL], { ports: [{ port }] }));
  t.strictSame(
    modelsOf(service(), slices, HERE)[0]?.backends.map(({ port }) => port),
    [65_535],
  );
});

const weighted = (name: string, weight: string, endpoints: Endpoint[]) =>
  slice(endpoints, { metadata: { name, annotations: { [WEIGHT_ANNOTATION]: weight } } });

t.test('service-model: a weighted slice keeps its share while a node is unreachable', async (t) => {
  const far = endpoint('10.244.2.3', 'node2');
  const slices = [
    weighted('a', '2', [LOCAL, REMOTE]),
    weighted('b', '-1', [far]),
    weighted('c', '3', []),
  ];
  const from = { ...HERE, outOfReach: new Set(['node2']) };
  const [model] = modelsOf(service({ externalTrafficPolicy: 'Local' }), slices, from);
  t.strictSame(ipsOf(model?.externalBackends), [...Array(4).fill('10.244.1.2'), '10.244.2.3']);
  t.has(model, { droppedSlots: 3, externalLocal: false });
});

t.test('service-model: the limits count weights, and the endpoints of each port', async (t) => {
  t.match(whyTooLarge(service(), [weighted('a', '999999', [LOCAL])]), 'only the first 0');
  const ports = Array.from({ length: 100 }, (_, index) => ({ name: `p${index}`, port: index + 1 }));
  const slices = ports.map((port) => slice(Array(100).fill(LOCAL), { ports: [port] }));
  t.equal(whyTooLarge(service({ ports }), slices), undefined);
});
