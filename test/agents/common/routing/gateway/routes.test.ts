import t from 'tap';
import {
  exact,
  gateway,
  grpcRoute,
  http,
  httpRoute,
  manifest,
  on,
  passthrough,
  prefix,
  terminate,
  tlsRoute,
  to,
  when,
} from '../../../../e2e/ingress/gateway/case.ts';
import { outline, rulesOf, World } from './world.ts';

const WEB = gateway('web', [http('http')]);
const at = (...hostnames: string[]) => on({ name: 'web' }, ...hostnames);
const regex = (value: string) => ({ path: { type: 'RegularExpression', value } });
const translated = (rule: object) =>
  rulesOf(new World(WEB, httpRoute('r', [rule], at())).translate())[0];

t.test(
  'routes: exact paths precede expressions and prefixes; ties go to the older route',
  async (t) => {
    const world = new World(
      WEB,
      httpRoute('z-old', [to('a'), when('a', prefix('/same'))], at()),
      httpRoute('a-new', [when('b', prefix('/same/'), regex('/r.*'), exact('/e'))], at()),
    );
    t.strictSame(outline(rulesOf(world.translate())), [
      '/e b',
      '^(?:/r.*)$ b',
      '/same a',
      '/same b',
      '/ a',
    ]);
  },
);

t.test("routes: escapes in a path are normalized, as the requests' are", async (t) => {
  t.equal(translated(when('a', exact('/%7euser/caf%c3%a9')))?.path.value, '/~user/caf%C3%A9');
});

t.test('routes: a host falls through to wider hostnames of its listener', async (t) => {
  const translation = new World(
    WEB,
    httpRoute('any', [when('a', prefix('/long/path'))], at()),
    httpRoute('wild', [when('b', prefix('/b'))], at('*.test')),
    httpRoute('one', [when('c', prefix('/c'))], at('one.test')),
    httpRoute('whole', [to('c')], at('whole.test')),
  ).translate();
  t.strictSame(outline(rulesOf(translation, 'one.test')), ['/c c', '/b b', '/long/path a']);
  t.strictSame(outline(rulesOf(translation, '.test')), ['/b b', '/long/path a']);
  t.strictSame(
    outline(rulesOf(translation, 'whole.test')),
    ['/ c'],
    'nothing follows a match of all',
  );
});

t.test('routes: an HTTPRoute and a GRPCRoute never share a hostname', async (t) => {
  const world = new World(
    WEB,
    httpRoute('wild', [to('a')], at('*.test')),
    grpcRoute('calls', [when('b', { method: { service: 'a.B' } })], at('grpc.test')),
    httpRoute('late', [to('c')], at('grpc.test')),
  );
  t.strictSame(outline(rulesOf(world.translate(), 'grpc.test')), ['/a.B b']);
  t.ok(world.facts('HTTPRoute', 'late').includes('Accepted=False HostnameConflict'));
});

t.test('routes: the methods of a GRPCRoute become paths, the longest service first', async (t) => {
  const methods = [
    { method: 'Get' },
    { service: 'a.B' },
    { service: '.a.B', method: 'Get' },
    { type: 'RegularExpression', service: '^long\\..+$' },
  ];
  const rules = rulesOf(
    new World(
      WEB,
      grpcRoute('r', [when('a', ...methods.map((method) => ({ method })))], at()),
    ).translate(),
  );
  t.strictSame(
    rules.map(({ path }) => path.value),
    ['^(?:/(?:long\\..+)/(?:[^/]+))$', '/a.B/Get', '/a.B', '^(?:/[^/]+/Get)$'],
  );
  t.match(rules[0]?.action, { targets: [{ backend: { protocol: 'h2' } }] });
});

