import t from 'tap';
import {
  gateway,
  HOME,
  http,
  httpRoute,
  https,
  manifest,
  OTHER,
  on,
  passthrough,
  tcp,
  terminate,
  to,
  udp,
} from '../../../../e2e/ingress/gateway/case.ts';
import { pool, World } from './world.ts';

const SHARED = 'kube-system/skein-ingress';
const web = (spec: object = {}, name = 'web') => gateway(name, [http('http')], spec);
const annotated = (annotations: object) => web({ infrastructure: { annotations } });

t.test(
  'gateway: it has a Service of its own if it asks for an address or a pool applies',
  async (t) => {
    const table: [string, object[], boolean][] = [
      ['no pool', [web()], false],
      ['a pool', [pool(), web()], true],
      ['a pool of its namespace', [pool({ namespaces: [HOME] }), web()], true],
      ['a pool of another namespace', [pool({ namespaces: [OTHER] }), web()], false],
      ['a pool on request', [pool({ autoAssign: false }), web()], false],
      ['a named pool', [annotated({ 'skein.io/address-pool': 'pool' })], true],
      ['an address', [web({ addresses: [{ value: '10.0.0.5' }] })], true],
      ['any address', [web({ addresses: [{}] })], true],
    ];
    for (const [name, objects, isOwn] of table) {
      const { sockets, ingressServices } = new World(...objects).translate();
      t.equal(sockets[0]?.ingressService !== SHARED, isOwn, name);
      t.equal(ingressServices[0]?.owner?.metadata.name, isOwn ? 'web' : undefined);
    }
  },
);

t.test('gateway: names of Services are valid and distinct', async (t) => {
  const names = ['a.b', 'a-b', '1', `${'x'.repeat(100)}1`, `${'x'.repeat(100)}2`];
  const { ingressServices } = new World(pool(), ...names.map((name) => web({}, name))).translate();
  t.equal(new Set(ingressServices.map(({ name }) => name)).size, names.length);
  for (const { name, labels } of ingressServices) {
    t.match(name, /^[a-z][a-z\d-]{0,61}[a-z\d]$/);
    t.match(labels?.['gateway.networking.k8s.io/gateway-name'], /^.{1,63}$/);
  }
});

t.test(
  "gateway: a Service of the ingress Service's name that is not its own stays untouched",
  async (t) => {
    const world = new World(pool(), web());
    const name = world.translate().ingressServices[0]?.name;
    const status = { loadBalancer: { ingress: [{ ip: '10.0.0.7' }] } };
    world.apply({
      kind: 'Service',
      metadata: { namespace: HOME, name },
      spec: { ports: [{ port: 80 }] },
      status,
    });
    const { ingressServices, sockets } = world.translate();
    t.strictSame([ingressServices, sockets], [[], []]);
    t.ok(world.facts('Gateway', 'web').includes('Programmed=False NoResources'));
    t.ok(world.facts('Gateway', 'web').includes('0 addresses'));
  },
);

t.test(
  'gateway: on the shared Service the older listener wins, and the other learns the remedy',
  async (t) => {
    const world = new World(
      gateway('z-old', [http('http'), tcp('raw')]),
      gateway('a-new', [
        http('same'),
        http('named', { hostname: 'a.test' }),
        http('port', { port: 9000 }),
      ]),
    );
    t.equal(world.settle().sockets.length, 2);
    t.notMatch(world.messages('Gateway', 'z-old'), 'older');
    const facts = world.facts('Gateway', 'a-new');
    t.ok(facts.includes('same: Conflicted=True HostnameConflict'));
    t.ok(facts.includes('port: Conflicted=True ProtocolConflict'));
    t.ok(facts.includes('named: Programmed=True Programmed'));
    t.match(world.messages('Gateway', 'a-new'), 'AddressPool');
    t.notMatch(world.messages('Gateway', 'a-new'), 'z-old');
  },
);

