import t from 'tap';
import {
  AUTHORITY,
  classWith,
  type Item,
  ingress,
  item,
  secret,
  service,
  tlsSecret,
  translate,
} from './world.ts';

type Settings = Record<string, string>;

const HASH = '{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=';
const BASIC = { 'auth-type': 'basic', 'auth-secret': 'users' };
const USERS = secret('users', { auth: `# staff\nann:${HASH}\r\n` });

/** The rule of an Ingress with these annotations, for https://x.test/app. */
function annotated(settings: Settings, ...items: Item[]) {
  const world = translate(ingress('web', ['x.test/app a'], settings), ...items);
  const { filters, action } = world.rule('https://x.test/app') ?? {};
  const backend = action?.type === 'forward' ? action.targets[0]?.backend : undefined;
  return { ...world, filters, action, backend };
}

t.test('annotations: regular expressions apply to the whole host, longest first', async (t) => {
  const { answer, rule, warnings } = translate(
    ingress('plain', ['x.test/ c', '=x.test/docs b', 'x.test/c++( b', 'y.test/docs b']),
    ingress('api', ['~x.test/docs/v[0-9](/|$)(.*) a', '~x.test/(?!no) a'], {
      'rewrite-target': '/$2',
    }),
  );
  const urls = ['x.test/DOCS/v1/x', 'x.test/Docsify', 'x.test/c++(', 'x.test/other', 'y.test/DOCS'];
  t.same(
    urls.map((url) => answer(url)),
    ['a', 'b', 'b', 'c', '404'],
  );
  t.same(rule('x.test/docs/v1')?.filters, [
    { type: 'rewrite-path', path: { type: 'full', value: ['/', { group: 2 }] } },
  ]);
  t.same(rule('x.test/docs')?.filters, []);
  t.match(warnings, [/^api InvalidPath: .*RE2.*left out/]);
});

t.test(
  'annotations: an invalid restricted path does not fall through to an open one',
  async (t) => {
    const { answer } = translate(
      ingress('open', ['x.test/ a', 'x.test/admin/ a', 'x.test/admin/public a']),
      ingress('admin', ['~x.test/admin/(?!public) a'], { 'use-regex': 'true', ...BASIC }),
      USERS,
    );
    t.same(
      ['/', '/admin/x', '/admin/public'].map((path) => answer(`x.test${path}`)),
      ['a', '503', 'a'],
    );
  },
);

t.test('annotations: rewrite-target of the old prefix replaces the prefix', async (t) => {
  const { filters, answer } = annotated({ 'ingress.kubernetes.io/rewrite-target': '/' });
  t.same(filters, [{ type: 'rewrite-path', path: { type: 'prefix', value: '/' } }]);
  t.equal(answer('x.test/APP'), '404');
});

t.test('annotations: a faulty detail closes an Ingress whose class has the feature', async (t) => {
  const settings = { 'auth-response-headers': 'x user!' };
  const global = classWith('main', { 'auth-url': 'http://a.default.svc/' });
  t.equal(annotated(settings).answer('x.test/app'), 'a');
  t.equal(annotated(settings, ...global).answer('x.test/app'), '503');
});

t.test('annotations: auth-url may name the Service by $namespace', async (t) => {
  t.has(annotated({ 'auth-url': 'http://b.$namespace.svc/' }).filters, [
    { backend: { namespace: 'default', service: 'b' }, host: 'b.default.svc' },
  ]);
});

t.test('annotations: a class may let headers with underscores pass', async (t) => {
  const parameters = classWith('main', { 'enable-underscores-in-headers': 'true' });
  t.has(annotated({}, ...parameters).translation.ingressServices, [{ keepsUnderscores: true }]);
});