t.test(
  'routes: a rule that cannot be expressed answers 500, and the status names its field',
  async (t) => {
    const header = (name: string, value: string) => ({
      filters: [
        { type: 'RequestHeaderModifier', requestHeaderModifier: { set: [{ name, value }] } },
      ],
    });
    const path = { type: 'ReplacePrefixMatch', replacePrefixMatch: '/' };
    const table: [object, string][] = [
      [{ filters: [{ type: 'ExternalAuth', externalAuth: {} }] }, 'filters[0].type must be'],
      [{ filters: [{ type: 'CORS' }] }, 'filters[0].cors must be'],
      [{ sessionPersistence: {} }, 'sessionPersistence is not supported'],
      [{ retry: { backoff: '1s' } }, 'retry.backoff must be'],
      [{ retry: { codes: [429] } }, 'retry.codes[0] must be'],
      [{ timeouts: { request: 'soon' } }, 'timeouts.request must be'],
      [header('x', 'a\r\nb: c'), 'filters[0].requestHeaderModifier.set[0].value must be'],
      [header('Content-Length', '0'), 'filters[0].requestHeaderModifier.set[0].name frames'],
      [
        { filters: [{ type: 'URLRewrite', urlRewrite: { path } }] },
        'filters[0].urlRewrite.path.replacePrefixMatch needs',
      ],
      [{ matches: [exact('/admin'), regex('a)|(b')] }, 'matches[1].path.value is not in RE2'],
      [{ matches: [exact('/admin'), exact('/a/../b')] }, 'matches[1].path.value must be'],
    ];
    for (const [fields, message] of table) {
      const world = new World(
        WEB,
        httpRoute('r', [to('b'), { ...when('a', exact('/admin')), ...fields }], at()),
      );
      t.strictSame(outline(rulesOf(world.translate())), ['/admin 500', '/ b'], message);
      t.ok(world.facts('HTTPRoute', 'r').includes('PartiallyInvalid=True UnsupportedValue'));
      t.match(world.messages('HTTPRoute', 'r'), `Dropped Rule: spec.rules[1].${message}`);
    }
  },
);

t.test('routes: a guard that cannot be served keeps its requests from a wider route', async (t) => {
  const guarded = (name: string, filter: object) =>
    httpRoute(name, [{ ...when('a', prefix(`/${name}`)), filters: [filter] }], at());
  const world = new World(
    WEB,
    httpRoute('open', [to('a')], at()),
    guarded('auth', { type: 'ExternalAuth', externalAuth: {} }),
    guarded('ext', { type: 'ExtensionRef', extensionRef: { kind: 'Odd', name: 'odd' } }),
  );
  t.strictSame(outline(rulesOf(world.translate())), ['/auth 500', '/ext 500', '/ a']);
  t.ok(world.facts('HTTPRoute', 'auth').includes('Accepted=False UnsupportedValue'));
  t.ok(world.facts('HTTPRoute', 'ext').includes('ResolvedRefs=False InvalidKind'));
  t.ok(world.facts('Gateway', 'web').includes('http: 2 routes'));
});

t.test(
  'routes: the shorter timeout applies, and is retried only within the request timeout',
  async (t) => {
    const table: [object, number, boolean][] = [
      [{ request: '1m30s' }, 90_000, false],
      [{ request: '0s' }, 0, false],
      [{ request: '0s', backendRequest: '500ms' }, 500, true],
      [{ request: '3s', backendRequest: '1s' }, 1000, true],
      [{ request: '2s', backendRequest: '1s' }, 1000, false],
      [{ request: '99999h' }, 0, false],
    ];
    for (const [timeouts, ms, onTimeout] of table) {
      t.match(translated({ ...to('a'), timeouts, retry: { attempts: 2 } }), {
        filters: [{ type: 'timeout', ms }],
        action: { targets: [{ backend: { retry: { attempts: 2, onTimeout } } }] },
      });
    }
  },
);

t.test(
  'routes: an invalid backend keeps its share, and an invalid mirror is left out',
  async (t) => {
    const backendRefs = [
      { name: 'a', port: 80, weight: 3 },
      { name: 'a', port: 1 },
    ];
    const filters = [
      { type: 'RequestMirror', requestMirror: { backendRef: { name: 'missing', port: 80 } } },
    ];
    const rule = translated({ backendRefs, filters });
    t.strictSame(rule?.filters, []);
    t.strictSame(rule?.action, {
      type: 'forward',
      targets: [
        { weight: 3, backend: { namespace: 'gateway', service: 'a', port: 80 } },
        { weight: 1 },
      ],
    });
  },
);