t.test('gateway: the shared ports 80 and 443 keep the protocols of Ingresses', async (t) => {
  const listeners = [tcp('a', { port: 80 }), http('b', { port: 443 }), udp('c', { port: 443 })];
  const world = new World(gateway('web', listeners));
  t.match(world.settle().sockets, [{ port: 443, protocol: 'UDP' }]);
  t.equal(
    world.facts('Gateway', 'web').filter((fact) => fact.endsWith('PortUnavailable')).length,
    2,
  );
  t.equal(world.apply(pool()).settle().sockets.length, 3, 'an address of its own has no such rule');
});

t.test('gateway: listeners of one Gateway that cannot be told apart both lose', async (t) => {
  const name = { hostname: 'a.test' };
  const listeners = [https('a', name), passthrough('b', name), http('c'), tcp('d', { port: 80 })];
  const world = new World(pool(), gateway('web', listeners));
  t.strictSame(world.settle().sockets, []);
  t.equal(
    world.facts('Gateway', 'web').filter((fact) => fact.includes('Conflicted=True')).length,
    4,
  );
});

t.test(
  "gateway: a ListenerSet's listener that loses a port takes no sibling with it",
  async (t) => {
    const named = (name: string, port: number) => http(name, { port, hostname: `${name}.test` });
    const acceptedOf = (own: object, port: number, ...others: object[]) => {
      const world = new World(
        ...others,
        gateway('web', [own], { allowedListeners: { namespaces: { from: 'Same' } } }),
        manifest('ListenerSet', 'set', {
          parentRef: { name: 'web' },
          listeners: [tcp('raw', { port }), named('site', port)],
        }),
      );
      world.settle();
      return world.facts('ListenerSet', 'set').filter((fact) => fact.includes(': Accepted='));
    };
    const siteServes = ['raw: Accepted=False ProtocolConflict', 'site: Accepted=True Accepted'];
    t.strictSame(acceptedOf(named('own', 81), 81), siteServes, 'to its Gateway');
    t.strictSame(
      acceptedOf(named('own', 82), 81, gateway('older', [named('older', 81)])),
      siteServes,
      'to an older Gateway',
    );
    t.strictSame(
      acceptedOf(named('own', 81), 80),
      ['raw: Accepted=False PortUnavailable', 'site: Accepted=True Accepted'],
      'to Ingresses',
    );
    t.strictSame(
      acceptedOf(named('own', 82), 81),
      ['raw: Accepted=False ProtocolConflict', 'site: Accepted=False ProtocolConflict'],
      'at a free port neither wins',
    );
  },
);

t.test(
  'gateway: a port that the load balancer refuses leaves the others their addresses',
  async (t) => {
    const world = new World(gateway('web', [http('http'), tcp('ssh', { port: 22 })]));
    world.translate();
    t.ok(world.facts('Gateway', 'web').includes('Programmed=False Pending'), 'no Service yet');
    world.apply({
      kind: 'Service',
      metadata: { namespace: 'kube-system', name: 'skein-ingress' },
      spec: { ports: [{ port: 22 }, { port: 80 }] },
      status: {
        loadBalancer: { ingress: [{ ip: '10.0.0.1', ports: [{ port: 80, protocol: 'TCP' }] }] },
        conditions: [{ type: 'skein.io/LoadBalancer', message: 'Reserved for SSH.' }],
      },
    });
    world.translate();
    const facts = world.facts('Gateway', 'web');
    for (const fact of [
      'address 10.0.0.1',
      'http: Programmed=True Programmed',
      'ssh: Programmed=False Pending',
    ])
      t.ok(facts.includes(fact), fact);
    t.match(world.messages('Gateway', 'web'), 'Reserved for SSH.');
  },
);

t.test('gateway: infrastructure that a shared Service cannot take is a warning', async (t) => {
  t.match(new World(annotated({ a: 'b' })).translate().warnings, [{ reason: 'SharedService' }]);
  t.strictSame(new World(pool(), annotated({ a: 'b' })).translate().warnings, []);
});

