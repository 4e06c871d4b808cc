/** What namespaces may share, and what they are told where they may not. */

import t from 'tap';
import { ledgerData } from '../../../../../agents/common/routing/ownership/ledger.ts';
import { atOnce } from '../../../../../src/lib/event-loop/time-budget.ts';
import { backend, classWith, type Item, ingress, item, tlsSecret } from '../ingress/world.ts';
import { aged, CHALLENGE, gateway, route, SHARE, Site, SOLVER, sharing } from './site.ts';

const [A_TLS, B_TLS] = [await tlsSecret('a/tls', '*.test'), await tlsSecret('b/tls', '*.test')];
const shop = ingress('a/shop', ['x.test/ web']);
const api = ingress('b/api', ['x.test/api web']);
const tlsFor = (...hosts: string[]) => ({ tls: [{ secretName: 'tls', hosts }] });

function grant(to: object, from = 'b') {
  const spec = {
    from: [{ group: 'networking.k8s.io', kind: 'Ingress', namespace: from }],
    to: [to],
  };
  return item('ReferenceGrant', 'a/grant', { spec });
}

function askedBy(site: Site, url: string): string {
  const filter = site.rule(url)?.filters.find(({ type }) => type === 'external-auth');
  if (filter?.type !== 'external-auth') return site.answer(url);
  return `asks ${filter.backend.namespace}/${filter.backend.service}`;
}

t.test('ownership: another namespace adds a path to a host only with consent', async (t) => {
  const site = new Site(shop).apply(aged(api));
  t.equal(site.answer('x.test/api'), 'a/web');
  t.same(site.warnings('b/api'), [
    'NotShared: host x.test is not served: it belongs to the namespace a. To consent: kubectl -n a annotate ingress shop skein.io/share-with=b',
  ]);
  t.same(site.warnings('a/shop'), []);
  const ofIngresses = { group: 'networking.k8s.io', kind: 'Ingress' };
  const table = [
    [sharing(shop, 'c, b'), 'b/web'],
    [sharing(shop, '*'), 'b/web'],
    [sharing(shop, 'bb'), 'a/web'],
    [sharing(api, 'a,b'), 'a/web'],
    [sharing(ingress('a/other', ['y.test/ web']), 'b'), 'a/web'],
    [item('Namespace', 'a', {}, { [SHARE]: 'b' }), 'b/web'],
    [grant(ofIngresses), 'b/web'],
    [grant({ ...ofIngresses, name: 'other' }), 'a/web'],
    [grant(ofIngresses, 'c'), 'a/web'],
    [grant({ group: '', kind: 'Service' }), 'a/web'],
  ] as const;
  for (const [index, [consent, answer]] of table.entries())
    t.equal(new Site(shop).apply(api, consent).answer('x.test/api'), answer, `row ${index}`);
  t.equal(site.apply(sharing(shop, 'b')).apply(shop).answer('x.test/api'), 'a/web', 'withdrawn');
});

t.test("ownership: a guest takes neither the owner's paths nor its certificate", async (t) => {
  const owner = sharing(
    ingress('a/shop', ['x.test/ web', 'x.test/a gate'], {}, tlsFor('x.test')),
    'b',
  );
  const guest = ingress(
    'b/api',
    ['x.test/ web', '~x.test/v\\d web'],
    { 'use-regex': 'true' },
    tlsFor('x.test'),
  );
  const site = new Site(A_TLS, B_TLS, owner).apply(aged(guest));
  t.same(
    ['/', '/v1', '/a/x', '/ab'].map((path) => site.answer(`https://x.test${path}`)),
    ['a/web', 'b/web', 'a/gate', 'a/web'],
  );
  t.equal(site.tls('x.test'), 'a/tls');
});

t.test('ownership: a host passes on with its last object, and back if that returns', async (t) => {
  const site = new Site(shop).apply(api).remove(shop);
  t.equal(site.answer('x.test/api'), 'b/web');
  t.equal(site.apply(shop).answer('x.test/api'), 'a/web');
  t.same(site.ledger, { a: 'holds host x.test' });
  const moved = new Site(shop).remove(shop).apply(api).apply(shop);
  t.equal(moved.answer('x.test/api'), 'b/web', 'but not from one that found it free');
});

