/** Backends get paths as they were sent, unless that could take a request past a guard. */

import { posix } from 'node:path';
import fc from 'fast-check';
import type { Test } from 'tap';
import type { Filter, Rule } from '../../../../../agents/common/routing/model.ts';
import { echoOf, type Fixture, forward, type Service, type Site } from './fixture.ts';

const NOBODY: Filter = { type: 'sources', allow: ['192.0.2.0/24'], deny: [] };

const ruleAt = (value: string, service: Service, ...filters: Filter[]): Partial<Rule> => ({
  source: `Ingress/default${value}`,
  path: { type: value.includes('(') ? 'regex' : 'prefix', value },
  filters,
  action: forward(service),
});

/** The target that the backend got, or the proxy's own status. */
async function outcome(site: Site, path: string): Promise<string | number> {
  const answer = await site.ask({ path });
  return answer.status === 200 ? echoOf(answer).url : answer.status;
}

async function expect(t: Test, site: Site, cases: Record<string, string | number>): Promise<void> {
  for (const [path, wanted] of Object.entries(cases))
    t.equal(await outcome(site, path), wanted === 'as sent' ? path : wanted, path);
}

/** The ways in which kinds of servers read a path, written without regard to paths.lua. */
const SERVERS: readonly ((path: string) => string)[] = [
  (path) => path,
  (path) => decodeURIComponent(path),
  (path) => posix.normalize(path),
  (path) => posix.normalize(decodeURIComponent(path)),
  (path) => decodeURIComponent(posix.normalize(path)),
  (path) => URL.parse(path, 'http://a.test')?.pathname ?? '/',
  (path) => posix.normalize(decodeURIComponent(path.replace(/;[^/]*/g, ''))),
  (path) => posix.normalize(decodeURIComponent(path).replaceAll('\\', '/')),
];