t.test('gateway: tls.frontend guards the server names and rules of HTTPS listeners', async (t) => {
  const validation = { caCertificateRefs: [{ group: '', kind: 'ConfigMap', name: 'ca' }] };
  const listeners = [http('a'), https('b'), https('c', { port: 8443 })];
  const route = httpRoute('r', [to('a')], on({ name: 'web' }));
  /** Each port, with whether its handshake and its rule ask for a certificate. */
  const outline = (world: World) =>
    world.translate().sockets.map((socket) => {
      const [name] = socket.protocol === 'TLS' ? socket.serverNames : [];
      const filter = 'hosts' in socket && socket.hosts[0]?.rules[0]?.filters[0]?.type;
      const asks = name?.mode === 'https' && name.clientTrust?.failsHandshake;
      return [socket.port, asks && 'asks', filter && 'checks'].filter(Boolean).join(' ');
    });
  const portsWith = (tls: object, own: readonly object[] = listeners) =>
    outline(new World(gateway('web', own, { tls }), route));
  const ofAll = { frontend: { default: { validation } } };
  t.strictSame(portsWith(ofAll), ['80', '443 asks checks', '8443 asks checks']);
  t.strictSame(
    portsWith({ frontend: { default: { validation }, perPort: [{ port: 443, tls: {} }] } }),
    ['80', '443', '8443 asks checks'],
  );
  t.strictSame(portsWith(ofAll, [terminate('b')]), [], 'a stream cannot be guarded');
  const older = { tls: { certificateRefs: [{ name: 'wild' }], frontendValidation: validation } };
  t.strictSame(portsWith({}, [https('b', older)]), [], 'the field of older definitions');
  const world = new World(
    gateway('web', [http('a')], { tls: ofAll, allowedListeners: { namespaces: { from: 'Same' } } }),
    manifest('ListenerSet', 'set', { parentRef: { name: 'web' }, listeners: [https('b')] }),
  );
  t.strictSame(outline(world), ['80', '443 asks'], "and a ListenerSet's");
});

t.test(
  "gateway: a route's backends get the certificate of the Gateway that a request came by",
  async (t) => {
    const tlsOf = (name: string) => ({ tls: { backend: { clientCertificateRef: { name } } } });
    const specs = { good: tlsOf('wild'), none: {}, unfit: tlsOf('missing') };
    const world = new World(
      ...Object.entries(specs).map(([name, spec], index) =>
        gateway(name, [http('a', { port: 8000 + index })], spec),
      ),
      httpRoute('r', [to('a', { port: 443 })], {
        parentRefs: Object.keys(specs).map((name) => ({ name })),
      }),
      manifest('BackendTLSPolicy', 'p', {
        targetRefs: [{ kind: 'Service', name: 'a' }],
        validation: { hostname: 'a.test', wellKnownCACertificates: 'System' },
      }),
    );
    const shown = world.translate().sockets.map((socket) => {
      const action = 'hosts' in socket ? socket.hosts[0]?.rules[0]?.action : undefined;
      const backend = action?.type === 'forward' ? action.targets[0]?.backend : undefined;
      return backend ? (backend.tls?.certificate?.secret ?? 'none') : 'no backend';
    });
    t.strictSame(shown, ['gateway/wild', 'none', 'no backend']);
  },
);

t.test('gateway: objects of other controllers get neither sockets nor statuses', async (t) => {
  const { sockets, statuses } = new World(
    manifest('GatewayClass', 'theirs', { controllerName: 'example.com/other' }),
    web({ gatewayClassName: 'theirs' }),
    httpRoute('route', [to('a')], on({ name: 'web' })),
  ).translate();
  t.strictSame(sockets, []);
  t.strictSame(
    statuses.map(({ object }) => object.metadata.name),
    ['skein'],
  );
  const status = statuses[0]?.status as { supportedFeatures: { name: string }[] };
  const names = status.supportedFeatures.map(({ name }) => name);
  t.strictSame(names, names.toSorted(), 'supportedFeatures are sorted, as the API requires');
});
