import t from 'tap';
import { createAuthority } from '../../../../../src/api/auth/pki.ts';
import { aged, gateway, Site, sharing } from '../ownership/site.ts';
import {
  AUTHORITY,
  backend,
  type Item,
  ingress,
  item,
  secret,
  tlsSecret,
  translate,
} from './world.ts';

const OTHER = await createAuthority();
const ASKING = { 'auth-tls-secret': 'ca' };

function guarded(...items: Item[]) {
  const world = translate(
    secret('ca', { 'ca.crt': AUTHORITY.certificatePem }),
    secret('other', { 'ca.crt': OTHER.certificatePem }),
    ...items,
  );
  const tls = world.translation.sockets.find(({ protocol }) => protocol === 'TLS');
  const names = tls?.protocol === 'TLS' ? tls.serverNames : [];
  return {
    ...world,
    /** Whom the filters of a URL admit. */
    admits: (url: string) =>
      world
        .rule(url)
        ?.filters.flatMap((one) => (one.type === 'client-certificate' ? [one.admits] : []))
        .join(),
    asking: names
      .flatMap((one) => (one.mode === 'https' && one.clientTrust ? [one.name] : []))
      .sort(),
  };
}

t.test(
  "client certificates: they cover the host's other Ingresses and aliases, but no ACME solver",
  async (t) => {
    const challenge = 'x.test/.well-known/acme-challenge/token';
    const world = guarded(
      ingress('older', ['x.test/older a', 'y.test/ a']),
      ingress('web', ['x.test/ a'], { ...ASKING, 'server-alias': 'alias.test' }),
      ingress('lax', ['x.test/lax a'], { ...ASKING, 'auth-tls-verify-client': 'optional' }),
      ingress('off', ['x.test/off a'], { ...ASKING, 'auth-tls-verify-client': 'off' }),
      ingress('solver', [`${challenge} cm-acme-http-solver-x`]),
    );
    const urls = [
      'x.test/',
      'x.test/older',
      'x.test/lax',
      'x.test/off',
      'alias.test/older',
      'y.test/',
    ];
    t.same(
      urls.map((url) => world.admits(`https://${url}`)),
      ['verified', 'verified', 'verified,verified-or-none', 'verified', 'verified', ''],
    );
    t.same([world.admits('http://x.test/'), world.admits(`http://${challenge}`)], ['verified', '']);
    t.same(world.asking, ['alias.test', 'x.test']);
  },
);

t.test('client certificates: only the hosts that ask have a server name that does', async (t) => {
  const world = guarded(
    await tlsSecret('wild', '*.test'),
    ingress('wide', ['*.test/ a'], ASKING, {
      tls: [{ secretName: 'wild', hosts: ['*.test', 'listed.test'] }],
    }),
    ingress('open', ['open.test/ a']),
  );
  t.same(world.asking, ['*.test', 'listed.test']);
  t.equal(world.secrets['open.test'], 'default/wild', 'the host keeps its certificate');
  t.equal(world.answer('http://a.test/'), '308');
});

t.test('client certificates: a default backend stays guarded at unknown hosts', async (t) => {
  const world = guarded(
    ingress('web', ['x.test/ a'], ASKING, { defaultBackend: backend('b') }),
    ingress('any', ['/any c']),
  );
  t.same(
    [world.admits('https://z.test/'), world.admits('https://z.test/any'), world.asking],
    ['verified', '', ['x.test']],
  );
});

t.test('client certificates: a demand that cannot be met closes what it would cover', async (t) => {
  const damaged = '-----BEGIN X509 CRL-----\nAAAA\n-----END X509 CRL-----';
  const revoking = (name: string, lists: string) =>
    secret(name, { 'ca.crt': AUTHORITY.certificatePem, 'ca.crl': lists });
  for (const [settings, warning] of [
    [{ 'auth-tls-secret': 'none' }, /Secret default\/none does not exist/],
    [{ 'auth-tls-secret': 'empty' }, /has no key ca.crt/],
    [{ 'auth-tls-secret': 'listed' }, /ca.crl that holds a damaged revocation list/],
    [{ 'auth-tls-secret': 'padded' }, /ca.crl that holds a damaged revocation list/],
    [{ 'auth-tls-secret': 'many' }, /ca.crl that holds more than 100 revocation lists/],
    [{ 'auth-tls-secret': 'team/ca' }, /in the namespace default/],
    [{ ...ASKING, 'auth-tls-match-cn': 'CN=(?!a)' }, /match-cn: it is not in RE2/],
    [{ ...ASKING, 'auth-tls-verify-client': 'maybe' }, /must be one of/],
    [{ ...ASKING, 'ssl-passthrough': 'true' }, /would bypass/],
  ] as const) {
    const { answer, warnings } = guarded(
      secret('empty', {}),
      revoking('listed', damaged),
      // An expression that backtracks over these blanks would not end within the test's time.
      revoking('padded', damaged.replace('AAAA', `AA${' '.repeat(700_000)}AA`)),
      revoking('many', `${damaged}\n`.repeat(101)),
      ingress('web', ['x.test/ a'], settings),
      ingress('beside', ['x.test/beside a']),
    );
    t.match(warnings.join(), warning);
    t.equal(answer('https://x.test/'), '503');
    if (!('ssl-passthrough' in settings)) t.equal(answer('https://x.test/beside'), '503');
  }
});

