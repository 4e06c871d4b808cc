/** Cases for the annotations that restrict access. */

import { coreObject, hostOf, type IngressCase, ingressOf, NAMESPACE } from './ingress-case.ts';

/** Of the password `secret`, as `htpasswd` and `htpasswd -s` hash it. */
const APR1 = '$apr1$skein123$BiKVU3c28ZrDuOi3TvzWc0';
const SHA1 = '{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=';
const AUTH_SERVICE = `http://c.${NAMESPACE}.svc.cluster.local`;
const ELSEWHERE = '192.0.2.0/24';

const as = (credentials: string) => ({ headers: { authorization: `Basic ${btoa(credentials)}` } });

/** `client` is the address of the test's machine. */
export const accessCases = (client: string): readonly IngressCase[] => [
  {
    claim: 'source ranges go by the address of the connection',
    name: 'outside',
    annotations: { 'whitelist-source-range': ELSEWHERE },
    objects: [
      ingressOf('inside', { annotations: { 'allowlist-source-range': `${ELSEWHERE}, ${client}` } }),
      ingressOf('denied', { annotations: { 'denylist-source-range': client } }),
    ],
    answers: {
      '/': '403',
      'http://inside.ingress.test/': 'a /',
      'http://denied.ingress.test/': '403',
    },
    async check(t, { get }) {
      t.equal((await get('/', { headers: { 'x-forwarded-for': '192.0.2.1' } })).status, 403);
    },
  },
  {
    claim: 'basic authentication reads a file or a map, and hides the password from the backend',
    name: 'basic',
    annotations: { 'auth-type': 'basic', 'auth-secret': 'file', 'auth-realm': 'Staff only' },
    objects: [
      coreObject('Secret', 'file', { stringData: { auth: `ann:${APR1}\n` } }),
      coreObject('Secret', 'map', { stringData: { bob: SHA1 } }),
      ingressOf('map', {
        annotations: { 'auth-type': 'basic', 'auth-secret': 'map', 'auth-secret-type': 'auth-map' },
      }),
    ],
    async check(t, { get }) {
      t.match(await get('/'), {
        status: 401,
        headers: { 'www-authenticate': /^Basic realm="Staff only"/ },
      });
      t.equal((await get('/', as('ann:wrong'))).status, 401);
      t.equal((await get('/', as('bob:secret'))).status, 401);
      const { status, echo } = await get('/', as('ann:secret'));
      t.same([status, echo?.headers['authorization']], [200, undefined]);
      t.equal((await get('http://map.ingress.test/', as('bob:secret'))).status, 200);
    },
  },
  {
    claim: 'auth-url decides, and its headers replace those of the client',
    name: 'external',
    annotations: {
      'auth-url': `${AUTH_SERVICE}/check?$args`,
      'auth-method': 'GET',
      'auth-response-headers': 'X-User, X-Role',
    },
    answers: { '/?status=401': '401', '/?status=403': '403', '/?status=404': '500' },
    async check(t, { get }) {
      const { echo } = await get('/?header=X-User:ann', {
        headers: { 'x-user': 'eve', 'x-role': 'admin' },
      });
      t.same(
        [echo?.backend, echo?.headers['x-user'], echo?.headers['x-role']],
        ['a', 'ann', undefined],
      );
    },
  },
  {
    claim: 'auth-signin works as the manual of oauth2-proxy writes it',
    name: 'oauth',
    annotations: {
      'auth-url': 'https://$host/oauth2/auth?status=401',
      'auth-signin': 'https://$host/oauth2/start?rd=$escaped_request_uri',
    },
    objects: [ingressOf('oauth-proxy', { rules: ['/oauth2 c'] }, hostOf('oauth'))],
    answers: { '/oauth2/start': 'c /oauth2/start' },
    async check(t, { get }) {
      const { status, headers } = await get('/page?a=1&b=2');
      const { origin, pathname, searchParams } = new URL(headers.location ?? '');
      t.same([status, origin + pathname], [302, 'https://oauth.ingress.test/oauth2/start']);
      t.same([...searchParams], [['rd', '/page?a=1&b=2']]);
    },
  },
  {
    claim: 'rate limits admit a burst, and exempt their allow list',
    name: 'rpm',
    annotations: { 'limit-rpm': '1', 'limit-burst-multiplier': '2' },
    objects: [
      ingressOf('rps', { annotations: { 'limit-rps': '1' } }),
      ingressOf('exempt', { annotations: { 'limit-rpm': '1', 'limit-whitelist': client } }),
      ingressOf('connections', { annotations: { 'limit-connections': '2' } }),
    ],
    async check(t, { get }) {
      const admitted = async (url: string, count: number) => {
        const answers = await Promise.all(Array.from({ length: count }, () => get(url)));
        return count - answers.filter(({ status }) => status === 503).length;
      };
      t.equal(await admitted('/', 6), 3);
      t.equal(await admitted('http://exempt.ingress.test/', 10), 10);
      const perSecond = await admitted('http://rps.ingress.test/', 20);
      t.ok(perSecond >= 6 && perSecond < 20, `${perSecond} of 20 at once`);
      t.equal(await admitted('http://connections.ingress.test/?delay=100', 2), 2);
      // One that is being refused counts too, so fewer may get through.
      const held = await admitted('http://connections.ingress.test/?delay=2000', 4);
      t.ok(held <= 2, `${held} of 4 at once`);
    },
  },
  {
    claim: 'CORS answers preflight requests without a password, for listed origins only',
    name: 'cors',
    annotations: {
      'enable-cors': 'true',
      'cors-allow-origin': 'https://*.app.test, http://other.test:8080',
      'cors-allow-methods': 'GET, PUT',
      'cors-allow-headers': 'X-Token',
      'cors-expose-headers': 'X-Total',
      'cors-max-age': '600',
      'auth-type': 'basic',
      'auth-secret': 'file',
    },
    objects: [
      ingressOf('cors-any', {
        annotations: { 'enable-cors': 'true', 'cors-allow-credentials': 'false' },
      }),
    ],
    async check(t, { get }) {
      const origin = 'https://a.app.test';
      const preflight = await get('/', {
        method: 'OPTIONS',
        headers: { origin, 'access-control-request-method': 'PUT' },
      });
      t.equal(preflight.status, 204);
      t.match(preflight.headers, {
        'access-control-allow-origin': origin,
        'access-control-allow-credentials': 'true',
        'access-control-allow-methods': /^GET, ?PUT$/,
        'access-control-allow-headers': /^X-Token$/i,
        'access-control-max-age': '600',
      });
      const from = async (origin: string, url = '/') =>
        (await get(url, { headers: { ...as('ann:secret').headers, origin } })).headers;
      t.match(await from(origin), { 'access-control-expose-headers': /^X-Total$/i });
      t.equal((await from('https://evil.test'))['access-control-allow-origin'], undefined);
      t.equal(
        (await from(origin, 'http://cors-any.ingress.test/'))['access-control-allow-origin'],
        '*',
      );
    },
  },
  {
    claim: 'an unsupported protection answers 503 with a warning, and a snippet is refused',
    name: 'firewall',
    annotations: { 'enable-modsecurity': 'true' },
    objects: [ingressOf('hashed', { annotations: { 'upstream-hash-by': '$uri' } })],
    answers: { '/': '503', 'http://hashed.ingress.test/': 'a /' },
    async check(t, { cluster }) {
      const annotate = (pair: string) =>
        cluster.tryKubectl([
          '-n',
          NAMESPACE,
          'annotate',
          'ingress',
          'hashed',
          `nginx.ingress.kubernetes.io/${pair}`,
        ]);
      t.match(
        (await annotate('limit-rate=100')).stderr,
        /^Warning: annotation \S+limit-rate: not supported/m,
      );
      t.match(
        (await annotate('server-snippet=deny all;')).stderr,
        /Forbidden: snippets are not supported/,
      );
    },
  },
];