t.test('routes: TLS ports without a policy, and ports of UDP, are refused', async (t) => {
  const table: [object, string][] = [
    [{ ports: [{ port: 80, appProtocol: 'HTTPS' }] }, 'UnsupportedProtocol'],
    [{ ports: [{ port: 80, protocol: 'UDP' }] }, 'BackendNotFound'],
  ];
  for (const [spec, reason] of table) {
    const world = new World(
      WEB,
      manifest('Service', 'odd', spec),
      httpRoute('r', [to('odd')], at()),
    );
    t.strictSame(outline(rulesOf(world.translate())), ['/ 500']);
    t.ok(world.facts('HTTPRoute', 'r').includes(`ResolvedRefs=False ${reason}`), reason);
  }
});

t.test(
  'routes: a reference with a field of a newer definition is refused in the status',
  async (t) => {
    const world = new World(WEB, httpRoute('r', [to('a')], on({ name: 'web', zone: 'a' })));
    t.strictSame(rulesOf(world.translate()), []);
    t.match(world.messages('HTTPRoute', 'r'), 'spec.parentRefs[0].zone is not supported');
  },
);

t.test(
  "routes: unknown server names are closed, but on the shared port 443 they are the Ingresses'",
  async (t) => {
    const listeners = [passthrough('shared'), passthrough('alone', { port: 8443 })];
    const { sockets } = new World(
      gateway('web', listeners),
      tlsRoute('r', [to('a')], at('a.test')),
    ).translate();
    t.strictSame(
      sockets.map(
        (socket) => socket.protocol === 'TLS' && socket.serverNames.map(({ name }) => name),
      ),
      [['a.test'], ['a.test', '']],
    );
  },
);

const policy = (validation: object) =>
  manifest('BackendTLSPolicy', 'p', {
    targetRefs: [{ group: '', kind: 'Service', name: 'a' }],
    validation: { hostname: 'backend.test', wellKnownCACertificates: 'System', ...validation },
  });

t.test(
  'routes: a BackendTLSPolicy applies to terminated streams, not to those passed through',
  async (t) => {
    const world = new World(
      gateway('web', [terminate('ends'), passthrough('passes', { port: 8443 })]),
      tlsRoute('r', [to('a')], at()),
      policy({}),
    );
    const backends = world
      .translate()
      .sockets.map((socket) => JSON.stringify(socket).includes('"authorities":"system"'));
    t.strictSame(backends, [true, false]);
  },
);

t.test('routes: an unfit BackendTLSPolicy closes its backend', async (t) => {
  for (const validation of [
    { subjectAltNames: [{ type: 'URI', uri: 'spiffe://a' }] },
    { pin: 'a' },
  ]) {
    const world = new World(WEB, httpRoute('r', [to('a')], at()), policy(validation));
    t.strictSame(outline(rulesOf(world.translate())), ['/ 500']);
    t.ok(world.facts('BackendTLSPolicy', 'p').includes('Accepted=False Invalid'));
  }
});

t.test(
  "routes: other controllers' entries and conditions stay in place, our stale ones go",
  async (t) => {
    const theirs = {
      controllerName: 'example.com/other',
      parentRef: { name: 'web' },
      conditions: [],
    };
    const note = { type: 'example.com/Note', status: 'True' };
    const ours = (name: string) => ({
      controllerName: 'skein.io/gateway',
      parentRef: { name },
      conditions: [note, { type: 'PartiallyInvalid' }],
    });
    const route = httpRoute('r', [to('a')], at());
    const world = new World(
      { ...WEB, status: { conditions: [note] } },
      { ...route, status: { parents: [ours('gone'), ours('web'), theirs] } },
    );
    world.translate();
    const [first, ...rest] = world.get('HTTPRoute', 'r').status?.parents ?? [];
    t.strictSame(
      first?.conditions?.map(({ type }) => type),
      ['Accepted', 'ResolvedRefs', note.type],
    );
    t.strictSame(rest, [theirs]);
    t.strictSame(world.get('Gateway', 'web').status?.conditions?.at(-1), note);
    world.objects.delete('Gateway/gateway/web');
    world.translate();
    t.strictSame(world.get('HTTPRoute', 'r').status, { parents: [theirs] });
  },
);