t.test('ownership: a wildcard covers new names, which then are their own', async (t) => {
  const wild = ingress('c/wild', ['*.test/ web']);
  const site = new Site(wild).apply(shop);
  t.equal(site.answer('x.test/'), 'c/web');
  t.match(site.warnings('a/shop'), [
    /x.test is not served: host \*.test belongs to the namespace c/,
  ]);
  site.apply(sharing(wild, '*')).apply(api);
  t.same([site.answer('x.test/api'), site.answer('y.test/')], ['a/web', 'c/web']);
  const later = new Site(shop).apply(wild);
  t.same([later.answer('x.test/'), later.answer('y.test/')], ['a/web', 'c/web']);
});

t.test('ownership: without a host, namespaces share what does not overlap', async (t) => {
  const rewritten = ingress('a/one', ['~/one(/|$)(.*) web'], { 'rewrite-target': '/$2' });
  const site = new Site(rewritten).apply(ingress('b/two', ['/two web']));
  site.apply(ingress('c/main', ['/ web', '/two/x web']));
  t.same(
    ['/one/x', '/two/x', '/twox'].map((path) => site.answer(`any${path}`)),
    ['a/web', 'b/web', 'c/web'],
  );
  t.match(site.warnings('c/main'), [
    /path \/two\/x of any host is not served: path \/two of any host belongs/,
  ]);
  t.equal(site.apply(shop).answer('x.test/two'), 'a/web', 'and any host is still free');
});

t.test("ownership: cert-manager's solver works for the owner, and for no stranger", async (t) => {
  const solver = (name: string) => ingress(name, [`=x.test${CHALLENGE} ${SOLVER}`]);
  const answerWith = (site: Site) => site.answer(`x.test${CHALLENGE}`);
  t.equal(answerWith(new Site(shop).apply(solver('a/solver'))), `a/${SOLVER}`);
  t.equal(answerWith(new Site(shop).apply(solver('b/solver'))), 'a/web');
  t.equal(new Site(solver('b/solver')).apply(shop).answer('x.test/'), 'a/web', 'it gains no host');
  const edge = new Site(gateway('c/edge', ['HTTP 80'], 'All'), route('a/site', 'c/edge', 'x.test'));
  t.equal(
    answerWith(edge.apply(solver('c/solver'))),
    `c/${SOLVER}`,
    "also for the route's Gateway",
  );
});

t.test('ownership: a canary needs the consent of its primary', async (t) => {
  const canary = ingress('b/canary', ['x.test/ web'], { canary: 'true', 'canary-weight': '100' });
  const site = new Site(shop).apply(canary);
  t.equal(site.answer('x.test/'), 'a/web');
  t.match(site.warnings('b/canary'), [/^NotShared: this canary gets no requests: Ingress a\/shop/]);
  t.equal(site.apply(sharing(shop, 'b')).answer('x.test/'), 'b/web');
});

t.test("ownership: auth-url asks another namespace's Service only with consent", async (t) => {
  const app = ingress('b/app', ['y.test/ web'], { 'auth-url': 'http://gate.a.svc/check' });
  const site = new Site(app);
  t.equal(askedBy(site, 'y.test/'), '503');
  t.match(site.warnings('b/app'), [/kubectl -n a annotate service gate skein.io\/share-with=b/]);
  const gate = item('Service', 'a/gate', { spec: { ports: [{ port: 80 }] } });
  for (const consent of [
    [sharing(gate, 'b')],
    [grant({ group: '', kind: 'Service', name: 'gate' })],
  ])
    t.equal(askedBy(new Site(app, ...consent), 'y.test/'), 'asks a/gate');
  const ofClass = classWith('main', { 'auth-url': 'http://gate.a.svc/check' });
  t.equal(askedBy(new Site(...ofClass, api), 'x.test/api'), 'asks a/gate', 'a class needs none');
  for (const host of ['10.96.0.10', '10.244.1.2:80', '10-244-1-2.a.pod.cluster.local']) {
    const direct = ingress('b/app', ['y.test/ web'], { 'auth-url': `http://${host}/` });
    t.equal(askedBy(new Site(direct), 'y.test/'), '503', host);
  }
});

t.test(
  'ownership: two labels in auth-url are a Service only if its namespace exists',
  async (t) => {
    const asking = (host: string) =>
      ingress('b/app', ['y.test/ web'], { 'auth-url': `https://${host}/` });
    const site = new Site(asking('example.com'));
    t.has(site.rule('y.test/')?.filters, [
      { backend: { external: { name: 'example.com', port: 443 }, tls: { authorities: 'system' } } },
    ]);
    t.same(site.warnings('b/app'), []);
    t.equal(askedBy(site.apply(item('Namespace', 'com')), 'y.test/'), '503');
    t.match(site.warnings('b/app'), [/Service com\/example is not shared/]);
    t.equal(askedBy(new Site(asking('example.com.svc')), 'y.test/'), '503', '.svc never leaves');
  },
);