export function screenCases(t: Test, fixture: Fixture): void {
  t.test('a path that could be read as a guarded one does not arrive so', async (t) => {
    const app = await fixture.service();
    const site = await fixture.site(
      ruleAt('/admin/open', app),
      ruleAt('/admin', app, NOBODY),
      ruleAt('/@me', app, NOBODY),
      ruleAt('^/größe (.*)', app, NOBODY),
      ruleAt('^/a%40b(.*)', app, NOBODY),
      { path: { type: 'prefix', value: '/closed' }, action: { type: 'respond', status: 503 } },
      ruleAt('/', app),
    );
    await expect(t, site, {
      '/a//b/./c/../%7e%2f;d': 'as sent',
      '/a/..%2Fb': 'as sent',
      '/admin/open//x': 'as sent',
      '//admin': 403,
      '/x/../%61dmin': 403,
      '/%40me': 403,
      '/gr%c3%b6%c3%9fe%20x': 403,
      '/a@b': 403,
      '/admin/../x': 400,
      '/admin/%2e%2e/x': 400,
      '/admin%2Fusers': 400,
      '/admin;x/users': 400,
      '/closed%5Cx': 400,
      '/x/..;/admin': 400,
      '/x/..%2F..%2Fetc': 400,
      '/admin//open?a//b': '/admin/open?a//b',
      '//x/admin': '/x/admin',
      '//x//admin': '/x/admin',
      '//x%2Fy@h/admin%2Fz': '/x%2Fy@h/admin%2Fz',
      '/a%2Fb/%2e%2e/admin%2Fz': 400,
      '/admin\xa0': '/admin%A0',
      '/admin\x85\xa0': '/admin%85%A0',
    });
  });

  t.test('no kind of server finds a guarded path in a random one that arrives', async (t) => {
    const app = await fixture.service();
    const site = await fixture.site(ruleAt('/admin', app, NOBODY), ruleAt('/', app));
    const piece = fc.tuple(
      fc.constantFrom('admin', 'admin', '%61dmin', 'x', 'x', '..', '%2e%2E', '.', ''),
      fc.constantFrom('/', '/', '/', '/', '%2f', '\\', '%5C', ';p/'),
    );
    const lists = fc.sample(fc.array(piece, { maxLength: 5 }), { numRuns: 1000, seed: 1 });
    for (const list of lists) await site.ask({ path: `/${list.flat().join('')}` });
    const arrived = app.seen.map(({ url }) => url);
    const isGuarded = (path: string) => SERVERS.some((read) => /^\/admin(\/|$)/.test(read(path)));
    t.strictSame(arrived.filter(isGuarded), []);
    t.ok(arrived.filter((path) => /\.\.|%2f|\/\//.test(path)).length > 50, 'odd ones arrive');
  });

  t.test('dot segments lead to no path of a backend that the rules do not give it', async (t) => {
    const [api, web] = [await fixture.service(), await fixture.service()];
    const auth: Filter = {
      type: 'external-auth',
      backend: web.backend,
      host: 'auth.test',
      uri: ['/'],
      responseHeaders: [],
    };
    const site = await fixture.site(ruleAt('/api', api), ruleAt('/sso', api, auth));
    await expect(t, site, {
      '/api/a/../b': 'as sent',
      '//api': 'as sent',
      '/internal/../api/b': '/api/b',
      '/api/..;/internal': 400,
      '/api/..%2Finternal': 400,
      '/sso/public/../private': '/sso/private',
    });
    t.equal(web.seen.at(-1)?.headers['x-original-uri'], '/sso/private');
  });

  t.test('a rewritten path keeps the rest as far as the rule allows', async (t) => {
    const app = await fixture.service();
    const prefix = (value: string): Filter => ({
      type: 'rewrite-path',
      path: { type: 'prefix', value },
    });
    const site = await fixture.site(
      ruleAt('/old', app, prefix('/new')),
      ruleAt('/strip', app, prefix('/')),
      ruleAt('^/re/(.*)', app, {
        type: 'rewrite-path',
        path: { type: 'full', value: ['/', { group: 1 }] },
      }),
    );
    await expect(t, site, {
      '/old/https://a.test/%7e%2f': '/new/https://a.test/%7e%2f',
      '//%6Fld/a//b': '/new/a//b',
      '/old/a/../b%2B': '/new/b%2B',
      '/strip//a//b': '/a//b',
      '/re/a%2Bb%2Fc//d': '/a%2Bb%2Fc/d',
    });
  });

  t.test('a target other than ASCII also passes the relay', async (t) => {
    const service = await fixture.service();
    // Node's parser refuses such a target.
    service.servers[0]?.on('clientError', ({ rawPacket }, socket) =>
      socket.end(`HTTP/1.0 200 OK\r\n\r\n${rawPacket}`),
    );
    const site = await fixture.filtered(service, { type: 'body-limit', bytes: 9 });
    const path = Buffer.from('/ü?q=ü').toString('latin1');
    const { request, answer } = site.open({ path, method: 'POST' });
    request.write(Buffer.from('1'));
    request.end();
    t.match((await answer).body, 'POST /ü?q=ü HTTP/1.1');
  });

  t.test('Ingresses drop headers with underscores; routes only those that forge', async (t) => {
    const app = await fixture.service();
    const site = await fixture.site(ruleAt('/ingress', app), { action: forward(app) });
    const headers = {
      api_key: '1',
      'a.b': '1',
      X_Real_IP: '1',
      'x-forwarded.for': '1',
      'ssl_client-verify': '1',
    };
    const oddNames = async (path: string) =>
      Object.keys(echoOf(await site.ask({ path, headers })).headers).filter((name) =>
        /[_.]/.test(name),
      );
    t.strictSame(await oddNames('/ingress'), []);
    t.strictSame(await oddNames('//ingress'), []);
    t.strictSame(await oddNames('/route'), ['api_key', 'a.b']);
  });
}