t.test('client certificates: other CAs for the same host close the younger Ingress', async (t) => {
  const world = guarded(
    ingress('web', ['x.test/ a'], ASKING),
    ingress('late', ['x.test/late a'], { 'auth-tls-secret': 'other' }),
  );
  t.same([world.answer('https://x.test/'), world.answer('https://x.test/late')], ['a', '503']);
  t.match(world.warnings, [/^late Conflict: .* has the CAs of Ingress\/default\/web/]);
});

t.test(
  "client certificates: another namespace's Gateway cannot ask for them at a host",
  async (t) => {
    const validation = { caCertificateRefs: [{ kind: 'ConfigMap', name: 'ca' }] };
    const wide = gateway('b/wide', ['HTTPS 443']);
    const spec = { ...(wide['spec'] as object), tls: { frontend: { default: { validation } } } };
    const site = new Site(
      item('ConfigMap', 'b/ca', { data: { 'ca.crt': OTHER.certificatePem } }),
      await tlsSecret('b/tls', '*.test'),
      wide,
    );
    site.apply(ingress('a/web', ['x.test/ web'])).apply({ ...wide, spec });
    t.same(
      [site.tls('x.test'), site.asksClients('x.test'), site.asksClients('y.test')],
      ['b/tls', false, true],
    );
  },
);

t.test('client certificates: the namespace that brings other CAs loses', async (t) => {
  const third = await createAuthority();
  const cas = (namespace: string, { certificatePem }: typeof OTHER) =>
    secret(`${namespace}/ca`, { 'ca.crt': certificatePem });
  const answers = (site: Site) => ['a', 'b'].map((path) => site.answer(`https://x.test/${path}`));
  const [own, late] = [ingress('a/web', ['/a web'], ASKING), ingress('b/web', ['/b web'], ASKING)];
  const ofA = cas('a', AUTHORITY);
  const site = new Site(ofA, cas('b', OTHER), own, aged(ingress('b/web', ['/b web'])));
  t.same(answers(site.apply(aged(late))), ['a/web', '503'], 'although its Ingress is older');
  t.match(site.warnings('b/web'), [/^Conflict: .* has the CAs of Ingress\/a\/web/]);
  t.same(answers(site.remove(ofA).apply(ofA)), ['a/web', '503'], 'a Secret may be made anew');
  t.same(answers(site.apply(cas('a', third))), ['a/web', '503'], 'or get new CAs');
  t.same(answers(site.apply(cas('b', third))), ['a/web', 'b/web']);
  t.same(answers(site.apply(cas('b', OTHER))), ['a/web', '503'], 'of two, the one that changes');
  t.same(answers(site.remove(own)), ['404', 'b/web']);

  const guest = ingress('b/web', ['x.test/b web'], ASKING);
  const shared = new Site(ofA, cas('b', OTHER), sharing(ingress('a/web', ['x.test/a web']), 'b'));
  shared.apply(aged(guest)).apply(sharing(ingress('a/web', ['x.test/a web'], ASKING), 'b'));
  t.same(answers(shared), ['a/web', '503'], "but never the host's owner");
});

t.test('client certificates: ssl-passthrough is no way around what covers its host', async (t) => {
  const through = ingress('raw', ['x.test/ a'], { 'ssl-passthrough': 'true' });
  const beside = (name: string, settings: Record<string, string>) =>
    guarded(sharing(through, 'b'), ingress(name, ['x.test/admin a'], settings));
  for (const settings of [
    ASKING,
    { 'auth-tls-secret': 'none' },
    { 'server-snippet': 'deny all;' },
  ]) {
    const { secrets, answer, warnings } = beside('admin', settings);
    t.not(secrets['x.test'], 'passthrough');
    t.equal(answer('https://x.test/'), '503');
    t.match(warnings.join('\n'), /^raw .*Ingress\/default\/admin .*503/m);
  }
  for (const [name, settings] of [
    ['admin', { 'allowlist-source-range': '::1' }],
    ['b/admin', ASKING],
  ] as const) {
    const { secrets, warnings } = beside(name, settings);
    t.equal(secrets['x.test'], 'passthrough', 'what covers only its own paths closes no others');
    t.match(warnings.join('\n'), /^admin Conflict: .* do not apply .* Ingress\/default\/raw/m);
  }
  t.same(beside('admin', {}).warnings, []);
});