t.test('ownership: another namespace answers auth-url only if it is trusted', async (t) => {
  for (const host of ['x.test', '']) {
    const app = ingress('a/app', [`${host}/app web`], { 'auth-url': 'http://$host/oauth2/auth' });
    const site = new Site(app).apply(ingress('b/oauth2', [`${host}/oauth2 gate`]));
    t.equal(askedBy(site, 'x.test/app'), '503');
    t.match(site.warnings('a/app'), [
      /Ingress\/b\/oauth2 .* annotate ingress app skein.io\/share-with=b/,
    ]);
    t.equal(askedBy(site.apply(sharing(app, 'b')), 'x.test/app'), 'asks b/gate');
  }
});

t.test("ownership: a wider certificate or passthrough leaves another's host alone", async (t) => {
  const wild = ingress('b/wild', ['y.test/ web'], {}, tlsFor('*.test'));
  t.equal(new Site(shop, B_TLS).apply(wild).tls('x.test'), 'self-signed');
  t.equal(new Site(sharing(shop, 'b'), B_TLS).apply(wild).tls('x.test'), 'b/tls');
  t.equal(new Site(wild, B_TLS).apply(shop).tls('x.test'), 'b/tls', 'one in place is inherited');
  const own = ingress('a/shop', ['x.test/ web'], {}, tlsFor('*.test'));
  const both = new Site(wild, A_TLS, B_TLS).apply(own);
  t.same([both.tls('x.test'), both.warnings('a/shop')], ['a/tls', []], 'tls.hosts claim nothing');
  const beside = new Site(A_TLS, shop, ingress('a/tls', [], {}, tlsFor('*.test')));
  t.equal(
    beside.apply(ingress('b/all', ['*.test/ web'])).tls('x.test'),
    'a/tls',
    'nor is one lost',
  );
  const raw = [gateway('b/raw', ['TLS 443']), route('b/all', 'b/raw', '', 'TLSRoute')];
  const withDefault = classWith('main', { 'default-certificate': 'a/tls' });
  const site = new Site(A_TLS, ...withDefault, ...raw).apply(shop);
  t.same([site.tls('x.test'), site.tls('y.test')], ['a/tls', 'passthrough to b']);
});

t.test('ownership: the routes of a Gateway share hosts with each other, not beyond', async (t) => {
  const site = new Site(gateway('c/edge', ['HTTP 80'], 'All'), ingress('a/own', ['y.test/ web']));
  site.apply(route('a/site', 'c/edge', 'x.test')).apply(route('b/part', 'c/edge', 'x.test/b'));
  site.apply(api, aged(route('b/late', 'c/edge', 'y.test')), gateway('b/mine', ['HTTP 80 x.test']));
  t.same(
    ['x.test/b', 'x.test/api', 'y.test/'].map((url) => site.answer(url)),
    ['b/web', 'a/web', 'a/web'],
  );
  t.match(site.status('b/late'), /"False","reason":"HostnameConflict".*annotate ingress own/);
  t.match(site.status('b/mine'), /"False","reason":"HostnameConflict".*annotate httproute site/);
});

t.test('ownership: a quota without room for load balancers opens no port', async (t) => {
  const quota = (hard: number, used = 0) =>
    item('ResourceQuota', 'b/limits', {
      spec: { hard: { 'services.loadbalancers': String(hard) } },
      status: { used: { 'services.loadbalancers': String(used) } },
    });
  const db = [
    gateway('b/db', ['TCP 3306', 'HTTP 80 y.test']),
    route('b/tcp', 'b/db', '', 'TCPRoute'),
  ];
  const site = new Site(
    quota(0),
    ...db,
    route('b/site', 'b/db', 'y.test'),
    gateway('a/db', ['TCP 99']),
  );
  t.same(
    ['any:3306', 'y.test/', 'any:99'].map((url) => site.answer(url)),
    ['closed', 'b/web', ''],
  );
  t.match(site.status('b/db'), /Port TCP\/3306 is not opened: .* ResourceQuota limits has no room/);
  t.equal(site.apply(quota(1, 1)).answer('any:3306'), 'closed');
  site.apply(quota(1)).apply(aged(gateway('b/second', ['UDP 80', 'TCP 3307'])));
  t.same([site.answer('any:3306'), site.answer('any:3307')], ['b/web', 'closed']);
  t.equal(site.apply(quota(0)).answer('any:3306'), 'b/web', 'an open port stays');
  t.match(site.warnings('b/db'), [/^QuotaExceeded: Port TCP\/3306 stays open/]);
  t.equal(Site.upgraded(quota(0), ...db).answer('any:3306'), 'b/web', 'also at an upgrade');
});