t.test('annotations: redirects', async (t) => {
  const to = (status: number, ...location: unknown[]) => ({
    type: 'redirect-to',
    status,
    location,
  });
  t.same(annotated({ 'permanent-redirect': '/b' }).action, to(301, '/b'));
  t.same(
    annotated({ 'permanent-redirect': '/b', 'permanent-redirect-code': '308' }).action,
    to(308, '/b'),
  );
  t.same(
    annotated({ 'permanent-redirect': '/b', 'temporal-redirect': '/c' }).action,
    to(302, '/c'),
  );
  t.same(annotated({ 'rewrite-target': 'https://y.test/$1' }).action, {
    ...to(302, 'https://y.test/', { group: 1 }),
    keepsQuery: true,
  });
  t.equal(annotated({ 'app-root': '/app' }).answer('x.test/'), '302');
  t.equal(annotated({ 'force-ssl-redirect': 'true' }).answer('x.test/app'), '308');
  const tls = { tls: [{ hosts: ['x.test'] }] };
  t.equal(
    translate(ingress('web', ['x.test/ a'], { 'ssl-redirect': 'false' }, tls)).answer('x.test/'),
    'a',
  );
});

t.test(
  'annotations: other names yield to hosts, and get the certificate that covers them',
  async (t) => {
    const settings = { 'server-alias': 'alias.test, taken.test', 'from-to-www-redirect': 'true' };
    const world = translate(
      await tlsSecret('all', 'www.x.test', '*.test'),
      ingress('web', ['www.x.test/ a'], settings, {
        tls: [{ secretName: 'all', hosts: ['www.x.test'] }],
      }),
      ingress('younger', ['taken.test/ b']),
    );
    t.same([world.answer('https://alias.test/'), world.answer('taken.test/')], ['a', 'b']);
    t.same(world.rule('x.test/y')?.action, {
      type: 'redirect',
      status: 308,
      hostname: 'www.x.test',
    });
    t.same(Object.keys(world.secrets), ['www.x.test', 'x.test', 'alias.test']);
    t.match(world.warnings, [/^web Conflict: server-alias: taken.test/]);
  },
);

t.test(
  'annotations: preflight requests pass the source ranges, but need no password',
  async (t) => {
    const settings = {
      ...BASIC,
      'enable-cors': 'true',
      'limit-rps': '2',
      'whitelist-source-range': '10.0.0.0/8',
    };
    t.match(annotated(settings, USERS).filters, [
      { type: 'sources', allow: ['10.0.0.0/8'] },
      { type: 'cors', origins: ['*'], credentials: false },
      { type: 'rate-limit', rates: [{ requests: 2, periodMs: 1000, burst: 10 }] },
      { type: 'basic-auth', users: [['ann', HASH]] },
      { type: 'request-headers', remove: ['authorization'] },
    ]);
  },
);

t.test('annotations: a protection that cannot be applied answers 503', async (t) => {
  const cases: [Settings, RegExp][] = [
    [{ 'auth-type': 'basic' }, /set both/],
    [{ 'auth-secret': 'users' }, /set both/],
    [{ ...BASIC, 'auth-secret': 'none' }, /default\/none does not exist/],
    [{ ...BASIC, 'auth-secret': 'other/users' }, /in the namespace default/],
    [{ ...BASIC, 'auth-secret': 'bare' }, /^(?!.*hunter2).*entry 1/],
    [{ 'auth-url': 'https://sso/check' }, /no name outside the cluster/],
    [{ 'auth-url': 'https://$host/app/check' }, /no Ingress without restrictions/],
    [{ 'backend-protocol': 'HTTPS', 'proxy-ssl-secret': 'users' }, /ca.crt/],
    [{ 'ssl-passthrough': 'true', ...BASIC }, /would bypass/],
    [{ 'configuration-snippet': 'deny all;' }, /^web Snippet/],
  ];
  const items = [
    USERS,
    secret('other/users', { auth: `a:${HASH}` }),
    secret('bare', { auth: 'hunter2' }),
  ];
  for (const [settings, warning] of cases) {
    const { answer, warnings, secrets } = annotated(
      settings,
      ...items,
      ingress('open', ['x.test/ b']),
    );
    t.same(
      [answer('x.test/app'), answer('https://x.test/app'), answer('x.test/'), secrets],
      ['503', '503', 'b', {}],
    );
    t.match(warnings.at(-1), warning);
  }
});

t.test(
  'annotations: client certificates without their Secret close the host for their namespace',
  async (t) => {
    const neighbours = [
      ingress('same', ['x.test/same a']),
      ingress('team/other', ['x.test/other a']),
      service('team/a'),
    ];
    const { answer } = annotated(
      { 'auth-tls-secret': 'default/ca', 'skein.io/share-with': 'team' },
      ...neighbours,
    );
    t.same(
      ['/app', '/same', '/other'].map((path) => answer(`x.test${path}`)),
      ['503', '503', 'a'],
    );
  },
);

