/** For random objects of two namespaces: adding any of B changes no answer that A's gave. */

import assert from 'node:assert/strict';
import fc from 'fast-check';
import t from 'tap';
import { backend, type Item, ingress, tlsSecret } from '../ingress/world.ts';
import { aged, CHALLENGE, gateway, route, Site, SOLVER } from './site.ts';

type ValueOf<T> = T extends fc.Arbitrary<infer Value> ? Value : never;

const SECRETS = await Promise.all(
  ['a', 'b'].map((namespace) => tlsSecret(`${namespace}/tls`, '*.test', '*.x.test')),
);
/** `SKEIN_TEST_SEED=<number>` tries other objects. */
const SEED = Number(process.env['SKEIN_TEST_SEED'] ?? 1);
const NAMES = ['x.test', 'y.test', 'www.x.test', 'other.example'];
const PATHS = ['/', '/app', '/app/x', '/APP', '/apple', '/oauth2/auth', '/other', CHALLENGE];
const URLS = NAMES.flatMap((name) => [
  ...PATHS.flatMap((path) => [`http://${name}${path}`, `https://${name}${path}`]),
  `http://${name}:8080/`,
]);

const host = fc.constantFrom(
  '',
  '',
  'x.test',
  'x.test',
  'y.test',
  'www.x.test',
  '*.test',
  '*.x.test',
);
const rule = fc
  .tuple(
    fc.constantFrom('', '=', '~'),
    host,
    fc.constantFrom(
      ...['/', '/ap', '/app', '/app/x', '/oauth2', '/oauth2/auth'].map((path) => `${path} web`),
      ...['/(.*)|long', '/zzzzzzzz|/app', '/other?', '/app(/|$)(.*)'].map((path) => `${path} gate`),
      `${CHALLENGE} ${SOLVER}`,
    ),
  )
  .map((parts) => parts.join(''))
  .filter((text) => !(text.includes('*.') && text.includes(SOLVER)));
const settings = fc.subarray(
  [
    { 'use-regex': 'true' },
    { 'rewrite-target': '/$2' },
    { 'app-root': '/app' },
    { 'server-alias': 'y.test,*.x.test' },
    { 'from-to-www-redirect': 'true' },
    { 'default-backend': 'gate' },
    { 'ssl-passthrough': 'true' },
    { 'auth-url': 'http://$host/oauth2/auth' },
    { 'server-snippet': 'deny all;' },
    { canary: 'true', 'canary-weight': '100' },
  ],
  { maxLength: 2 },
);
const spec = fc.record(
  {
    defaultBackend: fc.constant(backend('gate')),
    tls: host.map((name) => [{ secretName: 'tls', hosts: name ? [name] : [] }]),
  },
  { requiredKeys: [] },
);
const anIngress = fc.record({ rules: fc.array(rule, { maxLength: 2 }), settings, spec });
const listener = fc.constantFrom(
  'HTTP 80',
  'HTTP 80',
  'HTTPS 443',
  'TLS 443',
  'HTTP 8080',
  'TCP 8080',
);
const aGateway = fc.record({
  listener,
  hostname: host,
  routed: host,
  path: fc.constantFrom('/', '/app', '/app/x'),
});
const step = fc.record({
  namespace: fc.constantFrom('a', 'b'),
  objects: fc.oneof(anIngress, anIngress, aGateway),
  isEdit: fc.boolean(),
});

function make(key: string, objects: ValueOf<typeof step>['objects']): Item[] {
  if ('rules' in objects)
    return [ingress(key, objects.rules, Object.assign({}, ...objects.settings), objects.spec)];
  const { listener, hostname, routed, path } = objects;
  const kind = { TLS: 'TLSRoute', TCP: 'TCPRoute' }[listener.split(' ')[0] ?? ''];
  const from = kind === 'TCPRoute' ? '' : routed + (kind ? '' : path);
  return [gateway(key, [`${listener} ${hostname}`]), route(key, key, from, kind)];
}

/** What a namespace answers at a URL. Undefined if it gives no answer there. */
function answerOf(site: Site, url: string, namespace: string) {
  const { hostname, protocol, port } = new URL(url);
  const { host, serverName } = site.patterns(url);
  const tls = protocol === 'https:' ? site.tls(hostname) : '';
  const isOwner = site.holder(hostname) === namespace;
  if (tls.startsWith('passthrough'))
    return tls.endsWith(` ${namespace}`)
      ? { text: tls, isNamed: isOwner && serverName !== '' }
      : undefined;
  const rule = site.rule(url);
  const isStream = port !== '' && site.answer(url) === `${namespace}/web`;
  if (rule ? rule.source.split('/')[1] !== namespace : !isStream) return undefined;
  // ACME servers ask by plain HTTP.
  const isNamed = isOwner && host !== '' && !(tls && site.answer(url).endsWith(SOLVER));
  // Whoever lends a certificate may take it back.
  const isBorrowed = tls.endsWith('/tls') && tls !== `${namespace}/tls`;
  return { text: `${JSON.stringify(rule)} ${isNamed && !isBorrowed ? tls : ''}`, isNamed };
}

/**
 * Two kinds of answers are given only for want of a better rule: those at a host that nobody had
 * named, and those of a default backend or solver that has gained no name.
 */
function mayChange(
  site: Site,
  url: string,
  { text, hasRoot, by }: { text: string; hasRoot: boolean; by: string },
) {
  const { host, serverName } = site.patterns(url);
  const isFallback = !hasRoot && text.includes('"value":"/"}');
  const isPassed = [text, site.tls(new URL(url).hostname)].some((one) => /^passthrough/.test(one));
  const isNamed = host !== '' || site.holder(new URL(url).hostname) === by;
  return isNamed || (isPassed && serverName !== '') || isFallback || text.includes(SOLVER);
}

t.test('ownership: no object of one namespace changes an answer of another', async (t) => {
  let compared = 0;
  const property = fc.property(fc.array(step, { minLength: 2, maxLength: 6 }), (steps) => {
    const site = new Site(...SECRETS);
    for (const [index, { namespace, objects, isEdit }] of steps.entries()) {
      const other = namespace === 'a' ? 'b' : 'a';
      const before = URLS.map((url) => ({ url, answer: answerOf(site, url, other) }));
      const hasRoot = /^holds \w+ \/$/m.test(site.ledger[other] ?? '');
      const added = make(`${namespace}/n${index}`, objects);
      site.apply(...(isEdit ? added.map(aged) : added));
      for (const { url, answer } of before) {
        if (answer === undefined) continue;
        const given = { ...answer, hasRoot, by: namespace };
        if (!answer.isNamed && mayChange(site, url, given)) continue;
        const after = answerOf(site, url, other)?.text;
        assert.ok(after?.startsWith(answer.text), `${url}: ${answer.text} became ${after}`);
        compared++;
      }
      const { ledger } = site;
      assert.deepEqual(site.translate().ledger, ledger, 'the ledger settles');
    }
  });
  t.comment(`seed ${SEED}`);
  fc.assert(property, { seed: SEED, numRuns: 200, includeErrorInReport: true });
  t.ok(compared > 1000, `${compared} answers`);
});