t.test('ownership: what was shared before the upgrade stays, and cannot grow', async (t) => {
  const site = Site.upgraded(
    ...[shop, api, B_TLS],
    ingress('b/wild', ['*.test/ web'], {}, tlsFor('*.test')),
    ingress('c/app', ['y.test/ web'], { 'auth-url': 'http://gate.a.svc/' }),
    ingress('c/canary', ['x.test/ web'], { canary: 'true', 'canary-weight': '50' }),
    ingress('c/sso', ['z.test/ web'], { 'auth-url': 'http://$host/oauth2/auth' }),
    ingress('a/oauth2', ['z.test/oauth2 gate']),
  );
  t.same(
    ['x.test/api', 'x.test/', 'y.test/', 'z.test/'].map((url) => askedBy(site, url)),
    ['b/web', 'a/web,c/web', 'asks a/gate', 'asks a/gate'],
  );
  t.equal(site.tls('y.test'), 'b/tls');
  for (const key of ['b/api', 'c/app', 'c/canary', 'a/oauth2'])
    t.match(site.warnings(key), [/^SharedWithoutConsent: .* To consent: kubectl/], key);
  t.equal(site.apply(ingress('b/more', ['x.test/more web'])).answer('x.test/more'), 'a/web,c/web');
  site.apply(ingress('b/admin', ['x.test/api/admin web'], { 'allowlist-source-range': '::1' }));
  t.equal(site.answer('x.test/api/admin'), '503', 'a restricted path does not fall to a wider one');
  t.same(site.apply(sharing(shop, 'b')).warnings('b/api'), []);
});

t.test(
  "ownership: a default backend stays, and one namespace's paths crowd out none",
  async (t) => {
    const fallback = (name: string, rules: string[]) =>
      ingress(name, rules, {}, { defaultBackend: backend('web') });
    for (const [own, other] of [
      [[], []],
      [['x.test/ web'], ['y.test/ web']],
    ] as [string[], string[]][])
      t.equal(
        new Site(fallback('a/all', own)).apply(aged(fallback('b/all', other))).answer('any/'),
        'a/web',
      );
    const many = Array.from({ length: 500 }, (_, n) => `~/b/${n}/(.*) web`);
    const site = new Site(ingress('a/one', ['/a web'])).apply(
      aged(ingress('b/many', many, { 'use-regex': 'true' })),
    );
    t.equal(site.answer('any/a'), 'a/web');
  },
);

t.test('ownership: a namespace that fills the ledger loses only its own new facts', async (t) => {
  const flood = Array.from({ length: 10_000 }, (_, n) => `holds host ${'x'.repeat(200)}${n}`);
  const facts = new Map([
    ['a', new Set(['holds host x.test'])],
    ['b', new Set([...flood, 'holds host z.test'])],
  ]);
  const before = { metadata: { name: '' }, data: { b: 'holds host z.test' } };
  const data = atOnce(ledgerData({ facts, before }));
  t.equal(data['a'], 'holds host x.test');
  t.match(data['b'], 'holds host z.test');
  t.ok(JSON.stringify(data).length < 2 ** 20);
});

t.test('ownership: the ledger fits into the store, whatever JSON has to escape', async (t) => {
  const flood = Array.from({ length: 5000 }, (_, n) => `holds path /${n}${'"'.repeat(190)}`);
  const data = atOnce(ledgerData({ facts: new Map([['b', new Set(flood)]]), before: undefined }));
  t.ok(JSON.stringify(data).length < 2 ** 20);
});

t.test('ownership: a path that is too long closes nothing of another namespace', async (t) => {
  const long = ingress('b/long', [`~/app.${'x'.repeat(500)} web`], {
    'allowlist-source-range': '::1',
  });
  t.equal(new Site(ingress('a/app', ['/app web'])).apply(long).answer('any/app'), 'a/web');
});