t.test('annotations: users come from a file or a map, also of the class', async (t) => {
  const map = secret('users', { ann: `${HASH}\n`, bob: '$2y$31$slow', cy: '$6$rounds=100001$x' });
  const { filters, warnings } = annotated({ ...BASIC, 'auth-secret-type': 'auth-map' }, map);
  t.match(filters, [{ users: [['ann', HASH], ['bob'], ['cy']] }]);
  t.match(warnings, [/2 of its users cannot log in/]);
  const shared = [
    ...classWith('main', { ...BASIC, 'auth-secret': 'sso/users' }),
    secret('sso/users', { auth: `eve:${HASH}` }),
  ];
  t.match(annotated({}, ...shared).filters, [{ users: [['eve', HASH]] }]);
});

t.test('annotations: auth-url leads to a Service, also by way of an Ingress', async (t) => {
  const items = [
    item('Service', 'sso/auth', { spec: service('auth')['spec'] }, { 'skein.io/share-with': '*' }),
    ingress('oauth', ['x.test/oauth2 b', 'sso.test/ c']),
    service('team/c'),
    ingress('team/squatter', ['auth.sso.svc/ c', 'auth.sso/ c', 'sso.example.com/ c']),
  ];
  const cases: [string, string, string][] = [
    ['http://auth.sso.svc.cluster.local:81/check', 'auth', 'auth.sso.svc.cluster.local'],
    ['http://auth.sso.svc/check', 'auth', 'auth.sso.svc'],
    ['http://auth.sso/check', 'auth', 'auth.sso'],
    ['https://$host/oauth2/auth', 'b', 'x.test'],
    ['https://sso.test/check?a=b', 'c', 'sso.test'],
  ];
  for (const [url, name, host] of cases)
    t.has(
      annotated({ 'auth-url': url }, ...items).filters,
      [{ type: 'external-auth', backend: { service: name }, host }],
      url,
    );
  t.has(annotated({ 'auth-url': 'https://sso.example.com/' }, ...items).filters, [
    { backend: { namespace: 'default', external: { name: 'sso.example.com' } } },
  ]);
  const global = classWith('main', { 'auth-url': 'http://auth.sso.svc/' });
  t.same(annotated({ 'enable-global-auth': 'false' }, ...items, ...global).filters, []);
});

t.test('annotations: a canary gets requests by header, then cookie, then weight', async (t) => {
  const canary = (settings: Settings, to = 'b') =>
    ingress('canary', [`x.test/app ${to}`], { canary: 'true', ...settings });
  const all = {
    'canary-by-header': 'X-C',
    'canary-by-cookie': 'c',
    'canary-weight': '5',
    'canary-weight-total': '20',
  };
  const unready = item('Endpoints', 'b', {
    subsets: [{ notReadyAddresses: [{ ip: '10.0.0.1' }] }],
  });
  const cases: [Item[], Settings, string][] = [
    [[canary(all)], { 'x-c': 'always', c: 'never' }, 'b'],
    [[canary(all)], { 'x-c': 'never', c: 'always' }, 'a'],
    [[canary(all)], { 'x-c': 'other', c: 'always' }, 'b'],
    [[canary(all)], {}, 'a*15 b*5'],
    [
      [canary({ 'canary-by-header': 'x-c', 'canary-by-header-value': 'v' })],
      { 'x-c': 'always' },
      'a',
    ],
    [
      [canary({ 'canary-by-header': 'x-c', 'canary-by-header-pattern': '^v[12]' })],
      { 'x-c': 'v2' },
      'b',
    ],
    [[canary({ 'canary-by-header': 'X_C' })], { 'x-c': 'always' }, 'b'],
    [[canary({ 'canary-weight': '150' })], {}, 'b'],
    [[canary(all, 'none')], {}, 'a'],
    [[canary(all), unready], {}, 'a'],
  ];
  for (const [items, fields, expected] of cases) {
    const world = annotated(BASIC, USERS, ...items);
    t.equal(world.answer('x.test/app', fields), expected);
    t.equal(world.rule('x.test/app', fields)?.filters[0]?.type, 'basic-auth');
  }
  t.match(annotated({}, canary(BASIC)).warnings, [/^canary .*cannot restrict access/]);
  const alone = translate(canary(all));
  t.same([alone.answer('x.test/app'), alone.warnings.length], ['404', 1]);
});