t.test(
  'ownership: a name below a wider one of another namespace survives a reinstall',
  async (t) => {
    for (const [own, wider] of [
      ['x.test/app', '*.test/'],
      ['/app', '/'],
    ] as const) {
      const app = ingress('a/app', [`${own} web`]);
      const site = new Site(app).apply(ingress('b/rest', [`${wider} web`])).remove(app);
      t.equal(site.answer('x.test/app'), 'b/web');
      t.equal(site.apply(app).answer('x.test/app'), 'a/web', own);
    }
    t.same(new Site(shop).remove(shop).ledger, {}, 'a name that nobody covers is free at once');
  },
);

t.test('ownership: paths kept at the upgrade give no new say over the whole host', async (t) => {
  const owner = ingress('a/shop', ['=x.test/ web'], {}, tlsFor('x.test'));
  const guest = (settings = {}, spec = {}) => ingress('b/api', ['x.test/api web'], settings, spec);
  const answers = (site: Site) =>
    ['/', '/other', '/api'].map((path) => site.answer(`https://x.test${path}`)).join(' ');
  const upgraded = (...objects: Item[]) => Site.upgraded(A_TLS, B_TLS, ...objects);
  const withBackend = { defaultBackend: backend('gate') };
  for (const [part, edited] of [
    ['app-root', guest({ 'app-root': '/api' })],
    ['ssl-passthrough', guest({ 'ssl-passthrough': 'true' })],
    ['the default backend', guest({}, withBackend)],
    ['TLS', guest({}, tlsFor('x.test'))],
  ] as const) {
    const site = upgraded(owner, guest()).apply(aged(edited));
    t.same([answers(site), site.tls('x.test')], ['a/web 404 b/web', 'a/tls'], part);
    t.match(site.warnings('b/api').join('\n'), `NotShared: ${part} of host x.test is not served`);
  }
  const before = upgraded(
    ingress('a/shop', ['=x.test/ web']),
    guest({ 'app-root': '/api' }, { ...withBackend, ...tlsFor('x.test') }),
  );
  t.same([answers(before), before.tls('x.test')], ['302 b/gate b/web', 'b/tls'], 'as it had it');
});

t.test('ownership: a conflict that was lost at the upgrade stays lost', async (t) => {
  for (const host of ['x.test', '']) {
    const first = ingress('a/first', [`${host}/ web`]);
    const old = ingress('b/old', [`${host}/old web`]);
    const own = ingress('a/api', [`${host}/api web`, `${host}/old web`]);
    const site = Site.upgraded(first, old, own, ingress('b/api', [`${host}/api web`]));
    const answers = () => ['/api', '/old'].map((path) => site.answer(`x.test${path}`));
    t.same(answers(), ['a/web', 'b/web']);
    const { spec } = ingress('b/old', [`${host}/old web`, `${host}/api web`]);
    site.apply({ ...old, spec });
    t.same(answers(), ['a/web', 'b/web'], `at ${host || 'any host'}`);
    t.match(site.warnings('b/old').join(), 'is already served by Ingress/a/api');
  }
  const asking = { 'ssl-passthrough': 'true' };
  const site = Site.upgraded(shop, ingress('b/api', ['x.test/api web'], asking));
  site.apply(aged(ingress('b/old', ['x.test/api web'], asking)));
  t.equal(site.tls('x.test'), 'self-signed', 'also one about the whole host');
});

t.test('ownership: one that waits below a name gains nothing from a reinstall', async (t) => {
  for (const [own, below] of [
    ['*.test/', 'x.test/login'],
    ['/', '/login'],
  ] as const) {
    const app = ingress('a/app', [`${own} web`]);
    const site = new Site(app).apply(ingress('b/login', [`${below} web`])).remove(app);
    t.equal(site.answer('x.test/login'), 'b/web');
    t.equal(site.apply(app).answer('x.test/login'), 'a/web', own);
  }
});

t.test('ownership: who gets unknown hosts does not decide whether a path is closed', async (t) => {
  const spec = { defaultBackend: backend('gate') };
  const closed = ingress('a/closed', ['x.test/ web'], { 'server-snippet': 'deny all;' }, spec);
  const site = new Site(ingress('a/app', ['/app web']), closed);
  t.same([site.answer('any/app'), site.answer('any/')], ['a/web', '503']);
});