t.test(
  'annotations: default-backend stands in for a backend without ready endpoints',
  async (t) => {
    const settings = { 'default-backend': 'c' };
    const ready = annotated(
      settings,
      item('Endpoints', 'a', { subsets: [{ addresses: [{ ip: '10.0.0.1' }] }] }),
    );
    t.same(
      [ready.answer('x.test/app'), ready.answer('x.test/other'), ready.answer('y.test/')],
      ['a', 'c', '404'],
    );
    t.equal(annotated(settings, item('Endpoints', 'a')).answer('x.test/app'), 'c');
  },
);

t.test('annotations: the connection to the backend', async (t) => {
  const ca = secret('ca', { 'ca.crt': AUTHORITY.certificatePem });
  const verified = {
    'backend-protocol': 'GRPCS',
    'proxy-ssl-verify': 'on',
    'proxy-ssl-secret': 'default/ca',
  };
  const authorities = { pem: `${AUTHORITY.certificatePem.trim()}\n` };
  const cases: [Settings, object][] = [
    [{ 'backend-protocol': 'HTTPS' }, { protocol: 'http1', tls: {} }],
    [verified, { protocol: 'h2', tls: { serverName: 'a.default.svc', authorities } }],
    [
      { 'load-balance': 'ewma', 'proxy-connect-timeout': '3' },
      { balance: 'least-connections', connectTimeoutMs: 3000 },
    ],
    [{ 'proxy-next-upstream': 'off' }, { retry: { attempts: 0, statuses: [], onTimeout: false } }],
    [
      { 'proxy-next-upstream': 'error http_502' },
      { retry: { attempts: 2, statuses: [502], onTimeout: false } },
    ],
    [
      { 'proxy-next-upstream-tries': '0' },
      { retry: { attempts: 9, statuses: [], onTimeout: true } },
    ],
  ];
  for (const [settings, expected] of cases)
    t.same(annotated(settings, ca).backend, {
      namespace: 'default',
      service: 'a',
      port: 80,
      ...expected,
    });
});

t.test('annotations: only the oldest Ingress of a host passes TLS through', async (t) => {
  const through = (name: string) =>
    ingress(name, [`x.test/${name} b`], { 'ssl-passthrough': 'true' });
  t.same(translate(through('first')).secrets, { 'x.test': 'passthrough' });
  const late = translate(ingress('web', ['x.test/ a']), through('late'));
  t.same(late.secrets, {});
  t.match(late.warnings, [/^late Conflict/]);
});

t.test('annotations: headers and the affinity cookie', async (t) => {
  const data = { 'X-Frame-Options': 'DENY\n', 'Content-Length': '0', 'X-Two': 'a\nb' };
  const settings = {
    'custom-headers': 'headers',
    'upstream-vhost': '$service_name:80',
    affinity: 'cookie',
  };
  const { filters, warnings, rule } = annotated(settings, item('ConfigMap', 'headers', { data }));
  t.same(filters, [
    { type: 'response-headers', set: [['x-frame-options', 'DENY']], add: [], remove: [] },
    { type: 'request-header-template', header: ['host', [{ variable: 'service' }, ':80']] },
    { type: 'affinity', cookie: 'INGRESSCOOKIE', attributes: ['Path=/app', 'Secure', 'HttpOnly'] },
  ]);
  t.match(rule('x.test/app')?.filters.at(-1), { attributes: ['Path=/app', 'HttpOnly'] });
  t.match(warnings, [/Content-Length/, /X-Two/]);
});

t.test('annotations: a new version of an Ingress is read again', async (t) => {
  const first = ingress('web', ['x.test/ a'], { 'permanent-redirect': '/x' });
  t.equal(translate(first).answer('x.test/'), '301');
  const metadata = { ...first.metadata, resourceVersion: '2', annotations: {} };
  t.equal(translate({ ...first, metadata }).answer('x.test/'), 'a');
});
